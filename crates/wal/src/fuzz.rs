//! Fuzz target: reads any bytes as a log file.

use crate::file_header::{FileHeader, HeaderParse};
use crate::memory_file::MemoryFile;
use crate::scan::{Scan, ScanItem};

/// Panics if reading does not advance, if record numbers do not increase, or if a byte is skipped or read twice.
pub fn fuzz_replay(data: &[u8]) {
    let parsed = FileHeader::parse(data);
    let first = match parsed {
        HeaderParse::Valid(header) => header.first,
        HeaderParse::UnknownVersion(_) | HeaderParse::Damaged => 1,
    };
    let has_header = matches!(parsed, HeaderParse::Valid(_));
    let mut scan = Scan::new(Box::new(MemoryFile(data.to_vec())), first, has_header, data.len() as u64);
    let mut at = scan.at();
    let mut next = first;
    // Reading from memory does not fail.
    while let Ok(Some(found)) = scan.next() {
        match found {
            ScanItem::Record { number, .. } => {
                assert!(number >= next, "{number} after {next}");
                next = number + 1;
            }
            ScanItem::Invalid { offset, bytes } => assert!(offset == at && bytes > 0),
        }
        assert!(scan.at() > at, "reading goes on");
        at = scan.at();
    }
    assert_eq!(at, data.len() as u64);
}
