//! An arena returns the same rows as a segment, while it is written and after it was frozen.

use std::sync::atomic::{AtomicBool, Ordering};

use larch_types::{ErrorKind, Labels, PushStamp};
use proptest::prelude::*;

use super::*;
use crate::memory::budget::ROW_OVERHEAD;
use crate::testing::{OwnedRow, build, labels, model, provenance, read, read_chunk};
use crate::writer::{BuiltSegment, SegmentWriter};
use crate::{Decoder, Effort, LabelTest, RowError, RowParts, RowStamp, Selector, WriteError, verify};

const ROOMY: ArenaLimits = ArenaLimits { row_bytes: 64 << 20, stream_bytes: 16 << 20 };

fn push(arena: &Arena, labels: &Labels, rows: &[OwnedRow]) -> Result<ApplyOutcome, PushError> {
    let mut all = ApplyOutcome::default();
    for row in rows {
        let pushed = row.with(|row, RowStamp { stamp, index }| {
            let rows = std::slice::from_ref(row);
            let part = PushPart { labels, id: StreamId::of(labels), stamp, first_index: index, rows };
            arena.admit(&part, &mut arena.budget()).map(|()| arena.apply(&part))
        })?;
        all.rows += pushed.rows;
        all.duplicates += pushed.duplicates;
        all.duplicate_bytes += pushed.duplicate_bytes;
    }
    Ok(all)
}

/// Rows of all chunks, merged as a reader merges them.
fn rows_of(snapshot: &Snapshot) -> Vec<(Labels, OwnedRow)> {
    let mut rows = Vec::new();
    let mut decoder = Decoder::new();
    for chunk in snapshot.chunks() {
        let before = rows.len();
        read_chunk(chunk, &mut decoder, |stream| snapshot.labels(stream), &mut rows).unwrap();
        assert_eq!(rows.len() - before, chunk.rows());
    }
    let merged = model(&rows);
    assert_eq!(merged.len(), rows.len(), "a row occurs twice");
    merged
}

fn write(frozen: &RowParts, passes: impl Fn(Timestamp) -> bool) -> BuiltSegment {
    let mut bytes = Vec::new();
    let put = |piece: &[u8]| {
        bytes.extend_from_slice(piece);
        Ok::<(), WriteError>(())
    };
    let totals = frozen.write(passes, SegmentWriter::new(provenance(), Effort::Fresh), put).unwrap();
    BuiltSegment { bytes, totals }
}

fn stream(number: usize) -> Labels {
    labels(&[("app", ["a", "b"][number % 2]), ("pod", &number.to_string())])
}

