//! Copies a segment under another id.
//!
//! If an earlier process started an upload and its result is unknown, the old id must not be added to the catalog any
//! more. The id is in the footer and is the seed of the segment's filters, so the whole segment is written again.

use bytes::Bytes;
use larch_segment::{
    BuiltSegment, Columns, Corrupt, Decoder, Effort, OpenError, Provenance, ReadError, Row, Segment,
    SegmentWriter, WriteError,
};
use larch_types::{ErrorKind, SegmentId, Timestamp};

#[derive(Debug, thiserror::Error)]
pub(super) enum RewriteError {
    #[error("read the rows")]
    Read(#[from] ReadError),
    #[error("open the new segment")]
    Open(#[from] OpenError),
    #[error("write the rows")]
    Write(#[from] WriteError),
}

impl RewriteError {
    pub(super) const fn kind(&self) -> ErrorKind {
        match self {
            Self::Read(error) => error.kind(),
            Self::Open(error) => error.kind(),
            Self::Write(error) => error.kind(),
        }
    }
}

/// `object` has the bytes of the whole segment. The result depends only on the segment and the id.
pub(super) fn rewrite(
    segment: &Segment,
    object: &Bytes,
    id: SegmentId,
) -> Result<BuiltSegment, RewriteError> {
    let provenance = Provenance { id, ..segment.provenance().clone() };
    let mut writer = SegmentWriter::new(provenance, Effort::Fresh);
    let mut decoder = Decoder::new();
    let mut current = None;
    let read = |error: Corrupt| RewriteError::Read(error.into());
    for number in 0..segment.totals().chunks {
        let chunk = segment.chunk_of(object, number, Columns::ALL).map_err(read)?;
        let times = chunk.times()?;
        let lines = chunk.lines(&mut decoder)?;
        let levels = chunk.levels(&mut decoder)?;
        let stamps = chunk.stamps(&mut decoder)?;
        for run in chunk.streams(&mut decoder)? {
            // A stream may continue in the next chunk.
            if current != Some(run.stream) {
                writer.start_stream(&segment.index().labels(run.stream).map_err(read)?)?;
                current = Some(run.stream);
            }
            for row in run.range() {
                let metadata = chunk.row_metadata(row, &mut decoder)?;
                let timestamp = Timestamp::from_nanos(times[row]);
                let stored =
                    Row { timestamp, line: lines.get(row), metadata: &metadata, level: levels.get(row) };
                writer.push(&stored, stamps.get(row))?;
            }
        }
    }
    Ok(writer.finish())
}
