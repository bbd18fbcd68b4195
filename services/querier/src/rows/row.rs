//! Rows in memory, and their conversion for evaluations.

use std::sync::Arc;

use bytes::Bytes;
use larch_logql::{Identity, InputRow};
use larch_proto::{Pair, TieOrder};
use larch_types::{PushStamp, RowOrder, Timestamp};

use super::chunks::LateTie;
use super::stream::Stream;

/// One row of an ingester or a segment. Its line shares memory with the message or chunk that it came in.
#[derive(Debug, Clone)]
pub(crate) struct QueryRow {
    pub(crate) stream: Arc<Stream>,
    pub(crate) timestamp: Timestamp,
    pub(crate) tie: Option<TieOrder>,
    /// Reads `tie` from the chunk if it is needed.
    pub(crate) late: Option<LateTie>,
    pub(crate) line: Bytes,
    pub(crate) metadata: Vec<Pair>,
    pub(crate) level: Option<Arc<str>>,
}

impl QueryRow {
    pub(crate) fn metadata_bytes(&self) -> usize {
        self.metadata.iter().map(|pair| pair.name.as_bytes().len() + pair.value.as_bytes().len()).sum()
    }

    /// Approximate memory of the row.
    pub(crate) fn bytes(&self) -> usize {
        let pairs = self.metadata.len() * std::mem::size_of::<Pair>();
        std::mem::size_of::<Self>() + self.line.len() + self.metadata_bytes() + pairs
    }

    /// Order among rows of one stream and time. A row without `tie` comes first.
    pub(crate) fn order(&self) -> RowOrder {
        let tie = self.tie.unwrap_or(TieOrder { stamp: PushStamp(0), index: 0 });
        RowOrder { timestamp: self.timestamp, stamp: tie.stamp, index: tie.index }
    }

    /// Two rows of the same time and identity are copies.
    pub(crate) fn identity(&self) -> Identity {
        let rows = InputRows::new(std::slice::from_ref(self));
        rows.row(0).identity()
    }
}

/// Rows in the form that evaluations need.
pub(crate) struct InputRows<'a> {
    rows: &'a [QueryRow],
    /// Metadata of all rows. `begins` has the index of each row's first pair.
    pairs: Vec<(&'a str, &'a str)>,
    begins: Vec<usize>,
}

impl<'a> InputRows<'a> {
    pub(crate) fn new(rows: &'a [QueryRow]) -> Self {
        let mut pairs = Vec::new();
        let mut begins = Vec::with_capacity(rows.len() + 1);
        for row in rows {
            begins.push(pairs.len());
            pairs.extend(row.metadata.iter().map(|pair| (pair.name.as_str(), pair.value.as_str())));
        }
        begins.push(pairs.len());
        Self { rows, pairs, begins }
    }

    pub(crate) fn row(&self, place: usize) -> InputRow<'_> {
        let row = &self.rows[place];
        InputRow {
            stream: row.stream.id,
            labels: row.stream.labels(),
            order: row.order(),
            line: &row.line,
            metadata: &self.pairs[self.begins[place]..self.begins[place + 1]],
            level: row.level.as_deref(),
        }
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = InputRow<'_>> {
        (0..self.rows.len()).map(|place| self.row(place))
    }
}
