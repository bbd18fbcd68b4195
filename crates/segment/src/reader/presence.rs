//! Finds the streams that have rows in a time range, as far as the index can tell.

use std::collections::BTreeMap;

use larch_types::Timestamp;

use crate::error::Corrupt;
use crate::reader::Segment;
use crate::set::OrdinalSet;

/// Streams that have, or may have, rows in a time range.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Presence {
    /// Streams that have rows in the range.
    pub with_rows: OrdinalSet,
    /// Streams that may have rows in the range, by chunk and in ascending order. Their rows in the chunk
    /// begin before the range and end after it, so only their timestamps can tell.
    pub undecided: BTreeMap<u32, Vec<u32>>,
    /// Number of chunks whose rows overlap the range.
    pub chunks: u64,
}

impl Segment {
    /// Checks which of the streams have rows from `start`, inclusive, to `end`, exclusive.
    pub fn presence(
        &self,
        streams: &OrdinalSet,
        start: Timestamp,
        end: Timestamp,
    ) -> Result<Presence, Corrupt> {
        let totals = self.totals();
        let is_whole = start <= totals.first_time && totals.last_time < end;
        if is_whole && streams.len() == self.index().streams() as usize {
            // Every stream of a segment has at least one row.
            let with_rows = streams.clone();
            let chunks = u64::from(totals.chunks);
            return Ok(Presence { with_rows, undecided: BTreeMap::new(), chunks });
        }
        let is_in = |time: Timestamp| start <= time && time < end;
        let mut with_rows = OrdinalSet::none(self.index().streams());
        let mut undecided: BTreeMap<u32, Vec<u32>> = BTreeMap::new();
        let mut touched = OrdinalSet::none(self.chunks().len() as u32);
        let mut walk = self.index().walk();
        let mut spans = Vec::new();
        for stream in streams.iter() {
            walk.spans(stream, &mut spans)?;
            spans.retain(|span| span.first_time < end && span.last_time >= start);
            spans.iter().for_each(|span| touched.insert(span.chunk));
            if spans.iter().any(|span| is_in(span.first_time) || is_in(span.last_time)) {
                with_rows.insert(stream);
                continue;
            }
            for span in &spans {
                undecided.entry(span.chunk).or_default().push(stream);
            }
        }
        Ok(Presence { with_rows, undecided, chunks: touched.len() as u64 })
    }
}
