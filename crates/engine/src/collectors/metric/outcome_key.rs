//! The result of the pipeline for a row, and a hash of all that decides it.

use xxhash_rust::xxh3::xxh3_128_with_seed;

use crate::scan::streams::KnownStream;

#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) enum RowOutcome {
    Dropped,
    /// The row has an error. It then keeps all its labels, so it must be evaluated by itself.
    Failed,
    Sample {
        series: u32,
        value: f64,
    },
}

/// With 128 bits, collisions are too rare to matter.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct RowKey(pub(crate) u128);

impl RowKey {
    /// The key of these texts and one more.
    pub(crate) fn with(self, text: &[u8]) -> Self {
        Self(self.0.rotate_left(64) ^ xxh3_128_with_seed(text, self.0 as u64))
    }

    /// The *class* of a stream: a hash of some labels. For `sum by (app) (…)`, all pods of an app have the same one.
    /// `value_of` returns the text that counts for a label, or `None` to leave the label out.
    pub(crate) fn of_stream(
        stream: &KnownStream,
        value_of: impl for<'v> Fn(&str, &'v str) -> Option<&'v str>,
    ) -> u128 {
        let mut class = Self(0);
        stream.for_each_label(|name, value| {
            if let Some(value) = value_of(name, &value) {
                class = class.with(name.as_bytes()).with(value.as_bytes());
            }
        });
        // Keys continue with metadata, which must not look like further labels of the stream.
        !class.0
    }
}
