//! Problems of single streams and rows, and their messages.

use std::collections::HashMap;
use std::fmt;

use http::StatusCode;
use larch_ingest_rules::RuleError;
use larch_types::{ByteSize, Timestamp};

use crate::metrics::Reason;
use crate::pushed::{PushedEntry, PushedTime};

/// Reason for rejecting a stream or row while the rest of the push is accepted. `stream` contains its labels
/// as text.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Problem<'s> {
    #[error("stream '{stream}' is outside the selectors that the credential may write")]
    NotGranted { stream: &'s str },
    #[error("error at least one label pair is required per stream")]
    NoLabels,
    #[error("entry for stream '{stream}' has {count} label names; limit {limit}")]
    LabelNames { stream: &'s str, count: usize, limit: u32 },
    #[error("stream '{stream}' has label name too long: '{name}'")]
    LabelName { stream: &'s str, name: &'s str },
    #[error("stream '{stream}' has label value too long: '{value}'")]
    LabelValue { stream: &'s str, value: &'s str },
    #[error("stream '{stream}' has duplicate label name: '{name}'")]
    Duplicate { stream: &'s str, name: &'s str },
    #[error("stream '{stream}' has the label '{name}', which is denied by limits_config.label_rules")]
    DeniedLabel { stream: &'s str, name: &'s str },
    #[error("{} is invalid: {reason}", .record.map_or("a record".to_owned(), |record| format!("record {}", record + 1)))]
    InvalidRecord { record: Option<u32>, reason: &'s str },
    #[error("{0}")]
    Blocked(&'s IngestionBlock),
    #[error("entry for stream '{stream}' cannot pass the ingest rules, because {error}")]
    RuleFailed { stream: &'s str, error: RuleError },
    #[error("error parsing labels '{text}' with error: {error}")]
    InvalidLabels { text: &'s str, error: &'s str },
    #[error(
        "missing required labels '{labels}' for user '{tenant}' for stream '{stream}' (policy: '{policy}')"
    )]
    EnforcedLabels { labels: String, tenant: &'s str, stream: &'s str, policy: &'s str },
    #[error(
        "entry for stream '{stream}' has timestamp too old: {time}, oldest acceptable timestamp is: {oldest}{cure}"
    )]
    TooOld { stream: &'s str, time: PushedTime, oldest: PushedTime, cure: &'static str },
    #[error(
        "stream '{stream}' has entries from before {oldest}, which its retention would delete at once: raise \
         retention_period or retention_stream"
    )]
    Expired { stream: &'s str, oldest: PushedTime },
    #[error("entry for stream '{stream}' has timestamp too new: {time}")]
    TooNew { stream: &'s str, time: PushedTime },
    #[error(
        "max entry size '{}' bytes exceeded for stream '{stream}' while adding an entry with length '{length}' bytes",
        .limit.as_u64()
    )]
    LineTooLong { stream: &'s str, length: usize, limit: ByteSize },
    #[error(
        "stream '{stream}' includes structured metadata, but this feature is disallowed. Please see \
         `limits_config.allow_structured_metadata` or contact your Loki administrator to enable it"
    )]
    MetadataDisallowed { stream: &'s str },
    #[error(
        "stream '{stream}' has structured metadata too large: '{size}' bytes, limit: '{}' bytes. Please see \
         `limits_config.max_structured_metadata_size` or contact your Loki administrator to increase it",
        .limit.as_u64()
    )]
    MetadataTooLarge { stream: &'s str, size: u64, limit: ByteSize },
    #[error(
        "stream '{stream}' has too many structured metadata labels: '{count}', limit: '{limit}'. Please see \
         `limits_config.max_structured_metadata_entries_count` or contact your Loki administrator to \
         increase it"
    )]
    MetadataTooMany { stream: &'s str, count: usize, limit: u32 },
}

