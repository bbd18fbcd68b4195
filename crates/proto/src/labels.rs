//! Queries for label names, label values and series.

use crate::check::missing;
use crate::{InvalidMessage, wire};

/// Information to return about the selected streams.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum LabelsQuery {
    /// Label names.
    Names,
    /// Values of one label.
    Values(String),
    /// Canonical label texts of the streams.
    Series,
}

// === conversions ===

impl From<LabelsQuery> for wire::types::LabelsQuery {
    fn from(query: LabelsQuery) -> Self {
        use wire::types::LabelQuestion as Wire;
        let (question, name) = match query {
            LabelsQuery::Names => (Wire::Names, String::new()),
            LabelsQuery::Values(name) => (Wire::Values, name),
            LabelsQuery::Series => (Wire::Series, String::new()),
        };
        Self { question: question.into(), name }
    }
}

impl TryFrom<wire::types::LabelsQuery> for LabelsQuery {
    type Error = InvalidMessage;

    fn try_from(query: wire::types::LabelsQuery) -> Result<Self, InvalidMessage> {
        use wire::types::LabelQuestion as Wire;
        match Wire::try_from(query.question) {
            Ok(Wire::Names) => Ok(Self::Names),
            Ok(Wire::Values) if query.name.is_empty() => Err(InvalidMessage::new("name", "empty")),
            Ok(Wire::Values) => Ok(Self::Values(query.name)),
            Ok(Wire::Series) => Ok(Self::Series),
            Ok(Wire::Unspecified) | Err(_) => Err(missing("question")),
        }
    }
}
