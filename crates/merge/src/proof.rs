//! Proves that a merged segment contains the rows that were read from its inputs.

use bytes::Bytes;
use larch_segment::{BuiltSegment, Columns, Decoder, ReadError, RowIdentity, Segment};
use larch_types::{StreamId, Timestamp};

use super::MergeError;

/// Number of rows, and the sum of their identities modulo 2^64. It does not depend on their order.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct RowSum {
    rows: u64,
    identities: u64,
}

impl RowSum {
    pub(super) fn add(&mut self, id: StreamId, time: Timestamp, line: &[u8], metadata: &[(&str, &str)]) {
        self.add_identity(RowIdentity::of(id, time, line, metadata.iter().copied()));
    }

    fn add_identity(&mut self, identity: RowIdentity) {
        self.rows += 1;
        self.identities = self.identities.wrapping_add(identity.0);
    }
}

/// Decodes the segment and compares its rows with `expected`.
pub(super) fn check(built: BuiltSegment, expected: RowSum) -> Result<BuiltSegment, MergeError> {
    let BuiltSegment { bytes, totals } = built;
    let bytes = Bytes::from(bytes);
    let opened = Segment::open(&bytes, bytes.len() as u64);
    let segment = opened.map_err(|_| MergeError::Unequal("it cannot be opened"))?;
    let sum = sum_of(&segment, &bytes).map_err(|_| MergeError::Unequal("it cannot be read"))?;
    if sum != expected {
        return Err(MergeError::Unequal("its rows differ"));
    }
    // There is no other reference, so this does not copy.
    Ok(BuiltSegment { bytes: bytes.into(), totals })
}

fn sum_of(segment: &Segment, bytes: &Bytes) -> Result<RowSum, ReadError> {
    let (mut sum, mut decoder) = (RowSum::default(), Decoder::new());
    for number in 0..segment.totals().chunks {
        let chunk = segment.chunk_of(bytes, number, Columns { stamps: false, ..Columns::ALL })?;
        for run in chunk.streams(&mut decoder)? {
            let id = segment.index().stream_id(run.stream)?;
            for row in run.range() {
                sum.add_identity(chunk.identity(row, id, &mut decoder)?);
            }
        }
        chunk.recycle(&mut decoder);
    }
    Ok(sum)
}
