//! Counts of fields and their values. Any counts are valid, so services use the generated types.

pub use crate::wire::query::{FieldBatch, FieldSummary, ValueCount};

impl FieldSummary {
    /// Bytes of its name, path and values.
    pub fn text_bytes(&self) -> usize {
        let values: usize = self.values.iter().map(|count| count.value.len()).sum();
        self.name.len() + self.json_path.iter().map(String::len).sum::<usize>() + values
    }
}
