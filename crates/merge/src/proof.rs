//! Proves that a merged segment contains the rows that were read from its inputs.
//!
//! A copied chunk must have the pages and the streams of its original. All other chunks are decoded, and their rows summed.

use std::collections::BTreeMap;

use bytes::Bytes;
use larch_segment::{
    BuiltSegment, Column, Columns, Decoder, ReadError, RowIdentity, Segment, verify_checksums,
};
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

/// The chunk of an input that was copied.
pub(super) struct Original<'a> {
    pub(super) segment: &'a Segment,
    pub(super) object: &'a Bytes,
    pub(super) number: u32,
}

/// `originals` has the copied chunks by their new numbers, and `expected` the rows of all others.
pub(super) fn check(
    built: BuiltSegment,
    expected: RowSum,
    originals: &BTreeMap<u32, Original<'_>>,
) -> Result<BuiltSegment, MergeError> {
    let BuiltSegment { bytes, totals } = built;
    let bytes = Bytes::from(bytes);
    let segment = verify_checksums(&bytes).map_err(|_| MergeError::Unequal("it cannot be opened"))?;
    let unreadable = |_: ReadError| MergeError::Unequal("it cannot be read");
    let mut decoder = Decoder::new();
    for (number, original) in originals {
        let is_equal = *number < segment.totals().chunks
            && contents(&segment, &bytes, *number, &mut decoder).map_err(unreadable)?
                == contents(original.segment, original.object, original.number, &mut decoder)
                    .map_err(unreadable)?;
        if !is_equal {
            return Err(MergeError::Unequal("a copied chunk differs"));
        }
    }
    let others = (0..segment.totals().chunks).filter(|number| !originals.contains_key(number));
    if sum_of(&segment, &bytes, others).map_err(unreadable)? != expected {
        return Err(MergeError::Unequal("its rows differ"));
    }
    drop(segment);
    // There is no other reference, so this does not copy.
    Ok(BuiltSegment { bytes: bytes.into(), totals })
}

/// The parts of a chunk that a copy must keep.
#[derive(PartialEq)]
struct ChunkContents<'a> {
    /// Id and rows of each stream.
    streams: Vec<(StreamId, u32)>,
    /// All pages except that of streams.
    pages: BTreeMap<Column, Option<&'a [u8]>>,
}

fn contents<'a>(
    segment: &Segment,
    object: &'a Bytes,
    number: u32,
    decoder: &mut Decoder,
) -> Result<ChunkContents<'a>, ReadError> {
    let mut contents = ChunkContents { streams: Vec::new(), pages: BTreeMap::new() };
    let chunk = segment.chunk_of(object, number, Columns::default())?;
    for run in chunk.streams(decoder)? {
        contents.streams.push((segment.index().stream_id(run.stream)?, run.rows));
    }
    let directory = segment.directory(number);
    for page in directory.all_pages().filter(|page| page.column != Column::Streams) {
        contents.pages.insert(page.column, object.get(page.range.start as usize..page.range.end as usize));
    }
    Ok(contents)
}

fn sum_of(segment: &Segment, bytes: &Bytes, chunks: impl Iterator<Item = u32>) -> Result<RowSum, ReadError> {
    let mut sum = RowSum::default();
    let mut decoder = Decoder::new();
    for number in chunks {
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
