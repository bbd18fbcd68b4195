//! Segments return exactly the rows that were written, in order.

use proptest::prelude::*;

use super::*;
use crate::testing::{OwnedRow, Rng, build, labels, model, provenance, read};
use crate::{Column, Columns, Decoder, LinePages, Segment, verify};

#[track_caller]
fn check(rows: &[(Labels, OwnedRow)]) -> Segment {
    let want = model(rows);
    let mut last = None;
    for effort in [Effort::Fresh, Effort::Merged] {
        let object = build(rows, effort);
        let got = read(&object);
        assert_eq!(got.len(), want.len());
        for (got, want) in got.iter().zip(&want) {
            assert!(got == want, "got {:.300?}, want {:.300?}", got, want);
        }
        last = Some(verify(&object).unwrap());
    }
    last.unwrap()
}

fn any_row() -> impl Strategy<Value = OwnedRow> {
    let time = prop_oneof![0_i64..4, any::<i64>(), 0_i64..i64::MAX];
    let line = prop_oneof![
        prop::collection::vec(any::<u8>(), 0..20),
        prop::collection::vec(0_u8..2, 0..2),
        "[a-c=0-9]{0,30}".prop_map(String::into_bytes),
    ];
    let metadata = prop::collection::vec(("[a-c]", "\\PC{0,3}|[0-9]{1,3}"), 0..4);
    let level = prop::option::of("info|warn|\\PC{0,2}");
    let stamp = (0_u128..4, 0_u32..4);
    (time, stamp, line, metadata, level).prop_map(|(time, stamp, line, metadata, level)| OwnedRow {
        time,
        stamp,
        line,
        metadata,
        level,
    })
}

fn stream(number: usize) -> Labels {
    labels(&[("app", ["a", "b"][number % 2]), ("pod", &number.to_string())])
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(32))]

    #[test]
    fn rows_round_trip_in_order(rows in prop::collection::vec((0_usize..5, any_row()), 0..80)) {
        // Unique stamps: the model could not choose between duplicates that differ only in their level.
        let mut rows: Vec<(Labels, OwnedRow)> = rows.into_iter().map(|(number, row)| (stream(number), row)).collect();
        for (index, (_, row)) in rows.iter_mut().enumerate() {
            row.stamp.1 = row.stamp.1 << 16 | index as u32;
        }
        check(&rows);
    }
}

#[test]
fn empty_segment() {
    let segment = check(&[]);
    assert_eq!(segment.totals().rows, 0);
    assert!(segment.filter().is_none());
}

#[test]
fn extreme_times_and_sizes() {
    let mut rows = Vec::new();
    for (index, time) in [0, i64::MAX, 9_223_372_036_000_000_000, 1, 0].into_iter().enumerate() {
        let mut row = OwnedRow::new(time, "");
        row.stamp = (index as u128, 0);
        row.metadata = (0..128).map(|n| (format!("name_{n}"), format!("value {n} {index}"))).collect();
        rows.push((stream(0), row));
        rows.push((stream(1), OwnedRow::new(time, vec![0xff, 0, 0xfe, b'\n', index as u8])));
        rows.push((stream(2), OwnedRow::new(time, vec![b'a' + index as u8; 4 << 20])));
    }
    let segment = check(&rows);
    assert!(segment.chunks().len() >= 2, "a few lines of 4 MiB close a chunk");
    assert_eq!(segment.totals().streams, 3);
}

#[test]
fn every_row_has_its_own_shape() {
    let mut rows = Vec::new();
    for time in 0..400 {
        let mut row = OwnedRow::new(time, "x");
        row.stamp = (1, time as u32);
        row.metadata = (0..3).map(|n| (format!("name_{}", time * 3 + n), n.to_string())).collect();
        rows.push((stream(0), row));
    }
    check(&rows);
}

#[test]
fn many_streams() {
    let mut rows = Vec::new();
    for number in 0..100_000 {
        let labels = labels(&[("app", ["a", "b", "c"][number % 3]), ("pod", &format!("pod-{number:x}"))]);
        rows.push((labels, OwnedRow::new(number as i64, format!("line of {number}"))));
    }
    let object = build(&rows, Effort::Fresh);
    assert!(read(&object) == model(&rows));
}

/// Rows with equal times keep their order across the boundary of two chunks.
#[test]
fn ties_across_a_chunk_boundary() {
    let mut rows = Vec::new();
    for index in 0..2 * MAX_CHUNK_ROWS as u32 {
        let mut row = OwnedRow::new(if index == 5 { 0 } else { 1 }, format!("{index}"));
        row.stamp = (u128::from(index % 7), index);
        rows.push((stream(0), row));
    }
    check(&rows);
}

#[test]
fn rows_out_of_order_are_refused() {
    let mut writer = SegmentWriter::new(provenance(), Effort::Fresh);
    let row = |time, line| Row { timestamp: Timestamp::from_nanos(time), line, metadata: &[], level: None };
    assert_eq!(writer.push(&row(0, b""), None), Err(WriteError::NoStream));
    writer.start_stream(&labels(&[("app", "b")])).unwrap();
    writer.push(&row(5, b""), None).unwrap();
    assert_eq!(writer.push(&row(4, b""), None), Err(WriteError::RowOrder));
    assert_eq!(writer.start_stream(&labels(&[("app", "a")])), Err(WriteError::StreamOrder));
    assert_eq!(writer.start_stream(&labels(&[("app", "b")])), Err(WriteError::StreamOrder));
    let long = vec![0; crate::MAX_LINE_BYTES + 1];
    assert_eq!(writer.push(&row(6, &long), None), Err(RowError::LineTooLong(long.len()).into()));
    assert_eq!(writer.finish().totals.rows, 1);
}

