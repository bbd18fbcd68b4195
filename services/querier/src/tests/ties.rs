//! Counting overlapping sources reads lines only if they have equal times.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use larch_proto::{QueryStatistics, Question, ResultPart};
use larch_rpc::Deadline;
use larch_segment::Segment;
use larch_types::{Span, Timestamp};

use super::fakes::{FakeIngester, PushedRow};
use super::harness::{Harness, piece};
use super::planner::build;
use crate::rows::{ChunkPlace, Read, Reader};

const ALL_SECONDS: (i64, i64) = (0, 200);

fn row(second: i64) -> PushedRow {
    PushedRow::new("t", r#"{app="a"}"#, second, &format!("line {second}"))
}

/// Seconds 1 to 100: one segment has the even ones, and another has the odd ones and the copies.
async fn interleaved(copies: &[i64]) -> Harness {
    let harness = Harness::new(vec![FakeIngester::new(1, Vec::new())]);
    let even: Vec<PushedRow> = (2..=100).step_by(2).map(row).collect();
    let odd: Vec<PushedRow> = (1..100).step_by(2).chain(copies.iter().copied()).map(row).collect();
    harness.planner.announce(1, &even).await;
    harness.planner.announce(2, &odd).await;
    harness.planner.refuses_histograms.store(true, Ordering::Relaxed);
    harness.start();
    harness
}

/// Counts the rows of these seconds, without the end.
async fn check(harness: &Harness, id: u64, (start, end): (i64, i64), want: f64) -> QueryStatistics {
    let query = r#"sum(count_over_time({app="a"}[200s]))"#.to_owned();
    let at = Timestamp::from_secs(200);
    let mut asked = piece(id, &["t"], Question::Metric { query, start: at, end: at, step: Span::ZERO });
    asked.start = Timestamp::from_secs(start);
    asked.end = Timestamp::from_secs(end);
    let (parts, end) = harness.ask(asked).await;
    let statistics = end.unwrap().statistics;
    let [ResultPart::Samples(series)] = parts.as_slice() else { panic!("{parts:?}") };
    assert_eq!(series[0].values, [want], "piece {id}");
    statistics
}

#[tokio::test]
async fn overlaps_without_ties_read_no_lines_and_are_remembered() {
    let harness = interleaved(&[]).await;
    let first = check(&harness, 1, ALL_SECONDS, 100.0).await;
    let second = check(&harness, 2, ALL_SECONDS, 100.0).await;
    assert_eq!((first.decompressed_bytes, second.decompressed_bytes), (0, 0));
    assert!(second.pages_read < first.pages_read, "{first:?} {second:?}");
    harness.stop().await;
}

#[tokio::test]
async fn narrower_queries_hide_no_tie() {
    let harness = interleaved(&[80]).await;
    let cases = [
        ((0, 80), 79.0, false),
        ((81, 200), 20.0, false),
        ((0, 81), 80.0, true),
        ((80, 200), 21.0, true),
        (ALL_SECONDS, 100.0, true),
        (ALL_SECONDS, 100.0, true),
    ];
    for (id, (seconds, want, reads_lines)) in (1..).zip(cases) {
        let statistics = check(&harness, id, seconds, want).await;
        assert_eq!(statistics.decompressed_bytes > 0, reads_lines, "{seconds:?}");
    }
    harness.stop().await;
}

#[tokio::test]
async fn rows_that_arrive_between_queries_are_compared() {
    let same_time = PushedRow::new("t", r#"{app="a"}"#, 40, "another line");
    // Only one segment covers second 100.
    for (late, want) in [(row(40), 100.0), (row(100), 100.0), (same_time, 101.0)] {
        for is_stored in [false, true] {
            let harness = interleaved(&[]).await;
            check(&harness, 1, ALL_SECONDS, 100.0).await;
            if is_stored {
                harness.planner.announce(3, std::slice::from_ref(&late)).await;
            } else {
                harness.ingesters[0].rows.lock().push(late.clone());
            }
            check(&harness, 2, ALL_SECONDS, want).await;
            check(&harness, 3, ALL_SECONDS, want).await;
            harness.stop().await;
        }
    }
}

/// A reader and a chunk, for tests that fetch no pages.
pub(crate) fn any_chunk(read: &Read) -> (Arc<Reader>, Arc<ChunkPlace>) {
    let deps = Harness::new(Vec::new()).deps;
    let deadline = Deadline::after(Duration::from_secs(60));
    let reader =
        Reader::new(deps.segments.clone(), "t".parse().unwrap(), read, deps.cpu(), Arc::default(), deadline);
    let (bytes, entry) = build(1, &[row(1)]);
    let directory = Segment::open(&bytes, bytes.len() as u64).unwrap().directory(0).encoded();
    (Arc::new(reader.unwrap()), ChunkPlace::of(&Arc::new(entry), &directory).unwrap())
}
