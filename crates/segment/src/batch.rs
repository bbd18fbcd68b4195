//! Columnar row buffer. The head of an arena, its sorted chunks and the chunk that a writer fills are all
//! batches.

use std::ops::Range;

use larch_types::{PushStamp, Timestamp};

use crate::error::{Corrupt, Section};
use crate::page::runs::StreamRun;
use crate::page::stamps::RowStamp;
use crate::row::{Row, RowIdentity};
use crate::texts::{Lines, SEPARATOR};
use crate::wire::{Cursor, put_bytes, put_varint};

/// Borrowed row of a batch.
#[derive(Debug, Clone, Copy)]
pub(crate) struct RowView<'a> {
    pub(crate) stream: u32,
    pub(crate) timestamp: Timestamp,
    pub(crate) stamp: Option<RowStamp>,
    pub(crate) identity: RowIdentity,
    pub(crate) line: &'a [u8],
    pub(crate) extras: &'a [u8],
}

impl RowView<'_> {
    /// Whether line and pushed metadata are equal. Callers compare stream and timestamp.
    pub(crate) fn has_same_content(&self, other: &Self) -> bool {
        self.identity == other.identity
            && self.line == other.line
            && pushed_part(self.extras) == pushed_part(other.extras)
    }
}

/// Stamp index of rows without a stamp, which come from segments that did not store one.
const NO_STAMP: u32 = u32::MAX;

#[derive(Debug, Clone, Default)]
pub(crate) struct Batch {
    streams: Vec<u32>,
    times: Vec<i64>,
    identities: Vec<RowIdentity>,
    /// Index of each row's stamp in `stamps`, and the row's index within that push.
    stamp_places: Vec<u32>,
    stamp_indexes: Vec<u32>,
    stamps: Vec<PushStamp>,
    /// Lines, each followed by a separator.
    lines: Vec<u8>,
    /// Start of each line, and the end of the last. Empty if there are no rows.
    line_starts: Vec<u32>,
    /// Encoded metadata and levels; see [`put_extras`].
    extras: Vec<u8>,
    extra_ends: Vec<u32>,
    raw_bytes: usize,
}

impl Batch {
    pub(crate) fn len(&self) -> usize {
        self.times.len()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.times.is_empty()
    }

    /// Bytes of lines and pushed metadata.
    pub(crate) fn raw_bytes(&self) -> usize {
        self.raw_bytes
    }

    /// Bytes in the line and metadata buffers. The 32-bit offsets into them limit this size.
    pub(crate) fn buffer_bytes(&self) -> usize {
        self.lines.len() + self.extras.len()
    }

    /// Allocated memory, including unused capacity.
    pub(crate) fn memory_bytes(&self) -> usize {
        let words = self.streams.capacity()
            + self.stamp_places.capacity()
            + self.stamp_indexes.capacity()
            + self.line_starts.capacity()
            + self.extra_ends.capacity();
        let longs = self.times.capacity() + self.identities.capacity() + 2 * self.stamps.capacity();
        4 * words + 8 * longs + self.lines.capacity() + self.extras.capacity()
    }

    pub(crate) fn push(
        &mut self,
        stream: u32,
        row: &Row<'_>,
        identity: RowIdentity,
        stamp: Option<RowStamp>,
    ) {
        self.put_columns(stream, row.timestamp, identity, stamp);
        self.put_line(row.line);
        put_extras(&mut self.extras, row);
        self.extra_ends.push(self.extras.len() as u32);
        self.raw_bytes += row.raw_bytes();
    }

    /// Copies adjacent rows of another batch.
    pub(crate) fn extend(&mut self, stream: u32, from: &Self, rows: Range<usize>) {
        self.streams.resize(self.streams.len() + rows.len(), stream);
        self.times.extend_from_slice(&from.times[rows.clone()]);
        self.identities.extend_from_slice(&from.identities[rows.clone()]);
        self.stamp_indexes.extend_from_slice(&from.stamp_indexes[rows.clone()]);
        for same in from.stamp_places[rows.clone()].chunk_by(|one, next| one == next) {
            let place = from.stamps.get(same[0] as usize).map_or(NO_STAMP, |stamp| self.place_of(*stamp));
            self.stamp_places.resize(self.stamp_places.len() + same.len(), place);
        }
        if self.line_starts.is_empty() {
            self.line_starts.push(0);
        }
        let start = from.line_starts[rows.start];
        let ends = &from.line_starts[1..][rows.clone()];
        copy_values(&from.lines, start, ends, &mut self.lines, &mut self.line_starts);
        let start = from.extras_start(rows.start);
        let ends = &from.extra_ends[rows.clone()];
        copy_values(&from.extras, start, ends, &mut self.extras, &mut self.extra_ends);
        for row in rows {
            self.raw_bytes += from.line(row).len() + metadata_bytes(from.extras(row));
        }
    }