/// Bytes taken during writing and the final bytes form one valid object.
#[test]
fn bytes_can_be_taken_while_writing() {
    let mut writer = SegmentWriter::new(provenance(), Effort::Fresh);
    writer.start_stream(&labels(&[("app", "a")])).unwrap();
    let mut object = Vec::new();
    for time in 0..40_000_i64 {
        let line = format!("{time} {}", "x".repeat(time as usize % 300));
        let timestamp = Timestamp::from_nanos(time);
        writer.push(&Row { timestamp, line: line.as_bytes(), metadata: &[], level: None }, None).unwrap();
        object.extend(writer.pages.take_bytes());
    }
    object.extend(writer.finish().bytes);
    let segment = verify(&object.into()).unwrap();
    assert_eq!(segment.totals().rows, 40_000);
}

#[test]
fn histograms_count_the_rows() {
    let mut rows = Vec::new();
    for index in 0..1000_u32 {
        let mut row = OwnedRow::new(i64::from(index) * 200_000_000, format!("line {index}"));
        row.level = (index % 3 == 0).then(|| "warn".to_owned());
        rows.push((stream(0), row.clone()));
        if index % 100 == 0 {
            rows.push((stream(1), row));
        }
    }
    let segment = check(&rows);
    let histograms = segment.histograms().unwrap();
    let of = |stream| {
        let mut one = crate::OrdinalSet::none(2);
        one.insert(stream);
        histograms.of(&one).unwrap()
    };
    let counts = of(0);
    let (_, minutes) = &counts.streams[0];
    assert_eq!(minutes[0].rows(), 1, "the minute that ends at time 0");
    assert_eq!(minutes[1].rows(), 300);
    let warn = counts.levels.iter().position(|level| level == "warn").unwrap();
    assert_eq!(minutes[1].levels.iter().find(|count| count.level as usize == warn).unwrap().rows, 100);
    assert_eq!(minutes.iter().map(crate::MinuteCount::rows).sum::<u64>(), 1000);
    assert_eq!(of(1).streams, [], "too few rows per minute");
}

#[test]
fn metadata_columns() {
    let mut rows = Vec::new();
    for index in 0..300_u32 {
        let mut row = OwnedRow::new(i64::from(index), "x");
        row.metadata = vec![("status".into(), (200 + index % 3).to_string())];
        if index % 2 == 0 {
            row.metadata.push(("trace".into(), format!("{index:032x}")));
            row.metadata.push(("twice".into(), "1".into()));
            row.metadata.push(("twice".into(), "2".into()));
        }
        rows.push((stream(0), row));
    }
    check(&rows);
    let object = build(&rows, Effort::Fresh);
    let segment = Segment::open(&object, object.len() as u64).unwrap();
    let chunk = segment.chunk_of(&object, 0, Columns { metadata: true, ..Columns::default() }).unwrap();
    let mut decoder = Decoder::new();
    assert_eq!(chunk.metadata_names(&mut decoder).unwrap().len(), 3);
    let trace = format!("{:032x}", 2);
    assert_eq!(chunk.row_metadata(1, &mut decoder).unwrap(), [("status", "201")]);
    let pairs = [("status", "202"), ("trace", trace.as_str()), ("twice", "1"), ("twice", "2")];
    assert_eq!(chunk.row_metadata(2, &mut decoder).unwrap(), pairs);
    assert!(chunk.lines(&mut decoder).is_err(), "lines were not fetched");
}

#[test]
fn one_field_of_wide_lines_needs_a_small_part_of_the_pages() {
    let mut rng = Rng::new(1);
    let mut rows = Vec::new();
    for time in 0..500 {
        let members: Vec<String> = (0..64).map(|key| format!(r#""k{key}":{}"#, rng.below(1 << 20))).collect();
        rows.push((labels(&[("app", "a")]), OwnedRow::new(time, format!("{{{}}}", members.join(",")))));
    }
    let object = build(&rows, Effort::Fresh);
    assert_eq!(check(&rows).chunks().len(), 1);
    let segment = verify(&object).unwrap();
    let directory = segment.directory(0);
    let fetch = |wanted: LinePages| {
        let pages =
            directory.all_pages().filter(|page| page.column == Column::Times || wanted.has(page.column));
        Vec::from_iter(
            pages
                .map(|page| (page.clone(), object.slice(page.range.start as usize..page.range.end as usize))),
        )
    };
    let decoder = &mut Decoder::new();
    let first = directory.chunk(fetch(LinePages::FIRST));
    assert!(first.fields(decoder).unwrap().unwrap().values(7, decoder).is_err());

    let pages = fetch(LinePages::FIRST.union(first.missed_pages()));
    let bytes: usize = pages.iter().map(|(_, bytes)| bytes.len()).sum();
    assert!(bytes * 6 < object.len(), "{bytes} of {} bytes", object.len());
    let second = directory.chunk(pages);
    assert_eq!(second.fields(decoder).unwrap().unwrap().values(7, decoder).unwrap().len(), 500);
    assert!(second.lines(decoder).is_err());
    assert_eq!(second.missed_pages(), LinePages::ALL);
}
