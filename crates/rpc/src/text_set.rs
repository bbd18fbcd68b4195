//! Collects the label names, label values or series that answer one call.

use std::collections::BTreeSet;

use larch_proto::TextBatch;
use larch_types::ErrorKind;

use crate::CallError;

/// A query-frontend refuses larger results anyway.
const MAX_BYTES: usize = 128 << 20;

/// Distinct texts of a limited total size.
#[derive(Debug, Default)]
pub struct TextSet {
    texts: BTreeSet<String>,
    bytes: usize,
}

impl TextSet {
    /// Fails once the texts are too large together.
    pub fn insert(&mut self, text: String) -> Result<(), CallError> {
        let len = text.len();
        if self.texts.insert(text) {
            self.bytes += len;
        }
        if self.bytes > MAX_BYTES {
            let text = "the selected streams have too many labels; use a more specific selector";
            return Err(CallError::new(ErrorKind::Unprocessable, text));
        }
        Ok(())
    }

    /// The sorted texts, in batches of about `batch_bytes`.
    pub fn into_batches(self, batch_bytes: usize) -> Vec<TextBatch> {
        let mut batches = Vec::new();
        let mut batch = TextBatch::default();
        let mut bytes = 0;
        for text in self.texts {
            bytes += text.len();
            batch.texts.push(text);
            if bytes >= batch_bytes {
                batches.push(std::mem::take(&mut batch));
                bytes = 0;
            }
        }
        if !batch.texts.is_empty() {
            batches.push(batch);
        }
        batches
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_distinct_texts_count_for_the_limit() {
        let mut set = TextSet { bytes: MAX_BYTES - 4, ..TextSet::default() };
        for text in ["ab", "cd", "ab"] {
            set.insert(text.to_owned()).unwrap();
        }
        assert!(set.insert("e".to_owned()).is_err());
    }
}