    fn put_columns(
        &mut self,
        stream: u32,
        timestamp: Timestamp,
        identity: RowIdentity,
        stamp: Option<RowStamp>,
    ) {
        self.streams.push(stream);
        self.times.push(timestamp.nanos());
        self.identities.push(identity);
        let place = stamp.map_or(NO_STAMP, |stamp| self.place_of(stamp.stamp));
        self.stamp_places.push(place);
        self.stamp_indexes.push(stamp.map_or(0, |stamp| stamp.index));
    }

    /// Rows of a push arrive together, so it is nearly always the last stamp.
    fn place_of(&mut self, stamp: PushStamp) -> u32 {
        if self.stamps.last() != Some(&stamp) {
            self.stamps.push(stamp);
        }
        self.stamps.len() as u32 - 1
    }

    fn put_line(&mut self, line: &[u8]) {
        self.lines.extend_from_slice(line);
        self.lines.push(SEPARATOR);
        if self.line_starts.is_empty() {
            self.line_starts.push(0);
        }
        self.line_starts.push(self.lines.len() as u32);
    }

    /// Panics if the row does not exist.
    #[inline]
    pub(crate) fn row(&self, row: usize) -> RowView<'_> {
        RowView {
            stream: self.streams[row],
            timestamp: Timestamp::from_nanos(self.times[row]),
            stamp: self.stamp(row),
            identity: self.identities[row],
            line: self.line(row),
            extras: self.extras(row),
        }
    }

    #[inline]
    pub(crate) fn line(&self, row: usize) -> &[u8] {
        &self.lines[self.line_starts[row] as usize..self.line_starts[row + 1] as usize - 1]
    }

    #[inline]
    pub(crate) fn extras(&self, row: usize) -> &[u8] {
        &self.extras[self.extras_start(row) as usize..self.extra_ends[row] as usize]
    }

    #[inline]
    fn extras_start(&self, row: usize) -> u32 {
        if row == 0 { 0 } else { self.extra_ends[row - 1] }
    }

    pub(crate) fn has_extras(&self) -> bool {
        !self.extras.is_empty()
    }

    pub(crate) fn times(&self) -> &[i64] {
        &self.times
    }

    /// First and last time of these rows.
    pub(crate) fn time_range(&self, rows: Range<usize>) -> (i64, i64) {
        self.times[rows]
            .iter()
            .fold((i64::MAX, i64::MIN), |(first, last), time| (first.min(*time), last.max(*time)))
    }

    #[inline]
    pub(crate) fn stream(&self, row: usize) -> u32 {
        self.streams[row]
    }

    #[inline]
    pub(crate) fn stamp(&self, row: usize) -> Option<RowStamp> {
        let stamp = self.stamps.get(self.stamp_places[row] as usize)?;
        Some(RowStamp { stamp: *stamp, index: self.stamp_indexes[row] })
    }

    pub(crate) fn set_stamp(&mut self, row: usize, stamp: RowStamp) {
        self.stamp_places[row] = self.place_of(stamp.stamp);
        self.stamp_indexes[row] = stamp.index;
    }

    /// Adjacent rows of the same stream.
    pub(crate) fn runs(&self) -> Vec<StreamRun> {
        let mut runs: Vec<StreamRun> = Vec::new();
        for (row, stream) in self.streams.iter().enumerate() {
            match runs.last_mut() {
                Some(run) if run.stream == *stream => run.rows += 1,
                _ => runs.push(StreamRun { stream: *stream, start: row as u32, rows: 1 }),
            }
        }
        runs
    }

    pub(crate) fn lines(&self) -> Lines<'_> {
        Lines::new(&self.lines, &self.line_starts)
    }

    /// Copy of the rows in the given order.
    pub(crate) fn permuted(&self, order: &[u32]) -> Self {
        let mut batch = Self::with_capacity(order.len(), self.lines.len(), self.extras.len());
        let stream = |row: &u32| self.streams[*row as usize];
        for rows in order.chunk_by(|one, next| one + 1 == *next && stream(one) == stream(next)) {
            batch.extend(stream(&rows[0]), self, rows[0] as usize..rows[0] as usize + rows.len());
        }
        batch.stamps.shrink_to_fit();
        batch
    }

    pub(crate) fn with_capacity(rows: usize, line_bytes: usize, extra_bytes: usize) -> Self {
        Self {
            streams: Vec::with_capacity(rows),
            times: Vec::with_capacity(rows),
            identities: Vec::with_capacity(rows),
            stamp_places: Vec::with_capacity(rows),
            stamp_indexes: Vec::with_capacity(rows),
            line_starts: Vec::with_capacity(rows + 1),
            extra_ends: Vec::with_capacity(rows),
            lines: Vec::with_capacity(line_bytes),
            extras: Vec::with_capacity(extra_bytes),
            ..Self::default()
        }
    }

    /// Removes all rows and keeps the allocations.
    pub(crate) fn clear(&mut self) {
        self.streams.clear();
        self.times.clear();
        self.identities.clear();
        self.stamp_places.clear();
        self.stamp_indexes.clear();
        self.stamps.clear();
        self.lines.clear();
        self.line_starts.clear();
        self.extras.clear();
        self.extra_ends.clear();
        self.raw_bytes = 0;
    }
}

