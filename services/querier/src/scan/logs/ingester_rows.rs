//! Adds rows of ingesters to a log query until it has enough.

use std::collections::HashMap;
use std::sync::Arc;

use larch_engine::{Coverage, LogEntries, LogQuery};
use larch_logql::EvalError;
use larch_types::{StreamId, Timestamp};

use crate::feed::Evaluation;
use crate::rows::{InputRows, Streams};
use crate::scan::plan::INGESTERS;
use crate::scan::streams::KnownStreams;

pub(super) struct IngesterEntries {
    query: Arc<LogQuery>,
    entries: LogEntries,
    /// First and last time of the rows of each stream.
    spans: HashMap<StreamId, (i64, i64)>,
}

impl IngesterEntries {
    pub(super) fn new(query: &Arc<LogQuery>, entries: LogEntries) -> Self {
        Self { query: Arc::clone(query), entries, spans: HashMap::new() }
    }

    /// The streams and times of the rows. Chunks may have copies of rows only there.
    pub(super) fn covered(&self, streams: &Streams, known: &mut KnownStreams) -> Vec<Coverage> {
        let mut covered = Vec::with_capacity(self.spans.len());
        for (id, (first, last)) in &self.spans {
            if let Some(stream) = streams.find(*id) {
                let stream = known.of_rows(stream).place;
                covered.push(Coverage { stream, source: INGESTERS, first: *first, last: *last });
            }
        }
        covered
    }

    pub(super) fn into_entries(self) -> LogEntries {
        self.entries
    }
}

impl Evaluation for IngesterEntries {
    fn add_rows(&mut self, rows: &InputRows<'_>) -> Result<(), EvalError> {
        for row in rows.iter() {
            let time = row.timestamp().nanos();
            let (first, last) = self.spans.entry(row.stream).or_insert((time, time));
            *first = (*first).min(time);
            *last = (*last).max(time);
        }
        self.query.read_rows(rows.iter(), &mut self.entries)
    }

    fn wants_behind(&self, time: Timestamp) -> bool {
        self.entries.wants_behind(time)
    }
}
