//! Compatibility tests. `testdata/v<version>/` has files of every format version, which must stay readable
//! forever. Their expected rows are known.

use std::fs;
use std::path::PathBuf;

use crate::Effort;
use crate::format::{OLDEST_VERSION, VERSION};
use crate::reader::verify::verify;
use crate::testing::{build, golden_rows, model, read};

/// The files with `triples` in their names have letter triples in their filters, which older writers did not
/// add. Those with `fields` also have decoded words and the cores of addresses.
const FILES: [(&str, Effort); 6] = [
    ("fresh.seg", Effort::Fresh),
    ("merged.seg", Effort::Merged),
    ("fresh_triples.seg", Effort::Fresh),
    ("merged_triples.seg", Effort::Merged),
    ("fresh_fields.seg", Effort::Fresh),
    ("merged_fields.seg", Effort::Merged),
];

fn path(version: u16, name: &str) -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR")).join(format!("testdata/v{version}/{name}"))
}

#[test]
fn files_of_all_versions_are_readable() {
    for version in OLDEST_VERSION..=VERSION {
        for (name, effort) in FILES {
            let path = path(version, name);
            // Existing files must never change. A missing one is created.
            if version == VERSION && !path.try_exists().unwrap() {
                fs::create_dir_all(path.parent().unwrap()).unwrap();
                fs::write(&path, build(&golden_rows(), effort)).unwrap();
                panic!("{} was missing and has been created: commit it", path.display());
            }
            let object = fs::read(&path).unwrap().into();
            verify(&object).unwrap();
            assert!(read(&object) == model(&golden_rows()), "{}", path.display());
        }
    }
}

/// These filters lack decoded words and cores, so their absence proves nothing.
#[test]
fn older_filters_keep_all_chunks_for_fields_and_addresses() {
    let object = fs::read(path(1, "fresh_triples.seg")).unwrap().into();
    let segment = verify(&object).unwrap();
    let filter = segment.filter().unwrap();
    for probe in [filter.field(b"nowhere 01234567-89ab-4def-8123-456789abcdef"), filter.substring(b"9.8.7.6")]
    {
        assert_eq!(probe.ranges().count(), 0);
    }
    assert_eq!(filter.field(&[b'z'; 200]).possible().len(), segment.chunks().len());
}