/// Appends the values of `from` that begin at `start` and have these ends.
fn copy_values(from: &[u8], start: u32, ends: &[u32], to: &mut Vec<u8>, to_ends: &mut Vec<u32>) {
    let offset = to.len() as u32;
    to_ends.extend(ends.iter().map(|end| end - start + offset));
    to.extend_from_slice(&from[start as usize..*ends.last().unwrap_or(&start) as usize]);
}

/// Appends the metadata pairs and the level. Rows without either take no bytes.
fn put_extras(out: &mut Vec<u8>, row: &Row<'_>) {
    if row.metadata.is_empty() && row.level.is_none() {
        return;
    }
    put_varint(out, row.metadata.len() as u64);
    for (name, value) in row.metadata {
        put_bytes(out, name.as_bytes());
        put_bytes(out, value.as_bytes());
    }
    if let Some(level) = row.level {
        put_bytes(out, level.as_bytes());
    }
}

/// Decodes the metadata pairs of a row into `metadata`, and returns its derived level.
pub(crate) fn read_extras<'a>(extras: &'a [u8], metadata: &mut Vec<(&'a str, &'a str)>) -> Option<&'a str> {
    metadata.clear();
    // Lengths below 128 are ASCII, so one validation mostly covers all texts.
    let whole = str::from_utf8(extras).ok();
    let text = |range: Range<usize>| -> &'a str {
        let validated = whole.and_then(|whole| whole.get(range.clone()));
        validated.unwrap_or_else(|| str::from_utf8(&extras[range]).unwrap_or_default())
    };
    let level = visit_metadata(extras, |name, value| metadata.push((text(name), text(value))));
    level.map(text)
}

/// Whether the row has pushed metadata. Most rows have only a level.
#[inline]
pub(crate) fn has_metadata(extras: &[u8]) -> bool {
    extras.first().is_some_and(|pairs| *pairs > 0)
}

/// Bytes of the names and values of the pushed metadata.
#[inline]
pub(crate) fn metadata_bytes(extras: &[u8]) -> usize {
    let mut bytes = 0;
    if has_metadata(extras) {
        visit_metadata(extras, |name, value| bytes += name.len() + value.len());
    }
    bytes
}

/// Calls `each` with the positions of every name and value, and returns the position of the level.
fn visit_metadata(extras: &[u8], mut each: impl FnMut(Range<usize>, Range<usize>)) -> Option<Range<usize>> {
    match extras {
        [] => None,
        // No pairs, and a level whose length takes one byte.
        [0, 0..0x80, ..] => Some(2..extras.len()),
        _ => read_pairs(extras, &mut each).unwrap_or_default(),
    }
}

