//! `drop`: deletes labels, some only if their values match.

use crate::regex::LabelMatcher;
use crate::stage::Row;
use crate::stage::labels::{DETAILS_LABEL, ERROR_LABEL};

/// An item of the lists of `drop` and `keep`.
#[derive(Debug, Clone)]
pub enum LabelTarget {
    Name(Box<str>),
    Matching(LabelMatcher),
}

#[derive(Debug, Clone)]
pub struct DropLabels {
    items: Vec<LabelTarget>,
}

impl DropLabels {
    pub fn new(items: Vec<LabelTarget>) -> Self {
        Self { items }
    }

    /// The labels `__error__` and `__error_details__` are the error state of the row, not labels.
    pub fn run(&self, row: &mut Row<'_>) {
        let Row { labels, memory, .. } = row;
        for item in &self.items {
            if memory.budget().is_stopped() {
                return;
            }
            let name = item.name();
            if !item.selects(labels.get_with_errors(name).unwrap_or(b"")) {
                continue;
            }
            match name {
                ERROR_LABEL => labels.clear_error(),
                DETAILS_LABEL => labels.clear_details(),
                _ => labels.delete(name),
            }
        }
    }
}

impl LabelTarget {
    pub(super) fn name(&self) -> &str {
        match self {
            Self::Name(name) => name,
            Self::Matching(matcher) => matcher.name(),
        }
    }

    pub(super) fn selects(&self, value: &[u8]) -> bool {
        match self {
            Self::Name(_) => true,
            Self::Matching(matcher) => matcher.matches(value),
        }
    }
}
