//! Name and header of a log file.
//!
//! | bytes | content |
//! |---|---|
//! | 8 | `LARCHWAL` |
//! | 2 | format version: 1 |
//! | 6 | zeros |
//! | 8 | lowest record number that this file can hold, which is also its name |
//! | 8 | the same number of the preceding file, or all ones if there was none |
//! | 8 | offset after the last valid record of that file, or all ones if unknown |
//! | 8 | checksum of the preceding 40 bytes |
//!
//! Little-endian; the checksum is xxh3-64. The first 10 bytes and the position of the checksum are the same in every
//! version, so that a file of another version does not look damaged.

use xxhash_rust::xxh3::xxh3_64;

use crate::dir::FileName;
use crate::frame::u64_at;

pub(crate) const FILE_HEADER_BYTES: usize = 48;
pub(crate) const VERSION: u16 = 2;

/// Record numbers per file. After a crash, this bounds the numbers that a file may have used. Files of 64 MiB reach it
/// only with records below 24 bytes.
pub(crate) const NUMBERS_PER_FILE: u64 = 1 << 20;

const MAGIC: [u8; 8] = *b"LARCHWAL";
const NONE: u64 = u64::MAX;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct FileHeader {
    pub(crate) first: u64,
    pub(crate) previous: Option<PreviousFile>,
}

/// The preceding file, as recorded in a header.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct PreviousFile {
    pub(crate) first: u64,
    /// After the last valid record. Later bytes were torn or rejected.
    pub(crate) end: Option<u64>,
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum HeaderParse {
    Valid(FileHeader),
    UnknownVersion(u16),
    Damaged,
}

impl FileHeader {
    pub(crate) fn encode(&self) -> [u8; FILE_HEADER_BYTES] {
        let previous = self.previous.map_or((NONE, NONE), |file| (file.first, file.end.unwrap_or(NONE)));
        let mut out = [0; FILE_HEADER_BYTES];
        out[..8].copy_from_slice(&MAGIC);
        out[8..10].copy_from_slice(&VERSION.to_le_bytes());
        out[16..24].copy_from_slice(&self.first.to_le_bytes());
        out[24..32].copy_from_slice(&previous.0.to_le_bytes());
        out[32..40].copy_from_slice(&previous.1.to_le_bytes());
        let checksum = xxh3_64(&out[..40]);
        out[40..].copy_from_slice(&checksum.to_le_bytes());
        out
    }

    pub(crate) fn parse(bytes: &[u8]) -> HeaderParse {
        let Some(bytes) = bytes.first_chunk::<FILE_HEADER_BYTES>() else { return HeaderParse::Damaged };
        if bytes[..8] != MAGIC || u64_at(bytes, 40) != xxh3_64(&bytes[..40]) {
            return HeaderParse::Damaged;
        }
        let version = u16::from_le_bytes([bytes[8], bytes[9]]);
        if version != VERSION {
            return HeaderParse::UnknownVersion(version);
        }
        let known = |number: u64| (number != NONE).then_some(number);
        let previous =
            known(u64_at(bytes, 24)).map(|first| PreviousFile { first, end: known(u64_at(bytes, 32)) });
        HeaderParse::Valid(Self { first: u64_at(bytes, 16), previous })
    }
}

/// Twenty digits, so that names sort like numbers.
#[expect(clippy::expect_used, reason = "digits and letters make a file name")]
pub(crate) fn file_name(first: u64) -> FileName {
    format!("{first:020}.wal").parse().expect("a file name")
}

/// The first record number of a log file, or `None` for other files.
pub(crate) fn first_of(name: &FileName) -> Option<u64> {
    let digits = name.as_str().strip_suffix(".wal")?;
    let first = digits.parse().ok()?;
    // Rejects other spellings, such as a leading `+`.
    (file_name(first) == *name).then_some(first)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn round_trip() {
        for previous in [
            None,
            Some(PreviousFile { first: 1, end: None }),
            Some(PreviousFile { first: 0, end: Some(0) }),
            Some(PreviousFile { first: 5, end: Some(1 << 40) }),
        ] {
            let header = FileHeader { first: 77, previous };
            assert_eq!(FileHeader::parse(&header.encode()), HeaderParse::Valid(header));
        }
    }

    #[test]
    fn the_bytes_of_a_header() {
        let bytes =
            FileHeader { first: 7, previous: Some(PreviousFile { first: 1, end: Some(300) }) }.encode();
        assert_eq!(&bytes[..16], b"LARCHWAL\x02\0\0\0\0\0\0\0");
        assert_eq!(&bytes[16..40], [7, 0, 0, 0, 0, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 44, 1, 0, 0, 0, 0, 0, 0]);
        assert_eq!(bytes[40..], xxh3_64(&bytes[..40]).to_le_bytes());
    }

    #[test]
    fn a_newer_version_is_not_damage() {
        let mut bytes = FileHeader { first: 7, previous: None }.encode();
        bytes[8] = 3;
        assert_eq!(FileHeader::parse(&bytes), HeaderParse::Damaged);
        let checksum = xxh3_64(&bytes[..40]);
        bytes[40..].copy_from_slice(&checksum.to_le_bytes());
        assert_eq!(FileHeader::parse(&bytes), HeaderParse::UnknownVersion(3));
        assert_eq!(FileHeader::parse(&bytes[..47]), HeaderParse::Damaged);
    }

    #[test]
    fn names_are_numbers() {
        assert_eq!(file_name(7).as_str(), "00000000000000000007.wal");
        for first in [0, 7, u64::MAX] {
            assert_eq!(first_of(&file_name(first)), Some(first));
        }
        for other in
            ["7.wal", "00000000000000000007.seg", "0000000000000000000x.wal", "99999999999999999999.wal"]
        {
            assert_eq!(first_of(&other.parse().unwrap()), None, "{other}");
        }
    }
}