impl Problem<'_> {
    fn status(&self) -> StatusCode {
        match self {
            Self::NotGranted { .. } => StatusCode::FORBIDDEN,
            // The default is 260, which clients take for success.
            Self::Blocked(blocked) => {
                let status = StatusCode::from_u16(blocked.status).ok();
                status.filter(|status| *status >= StatusCode::BAD_REQUEST).unwrap_or(StatusCode::FORBIDDEN)
            }
            _ => StatusCode::BAD_REQUEST,
        }
    }

    pub(crate) fn reason(&self) -> Reason {
        match self {
            Self::NotGranted { .. } => Reason::NotGranted,
            Self::NoLabels => Reason::MissingLabels,
            Self::LabelNames { .. } => Reason::LabelNames,
            Self::LabelName { .. } => Reason::LabelName,
            Self::LabelValue { .. } => Reason::LabelValue,
            Self::Duplicate { .. } => Reason::DuplicateLabel,
            Self::DeniedLabel { .. } => Reason::DeniedLabel,
            Self::RuleFailed { .. } => Reason::RuleFailed,
            Self::InvalidLabels { .. } => Reason::InvalidLabels,
            Self::InvalidRecord { .. } => Reason::InvalidRecord,
            Self::Blocked(blocked) if blocked.policy.is_some() => Reason::BlockedPolicy,
            Self::Blocked(_) => Reason::Blocked,
            Self::EnforcedLabels { .. } => Reason::EnforcedLabels,
            Self::TooOld { .. } | Self::Expired { .. } => Reason::TooOld,
            Self::TooNew { .. } => Reason::TooNew,
            Self::LineTooLong { .. } => Reason::LineTooLong,
            Self::MetadataDisallowed { .. } => Reason::MetadataDisallowed,
            Self::MetadataTooLarge { .. } => Reason::MetadataTooLarge,
            Self::MetadataTooMany { .. } => Reason::MetadataTooMany,
        }
    }
}

/// Ingestion is blocked for the tenant or for one of its policies.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct IngestionBlock {
    pub(crate) tenant: String,
    /// `None` if the whole tenant is blocked.
    pub(crate) policy: Option<String>,
    pub(crate) until: Timestamp,
    pub(crate) status: u16,
}

impl fmt::Display for IngestionBlock {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { tenant, policy, until, status } = self;
        write!(f, "ingestion blocked for user '{tenant}'")?;
        if let Some(policy) = policy {
            write!(f, " (policy: '{policy}')")?;
        }
        write!(f, " until '{}' with status code '{status}'", PushedTime::from(*until))
    }
}

/// Problems of one push in the order in which they were found, grouped by message.
#[derive(Debug, Default)]
pub(crate) struct Problems {
    messages: Vec<(String, u64)>,
    places: HashMap<String, usize>,
    text_bytes: usize,
    /// Size of all messages, including repeated ones.
    formatted_bytes: usize,
    /// Problems beyond the size limit.
    more: u64,
    refused: Vec<RefusedRow>,
    /// The highest status of all problems.
    status: Option<StatusCode>,
    /// Whether a stream was outside the selectors of the grant.
    pub(crate) exceeds_grant: bool,
}

/// A rejected row.
#[derive(Debug, Clone, Copy)]
pub(crate) struct RefusedRow {
    /// Its place among the records of the request.
    pub(crate) record: u32,
    pub(crate) status: StatusCode,
    /// Index of its message. `None` beyond the size limit.
    message: Option<u32>,
}

/// Size limit for all messages. Each row can have its own message, and nobody reads thousands of them.
const MAX_TEXT_BYTES: usize = 256 << 10;
/// A message contains the labels of its stream and is formatted again for each row. This much takes about 1 ms, so
/// that small pushes can be checked on the async threads.
const MAX_FORMATTED_BYTES: usize = 1 << 20;
/// Size limit for one message. It fits labels within Loki's limits: fifteen names of 1 KiB with values of 2
/// KiB.
const MAX_MESSAGE_BYTES: usize = 64 << 10;

impl Problems {
    /// Adds one problem, for which these rows are rejected.
    pub(crate) fn add(&mut self, problem: &Problem<'_>, rows: &[PushedEntry]) {
        self.add_records(problem, rows.iter().map(|row| row.record));
    }

