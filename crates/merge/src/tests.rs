//! Merges random segments and compares the result with a sorted set of their rows.

use std::collections::BTreeMap;

use larch_engine::DeletedRows;
use larch_limits::{LimitsSettings, Retention};
use larch_runtime::Random;
use larch_segment::{Columns, RowStamp, SegmentBuilder, verify};
use larch_types::{NodeId, PushStamp, Span};

use super::*;

const STREAMS: [&str; 4] = [r#"{app="a"}"#, r#"{app="b", pod="1"}"#, r#"{app="b", pod="2"}"#, r#"{job="a"}"#];

/// Stream, time, line and metadata. The value is the stamp.
type Rows = BTreeMap<(usize, i64, String, String), (u128, u32)>;

fn provenance(id: u128, inputs: Vec<SegmentId>) -> Provenance {
    let (siblings, applied_deletes) = (Vec::new(), Vec::new());
    let (id, uploader) = (SegmentId::from_u128(id), NodeId::from_u128(1));
    Provenance { id, uploader, inputs, siblings, applied_deletes }
}

fn build(id: u128, rows: &Rows) -> MergeInput {
    let mut builder = SegmentBuilder::new();
    for ((stream, time, line, user), (stamp, index)) in rows {
        let stream = builder.stream(&STREAMS[*stream].parse().unwrap()).unwrap();
        let metadata = [("user", user.as_str())];
        let metadata = if user.is_empty() { &[][..] } else { &metadata };
        let timestamp = Timestamp::from_nanos(*time);
        let row = Row { timestamp, line: line.as_bytes(), metadata, level: Some("info") };
        let stamp = RowStamp { stamp: PushStamp(*stamp), index: *index };
        builder.push(stream, &row, Some(stamp)).unwrap();
    }
    let built = builder.finish(provenance(id, Vec::new()), Effort::Fresh).unwrap();
    let (id, bytes) = (SegmentId::from_u128(id), built.bytes.into());
    MergeInput { id, bytes, applied: Vec::new(), skipped_chunks: BTreeSet::new() }
}

fn read(bytes: &Bytes) -> Rows {
    let segment = Segment::open(bytes, bytes.len() as u64).unwrap();
    let (mut rows, mut decoder) = (Rows::new(), Decoder::new());
    for number in 0..segment.totals().chunks {
        let chunk = segment.chunk_of(bytes, number, Columns::ALL).unwrap();
        for run in chunk.streams(&mut decoder).unwrap() {
            let labels = segment.index().labels(run.stream).unwrap().canonical();
            let stream = STREAMS.iter().position(|known| *known == labels).unwrap();
            for row in run.range() {
                let line = String::from_utf8(chunk.lines(&mut decoder).unwrap().get(row).to_vec()).unwrap();
                let metadata = chunk.row_metadata(row, &mut decoder).unwrap();
                let user = metadata.first().map(|(_, user)| (*user).to_owned()).unwrap_or_default();
                assert_eq!(chunk.levels(&mut decoder).unwrap().get(row), Some("info"));
                let stamp = chunk.stamps(&mut decoder).unwrap().get(row).unwrap();
                let key = (stream, chunk.times().unwrap()[row], line, user);
                assert_eq!(rows.insert(key, (stamp.stamp.0, stamp.index)), None, "each row once");
            }
        }
    }
    rows
}

fn merged(inputs: &[MergeInput], hidden: HiddenRows) -> (Rows, RowCounts) {
    let ids = inputs.iter().map(|input| input.id).collect();
    let merged =
        merge(inputs, &Arc::new(hidden), provenance(99, ids), FormatVersion::NEWEST, &StopFlag::default())
            .unwrap();
    let rows = merged.segment.map_or_else(Rows::new, |built| {
        let bytes = Bytes::from(built.bytes);
        verify(&bytes).unwrap();
        read(&bytes)
    });
    (rows, merged.counts)
}

fn random_rows(random: &Random, most: u64) -> Rows {
    let mut rows = Rows::new();
    for _ in 0..=random.below(most) {
        let long = if random.below(50) == 0 { "x".repeat(300_000) } else { String::new() };
        let line = format!("line {} {long}", random.below(6));
        let user = if random.below(3) == 0 { random.below(3).to_string() } else { String::new() };
        let key = (random.below(4) as usize, random.below(40) as i64, line, user);
        rows.insert(key, (u128::from(random.below(9)), random.below(3) as u32));
    }
    rows
}

#[test]
fn merged_rows_are_the_union_of_all_inputs() {
    for seed in 0..60 {
        let random = Random::from_seed(seed);
        let (mut all, mut total) = (Rows::new(), 0);
        let mut inputs = Vec::new();
        for id in 0..=random.below(6) {
            let rows = random_rows(&random, if seed % 10 == 0 { 400 } else { 40 });
            inputs.push(build(u128::from(id) + 1, &rows));
            total += rows.len() as u64;
            for (row, stamp) in rows {
                let known = all.entry(row).or_insert(stamp);
                *known = stamp.min(*known);
            }
        }
        let (found, counts) = merged(&inputs, HiddenRows::default());
        assert_eq!(found, all, "seed {seed}");
        let written = all.len() as u64;
        assert_eq!(counts, RowCounts { written, duplicates: total - written, hidden: 0 }, "seed {seed}");
        // Merging the output again changes nothing.
        let again = build(7, &found);
        assert_eq!(merged(&[again], HiddenRows::default()).0, all, "seed {seed}");
    }
}

#[test]
fn expired_and_deleted_rows_are_left_out() {
    let delete = |id: u128, query: &str, from: i64, to: i64| {
        let range = (Timestamp::from_nanos(from), Timestamp::from_nanos(to));
        DeletedRows::new(DeleteRequestId::from_u128(id), query, range).unwrap()
    };
    for seed in 0..40 {
        let random = Random::from_seed(seed);
        let all = random_rows(&random, 200);
        let mut inputs = [build(1, &all), build(2, &all)];
        // The second input no longer has rows that match request 8, so it is not applied there.
        inputs[1].applied = vec![DeleteRequestId::from_u128(8)];
        let limits = LimitsSettings { retention_period: Span::from_nanos(30), ..Default::default() };
        let retention = Retention::new(&limits).unwrap();
        let deletes = vec![
            delete(7, r#"{app="b"} |= "line 3""#, 10, 30),
            delete(8, r#"{job="a"}"#, 0, 20),
            delete(9, r#"{app=~"a|b"} | user="1""#, 0, 40),
        ];
        let hidden = HiddenRows::new(Some(retention), Timestamp::from_nanos(35), deletes);
        let expected = all.into_iter().filter(|((stream, time, line, user), _)| {
            let is_deleted = [1, 2].contains(stream) && line.starts_with("line 3") && (10..30).contains(time)
                || *stream < 3 && user == "1";
            *time >= 5 && !is_deleted
        });
        let (found, counts) = merged(&inputs, hidden);
        let expected: Rows = expected.collect();
        assert_eq!(found, expected, "seed {seed}");
        assert!(counts.hidden > 0 || counts.duplicates == counts.written);
    }
}

#[test]
fn nothing_is_left_if_all_rows_are_hidden() {
    let rows = random_rows(&Random::from_seed(1), 20);
    let limits = LimitsSettings { retention_period: Span::from_nanos(1), ..Default::default() };
    let retention = Retention::new(&limits).unwrap();
    let hidden = HiddenRows::new(Some(retention), Timestamp::from_nanos(99), Vec::new());
    let count = rows.len() as u64;
    let expected = RowCounts { hidden: count, ..RowCounts::default() };
    assert_eq!(merged(&[build(1, &rows)], hidden), (Rows::new(), expected));
}

#[test]
fn damage_names_the_input() {
    let rows = random_rows(&Random::from_seed(3), 20);
    let (intact, mut damaged) = (build(1, &rows), build(2, &rows));
    let mut found = 0;
    for at in (0..damaged.bytes.len()).step_by(7) {
        let original = damaged.bytes.clone();
        let mut bytes = original.to_vec();
        bytes[at] ^= 1;
        damaged.bytes = bytes.into();
        let inputs = [intact.clone(), damaged.clone()];
        let merged = merge(
            &inputs,
            &Arc::default(),
            provenance(9, Vec::new()),
            FormatVersion::NEWEST,
            &StopFlag::default(),
        );
        match merged {
            // A byte that only filters or histograms use.
            Ok(merged) => assert_eq!(merged.counts.written, rows.len() as u64, "byte {at}"),
            Err(error) => {
                found += 1;
                assert_eq!(error.damaged(), Some(damaged.id), "byte {at}: {error}");
            }
        }
        damaged.bytes = original;
    }
    assert!(found > 10);
}

#[test]
fn a_merge_stops_when_nobody_waits() {
    let inputs = [build(1, &random_rows(&Random::from_seed(1), 20))];
    let stop = StopFlag::default();
    stop.set();
    let stopped = merge(&inputs, &Arc::default(), provenance(9, Vec::new()), FormatVersion::NEWEST, &stop);
    assert_eq!(stopped.unwrap_err(), MergeError::Stopped);
}

/// Comparing each row with all others would take minutes.
#[test]
fn many_rows_with_one_timestamp_are_merged() {
    let rows: Rows =
        (0..30_000).map(|index| ((0, 7, format!("line {index}"), String::new()), (1, index))).collect();
    let (found, counts) = merged(&[build(1, &rows), build(2, &rows)], HiddenRows::default());
    assert!(found == rows);
    assert_eq!(counts, RowCounts { written: 30_000, duplicates: 30_000, hidden: 0 });
}
