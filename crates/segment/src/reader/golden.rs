//! Compatibility tests. `testdata/v<version>/` has files of every format version, which must stay readable
//! forever. Their expected rows are known.

use std::fs;
use std::path::PathBuf;

use larch_types::Labels;

use crate::format::{Column, VERSION};
use crate::reader::verify::verify;
use crate::testing::{OwnedRow, build, codec_rows, golden_rows, model, read};
use crate::{Columns, Decoder, Effort, ReadError, RowFinder, SpanPlace};

type Rows = fn() -> Vec<(Labels, OwnedRow)>;

/// In version 1, the files with `triples` in their names have letter triples in their filters, which older writers did not
/// add. Those with `fields` also have decoded words and the cores of addresses.
const FILES: [(u16, &str, Effort, Rows); 9] = [
    (1, "fresh.seg", Effort::Fresh, golden_rows),
    (1, "merged.seg", Effort::Merged, golden_rows),
    (1, "fresh_triples.seg", Effort::Fresh, golden_rows),
    (1, "merged_triples.seg", Effort::Merged, golden_rows),
    (1, "fresh_fields.seg", Effort::Fresh, golden_rows),
    (1, "merged_fields.seg", Effort::Merged, golden_rows),
    (1, "codecs.seg", Effort::Fresh, codec_rows),
    (2, "merged.seg", Effort::Merged, golden_rows),
    (2, "codecs.seg", Effort::Fresh, codec_rows),
];

fn path(version: u16, name: &str) -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR")).join(format!("testdata/v{version}/{name}"))
}

#[test]
fn files_of_all_versions_are_readable() {
    assert!(FILES.iter().any(|file| file.0 == VERSION));
    for (version, name, effort, rows) in FILES {
        let path = path(version, name);
        // Existing files must never change. A missing one is created.
        if version == VERSION && !path.try_exists().unwrap() {
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(&path, build(&rows(), effort)).unwrap();
            panic!("{} was missing and has been created: commit it", path.display());
        }
        let object = fs::read(&path).unwrap().into();
        assert_eq!(verify(&object).unwrap().version().number(), version);
        assert!(read(&object) == model(&rows()), "{}", path.display());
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

/// The old file has neither pages of lengths nor a section of line bytes.
#[test]
fn sizes_of_lines_are_right_or_unknown() {
    let old: bytes::Bytes = fs::read(path(1, "fresh.seg")).unwrap().into();
    for (object, is_old) in [(old, true), (build(&golden_rows(), Effort::Fresh), false)] {
        let segment = verify(&object).unwrap();
        let mut finder = RowFinder::new(&segment);
        let mut decoder = Decoder::new();
        let mut has_unknown = false;
        for number in 0..segment.chunks().len() as u32 {
            let chunk = segment.chunk_of(&object, number, Columns::ALL).unwrap();
            let want: Vec<u32> =
                chunk.lines(&mut decoder).unwrap().iter().map(|line| line.len() as u32).collect();
            assert_eq!(chunk.lengths(&mut decoder).unwrap(), want);
            let without_lines =
                segment.chunk_of(&object, number, Columns { lengths: true, ..Columns::default() }).unwrap();
            let lengths =
                if is_old { Err(ReadError::NotFetched(Column::Lines.section())) } else { Ok(&want[..]) };
            assert_eq!(without_lines.lengths(&mut decoder), lengths);
            let has_metadata = !chunk.metadata_names(&mut decoder).unwrap().is_empty();
            // Backwards, so that the finder cannot continue at the previous stream.
            for run in chunk.streams(&mut decoder).unwrap().iter().rev() {
                let spans = segment.index().spans(run.stream).unwrap();
                let span = spans.iter().find(|span| span.chunk == number).unwrap();
                let sum: u64 = want[run.range()].iter().copied().map(u64::from).sum();
                let line_bytes = if is_old && has_metadata { None } else { Some(sum) };
                assert_eq!(
                    finder.place(run.stream, span).unwrap(),
                    SpanPlace { first_row: run.start, line_bytes }
                );
                has_unknown |= line_bytes.is_none();
            }
        }
        assert_eq!(has_unknown, is_old);
    }
}
