//! `testdata` has sample files with known rows. A change that cannot read them needs a new version of the format.

use std::fs;
use std::path::PathBuf;

use larch_types::Labels;

use crate::reader::verify::verify;
use crate::testing::{OwnedRow, build, codec_rows, golden_rows, model, read};
use crate::{Columns, Decoder, Effort, RowFinder, SpanPlace};

type Rows = fn() -> Vec<(Labels, OwnedRow)>;

const FILES: [(&str, Effort, Rows); 2] =
    [("merged.seg", Effort::Merged, golden_rows), ("codecs.seg", Effort::Fresh, codec_rows)];

#[test]
fn sample_files_are_readable() {
    for (name, effort, rows) in FILES {
        let path = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("testdata").join(name);
        // For a new version, delete the files.
        if !path.try_exists().unwrap() {
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(&path, build(&rows(), effort)).unwrap();
            panic!("{} was missing and has been created: commit it", path.display());
        }
        let object = fs::read(&path).unwrap().into();
        verify(&object).unwrap();
        assert!(read(&object) == model(&rows()), "{}", path.display());
    }
}

#[test]
fn sizes_of_lines_are_known_without_the_lines() {
    let object = build(&golden_rows(), Effort::Fresh);
    let segment = verify(&object).unwrap();
    let mut finder = RowFinder::new(&segment);
    let mut decoder = Decoder::new();
    for number in 0..segment.chunks().len() as u32 {
        let chunk = segment.chunk_of(&object, number, Columns::ALL).unwrap();
        let want: Vec<u32> =
            chunk.lines(&mut decoder).unwrap().iter().map(|line| line.len() as u32).collect();
        let without_lines =
            segment.chunk_of(&object, number, Columns { lengths: true, ..Columns::default() }).unwrap();
        assert_eq!(without_lines.lengths().unwrap(), want);
        // Backwards, so that the finder cannot continue at the previous stream.
        for run in chunk.streams(&mut decoder).unwrap().iter().rev() {
            let spans = segment.index().spans(run.stream).unwrap();
            let span = spans.iter().find(|span| span.chunk == number).unwrap();
            let sum: u64 = want[run.range()].iter().copied().map(u64::from).sum();
            assert_eq!(
                finder.place(run.stream, span).unwrap(),
                SpanPlace { first_row: run.start, line_bytes: Some(sum) }
            );
        }
    }
}
