//! One source of rows: the answer of an ingester, or the stored segments of a read.

use std::sync::Arc;

use futures_util::StreamExt;
use larch_proto::{Direction, ReadBatch, RowBatch};
use larch_rpc::{CallError, CallStream};
use larch_types::{ErrorKind, TenantId, Timestamp};

use super::budget::Budget;
use super::row::QueryRow;
use super::stored::StoredRows;
use super::stream::Streams;

pub(super) struct Source {
    /// Number of the read.
    pub(super) read: usize,
    tenant: TenantId,
    direction: Direction,
    origin: Origin,
    /// The remaining rows of the last batch.
    rows: std::vec::IntoIter<QueryRow>,
    next: Option<QueryRow>,
    /// Time of the last row that was returned.
    last: Option<Timestamp>,
    has_ended: bool,
    pub(super) received: SourceTotals,
}

pub(super) enum Origin {
    Ingester(CallStream<ReadBatch>),
    Segments(Box<StoredRows>),
}

/// Rows received from an ingester. Zero for segments.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct SourceTotals {
    pub(super) batches: u64,
    pub(super) rows: u64,
    pub(super) bytes: u64,
}

impl Source {
    pub(super) fn new(read: usize, tenant: TenantId, direction: Direction, origin: Origin) -> Self {
        let rows = Vec::new().into_iter();
        let received = SourceTotals::default();
        Self { read, tenant, direction, origin, rows, next: None, last: None, has_ended: false, received }
    }

    /// Time of the next row if it is already in memory. This avoids a future for most rows.
    pub(super) fn next_buffered(&mut self) -> Option<Timestamp> {
        if self.next.is_none() {
            self.next = self.rows.next();
        }
        self.next.as_ref().map(|row| row.timestamp)
    }

    /// Returns the time of the next row, or `None` after the last one.
    ///
    /// # Cancel safety
    /// The future can be dropped and the call repeated.
    pub(super) async fn peek(
        &mut self,
        streams: &mut Streams,
        budget: &mut Budget,
    ) -> Result<Option<Timestamp>, CallError> {
        while self.next_buffered().is_none() && !self.has_ended {
            match &mut self.origin {
                Origin::Ingester(batches) => match batches.next().await {
                    None => self.has_ended = true,
                    Some(batch) => self.buffer(batch?, streams, budget)?,
                },
                Origin::Segments(stored) => match stored.next_batch(streams, budget).await? {
                    None => self.has_ended = true,
                    Some(rows) => self.rows = rows.into_iter(),
                },
            }
        }
        Ok(self.next_buffered())
    }

    fn buffer(
        &mut self,
        batch: ReadBatch,
        streams: &mut Streams,
        budget: &mut Budget,
    ) -> Result<(), CallError> {
        let batch =
            batch.into_rows().map_err(|error| CallError::new(ErrorKind::Internal, error.to_string()))?;
        let rows = rows_of_batch(batch, &self.tenant, streams, budget)?;
        self.received.batches += 1;
        self.received.rows += rows.len() as u64;
        for row in &rows {
            self.received.bytes += (row.line.len() + row.metadata_bytes()) as u64;
        }
        self.rows = rows.into_iter();
        Ok(())
    }

    /// Removes the row that was peeked. Fails if rows are out of order: copies of a row would then not be
    /// recognized and count twice.
    pub(super) fn pop(&mut self) -> Result<Option<QueryRow>, CallError> {
        let Some(row) = self.next.take() else { return Ok(None) };
        let goes_back = self.last.is_some_and(|last| match self.direction {
            Direction::Forward => row.timestamp < last,
            Direction::Backward => row.timestamp > last,
        });
        if goes_back {
            return Err(CallError::new(ErrorKind::Internal, "ingester returned rows out of order"));
        }
        self.last = Some(row.timestamp);
        Ok(Some(row))
    }
}

/// Resolves the streams and levels that rows of a batch refer to.
pub(crate) fn rows_of_batch(
    batch: RowBatch,
    tenant: &TenantId,
    streams: &mut Streams,
    budget: &mut Budget,
) -> Result<Vec<QueryRow>, CallError> {
    let mut interned = Vec::with_capacity(batch.streams.len());
    for text in &batch.streams {
        interned.push(streams.intern(tenant, text, budget)?);
    }
    let levels: Vec<Arc<str>> = batch.levels.into_iter().map(Arc::from).collect();
    let mut rows = Vec::with_capacity(batch.rows.len());
    for row in batch.rows {
        // Batches of other processes are checked when they are received, so this is a bug.
        let stream = interned.get(row.stream as usize).ok_or_else(|| invalid_number("stream"))?;
        let level = match row.level {
            Some(place) => {
                Some(Arc::clone(levels.get(place as usize).ok_or_else(|| invalid_number("level"))?))
            }
            None => None,
        };
        rows.push(QueryRow {
            stream: Arc::clone(stream),
            timestamp: row.timestamp,
            tie: row.tie,
            late: None,
            line: row.line,
            metadata: row.metadata,
            level,
        });
    }
    Ok(rows)
}

fn invalid_number(what: &str) -> CallError {
    CallError::new(ErrorKind::Internal, format!("ingester returned a row with an invalid {what} number"))
}
