//! Memory use of an arena, and the limits that are checked before a push is logged.

use larch_types::{ErrorKind, Timestamp};

use crate::index::MAX_LABEL_BYTES;
use crate::memory::push::PushPart;
use crate::row::{Row, RowError};
use crate::streams::{StreamTable, max_stream_bytes};

/// Limits on the contents of an arena between two freezes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ArenaLimits {
    /// Lines and pushed metadata, plus [`ROW_OVERHEAD`] per row, as empty lines take memory too.
    pub row_bytes: usize,
    /// Labels and tables of streams, however few rows they have.
    pub stream_bytes: usize,
}

/// Memory per row besides its own bytes: fixed columns, and the slots of a hash index that has just grown.
pub const ROW_OVERHEAD: usize = 64;

/// Size of an arena's contents.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ArenaUsage {
    pub rows: u64,
    pub raw_bytes: usize,
    pub streams: usize,
    /// Memory for streams, with or without rows.
    pub stream_bytes: usize,
    /// Total memory, including `stream_bytes`.
    pub memory_bytes: usize,
    /// Time range of the rows; both ends are inclusive.
    pub times: Option<(Timestamp, Timestamp)>,
}

/// Space left in an arena. The parts of a push reserve their shares one after the other.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ArenaBudget {
    pub row_bytes: usize,
    pub stream_bytes: usize,
}

/// Reasons why an arena refuses a part of a push.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum PushError {
    #[error(transparent)]
    Row(#[from] RowError),
    #[error("memory limit for the tenant's recent rows is reached")]
    Full,
    #[error("memory limit for the tenant's streams is reached")]
    TooManyStreams,
}

impl PushError {
    pub const fn kind(&self) -> ErrorKind {
        match self {
            Self::Row(error) => error.kind(),
            Self::Full | Self::TooManyStreams => ErrorKind::TooMany,
        }
    }
}

/// Maximum size of all labels in an arena: half of what the index of a segment can hold, so that rows which
/// are being logged when the limit is reached can still be written.
const MAX_LABELS: usize = MAX_LABEL_BYTES / 2;

impl ArenaBudget {
    pub(crate) fn of(limits: ArenaLimits, rows: usize, raw_bytes: usize, streams: &StreamTable) -> Self {
        let labels_left = MAX_LABELS.saturating_sub(streams.label_bytes());
        Self {
            row_bytes: limits.row_bytes.saturating_sub(raw_bytes + rows * ROW_OVERHEAD),
            stream_bytes: limits.stream_bytes.saturating_sub(streams.memory_bytes()).min(labels_left),
        }
    }

    /// Reserves the size of the part, or nothing if it does not fit.
    pub fn reserve(&mut self, part: &PushPart<'_>, is_new_stream: bool) -> Result<(), PushError> {
        let raw_bytes: usize = part.rows.iter().map(Row::raw_bytes).sum();
        let row_bytes = raw_bytes + part.rows.len() * ROW_OVERHEAD;
        let stream_bytes = if is_new_stream { max_stream_bytes(part.labels) } else { 0 };
        let rows_left = self.row_bytes.checked_sub(row_bytes).ok_or(PushError::Full)?;
        let streams_left = self.stream_bytes.checked_sub(stream_bytes).ok_or(PushError::TooManyStreams)?;
        *self = Self { row_bytes: rows_left, stream_bytes: streams_left };
        Ok(())
    }
}
