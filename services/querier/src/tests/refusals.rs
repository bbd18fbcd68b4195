//! Errors that fail a piece, with their texts.

use larch_limits::LimitsSettings;
use larch_proto::{Direction, Partition, Piece, Question, SegmentEntry};
use larch_rpc::CallError;
use larch_types::{ByteSize, ErrorKind, NodeId, SegmentId, Span, Timestamp};

use super::fakes::{FakeIngester, PushedRow};
use larch_membership::ServiceKind;

use super::harness::{Harness, PLANNER, now, piece};
use crate::settings::Config;

fn logs(query: &str) -> Question {
    Question::Logs {
        query: query.to_owned(),
        direction: Direction::Forward,
        limit: 1000,
        interval: Span::ZERO,
    }
}

fn metric(query: &str) -> Question {
    let time = Timestamp::from_secs(100);
    Question::Metric { query: query.to_owned(), start: time, end: time, step: Span::ZERO }
}

fn rows() -> Vec<PushedRow> {
    let row = |number: i64| {
        PushedRow::new(
            "t",
            &format!(r#"{{app="{number}"}}"#),
            number,
            &format!("a line of 24 bytes n {number:03}"),
        )
    };
    (0..40).map(row).collect()
}

async fn failure(harness: &Harness, piece: Piece) -> (ErrorKind, String) {
    let error = harness.ask(piece).await.1.expect_err("it fails");
    (error.kind(), error.text().to_owned())
}

#[tokio::test]
async fn bounds_of_the_piece() {
    let mut config = Config::default();
    config.querier.engine.max_memory = ByteSize::kib(6);
    let limits = LimitsSettings { max_query_range: Span::from_mins(5), ..LimitsSettings::default() };
    let harness = Harness::with(vec![FakeIngester::new(1, rows())], config, limits);
    harness.start();
    let mut large = piece(1, &["t"], logs(r#"{app=~".+"} != "x""#));
    large.max_bytes = 100;
    assert_eq!(
        failure(&harness, large).await,
        (
            ErrorKind::Invalid,
            "query too large to execute on a single querier: (query: 120 B, limit: 100 B); consider adding more \
             specific stream selectors, reduce the time range of the query, or adjust parallelization settings"
                .to_owned()
        )
    );
    let mut wide = piece(2, &["t"], metric(r#"count_over_time({app=~"[0-7]"}[5m])"#));
    wide.max_series = 7;
    let (kind, text) = failure(&harness, wide).await;
    assert_eq!(kind, ErrorKind::Invalid);
    assert!(text.starts_with("maximum number of series (7) reached for a single query;"), "{text}");
    let (kind, text) =
        failure(&harness, piece(3, &["t"], metric(r#"count_over_time({app=~".+"}[5m])"#))).await;
    assert_eq!(kind, ErrorKind::Invalid);
    assert!(
        text.starts_with("the query needs more memory than a single query may use (limit: 6KB);"),
        "{text}"
    );
    let (_, text) = failure(&harness, piece(4, &["t"], metric(r#"rate({app="1"}[6m])"#))).await;
    assert_eq!(text, "[interval] value exceeds limit: [6m] > [5m]");
    let late = Piece { time_left: std::time::Duration::ZERO, ..piece(5, &["t"], logs(r#"{app="1"}"#)) };
    assert_eq!(failure(&harness, late).await, (ErrorKind::Timeout, "deadline exceeded".to_owned()));
    harness.stop().await;
}

#[tokio::test]
async fn queries_that_cannot_run() {
    let harness = Harness::new(vec![FakeIngester::new(1, rows())]);
    harness.start();
    for (question, start) in [
        (logs("{"), "parse error at line 1, col 2: syntax error: unexpected $end"),
        (logs(r#"rate({app="1"}[1m])"#), "only log selector is supported"),
        (logs(r#"{app="1"} | label_format a="{{" "#), "parse error : stage"),
        (metric(r#"{app="1"}"#), "expected a metric query, but got a log query"),
        (
            metric(r#"sum_over_time({app=~".+"} | label_format v="x" | unwrap v [5m])"#),
            "pipeline error: 'SampleExtractionErr'",
        ),
    ] {
        let (kind, text) = failure(&harness, piece(1, &["t"], question)).await;
        assert_eq!(kind, ErrorKind::Invalid);
        assert!(text.starts_with(start), "{text}");
    }
    harness.stop().await;
}

/// Loki returns an error, except if the range is old and its store has no chunk of a selected stream there.
#[tokio::test]
async fn stages_that_cannot_be_built() {
    let harness = Harness::new(vec![FakeIngester::new(1, rows())]);
    harness.start();
    let at = Timestamp::from_secs;
    let now = now();
    let query = |app: &str| logs(&format!(r#"{{app="{app}"}} |= "a" |~ "(""#));
    let rate = metric(r#"rate({app="7"} |= "a" |~ "(" [1m])"#);
    for (id, question, (start, end), is_refused) in [
        (1, query("7"), (at(0), at(100)), true),
        (2, query("7"), (at(3600), at(3700)), true),
        (3, query("7"), (at(20_000), at(20_100)), false),
        (4, query("none"), (at(0), at(100)), false),
        (5, query("none"), (now.minus(Span::from_mins(5)), now), true),
        (6, rate, (at(0), at(101)), true),
    ] {
        let (parts, end) = harness.ask(Piece { start, end, ..piece(id, &["t"], question) }).await;
        let text = r#"parse error : stage '|= "a" |~ "("' : error parsing regexp: missing closing ): `(`"#;
        let error = end.err().map(|error| error.text().to_owned());
        assert_eq!((error.as_deref(), parts.len()), (is_refused.then_some(text), 0), "{id}");
    }
    harness.stop().await;
}

/// A query fails if rows may be missing.
#[tokio::test]
async fn ingesters_that_do_not_answer() {
    let alone = Harness::new(Vec::new());
    alone.start();
    let (kind, text) = failure(&alone, piece(1, &["t"], logs(r#"{app="1"}"#))).await;
    assert_eq!((kind, text.as_str()), (ErrorKind::Unavailable, "empty ring: there is no ingester to ask"));
    // A query without reads needs no ingester.
    assert!(alone.ask(piece(2, &["t"], metric("vector(1)"))).await.1.is_ok());
    alone.stop().await;

    let mut config = Config::default();
    config.querier.query_store_only = true;
    let store_only = Harness::with(vec![FakeIngester::new(1, rows())], config, LimitsSettings::default());
    store_only.start();
    // Object storage is empty, and no ingester is called.
    let (parts, end) = store_only.ask(piece(1, &["t"], logs(r#"{app="1"}"#))).await;
    assert!(parts.is_empty());
    assert_eq!(end.unwrap().statistics.ingesters_asked, 0);
    store_only.stop().await;

    let mut failing = FakeIngester::new(2, Vec::new());
    failing.fails = Some(CallError::new(ErrorKind::Unavailable, "still replaying"));
    let harness = Harness::new(vec![FakeIngester::new(1, rows()), failing]);
    harness.start();
    let (kind, text) = failure(&harness, piece(1, &["t"], logs(r#"{app="1"}"#))).await;
    assert_eq!((kind, text.as_str()), (ErrorKind::Unavailable, "still replaying"));
    harness.stop().await;
}

#[tokio::test]
async fn planners_that_do_not_answer() {
    let harness = Harness::new(vec![FakeIngester::new(1, rows())]);
    harness.members.leave(ServiceKind::Planner, PLANNER);
    harness.start();
    let (kind, text) = failure(&harness, piece(1, &["t"], logs(r#"{app="1"}"#))).await;
    assert_eq!(kind, ErrorKind::Unavailable);
    assert_eq!(text, "no index gateway is available to find stored segments");
    harness.stop().await;

    let mut config = Config::default();
    config.querier.query_ingester_only = true;
    let ingesters = Harness::with(vec![FakeIngester::new(1, rows())], config, LimitsSettings::default());
    ingesters.members.leave(ServiceKind::Planner, PLANNER);
    ingesters.start();
    assert!(ingesters.ask(piece(1, &["t"], logs(r#"{app="1"}"#))).await.1.is_ok());
    ingesters.stop().await;
}

#[tokio::test]
async fn segments_are_not_left_out() {
    let segment = SegmentEntry {
        id: SegmentId::new(1, 1),
        partition: Partition::Day(Timestamp::EPOCH.day()),
        first: Timestamp::from_secs(50),
        last: Timestamp::from_secs(60),
        rows: 1,
        raw_bytes: 1,
        uploader: NodeId::from_u128(1),
        object_bytes: 100,
        footer_offset: 0,
        footer_bytes: 100,
        embedded: None,
        label_summaries: Vec::new(),
        deletes_applied: Vec::new(),
        format_version: larch_segment::FORMAT_VERSION,
    };
    let mut ingester = FakeIngester::new(1, rows());
    ingester.handed_over = vec![segment];
    let harness = Harness::new(vec![ingester]);
    harness.start();
    let within = |id, start, end| {
        let start = Timestamp::from_secs(start);
        let end = Timestamp::from_secs(end);
        Piece { start, end, ..piece(id, &["t"], logs(r#"{app="1"}"#)) }
    };
    let (kind, text) = failure(&harness, within(1, 0, 51)).await;
    assert_eq!(kind, ErrorKind::Unavailable);
    assert!(text.starts_with("a segment in the catalog is missing in object storage: "), "{text}");
    assert_eq!(failure(&harness, within(2, 60, 70)).await.0, ErrorKind::Unavailable);
    // The segment has no rows in these ranges.
    assert!(harness.ask(within(3, 0, 50)).await.1.is_ok());
    assert!(harness.ask(within(4, 61, 70)).await.1.is_ok());
    harness.stop().await;
}

#[tokio::test]
async fn rows_out_of_order_are_noticed() {
    let mut ingester = FakeIngester::new(1, rows());
    ingester.turns_back = true;
    let harness = Harness::new(vec![ingester]);
    harness.start();
    let (kind, text) = failure(&harness, piece(1, &["t"], logs(r#"{app=~".+"} != "x""#))).await;
    assert_eq!((kind, text.as_str()), (ErrorKind::Internal, "ingester returned rows out of order"));
    harness.stop().await;
}