    pub(crate) fn add_records(&mut self, problem: &Problem<'_>, records: impl IntoIterator<Item = u32>) {
        let status = problem.status();
        let message = self.add_message(problem).map(|place| place as u32);
        self.status = self.status.max(Some(status));
        self.exceeds_grant |= matches!(problem, Problem::NotGranted { .. });
        self.refused.extend(records.into_iter().map(|record| RefusedRow { record, status, message }));
    }

    /// Returns the index of the message.
    fn add_message(&mut self, problem: &Problem<'_>) -> Option<usize> {
        if self.text_bytes >= MAX_TEXT_BYTES || self.formatted_bytes >= MAX_FORMATTED_BYTES {
            self.more += 1;
            return None;
        }
        let mut message = problem.to_string();
        self.formatted_bytes += message.len();
        if message.len() > MAX_MESSAGE_BYTES {
            message.truncate(message.floor_char_boundary(MAX_MESSAGE_BYTES));
            message.push_str("...");
        }
        if let Some(place) = self.places.get(&message) {
            self.messages[*place].1 += 1;
            return Some(*place);
        }
        self.text_bytes += message.len();
        self.places.insert(message.clone(), self.messages.len());
        self.messages.push((message, 1));
        Some(self.messages.len() - 1)
    }

    /// `None` without problems.
    pub(crate) fn status(&self) -> Option<StatusCode> {
        self.status
    }

    pub(crate) fn refused_rows(&self) -> usize {
        self.refused.len()
    }

    /// Removes the rejected rows, and returns them in the order of the request.
    pub(crate) fn take_refused(&mut self) -> Vec<RefusedRow> {
        let mut refused = std::mem::take(&mut self.refused);
        refused.sort_by_key(|row| row.record);
        refused
    }

    pub(crate) fn message(&self, row: &RefusedRow) -> &str {
        let message = row.message.and_then(|place| self.messages.get(place as usize));
        message.map_or("rejected; the request has too many errors to list them all", |(text, _)| text)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.messages.is_empty()
    }
}

impl fmt::Display for Problems {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let ([(message, 1)], 0) = (self.messages.as_slice(), self.more) {
            return f.write_str(message);
        }
        for (index, (message, count)) in self.messages.iter().enumerate() {
            let separator = if index > 0 { "; " } else { "" };
            write!(f, "{separator}{count} errors like: {message}")?;
        }
        if self.more > 0 {
            write!(f, "; {} more errors", self.more)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn limits_concurrent_pushes() {
        let mut problems = Problems::default();
        assert!(problems.is_empty());
        let old = Problem::TooOld {
            stream: "{}",
            time: PushedTime::from_nanos(0),
            oldest: PushedTime::from_nanos(1_999_999_999),
            cure: "",
        };
        problems.add(&old, &[]);
        let text = "entry for stream '{}' has timestamp too old: 1970-01-01T00:00:00Z, oldest acceptable \
                    timestamp is: 1970-01-01T00:00:01Z";
        assert_eq!(problems.to_string(), text);
        problems.add(&Problem::NoLabels, &[]);
        problems.add(&old, &[]);
        let labels = "1 errors like: error at least one label pair is required per stream";
        assert_eq!(problems.to_string(), format!("2 errors like: {text}; {labels}"));
        let long = "x".repeat(MAX_MESSAGE_BYTES);
        for count in 0..10 {
            problems.add(&Problem::LabelNames { stream: &long, count, limit: 0 }, &[]);
        }
        let text = problems.to_string();
        assert!(text.len() < MAX_TEXT_BYTES + 2 * MAX_MESSAGE_BYTES);
        assert!(text.contains("10 errors like: entry for stream 'xxx"), "they are the same after truncation");
        for second in 0..10_000 {
            let time = PushedTime::from_nanos(second * 1_000_000_000);
            problems.add(&Problem::TooNew { stream: "{}", time }, &[]);
        }
        let text = problems.to_string();
        assert!(text.len() < 2 * MAX_TEXT_BYTES, "{}", text.len());
        assert!(text.ends_with(" more errors"));
    }
}