fn row(time: i64, stamp: (u128, u32), line: &str) -> OwnedRow {
    OwnedRow { stamp, ..OwnedRow::new(time, line) }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(24))]

    #[test]
    fn arena_frozen_rows_and_segment_agree(
        rows in prop::collection::vec((0_usize..3, 0_i64..6, 0_u128..5, "[ab]{0,2}", prop::bool::ANY), 1..150),
            freeze_after in 0_usize..150,
        width in 0_usize..2,
    ) {
        let arena = Arena::new(ROOMY);
        let mut all = Vec::new();
        let mut kept = Vec::new();
        for (index, (number, time, stamp, line, has_metadata)) in rows.into_iter().enumerate() {
            // Wide lines fill the head, so the arena closes chunks.
            let mut row = row(time, (stamp, index as u32), &line.repeat(1 + width * 100_000));
            if has_metadata {
                row.metadata.push(("k".into(), "v".into()));
            }
            push(&arena, &stream(number), std::slice::from_ref(&row)).unwrap();
            all.push((stream(number), row));
            if index == freeze_after {
                let frozen = arena.freeze().unwrap();
                kept = rows_of(&frozen.snapshot());
                prop_assert!(kept == model(&all));
                let object = write(&RowParts(vec![frozen.into()]), |_| true).bytes.into();
                verify(&object).unwrap();
                prop_assert_eq!(read(&object).len(), kept.len());
                all.clear();
            }
        }
        prop_assert!(rows_of(&arena.snapshot()) == model(&all));
        prop_assert_eq!(arena.usage().rows as usize, model(&all).len());
        drop(kept);
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(24))]

    /// Late rows with equal timestamps, frozen at arbitrary points: merging all segments yields the same
    /// order and stamps as a single arena.
    #[test]
    fn ties_keep_their_order_across_segments(
        rows in prop::collection::vec((0_usize..2, 0_i64..4, 0_u128..50, "[a-d]"), 1..60),
            freeze_every in 1_usize..20,
    ) {
        let arena = Arena::new(ROOMY);
        let mut all = Vec::new();
        let mut stored = Vec::new();
        for (index, (number, time, stamp, line)) in rows.into_iter().enumerate() {
            let row = row(time, (stamp, index as u32), &line);
            push(&arena, &stream(number), std::slice::from_ref(&row)).unwrap();
            all.push((stream(number), row));
            if index % freeze_every == 0 {
                let frozen = arena.freeze().unwrap();
                stored.extend(read(&write(&RowParts(vec![frozen.into()]), |_| true).bytes.into()));
            }
        }
        stored.extend(rows_of(&arena.snapshot()));
        prop_assert!(model(&stored) == model(&all));
        prop_assert!(read(&build(&stored, Effort::Merged)) == model(&all));
    }

    /// Rows with copies, ties and metadata are frozen and sealed at arbitrary points.
    #[test]
    fn sealing_does_not_change_the_flushed_rows(
        rows in prop::collection::vec((0_usize..3, 0_i64..9, 0_u128..50, "[a1\0]{0,2}", 0_usize..12), 1..80),
        width in prop::sample::select(vec![1, 1, 1, 100_000]),
    ) {
        let arena = Arena::new(ROOMY);
        let mut parts = RowParts::default();
        let mut all = Vec::new();
        for (index, (number, time, stamp, line, step)) in rows.into_iter().enumerate() {
            let mut row = row(time, (stamp, index as u32), &line.repeat(width));
            if stamp % 3 == 0 {
                row.metadata.push(("k".into(), "v".into()));
            }
            push(&arena, &stream(number), std::slice::from_ref(&row)).unwrap();
            all.push((stream(number), row));
            if step < 3 {
                parts.0.push(arena.freeze().unwrap().into());
            }
            if (1..3).contains(&step) {
                let inputs = RowParts(parts.0[parts.0.len().saturating_sub(step)..].to_vec());
                parts.replace(&inputs, inputs.seal(provenance()).unwrap());
            }
        }
        parts.0.extend(arena.freeze().map(Into::into));
        let object = write(&parts, |_| true).bytes.into();
        verify(&object).unwrap();
        prop_assert!(read(&object) == model(&all));
    }
}

#[test]
fn duplicates_are_dropped_and_the_smallest_stamp_is_kept() {
    let arena = Arena::new(ROOMY);
    let labels = stream(0);
    let filler = "x".repeat(300_000);
    push(&arena, &labels, &[row(1, (5, 0), "a"), row(1, (6, 0), "b")]).unwrap();
    for index in 0..8 {
        push(&arena, &labels, &[row(9, (7, index), &format!("{index}{filler}"))]).unwrap();
    }
    assert!(arena.snapshot().chunks().len() > 1, "the first rows are in a sorted chunk");
    let pushed = push(&arena, &labels, &[row(1, (9, 0), "a"), row(1, (2, 0), "b")]).unwrap();
    assert_eq!(pushed, ApplyOutcome { duplicates: 2, duplicate_bytes: 2, ..ApplyOutcome::default() });
    let stamps: Vec<(u128, u32)> =
        rows_of(&arena.snapshot()).iter().take(2).map(|(_, row)| row.stamp).collect();
    assert_eq!(stamps, [(2, 0), (5, 0)], "b has the older stamp");
    let usage = arena.usage();
    assert_eq!(usage.rows, 10);
    assert!(usage.memory_bytes < usage.raw_bytes * 2);
}

#[test]
fn snapshots_are_immutable() {
    let arena = Arena::new(ROOMY);
    push(&arena, &stream(0), &[row(1, (1, 0), "a")]).unwrap();
    let before = arena.snapshot();
    push(&arena, &stream(1), &[row(2, (2, 0), "b")]).unwrap();
    let after = arena.snapshot();
    let frozen = arena.freeze().unwrap();
    assert_eq!(rows_of(&before).len(), 1);
    assert_eq!(rows_of(&after).len(), 2);
    assert_eq!(rows_of(&frozen.snapshot()).len(), 2);
    assert!(arena.freeze().is_none());
    assert!(arena.snapshot().chunks().is_empty());
}