fn read_pairs(
    extras: &[u8],
    each: &mut impl FnMut(Range<usize>, Range<usize>),
) -> Result<Option<Range<usize>>, Corrupt> {
    let next_text = |cursor: &mut Cursor<'_>| -> Result<Range<usize>, Corrupt> {
        let length = cursor.bytes()?.len();
        let end = extras.len() - cursor.remaining();
        Ok(end - length..end)
    };
    let mut cursor = Cursor::new(extras, Section::Metadata);
    for _ in 0..cursor.count()? {
        each(next_text(&mut cursor)?, next_text(&mut cursor)?);
    }
    if cursor.remaining() == 0 { Ok(None) } else { next_text(&mut cursor).map(Some) }
}

/// The encoded metadata without the level.
fn pushed_part(extras: &[u8]) -> &[u8] {
    let mut cursor = Cursor::new(extras, Section::Metadata);
    match cursor.count() {
        Ok(0) | Err(_) => &[],
        Ok(pairs) => {
            for _ in 0..2 * pairs {
                // Cannot fail, as the batch encoded these bytes itself. If it did, the whole rest would be
                // compared.
                if cursor.bytes().is_err() {
                    break;
                }
            }
            &extras[..extras.len() - cursor.remaining()]
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn permuted_rows_are_unchanged() {
        let mut batch = Batch::default();
        let rows = [
            Row { timestamp: Timestamp::from_nanos(5), line: b"a\0b", metadata: &[("k", "v")], level: None },
            Row { timestamp: Timestamp::from_nanos(4), line: b"", metadata: &[], level: Some("info") },
            Row { timestamp: Timestamp::from_nanos(3), line: b"x", metadata: &[], level: None },
        ];
        for (index, row) in rows.iter().enumerate() {
            let stamp = RowStamp { stamp: PushStamp(9), index: index as u32 };
            batch.push(7 - index as u32, row, RowIdentity(index as u64), (index > 0).then_some(stamp));
        }
        let back = batch.permuted(&[2, 0, 1]);
        let mut metadata = Vec::new();
        for (place, original) in [2, 0, 1].into_iter().enumerate() {
            let row = back.row(place);
            assert_eq!(row.line, rows[original].line);
            assert_eq!(read_extras(row.extras, &mut metadata), rows[original].level);
            assert_eq!(metadata, rows[original].metadata);
            assert_eq!(row.stamp.map(|stamp| stamp.index), (original > 0).then_some(original as u32));
        }
        assert_eq!(back.raw_bytes(), batch.raw_bytes());
        assert_eq!(back.runs().len(), 3);
    }

    /// With a length of 128 or more, the encoded bytes are not UTF-8 as a whole.
    #[test]
    fn extras_of_any_length_are_read_back() {
        for length in [0, 1, 63, 64, 97, 127, 128, 200, 20_000] {
            let text = "é".repeat(length);
            let pairs = [("a", text.as_str()), (text.as_str(), "")];
            for (pushed, level) in
                [(&pairs[..], None), (&pairs[..], Some("info")), (&pairs[..0], Some(text.as_str()))]
            {
                let row = Row { timestamp: Timestamp::EPOCH, line: b"", metadata: pushed, level };
                let mut extras = Vec::new();
                put_extras(&mut extras, &row);
                let mut metadata = Vec::new();
                assert_eq!(read_extras(&extras, &mut metadata), level);
                assert_eq!(metadata, pushed);
                assert_eq!(metadata_bytes(&extras), row.raw_bytes());
            }
        }
    }

    #[test]
    fn levels_do_not_affect_row_equality() {
        let mut batch = Batch::default();
        let metadata: &[(&str, &str)] = &[("k", "v")];
        for (metadata, level) in
            [(metadata, Some("info")), (metadata, None), (&[], Some("info")), (&[], None)]
        {
            let row = Row { timestamp: Timestamp::EPOCH, line: b"x", metadata, level };
            batch.push(0, &row, RowIdentity(1), None);
        }
        assert!(batch.row(0).has_same_content(&batch.row(1)));
        assert!(!batch.row(0).has_same_content(&batch.row(3)));
        assert!(batch.row(2).has_same_content(&batch.row(3)), "a level alone is not metadata");
    }
}
