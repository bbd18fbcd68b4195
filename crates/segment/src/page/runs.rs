//! Stream of each row. Rows are sorted by stream, so this is a list of runs.
//!
//! `codec · blob(runs varint · (distance to the stream varint · rows varint)*)`. For example, 5 rows of
//! stream 2 and 1 row of stream 3 are `2 · 2 5 · 0 1`.

use crate::compress::{Decoder, Encoder};
use crate::error::{Corrupt, Section};
use crate::page::codec;
use crate::wire::{Cursor, put_varint};

/// Consecutive rows of one stream.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StreamRun {
    /// Ordinal of the stream in the segment or arena.
    pub stream: u32,
    /// First row of the run.
    pub start: u32,
    pub rows: u32,
}

impl StreamRun {
    pub const fn range(&self) -> std::ops::Range<usize> {
        self.start as usize..(self.start + self.rows) as usize
    }
}

/// Encodes runs with strictly ascending streams.
pub(crate) fn encode(runs: &[StreamRun], encoder: &mut Encoder) -> Vec<u8> {
    let mut plain = Vec::new();
    put_varint(&mut plain, runs.len() as u64);
    let mut next = 0;
    for run in runs {
        put_varint(&mut plain, u64::from(run.stream - next));
        put_varint(&mut plain, u64::from(run.rows));
        next = run.stream + 1;
    }
    let mut out = vec![codec::RUNS];
    encoder.put_blob(&mut out, &plain);
    out
}

pub(crate) fn decode(page: &[u8], rows: usize, decoder: &mut Decoder) -> Result<Vec<StreamRun>, Corrupt> {
    let mut cursor = Cursor::new(page, Section::Streams);
    if cursor.u8()? != codec::RUNS {
        return Err(cursor.corrupt("unknown codec"));
    }
    let plain = decoder.blob(&mut cursor)?;
    let mut cursor = Cursor::new(&plain, Section::Streams);
    let count = cursor.at_most(rows)?;
    let mut runs = Vec::with_capacity(count);
    let mut next = 0_u32;
    let mut start = 0_usize;
    for _ in 0..count {
        let stream = next.checked_add(cursor.u32()?).ok_or(cursor.corrupt("stream out of range"))?;
        let in_run = cursor.at_most(rows - start)?;
        if in_run == 0 || stream == u32::MAX {
            return Err(cursor.corrupt("run is empty, or its stream is out of range"));
        }
        runs.push(StreamRun { stream, start: start as u32, rows: in_run as u32 });
        start += in_run;
        next = stream + 1;
    }
    cursor.finish()?;
    if start != rows {
        return Err(cursor.corrupt("runs do not cover all rows"));
    }
    Ok(runs)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn runs_round_trip() {
        let runs = [
            StreamRun { stream: 0, start: 0, rows: 5 },
            StreamRun { stream: 1, start: 5, rows: 1 },
            StreamRun { stream: 99_999, start: 6, rows: 2 },
        ];
        let page = encode(&runs, &mut Encoder::new(1));
        let mut decoder = Decoder::new();
        assert_eq!(decode(&page, 8, &mut decoder).unwrap(), runs);
        assert!(decode(&page, 7, &mut decoder).is_err());
        assert!(decode(&page, 9, &mut decoder).is_err());
    }
}