/// An older push arrives late. All its rows are duplicates, most of them in sorted chunks.
#[test]
fn late_pushes_lower_the_stamps_of_their_duplicates() {
    let arena = Arena::new(ROOMY);
    let rows = |stamp: u128| -> Vec<OwnedRow> {
        (0..3000_u32).map(|index| row(7, (stamp, 5000 - index), &format!("{index:01000}"))).collect()
    };
    push(&arena, &stream(0), &rows(9)).unwrap();
    for part in rows(2).chunks(100) {
        assert_eq!(push(&arena, &stream(0), part).unwrap().duplicates, 100);
        assert_eq!(push(&arena, &stream(0), part).unwrap().duplicates, 100);
    }
    let all: Vec<_> = rows(2).into_iter().map(|row| (stream(0), row)).collect();
    assert!(rows_of(&arena.snapshot()) == model(&all));
    assert!(rows_of(&arena.freeze().unwrap().snapshot()) == model(&all));
}

fn part<'a>(labels: &'a Labels, id: StreamId, rows: &'a [Row<'a>]) -> PushPart<'a> {
    PushPart { labels, id, stamp: PushStamp(1), first_index: 0, rows }
}

/// Admitted parts fit. Logged parts are applied even if they do not, except for rows that no segment can
/// hold.
#[test]
fn logged_rows_are_applied() {
    let arena = Arena::new(ArenaLimits { row_bytes: 2 * ROW_OVERHEAD + 12, stream_bytes: 4 << 10 });
    let labels = stream(0);
    let long = vec![0; crate::MAX_LINE_BYTES + 1];
    let row = |line| Row { timestamp: Timestamp::EPOCH, line, metadata: &[], level: None };
    let id = StreamId::of(&labels);
    let mut budget = arena.budget();
    let small = [row(b"12345678")];
    let large = [row(&long)];
    assert_eq!(arena.admit(&part(&labels, id, &small), &mut budget), Ok(()));
    assert_eq!(
        arena.admit(&part(&labels, id, &small), &mut budget),
        Err(PushError::Full),
        "both parts share one budget"
    );
    assert_eq!(arena.admit(&part(&labels, id, &[row(b"1234")]), &mut budget), Ok(()));
    assert_eq!(budget.row_bytes, 0);
    let error = arena.admit(&part(&labels, id, &large), &mut budget).unwrap_err();
    assert_eq!((error, error.kind()), (RowError::LineTooLong(long.len()).into(), ErrorKind::TooLarge));
    let rows = [small[0], large[0], row(b"x"), row(b"12345678")];
    let pushed = arena.apply(&part(&labels, id, &rows));
    assert_eq!(
        pushed,
        ApplyOutcome { rows: 2, duplicates: 1, duplicate_bytes: 8, unfit: 1, ..ApplyOutcome::default() }
    );
    arena.apply(&part(&labels, id, &[row(b"more"), row(b"than"), row(b"fits")]));
    assert_eq!(arena.usage().rows, 5);
    assert_eq!(arena.budget().row_bytes, 0);
    assert!(arena.has_stream(id));
    arena.freeze().unwrap();
    assert!(!arena.has_stream(id));
    assert_eq!(arena.budget(), Arena::new(arena.limits).budget());

    let wide = Labels::from_pairs([("a", "x".repeat(crate::MAX_LABELS_BYTES))]).unwrap();
    let part = PushPart {
        labels: &wide,
        id: StreamId::of(&wide),
        stamp: PushStamp(1),
        first_index: 0,
        rows: &small,
    };
    assert!(matches!(arena.admit(&part, &mut arena.budget()), Err(PushError::Row(_))));
    assert_eq!(arena.apply(&part), ApplyOutcome { unfit: 1, ..ApplyOutcome::default() });
}

