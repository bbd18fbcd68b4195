//! Cancelled work stops and releases its reads. The tests count reads and batches instead of measuring time.

use std::sync::Arc;
use std::time::Duration;

use larch_limits::LimitsSettings;
use larch_membership::ServiceKind;
use larch_proto::{Assignment, Direction, Piece, PieceId, Question};
use larch_rpc::CallError;
use larch_types::{Address, ErrorKind, NodeId, Span, Timestamp};

use super::fakes::{FakeIngester, FakeQueue, PushedRow};
use super::harness::{Harness, QUEUE, piece};
use crate::settings::Config;

/// An ingester that sends only the first batch of each read.
fn stalling() -> FakeIngester {
    let row = |second| PushedRow::new("t", r#"{app="a"}"#, second, "line");
    let mut ingester = FakeIngester::new(1, (0..100).map(row).collect());
    ingester.stalls = true;
    ingester
}

fn count(id: u64) -> Piece {
    let query = r#"{app="a"} != "x""#.to_owned();
    piece(
        id,
        &["t"],
        Question::Logs { query, direction: Direction::Forward, limit: 1000, interval: Span::ZERO },
    )
}

async fn wait_open(harness: &Harness, count: i64) {
    harness.ingesters[0].open.subscribe().wait_for(|open| *open == count).await.unwrap();
}

async fn begin(harness: &Harness, ids: std::ops::Range<u64>) {
    let open = ids.end as i64;
    for id in ids {
        harness.queue.send(Assignment::Piece(Box::new(count(id)))).await;
    }
    wait_open(harness, open).await;
}

#[tokio::test]
async fn a_cancelled_piece_lets_go_of_its_reads() {
    let harness = Harness::new(vec![stalling()]);
    harness.start();
    begin(&harness, 0..3).await;
    assert_eq!(harness.deps.metrics.inflight.get(), 3);
    harness.queue.send(Assignment::Cancel(PieceId(1))).await;
    wait_open(&harness, 2).await;
    // An unknown piece is ignored.
    harness.queue.send(Assignment::Cancel(PieceId(77))).await;
    // A piece that is sent again replaces the running one.
    harness.queue.send(Assignment::Piece(Box::new(count(2)))).await;
    harness.queue.send(Assignment::Cancel(PieceId(2))).await;
    wait_open(&harness, 1).await;
    harness.stop().await;
}

#[tokio::test]
async fn a_lost_queue_ends_its_pieces_and_is_pulled_again() {
    let harness = Harness::new(vec![stalling()]);
    harness.start();
    for (round, error) in [None, Some(CallError::new(ErrorKind::Unavailable, "gone"))].into_iter().enumerate()
    {
        let mut pulled = harness.queue.pulled.subscribe();
        pulled.wait_for(|pulled| *pulled == round as u64 + 1).await.unwrap();
        begin(&harness, 0..2).await;
        harness.queue.hang_up(error).await;
        wait_open(&harness, 0).await;
    }
    harness.queue.pulled.subscribe().wait_for(|pulled| *pulled == 3).await.unwrap();
    harness.stop().await;
}

#[tokio::test]
async fn a_queue_that_leaves_ends_its_pieces() {
    let harness = Harness::new(vec![stalling()]);
    harness.start();
    begin(&harness, 0..2).await;
    harness.members.leave(ServiceKind::WorkQueue, QUEUE);
    wait_open(&harness, 0).await;
    harness.stop().await;
}

#[tokio::test]
async fn stopping_ends_everything() {
    let harness = Harness::new(vec![stalling()]);
    harness.start();
    begin(&harness, 0..4).await;
    let open = harness.ingesters[0].open.clone();
    harness.stop().await;
    assert_eq!(*open.subscribe().borrow(), 0);
}

/// Pieces beyond the number of slots wait.
#[tokio::test]
async fn slots_bound_the_work() {
    let mut config = Config::default();
    config.querier.max_concurrent = 2;
    let harness = Harness::with(vec![stalling()], config, LimitsSettings::default());
    harness.start();
    for id in 0..4 {
        harness.queue.send(Assignment::Piece(Box::new(count(id)))).await;
    }
    wait_open(&harness, 2).await;
    assert_eq!(*harness.queue.concurrency.lock(), 2);
    let mut begun = harness.ingesters[0].begun.subscribe();
    for done in 0..2 {
        assert_eq!(*begun.wait_for(|begun| *begun >= 2 + done).await.unwrap(), 2 + done);
        assert_eq!(*harness.ingesters[0].open.subscribe().borrow(), 2);
        harness.queue.send(Assignment::Cancel(PieceId(done))).await;
    }
    begun.wait_for(|begun| *begun == 4).await.unwrap();
    harness.stop().await;
}

#[tokio::test]
async fn a_tenant_without_a_running_piece_gets_a_spare_slot() {
    let harness = Harness::new(vec![stalling()]);
    harness.start();
    begin(&harness, 0..4).await;
    harness.queue.send(Assignment::Piece(Box::new(count(4)))).await;
    let other = piece(5, &["other"], count(5).question);
    harness.queue.send(Assignment::Piece(Box::new(other))).await;
    let mut begun = harness.ingesters[0].begun.subscribe();
    let fifth = tokio::time::timeout(Duration::from_secs(30), begun.wait_for(|begun| *begun >= 5));
    assert_eq!(*fifth.await.unwrap().unwrap(), 5);
    harness.stop().await;
}

/// Ingesters would compile the selector for each tenant, and keep it until the query ends.
#[tokio::test]
async fn open_reads_of_many_tenants_count_as_memory() {
    let harness = Harness::new(vec![FakeIngester::new(1, Vec::new())]);
    harness.start();
    let tenants: Vec<String> = (0..100).map(|number| format!("t{number}")).collect();
    let tenants: Vec<&str> = tenants.iter().map(String::as_str).collect();
    let query = r#"{app="a", x!~`\pL{200}`}"#.to_owned();
    let question = Question::Logs { query, direction: Direction::Forward, limit: 1, interval: Span::ZERO };
    let error = harness.ask(piece(0, &tenants, question)).await.1.unwrap_err();
    assert!(error.text().contains("more memory"), "{error}");
    harness.stop().await;
}

#[tokio::test]
async fn a_query_with_many_selectors_opens_few_reads_at_once() {
    let harness = Harness::new(vec![stalling()]);
    harness.start();
    let part = |number| format!(r#"count_over_time({{app="a", x!="{number}"}} != "x" [1h])"#);
    let query = (0..20).map(part).collect::<Vec<_>>().join("+");
    let time = Timestamp::from_secs(100);
    let mut piece = piece(0, &["t"], Question::Metric { query, start: time, end: time, step: Span::ZERO });
    piece.time_left = Duration::from_secs(1);
    assert_eq!(harness.ask(piece).await.1.unwrap_err().kind(), ErrorKind::Timeout);
    assert!(*harness.ingesters[0].begun.subscribe().borrow() <= 4);
    harness.stop().await;
}

/// Histograms would leave 100 minutes to read, and ingesters would compile the regex for each.
#[tokio::test]
async fn a_large_regex_is_not_read_minute_by_minute() {
    let harness = Harness::new(vec![FakeIngester::new(1, Vec::new())]);
    harness.start();
    let query = r#"sum(count_over_time({app="a", x!~`\pL{100}`}[6001s]))"#.to_owned();
    let start = Timestamp::from_secs(6001);
    let end = Timestamp::from_secs(6001 * 100);
    let question = Question::Metric { query, start, end, step: Span::from_secs(6001) };
    harness.ask(piece(0, &["t"], question)).await.1.unwrap();
    let reads = harness.ingesters[0].requests.lock().len();
    assert!((1..=16).contains(&reads), "{reads}");
    harness.stop().await;
}

/// A second queue gets half of the slots. Pieces of the first one continue.
#[tokio::test]
async fn queues_share_the_slots() {
    let harness = Harness::new(vec![stalling()]);
    harness.start();
    begin(&harness, 0..2).await;
    let other = Arc::new(FakeQueue::default());
    let address: Address = "other:1".parse().unwrap();
    harness.local.add_work_queue(address.clone(), other.clone());
    harness.members.join(ServiceKind::WorkQueue, NodeId::from_u128(7), address);
    for (queue, pulls) in [(&harness.queue, 2), (&other, 1)] {
        queue.pulled.subscribe().wait_for(|pulled| *pulled == pulls).await.unwrap();
        assert_eq!(*queue.concurrency.lock(), 2);
    }
    begin(&harness, 2..3).await;
    wait_open(&harness, 3).await;
    harness.stop().await;
}

/// The work stops if the queue ends a report early.
#[tokio::test]
async fn a_report_that_is_not_wanted_stops_the_work() {
    let row = |second| PushedRow::new("t", r#"{app="a"}"#, second, "line");
    let mut ingester = FakeIngester::new(1, (0..20_000).map(row).collect());
    ingester.batch = 5000;
    let harness = Harness::new(vec![ingester]);
    harness.start();
    harness.queue.unwanted.lock().insert(PieceId(0));
    let query = r#"{app="a"}"#.to_owned();
    let question =
        Question::Logs { query, direction: Direction::Forward, limit: 100_000, interval: Span::ZERO };
    harness.queue.send(Assignment::Piece(Box::new(piece(0, &["t"], question)))).await;
    harness.ingesters[0].sent.subscribe().wait_for(|sent| *sent == 4).await.unwrap();
    wait_open(&harness, 0).await;
    harness.stop().await;
}

/// A query that reaches its limit stops reading: only a few of 10,000 batches are sent.
#[tokio::test]
async fn enough_rows_are_enough() {
    let row = |second| PushedRow::new("t", r#"{app="a"}"#, second, "line");
    let mut ingester = FakeIngester::new(1, (0..50_000).map(row).collect());
    ingester.batch = 5;
    let harness = Harness::new(vec![ingester]);
    harness.start();
    let query = r#"{app="a"} != "x""#.to_owned();
    let question = Question::Logs { query, direction: Direction::Backward, limit: 10, interval: Span::ZERO };
    let (parts, end) = harness.ask(piece(0, &["t"], question)).await;
    assert_eq!(parts.len(), 1);
    let sent = *harness.ingesters[0].sent.subscribe().borrow();
    // The evaluated batch and the prefetched one.
    assert!(sent <= 2 * 4096 / 5 + 2, "{sent}");
    let statistics = end.unwrap().statistics;
    assert_eq!(statistics.rows_after_filters, 10);
    harness.stop().await;
}

/// An answer does not wait for the prefetched batch. Batches double from 128 rows, and the one after 3968
/// rows never gets full.
#[tokio::test]
async fn an_answer_that_is_there_waits_for_nothing() {
    let row = |second| PushedRow::new("t", r#"{app="a"}"#, second, "line");
    let mut ingester = FakeIngester::new(1, (0..10_000).map(row).collect());
    ingester.batch = 5000;
    ingester.stalls = true;
    let harness = Harness::new(vec![ingester]);
    harness.start();
    let query = r#"{app="a"} != "x""#.to_owned();
    let question = Question::Logs { query, direction: Direction::Forward, limit: 3968, interval: Span::ZERO };
    let (_, end) = harness.ask(piece(0, &["t"], question)).await;
    assert_eq!(end.unwrap().statistics.rows_after_filters, 3968);
    harness.stop().await;
}
