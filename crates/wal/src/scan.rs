//! Reads one log file and skips damage.

use std::io;

use memchr::memmem;

use crate::dir::DirFile;
use crate::file_header::{FILE_HEADER_BYTES, NUMBERS_PER_FILE};
use crate::frame::{HEADER_BYTES, Header, MARK};

/// Size of a read: large enough to make system calls cheap, small enough to always be available.
const BUFFER_BYTES: usize = 1 << 20;

/// Iterates over the records of one file up to its valid end.
#[derive(Debug)]
pub(crate) struct Scan {
    file: Box<dyn DirFile>,
    /// Offset of the next frame.
    at: u64,
    end: u64,
    /// Valid numbers for the next record.
    numbers: std::ops::Range<u64>,
    /// Part of the file, starting at `buffered`.
    buffer: Vec<u8>,
    buffered: u64,
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum ScanItem<'a> {
    Record {
        number: u64,
        record: &'a [u8],
    },
    /// Invalid bytes up to the next record or the end.
    Invalid {
        offset: u64,
        bytes: u64,
    },
}

impl Scan {
    /// Reads a file with numbers from `first` on. Without a valid header, the scan starts at the first byte.
    pub(crate) fn new(file: Box<dyn DirFile>, first: u64, has_header: bool, end: u64) -> Self {
        let at = if has_header { (FILE_HEADER_BYTES as u64).min(end) } else { 0 };
        let numbers = first..first.saturating_add(NUMBERS_PER_FILE);
        Self { file, at, end, numbers, buffer: Vec::new(), buffered: 0 }
    }

    /// Reads a file with any increasing numbers.
    pub(crate) fn of_any_numbers(file: Box<dyn DirFile>, has_header: bool, end: u64) -> Self {
        Self { numbers: 0..u64::MAX, ..Self::new(file, 0, has_header, end) }
    }

    /// Current offset: the end of the last item.
    pub(crate) fn at(&self) -> u64 {
        self.at
    }

    /// One more than the last record number.
    pub(crate) fn next_number(&self) -> u64 {
        self.numbers.start
    }

