//! Errors of calls.

use std::convert::Infallible;

use larch_proto::{Failure, InvalidMessage};
use larch_types::ErrorKind;

/// gRPC sends the text as a header. 8 KiB are enough for Loki's longest lists of rejected entries, and fit
/// the header limit in `grpc::channel` even if every byte is percent-encoded.
pub const MAX_ERROR_TEXT_BYTES: usize = 8 << 10;

/// Replaces the end of a text that was too long.
const ELLIPSIS: &str = "...";

/// Error of a call: a kind for the caller's code and a text for people. Both are the same whether the call
/// was local or remote.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{text}")]
pub struct CallError {
    kind: ErrorKind,
    text: String,
}

impl CallError {
    /// Truncates a text longer than [`MAX_ERROR_TEXT_BYTES`], here rather than in the network layer, so that
    /// local and remote calls return the same text.
    pub fn new(kind: ErrorKind, text: impl Into<String>) -> Self {
        let mut text: String = text.into();
        if text.len() > MAX_ERROR_TEXT_BYTES {
            text.truncate(text.floor_char_boundary(MAX_ERROR_TEXT_BYTES - ELLIPSIS.len()));
            text.push_str(ELLIPSIS);
        }
        Self { kind, text }
    }

    pub fn kind(&self) -> ErrorKind {
        self.kind
    }

    pub fn text(&self) -> &str {
        &self.text
    }

    pub(crate) fn deadline_exceeded() -> Self {
        Self::new(ErrorKind::Timeout, "deadline exceeded")
    }
}

impl From<InvalidMessage> for CallError {
    fn from(error: InvalidMessage) -> Self {
        Self::new(error.kind(), error.to_string())
    }
}

impl From<Failure> for CallError {
    fn from(failure: Failure) -> Self {
        Self::new(failure.kind, failure.text)
    }
}

impl From<CallError> for Failure {
    fn from(error: CallError) -> Self {
        Self { kind: error.kind, text: error.text }
    }
}

/// For conversions that cannot fail.
impl From<Infallible> for CallError {
    fn from(never: Infallible) -> Self {
        match never {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_texts_are_truncated_between_characters() {
        let fits = "x".repeat(MAX_ERROR_TEXT_BYTES);
        assert_eq!(CallError::new(ErrorKind::Invalid, fits.clone()).text(), fits);
        for character in ["x", "ä", "日", "😀"] {
            let error = CallError::new(ErrorKind::Invalid, character.repeat(MAX_ERROR_TEXT_BYTES + 1));
            let shown = error.text().strip_suffix(ELLIPSIS).expect("a truncated text ends with dots");
            assert!(error.text().len() <= MAX_ERROR_TEXT_BYTES);
            assert!(error.text().len() > MAX_ERROR_TEXT_BYTES - ELLIPSIS.len() - 3);
            assert!(shown.chars().all(|c| character.contains(c)));
        }
    }
}