#[test]
fn parts_beyond_the_limits_are_refused_whole() {
    let arena = Arena::new(ArenaLimits { row_bytes: 10 + 3 * ROW_OVERHEAD, stream_bytes: 4 << 10 });
    let labels = stream(0);
    push(&arena, &labels, &[row(1, (1, 0), "12345")]).unwrap();
    let error = push(&arena, &labels, &[row(2, (1, 1), &"x".repeat(140))]).unwrap_err();
    assert_eq!((error, error.kind()), (PushError::Full, ErrorKind::TooMany));
    push(&arena, &stream(1), &[row(2, (1, 1), "x")]).unwrap();
    let wide = Labels::from_pairs([("a", "x".repeat(2000))]).unwrap();
    assert_eq!(push(&arena, &wide, &[row(2, (1, 1), "")]), Err(PushError::TooManyStreams));
    assert_eq!(arena.usage().rows, 2);
    arena.freeze().unwrap();
    push(&arena, &stream(2), &[row(2, (1, 1), "x")]).unwrap();
}

#[test]
fn idle_streams_take_little_memory() {
    let arena = Arena::new(ROOMY);
    for number in 0..20_000 {
        let labels = labels(&[
            ("app", "checkout"),
            ("cluster", "eu-west-1"),
            ("container", "server"),
            ("namespace", "shop"),
            ("pod", &format!("checkout-7d9c5b6f4d-{number:05}")),
            ("service_name", "checkout"),
        ]);
        push(&arena, &labels, &[row(number, (1, number as u32), "")]).unwrap();
    }
    let usage = arena.usage();
    assert!(usage.stream_bytes / usage.streams <= 400, "{} bytes", usage.stream_bytes / usage.streams);
}

#[test]
fn selectors_match_streams() {
    let arena = Arena::new(ROOMY);
    for number in 0..4 {
        push(&arena, &stream(number), &[row(1, (1, 0), "x")]).unwrap();
    }
    let snapshot = arena.snapshot();
    let select = |name, test| snapshot.select(&[Selector { name, test }]).iter().collect::<Vec<u32>>();
    assert_eq!(select("app", LabelTest::Is("a")), [0, 2]);
    assert_eq!(select("app", LabelTest::IsNot("a")), [1, 3]);
    assert_eq!(select("none", LabelTest::Is("")), [0, 1, 2, 3]);
    assert_eq!(select("pod", LabelTest::Passes(&|pod| pod > "2")), [3]);
    assert_eq!(snapshot.stream_id(3), StreamId::of(&stream(3)));
}

#[test]
fn each_day_can_be_written_separately() {
    let arena = Arena::new(ROOMY);
    let day = 86_400_000_000_000;
    for index in 0..30_i64 {
        push(&arena, &stream(0), &[row(index * day / 10, (1, index as u32), "x")]).unwrap();
    }
    let sealed = RowParts(vec![arena.freeze().unwrap().into()]).seal(provenance()).unwrap();
    let frozen = RowParts(vec![sealed]);
    let days = frozen.days();
    assert_eq!(days.values().copied().collect::<Vec<_>>(), [10, 10, 10]);
    let mut rows = 0;
    for (day, count) in days {
        let built = write(&frozen, |time| time.day() == day);
        assert_eq!(built.totals.rows, count as u64);
        rows += read(&built.bytes.into()).len();
    }
    assert_eq!(rows, 30);
}

/// Two writers, a reader and a flusher run concurrently: every row is frozen exactly once, and the reader
/// never sees a row twice.
#[test]
fn concurrent_freezes_lose_no_rows() {
    let arena = Arena::new(ROOMY);
    let done = AtomicBool::new(false);
    let mut frozen_rows = Vec::new();
    std::thread::scope(|scope| {
        let writers: Vec<_> = (0..2_usize)
            .map(|number| {
                let arena = &arena;
                scope.spawn(move || {
                    for index in 0..3000_u32 {
                        let line = "y".repeat(index as usize % 3000);
                        push(arena, &stream(number), &[row(i64::from(index), (1, index), &line)]).unwrap();
                    }
                })
            })
            .collect();
        scope.spawn(|| {
            while !done.load(Ordering::Relaxed) {
                rows_of(&arena.snapshot());
            }
        });
        for _ in 0..20 {
            frozen_rows.extend(arena.freeze());
            std::thread::yield_now();
        }
        for writer in writers {
            writer.join().unwrap();
        }
        done.store(true, Ordering::Relaxed);
        frozen_rows.extend(arena.freeze());
    });
    let rows: usize = frozen_rows.iter().map(|frozen| rows_of(&frozen.snapshot()).len()).sum();
    assert_eq!(rows, 6000);
}
