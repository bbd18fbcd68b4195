//! Collects the rows of a log query in batches.

use std::collections::HashMap;

use bytes::Bytes;
use larch_engine::StreamLabels;
use larch_logql::{EntryLabels, LogRow};
use larch_proto::{EntryBatch, ResultEntry, ResultLabels, ResultStream};
use larch_rpc::CallError;
use larch_types::StreamId;

use super::output::{PART_BYTES, PART_ITEMS, to_pairs};
use crate::scan::KnownStreams;

/// A batch that is being filled. Entries refer to streams and labels by number.
#[derive(Default)]
pub(super) struct PartialBatch {
    pub(super) batch: EntryBatch,
    bytes: usize,
    streams: HashMap<StreamId, u32>,
    labels: HashMap<EntryLabels, u32>,
}

impl PartialBatch {
    pub(super) fn is_full(&self) -> bool {
        self.batch.entries.len() == PART_ITEMS || self.bytes >= PART_BYTES
    }

    pub(super) fn add(
        &mut self,
        origin: StreamId,
        row: LogRow,
        streams: &KnownStreams,
    ) -> Result<(), CallError> {
        let stream_place = match self.streams.get(&origin) {
            Some(place) => *place,
            None => self.add_stream(origin, streams)?,
        };
        let labels = match self.labels.get(&row.labels) {
            Some(place) => *place,
            None => self.add_labels(row.labels),
        };
        self.bytes += row.line.len();
        let line = Bytes::from(row.line.into_vec());
        self.batch.entries.push(ResultEntry { stream: stream_place, labels, timestamp: row.timestamp, line });
        Ok(())
    }

    fn add_stream(&mut self, id: StreamId, streams: &KnownStreams) -> Result<u32, CallError> {
        let stream = streams.get(id)?;
        let StreamLabels { tenant, text, .. } = &*stream.stored;
        self.bytes += text.len();
        // A batch has at most as many streams as entries.
        let place = self.batch.streams.len() as u32;
        self.batch.streams.push(ResultStream { tenant: tenant.clone(), labels: text.to_owned() });
        self.streams.insert(id, place);
        Ok(place)
    }

    fn add_labels(&mut self, labels: EntryLabels) -> u32 {
        let place = self.batch.labels.len() as u32;
        let result = ResultLabels {
            stream: to_pairs(&labels.stream),
            metadata: to_pairs(&labels.metadata),
            parsed: to_pairs(&labels.parsed),
        };
        for pair in result.stream.iter().chain(&result.metadata).chain(&result.parsed) {
            self.bytes += pair.name.as_bytes().len() + pair.value.as_bytes().len();
        }
        self.batch.labels.push(result);
        self.labels.insert(labels, place);
        place
    }
}
