//! The fields that give a record its time, its line and its labels.

use std::sync::Arc;

use bytes::Bytes;
use jiff::tz::Offset;
use larch_logql::normalized_name;
use larch_types::quoted;

use super::time::ArrivalTimes;

/// Fields in one list. Each record is searched for each of them, and a stream has at most 15 labels by default.
pub(crate) const MAX_FIELDS: usize = 15;

/// Options of one request, from the settings and its URL.
#[derive(Debug, Clone, Default)]
pub(crate) struct RecordOptions {
    /// Labels of all records. They win over fields.
    pub(crate) labels: Vec<(String, String)>,
    pub(crate) label_fields: Vec<LabelField>,
    /// The first field with a readable time counts.
    pub(crate) time_fields: Vec<String>,
    /// Whether the client has named the field, so that an unreadable time is its mistake.
    pub(crate) is_time_strict: bool,
    /// Offset of times that have none. `None` means UTC.
    pub(crate) time_offset: Option<Offset>,
    /// Empty if the whole record is the line.
    pub(crate) message_field: String,
    /// Elasticsearch's index in the path.
    pub(crate) index: String,
    /// The id of a single document in the path.
    pub(crate) id: String,
    /// Set if equal records of different requests must stay apart.
    pub(crate) push_id: Option<Bytes>,
    /// Shared by all requests.
    pub(crate) arrivals: Arc<ArrivalTimes>,
}

/// A field whose value becomes a label. Of several with the same label, the first one that a record has counts.
#[derive(Debug, Clone)]
pub(crate) struct LabelField {
    pub(crate) label: String,
    pub(crate) field: String,
}

impl LabelField {
    /// Reads `service_name=service`, or `host.name` for `host_name=host.name`.
    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        let (label, field) = text.split_once('=').unwrap_or((text, text));
        match normalized_name(label) {
            Ok(label) if !label.starts_with("__") && !field.is_empty() => {
                Ok(Self { label: label.into_owned(), field: field.to_owned() })
            }
            _ => Err(format!("{} is neither a field nor label=field", quoted(text))),
        }
    }
}
