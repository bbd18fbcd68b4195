//! Merges random segments and compares the result with a sorted set of their rows.

use std::collections::BTreeMap;

use larch_engine::DeletedRows;
use larch_limits::{LimitsSettings, Retention};
use larch_runtime::Random;
use larch_segment::{Columns, Probe, RowStamp, Segment, SegmentBuilder, verify};
use larch_testkit::soak;
use larch_types::{NodeId, PushStamp, Span};

use super::*;

const STREAMS: [&str; 4] = [r#"{app="a"}"#, r#"{app="b", pod="1"}"#, r#"{app="b", pod="2"}"#, r#"{job="a"}"#];

/// Stream, time, line and metadata. The value is the stamp.
type Rows = BTreeMap<(usize, i64, String, String), (u128, u32)>;

fn provenance(id: u128, inputs: Vec<SegmentId>) -> Provenance {
    let siblings = Vec::new();
    let applied_deletes = Vec::new();
    let id = SegmentId::from_u128(id);
    let uploader = NodeId::from_u128(1);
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
    let id = SegmentId::from_u128(id);
    let bytes = built.bytes.into();
    MergeInput { id, bytes, applied: Vec::new(), skipped_chunks: BTreeSet::new() }
}

fn read(bytes: &Bytes) -> Rows {
    let segment = Segment::open(bytes, bytes.len() as u64).unwrap();
    let mut rows = Rows::new();
    let mut decoder = Decoder::new();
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
    let merged = merge(inputs, &Arc::new(hidden), provenance(99, ids), &StopFlag::default()).unwrap();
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
    for seed in soak::seeds(12, 600) {
        let random = Random::from_seed(seed);
        let mut all = Rows::new();
        let mut total = 0;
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
    for seed in soak::seeds(8, 400) {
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
    let intact = build(1, &rows);
    let mut damaged = build(2, &rows);
    let mut found = 0;
    for at in (0..damaged.bytes.len()).step_by(7) {
        let original = damaged.bytes.clone();
        let mut bytes = original.to_vec();
        bytes[at] ^= 1;
        damaged.bytes = bytes.into();
        let inputs = [intact.clone(), damaged.clone()];
        let merged = merge(&inputs, &Arc::default(), provenance(9, Vec::new()), &StopFlag::default());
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
    let stopped = merge(&inputs, &Arc::default(), provenance(9, Vec::new()), &stop);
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

/// Rows of two services between two times, with ids in their lines. A large part fills a chunk that can be copied.
fn flush(random: &Random, seconds: Range<i64>, large: [bool; 2]) -> Rows {
    let mut rows = Rows::new();
    for (stream, is_large) in [(0, large[0]), (1, large[1]), (2, large[1])] {
        add_rows(&mut rows, random, stream, seconds.clone(), if is_large { 600 } else { random.below(4) });
    }
    rows
}

fn add_rows(rows: &mut Rows, random: &Random, stream: usize, seconds: Range<i64>, count: u64) {
    for _ in 0..count {
        let millis = seconds.start * 1000 + random.below((seconds.end - seconds.start) as u64 * 1000) as i64;
        let line = format!("id=x{:016x} {}", random.next_u64(), "padding ".repeat(120));
        let user = if random.below(3) == 0 { random.below(900).to_string() } else { String::new() };
        rows.insert((stream, millis * 1_000_000, line, user), (u128::from(random.below(9)), 0));
    }
}

/// Merges the inputs, and checks the rows and the filter of the output.
#[track_caller]
fn check_merge(id: u128, inputs: &[MergeInput], hidden: HiddenRows, expected: &Rows) -> MergeInput {
    let output = merge(inputs, &Arc::new(hidden), provenance(id, Vec::new()), &StopFlag::default()).unwrap();
    let bytes = Bytes::from(output.segment.unwrap().bytes);
    let segment = verify(&bytes).unwrap();
    assert!(read(&bytes) == *expected);
    let filter = segment.filter().unwrap();
    let chunks = segment.totals().chunks;
    let mut decoder = Decoder::new();
    let resolve = |probe: Probe| {
        let pages: Vec<Bytes> =
            probe.ranges().map(|page| bytes.slice(page.start as usize..page.end as usize)).collect();
        probe.chunks(&pages).unwrap()
    };
    let mut probes = 0_usize;
    let mut hits = 0_usize;
    for number in 0..chunks {
        let chunk = segment.chunk_of(&bytes, number, Columns::ALL).unwrap();
        assert!(resolve(filter.substring(b" padding ")).contains(number));
        for row in (0..chunk.rows()).step_by(7) {
            let found = resolve(filter.field(&chunk.lines(&mut decoder).unwrap().get(row)[3..20]));
            assert!(found.contains(number));
            probes += 1;
            hits += found.len();
            for (name, value) in chunk.row_metadata(row, &mut decoder).unwrap() {
                assert!(resolve(filter.metadata(name, value, OrdinalSet::all(chunks))).contains(number));
            }
        }
    }
    assert!(hits < 2 * probes, "{hits} chunks for {probes} ids");
    MergeInput { id: SegmentId::from_u128(id), bytes, applied: Vec::new(), skipped_chunks: BTreeSet::new() }
}

/// Number of chunks that a merge of the inputs copies.
fn count_copies(inputs: &[MergeInput], hidden: HiddenRows) -> usize {
    let hidden = Arc::new(hidden);
    let mut open: Vec<_> = inputs.iter().map(|input| OpenInput::new(input).unwrap()).collect();
    for input in &mut open {
        input.hide_rows(&hidden, &mut RowHider::new(Arc::clone(&hidden)), &mut Decoder::new()).unwrap();
    }
    let streams = plan::list_streams(&open).unwrap();
    let stop = StopFlag::default();
    let writer = SegmentWriter::new(provenance(9, Vec::new()), Effort::Merged);
    let steps = schedule::interleave(&streams, &mut Merge::new(&open, &streams, writer, &stop).copied);
    steps.iter().filter(|step| matches!(step, Step::Copy { .. })).count()
}

#[test]
fn large_chunks_are_copied_unless_they_overlap() {
    // For each input, the seconds of the two streams of one service. Then the number of copies.
    let cases = [
        (vec![[0..50, 0..50], [50..100, 50..100], [100..150, 100..150]], 3),
        (vec![[50..100, 50..100], [0..50, 0..50]], 2),
        (vec![[0..50, 0..50], [50..100, 40..100], [100..150, 100..150]], 1),
        // Each has the earlier rows of one stream.
        (vec![[0..50, 50..100], [50..100, 0..50]], 1),
    ];
    for (flushes, copies) in cases {
        let random = Random::from_seed(1);
        let mut all = Rows::new();
        let mut inputs = Vec::new();
        for (id, seconds) in (1..).zip(&flushes) {
            let mut rows = Rows::new();
            add_rows(&mut rows, &random, 1, seconds[0].clone(), 300);
            add_rows(&mut rows, &random, 2, seconds[1].clone(), 300);
            inputs.push(build(id, &rows));
            all.extend(rows);
        }
        assert_eq!(count_copies(&inputs, HiddenRows::default()), copies, "{flushes:?}");
        let output = check_merge(99, &inputs, HiddenRows::default(), &all);
        let segment = verify(&output.bytes).unwrap();
        assert_eq!(segment.histograms().unwrap().streams_among(&OrdinalSet::all(2)).unwrap(), [0, 1]);
        // Its chunks cover the same streams, and it is an input of later merges.
        check_merge(9, &[output], HiddenRows::default(), &all);
    }
}

#[test]
fn a_chunk_with_too_few_hash_bits_is_rewritten() {
    let few_words: Rows =
        (0..600).map(|time| ((0, time, "padding ".repeat(120), String::new()), (1, 0))).collect();
    let mut many_words = Rows::new();
    add_rows(&mut many_words, &Random::from_seed(1), 1, 0..50, 3000);
    let inputs = [build(1, &few_words), build(2, &many_words)];
    let copies = |inputs: &[MergeInput]| count_copies(inputs, HiddenRows::default());
    assert_eq!(copies(&inputs[..1]), 1);
    assert_eq!(copies(&inputs), copies(&inputs[1..]));
}

/// The compactor merges at most 64 segments.
#[test]
fn many_flushes_of_one_size_are_copied() {
    let mut inputs = Vec::new();
    for id in 1..=64 {
        let rows: Rows = (0..600)
            .map(|row| ((0, id * 600 + row, "padding ".repeat(120), String::new()), (1, 0)))
            .collect();
        inputs.push(build(id as u128, &rows));
    }
    assert_eq!(count_copies(&inputs, HiddenRows::default()), 64);
}

#[test]
fn only_chunks_with_hidden_rows_are_rewritten() {
    let random = Random::from_seed(1);
    let flushes = [0..50, 50..100, 100..150].map(|seconds| flush(&random, seconds, [true, false]));
    let inputs: Vec<_> = (1..).zip(&flushes).map(|(id, rows)| build(id, rows)).collect();
    let mut all: Rows = flushes.iter().flat_map(Rows::clone).collect();
    let deleted = flushes[1].keys().next().unwrap();
    all.remove(deleted);
    let hidden = || {
        let query = format!(r#"{{app="a"}} |= "{}""#, &deleted.2[..20]);
        let range = (Timestamp::EPOCH, Timestamp::from_secs(150));
        let delete = DeletedRows::new(DeleteRequestId::from_u128(7), &query, range).unwrap();
        HiddenRows::new(None, Timestamp::EPOCH, vec![delete])
    };
    assert_eq!(count_copies(&inputs, hidden()), 2);
    check_merge(99, &inputs, hidden(), &all);
}

/// The second merge gets inputs whose chunks cover the same streams, with overlaps, duplicates and expired rows.
#[test]
fn merges_of_merges_keep_all_rows() {
    let mut copies = 0;
    for seed in 0..12 {
        let random = Random::from_seed(seed);
        let mut all = Rows::new();
        let mut outputs = Vec::new();
        for id in [100, 200] {
            let mut rows = Rows::new();
            let mut inputs = Vec::new();
            for number in 0..=random.below(4) {
                let start = 40 * random.below(12) as i64;
                let flushed = flush(&random, start..start + 40, [random.below(3) > 0, random.below(3) > 0]);
                for replica in 0..=random.below(6) / 5 {
                    inputs.push(build(id + u128::from(2 * number + replica) + 1, &flushed));
                }
                rows.extend(flushed);
            }
            let mut first = Rows::new();
            add_rows(&mut first, &random, 3, 500..501, 1);
            inputs.push(build(id + 50, &first));
            rows.extend(first);
            copies += count_copies(&inputs, HiddenRows::default());
            outputs.push(check_merge(id, &inputs, HiddenRows::default(), &rows));
            all.extend(rows);
        }
        let expiry = random.below(200) as i64 * 1_000_000_000;
        let limits = LimitsSettings { retention_period: Span::from_nanos(1), ..Default::default() };
        let retention = Some(Retention::new(&limits).unwrap());
        all.retain(|(_, time, _, _), _| *time >= expiry);
        check_merge(
            300,
            &outputs,
            HiddenRows::new(retention, Timestamp::from_nanos(expiry + 1), Vec::new()),
            &all,
        );
    }
    assert!(copies > 12, "{copies}");
}

/// Four chunks cover the same two streams, so each stream goes through all of them.
#[test]
fn chunks_stay_decoded_only_within_the_limit() {
    let random = Random::from_seed(1);
    let mut all = Rows::new();
    let mut flushes = Vec::new();
    for id in 1..=4 {
        let mut rows = Rows::new();
        add_rows(&mut rows, &random, 1, 50 * id..50 * id + 50, 200);
        add_rows(&mut rows, &random, 2, 50 * id..50 * id + 50, 400);
        flushes.push(build(id as u128, &rows));
        all.extend(rows);
    }
    let input = check_merge(99, &flushes, HiddenRows::default(), &all);
    let open = [OpenInput::new(&input).unwrap()];
    let mut streams = plan::list_streams(&open).unwrap();
    // The smaller stream comes last, so that its lines are picked.
    streams.sort_by_key(|stream| Reverse(stream.spans[0].span.rows));
    let mut expected: Vec<(i64, Vec<u8>)> =
        all.into_keys().map(|(_, time, line, _)| (time, line.into_bytes())).collect();
    expected.sort_unstable();
    // A chunk has about 580 KiB. The current one does not count.
    for (limit, most_kept) in [(0, 0), (1 << 20, 1), (MAX_KEPT_BYTES, 3)] {
        let mut cursor = Cursor::new(&open[0]);
        let mut decoder = Decoder::new();
        let mut free_bytes = limit;
        let mut least_free = limit;
        let mut found = Vec::new();
        streams.iter().flat_map(|stream| &stream.spans).for_each(|span| cursor.expect_span(span));
        for stream in &streams {
            stream.spans.iter().for_each(|span| cursor.add_span(*span));
            while let Some(row) = cursor.next_row(&mut free_bytes, &mut decoder).unwrap() {
                found.push((row.time, row.line(&mut decoder).unwrap().to_vec()));
                least_free = least_free.min(free_bytes);
            }
        }
        found.sort_unstable();
        assert!(found == expected, "limit {limit}");
        assert_eq!(((limit - least_free) / (512 << 10), free_bytes), (most_kept, limit));
    }
}

#[test]
fn damage_is_never_copied() {
    let mut rows = Rows::new();
    add_rows(&mut rows, &Random::from_seed(1), 0, 0..50, 600);
    let intact = build(1, &rows);
    let segment = verify(&intact.bytes).unwrap();
    let damaged = |at: u64| {
        let mut bytes = intact.bytes.to_vec();
        bytes[at as usize] ^= 1;
        [MergeInput { bytes: bytes.into(), ..intact.clone() }]
    };
    for page in segment.pages(0, Columns::ALL).iter().filter(|page| !page.range.is_empty()) {
        let inputs = damaged(page.range.start);
        let merged = merge(&inputs, &Arc::default(), provenance(9, Vec::new()), &StopFlag::default());
        assert_eq!(merged.unwrap_err().damaged(), Some(intact.id), "{:?}", page.column);
    }
    // The pages of the filter end at the tail. The merge builds them again from the lines.
    check_merge(9, &damaged(segment.tail_offset() - 1), HiddenRows::default(), &rows);
}