    /// `None` at the end.
    pub(crate) fn next(&mut self) -> io::Result<Option<ScanItem<'_>>> {
        if self.at >= self.end {
            return Ok(None);
        }
        let Some(header) = self.header_at(self.at)? else {
            let offset = self.at;
            self.at = self.find_record(offset + 1)?;
            return Ok(Some(ScanItem::Invalid { offset, bytes: self.at - offset }));
        };
        let start = self.at + HEADER_BYTES as u64;
        self.at = start + header.length as u64;
        self.numbers.start = header.number + 1;
        let record = self.read(start, header.length)?;
        header.unmask(record);
        Ok(Some(ScanItem::Record { number: header.number, record }))
    }

    /// Header of the record at an offset, if that record is complete and its number is valid here. A lower number, or
    /// one of another file, comes from old content of the disk.
    fn header_at(&mut self, offset: u64) -> io::Result<Option<Header>> {
        let Some(header) = Header::parse(self.read(offset, HEADER_BYTES)?) else { return Ok(None) };
        let whole = HEADER_BYTES + header.length;
        // Checked before memory of that length is allocated.
        if !self.numbers.contains(&header.number) || self.end - offset < whole as u64 {
            return Ok(None);
        }
        let frame = self.read(offset, whole)?;
        let matches = frame.get(HEADER_BYTES..).is_some_and(|stored| header.matches(stored));
        Ok(matches.then_some(header))
    }

    /// Offset of the next record, or the end.
    fn find_record(&mut self, mut from: u64) -> io::Result<u64> {
        while self.end.saturating_sub(from) >= HEADER_BYTES as u64 {
            let window = self.window(from)?;
            let Some(place) = memmem::find(window, &MARK) else {
                // The window can end inside a mark.
                let passed = window.len().saturating_sub(MARK.len() - 1);
                if passed == 0 {
                    // The file became shorter.
                    break;
                }
                from += passed as u64;
                continue;
            };
            let candidate = from + place as u64;
            if self.header_at(candidate)?.is_some() {
                return Ok(candidate);
            }
            from = candidate + 1;
        }
        Ok(self.end)
    }

    /// Buffered bytes from an offset, at least as many as a mark has.
    fn window(&mut self, offset: u64) -> io::Result<&[u8]> {
        let buffered_end = self.buffered + self.buffer.len() as u64;
        let here = if self.buffered <= offset { buffered_end.saturating_sub(offset) } else { 0 };
        let length = if here >= MARK.len() as u64 { here as usize } else { BUFFER_BYTES };
        Ok(&*self.read(offset, length)?)
    }

    /// Bytes from an offset, fewer only at the end.
    fn read(&mut self, offset: u64, length: usize) -> io::Result<&mut [u8]> {
        let left = self.end.saturating_sub(offset);
        let length = usize::try_from(left).unwrap_or(usize::MAX).min(length);
        let buffered_end = self.buffered + self.buffer.len() as u64;
        if offset < self.buffered || offset + length as u64 > buffered_end {
            let want = length.max(BUFFER_BYTES.min(usize::try_from(left).unwrap_or(usize::MAX)));
            self.buffer.resize(want, 0);
            // Frees the memory of a record that was larger than the buffer.
            self.buffer.shrink_to(want.max(BUFFER_BYTES));
            self.buffered = offset;
            let read = self.file.read_at(offset, &mut self.buffer);
            self.buffer.truncate(*read.as_ref().unwrap_or(&0));
            read?;
        }
        let start = usize::try_from(offset - self.buffered).unwrap_or(usize::MAX).min(self.buffer.len());
        let end = start.saturating_add(length).min(self.buffer.len());
        Ok(&mut self.buffer[start..end])
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::frame::encode;
    use crate::memory_file::MemoryFile;

    fn frame(number: u64, record: &[u8]) -> Vec<u8> {
        let mut out = Vec::new();
        encode(&mut out, number, record, || 1);
        out
    }

    /// Record numbers, and damage as offset and length.
    fn found(bytes: Vec<u8>) -> Vec<Result<u64, (u64, u64)>> {
        let end = bytes.len() as u64;
        let mut scan = Scan::new(Box::new(MemoryFile(bytes)), 1, false, end);
        let mut all = Vec::new();
        while let Some(found) = scan.next().unwrap() {
            all.push(match found {
                ScanItem::Record { number, .. } => Ok(number),
                ScanItem::Invalid { offset, bytes } => Err((offset, bytes)),
            });
        }
        all
    }

    #[test]
    fn a_mark_across_the_end_of_the_buffer_is_found() {
        for before in BUFFER_BYTES - 10..BUFFER_BYTES + 10 {
            let bytes = [vec![0xaa; before], frame(1, b"x")].concat();
            assert_eq!(found(bytes), [Err((0, before as u64)), Ok(1)]);
        }
    }

    #[test]
    fn false_marks_hide_nothing() {
        for distance in [8, 9, 39, 40, 41] {
            let mut bytes = MARK.to_vec();
            bytes.resize(distance, 0xaa);
            bytes.extend(frame(1, b"x"));
            assert_eq!(found(bytes), [Err((0, distance as u64)), Ok(1)]);
        }
        let marks = MARK.repeat(300_000);
        let length = marks.len() as u64;
        assert_eq!(found([marks, frame(7, b"x")].concat()), [Err((0, length)), Ok(7)]);
    }

    #[test]
    fn records_longer_than_the_buffer() {
        let long = vec![7; 3 * BUFFER_BYTES];
        let bytes = [frame(1, &long), frame(2, b""), frame(5, &long), frame(4, b"late")].concat();
        let late = (bytes.len() - 44) as u64;
        assert_eq!(found(bytes.clone()), [Ok(1), Ok(2), Ok(5), Err((late, 44))]);
        let mut damaged = bytes;
        damaged[1000] ^= 1;
        let first = (HEADER_BYTES + long.len()) as u64;
        assert_eq!(found(damaged), [Err((0, first)), Ok(2), Ok(5), Err((late, 44))]);
    }
}
