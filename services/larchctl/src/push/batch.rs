//! Collects rows, and encodes them as the body of a push in protobuf.

use std::collections::BTreeMap;
use std::sync::Arc;

use larch_client::LabelSet;
use larch_types::Timestamp;
use prost::encoding::{bytes, int64};

use crate::failure::Failure;
use crate::syntax::format_labels;

/// Promtail's default, and well below the default burst of 6 MB that a server allows.
const FULL_BYTES: usize = 1 << 20;

const NANOS_PER_SECOND: i64 = 1_000_000_000;

#[derive(Default)]
pub(crate) struct Batch {
    /// The encoded entries of each stream.
    streams: BTreeMap<Arc<LabelSet>, Vec<u8>>,
    bytes: usize,
    pub(crate) rows: u64,
}

impl Batch {
    pub(crate) fn add(
        &mut self,
        labels: &Arc<LabelSet>,
        timestamp: Timestamp,
        line: &[u8],
        metadata: &LabelSet,
    ) {
        let mut time = Vec::new();
        let mut entry = Vec::with_capacity(line.len() + 32);
        int64::encode(1, &timestamp.nanos().div_euclid(NANOS_PER_SECOND), &mut time);
        int64::encode(2, &timestamp.nanos().rem_euclid(NANOS_PER_SECOND), &mut time);
        bytes::encode(1, &time, &mut entry);
        bytes::encode(2, &line.to_vec(), &mut entry);
        for (name, value) in metadata {
            let mut pair = Vec::new();
            prost::encoding::string::encode(1, name, &mut pair);
            prost::encoding::string::encode(2, value, &mut pair);
            bytes::encode(3, &pair, &mut entry);
        }
        let stream = self.streams.entry(Arc::clone(labels)).or_default();
        if stream.is_empty() {
            let text = format_labels(labels);
            self.bytes += text.len();
            prost::encoding::string::encode(1, &text, stream);
        }
        bytes::encode(2, &entry, stream);
        self.bytes += entry.len();
        self.rows += 1;
    }

    pub(crate) fn is_full(&self) -> bool {
        self.bytes >= FULL_BYTES
    }

    /// Returns the compressed body, and leaves the batch empty.
    pub(crate) fn take_body(&mut self) -> Result<Vec<u8>, Failure> {
        let mut body = Vec::with_capacity(self.bytes);
        for stream in std::mem::take(self).streams.into_values() {
            bytes::encode(1, &stream, &mut body);
        }
        let compressed = snap::raw::Encoder::new().compress_vec(&body);
        compressed.map_err(|error| Failure::Command(format!("cannot compress a push: {error}")))
    }
}
