//! Answers do not depend on where rows are stored, and unreadable segments fail a query.

use std::collections::BTreeMap;

use bytes::Bytes;
use larch_limits::LimitsSettings;
use larch_proto::{Direction, LabelsQuery, Piece, PlannedDelete, Question, ResultPart, TieOrder};
use larch_types::{ByteSize, DeleteRequestId, ErrorKind, PushStamp, Span, StreamShard, Timestamp};
use proptest::prelude::*;

use super::fakes::{FakeIngester, PieceReport, PushedRow};
use super::harness::{Harness, piece, selector};
use super::planner::build;
use crate::settings::Config;

const LABELS: [&str; 4] =
    [r#"{app="a", env="prod"}"#, r#"{app="a", env="dev"}"#, r#"{app="b"}"#, r#"{app="c", service_name="c"}"#];

fn logs(query: &str, direction: Direction, limit: u64) -> Question {
    Question::Logs { query: query.to_owned(), direction, limit, interval: Span::ZERO }
}

fn metric(query: &str) -> Question {
    let start = Timestamp::from_secs(5);
    let end = Timestamp::from_secs(45);
    Question::Metric { query: query.to_owned(), start, end, step: Span::from_secs(10) }
}

/// A row, and a bit mask of its copies: bits 0 and 1 are ingesters, bits 2 to 4 segments.
#[derive(Debug, Clone)]
struct PlacedRow {
    row: PushedRow,
    holders: u8,
    /// The copy that is from a retry, with a later stamp.
    retried_at: Option<u8>,
}

fn held_row() -> impl Strategy<Value = (usize, i64, u8, u8, Option<u8>)> {
    (0..LABELS.len(), 0..40_i64, 0..12_u8, 1..32_u8, prop::option::of(0..5_u8))
}

fn held_rows(given: Vec<(usize, i64, u8, u8, Option<u8>)>) -> Vec<PlacedRow> {
    let mut rows: BTreeMap<(usize, i64, u8), PlacedRow> = BTreeMap::new();
    for (number, (stream, second, text, holders, retried_at)) in given.into_iter().enumerate() {
        let line = format!("line {text} of error {}", text % 3);
        let mut row = PushedRow::new("t", LABELS[stream], second, &line);
        if text % 4 == 1 {
            row.metadata = vec![("trace".to_owned(), format!("{text:04x}"))];
        }
        row.level = ["info", "error"].get(usize::from(text % 3)).copied();
        // Pseudo-random pushes with several rows each.
        let stamp = PushStamp(u128::from((number as u64 * 7919) % 13));
        row.tie = TieOrder { stamp, index: number as u32 };
        rows.entry((stream, second, text)).or_insert(PlacedRow { row, holders, retried_at });
    }
    rows.into_values().collect()
}

/// The rows of one source.
fn rows_of(rows: &[PlacedRow], holder: u8) -> Vec<PushedRow> {
    let mut held = Vec::new();
    for one in rows.iter().filter(|one| one.holders & (1 << holder) != 0) {
        let mut row = one.row.clone();
        if one.retried_at == Some(holder) && one.holders.count_ones() > 1 {
            row.tie.stamp = PushStamp(row.tie.stamp.0 + 100);
        }
        held.push(row);
    }
    held
}

fn questions() -> Vec<Question> {
    let any = r#"{app=~".+"}"#;
    vec![
        logs(any, Direction::Forward, 1000),
        logs(any, Direction::Backward, 1000),
        logs(any, Direction::Forward, 7),
        logs(any, Direction::Backward, 7),
        logs(r#"{app="a"} |= "line 1" |= "error""#, Direction::Backward, 5),
        logs(r#"{app=~".+"} |~ "(?i)LINE 2|Line 3""#, Direction::Forward, 1000),
        logs(r#"{app="b"} |= "nowhere""#, Direction::Forward, 10),
        logs(r#"{app="a"} | trace != """#, Direction::Backward, 10),
        logs(r#"{env="prod"} | detected_level="error""#, Direction::Forward, 10),
        metric(r#"sum by (app) (count_over_time({app=~".+"}[10s]))"#),
        metric(r#"first_over_time({app="a"} | regexp "line (?P<n>\\d+)" | unwrap n [10s]) by (app)"#),
        metric(r#"sum(bytes_over_time({app="a"} |= "line 1" [20s]))"#),
        metric(r#"rate({app=~".+"} |~ "(?i)LINE" != "line 2" [15s])"#),
        metric(r#"sum by (trace) (count_over_time({app=~".+"} | trace != "" [7s]))"#),
        metric(r#"avg_over_time({app="a"} | pattern "line <n> <_>" | unwrap n [30s]) by (env)"#),
        metric(r#"count_over_time({app="a"}[10s]) / count_over_time({app="a"} |= "line" [20s])"#),
        metric(r#"absent_over_time({app="a"} |= "nowhere" [10s])"#),
        Question::Labels { query: LabelsQuery::Names, any_of: Vec::new() },
        Question::Labels { query: LabelsQuery::Series, any_of: vec![selector(r#"{app="a"}"#)] },
        Question::Volume {
            any_of: vec![selector(r#"{app=~".+"}"#)],
            target_labels: Vec::new(),
            by_label_names: false,
            step: Span::ZERO,
        },
    ]
}

fn pieces() -> Vec<Piece> {
    let mut pieces = Vec::new();
    for question in questions() {
        let is_labels = matches!(question, Question::Labels { .. });
        let whole = piece(pieces.len() as u64, &["t"], question);
        if !is_labels {
            let mut part = Piece { id: larch_proto::PieceId(1000 + pieces.len() as u64), ..whole.clone() };
            part.start = Timestamp::from_secs(11);
            part.end = Timestamp::from_secs(23);
            part.shard = StreamShard::new(1, 2);
            pieces.push(part);
        }
        pieces.push(whole);
    }
    pieces
}

async fn parts(harness: &Harness, piece: Piece) -> Vec<ResultPart> {
    let (parts, end) = harness.ask(piece).await;
    end.expect("an answer");
    parts
}

async fn check(rows: Vec<PlacedRow>) {
    let ingesters = vec![FakeIngester::new(1, rows_of(&rows, 0)), FakeIngester::new(2, rows_of(&rows, 1))];
    let split = Harness::new(ingesters);
    for holder in 2..5 {
        let of_segment = rows_of(&rows, holder);
        if !of_segment.is_empty() {
            split.planner.announce(u128::from(holder), &of_segment).await;
        }
    }
    split.start();
    let together = Harness::new(vec![FakeIngester::new(1, rows.iter().map(|one| one.row.clone()).collect())]);
    together.start();
    for piece in pieces() {
        let want = parts(&together, piece.clone()).await;
        let found = parts(&split, piece.clone()).await;
        assert_eq!(found, want, "{:?}", piece.question);
        // The second time, pages are in the cache.
        assert_eq!(parts(&split, piece.clone()).await, want, "{:?}", piece.question);
    }
    split.stop().await;
    together.stop().await;
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(8))]
    #[test]
    fn answers_do_not_depend_on_where_rows_are(given in prop::collection::vec(held_row(), 1..120)) {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        runtime.block_on(check(held_rows(given)));
    }
}

fn rows(count: i64) -> Vec<PushedRow> {
    let mut rows = Vec::new();
    for number in 0..count {
        let labels = LABELS[number as usize % LABELS.len()];
        let mut row = PushedRow::new("t", labels, number / 2, &format!("line {number}"));
        row.tie = TieOrder { stamp: PushStamp(number as u128), index: 0 };
        rows.push(row);
    }
    rows
}

async fn failure(harness: &Harness, piece: Piece) -> (ErrorKind, String) {
    let error = harness.ask(piece).await.1.expect_err("it fails");
    (error.kind(), error.text().to_owned())
}

fn count(end: &PieceReport) -> usize {
    let entries = |part: &ResultPart| match part {
        ResultPart::Entries(batch) => batch.entries.len(),
        other => panic!("{other:?}"),
    };
    end.0.iter().map(entries).sum()
}

#[tokio::test]
async fn what_reading_costs_is_told() {
    let harness = Harness::new(vec![FakeIngester::new(1, rows(10))]);
    harness.planner.announce(1, &rows(100)).await;
    harness.start();
    let question = || logs(r#"{app=~".+"}"#, Direction::Forward, 1000);
    let first = harness.ask(piece(1, &["t"], question())).await;
    assert_eq!(count(&first), 100);
    let cold = first.1.unwrap().statistics;
    assert_eq!((cold.segments_planned, cold.chunks_planned, cold.chunks_read), (1, 1, 1));
    assert_eq!((cold.rows, cold.duplicate_rows, cold.ingester_rows), (100, 10, 10));
    // Times, two pages of lines, and stamps. Stamps are needed because the ingester has rows of the same streams and times.
    // There is no metadata and no level.
    assert_eq!((cold.pages_read, cold.pages_from_cache), (4, 0));
    assert!(cold.page_bytes > 0 && cold.decompressed_bytes > 0);
    let warm = harness.ask(piece(2, &["t"], question())).await.1.unwrap().statistics;
    assert_eq!((warm.pages_read, warm.pages_from_cache), (4, 4));
    assert_eq!((warm.page_bytes, warm.page_bytes_from_cache), (cold.page_bytes, cold.page_bytes));
    harness.stop().await;
}

/// A query for few rows reads few chunks.
#[tokio::test]
async fn few_chunks_are_read_for_few_rows() {
    let harness = Harness::new(vec![FakeIngester::new(1, Vec::new())]);
    for segment in 0..60 {
        let mut of_segment = rows(50);
        for row in &mut of_segment {
            row.timestamp = Timestamp::from_secs(row.timestamp.nanos() / 1_000_000_000 + segment * 100);
        }
        harness.planner.announce(segment as u128 + 1, &of_segment).await;
    }
    harness.start();
    for direction in [Direction::Forward, Direction::Backward] {
        let question = logs(r#"{app=~".+"}"#, direction, 3);
        let found = harness.ask(piece(1, &["t"], question)).await;
        assert_eq!(count(&found), 3);
        let statistics = found.1.unwrap().statistics;
        assert_eq!(statistics.chunks_planned, 60);
        assert!(statistics.chunks_read < 30, "{}", statistics.chunks_read);
    }
    harness.stop().await;
}

#[tokio::test]
async fn chunks_are_limited_in_number() {
    for (limit, refusal) in
        [(0, None), (3, None), (2, Some("the query hit the max number of chunks limit (limit: 2 chunks)"))]
    {
        let limits = LimitsSettings { max_chunks_per_query: limit, ..LimitsSettings::default() };
        let harness = Harness::with(vec![FakeIngester::new(1, Vec::new())], Config::default(), limits);
        for segment in 1..=3 {
            harness.planner.announce(segment, &rows(10)).await;
        }
        harness.start();
        let question = logs(r#"{app=~".+"}"#, Direction::Forward, 1);
        let end = harness.ask(piece(1, &["t"], question)).await.1;
        let refused = end.err().map(|error| (error.kind(), error.text().to_owned()));
        assert_eq!(refused, refusal.map(|text| (ErrorKind::Invalid, text.to_owned())), "{limit}");
        harness.stop().await;
    }
}

#[tokio::test]
async fn what_ingesters_handed_over_is_planned() {
    let harness = Harness::new(Vec::new());
    let entry = harness.planner.write(5, &rows(10)).await;
    let mut ingester = FakeIngester::new(1, Vec::new());
    ingester.handed_over = vec![entry.clone()];
    let mut harness = harness;
    harness.add_ingester(std::sync::Arc::new(ingester));
    harness.start();
    let found = harness.ask(piece(1, &["t"], logs(r#"{app=~".+"}"#, Direction::Forward, 100))).await;
    assert_eq!(count(&found), 10);
    let labels = Question::Labels { query: LabelsQuery::Names, any_of: Vec::new() };
    let (parts, end) = harness.ask(piece(2, &["t"], labels)).await;
    end.unwrap();
    let [ResultPart::Texts(batch)] = parts.as_slice() else { panic!("{parts:?}") };
    assert_eq!(batch.texts, ["app", "env", "service_name"]);
    // Segments outside the range are not announced.
    let mut early = piece(3, &["t"], logs(r#"{app=~".+"}"#, Direction::Forward, 100));
    early.start = Timestamp::from_secs(-10);
    early.end = Timestamp::from_secs(0);
    assert_eq!(count(&harness.ask(early).await), 0);
    let scopes = harness.planner.scopes.lock().clone();
    let announced: Vec<usize> = scopes.iter().map(|scope| scope.announced.len()).collect();
    assert_eq!(announced, [1, 1, 0]);
    harness.stop().await;
}

#[tokio::test]
async fn warnings_reach_the_answer_once() {
    let mut ingesters = vec![FakeIngester::new(1, Vec::new()), FakeIngester::new(2, Vec::new())];
    for ingester in &mut ingesters {
        ingester.warnings = vec!["a log is damaged".to_owned()];
    }
    let harness = Harness::new(ingesters);
    harness.planner.announce(1, &rows(10)).await;
    *harness.planner.warnings.lock() = vec!["a fact is gone".to_owned()];
    harness.start();
    let questions = [
        logs(r#"{app=~".+"}"#, Direction::Forward, 100),
        metric(r#"count_over_time({app=~".+"}[1h])"#),
        Question::Labels { query: LabelsQuery::Names, any_of: Vec::new() },
    ];
    for (id, question) in (1..).zip(questions) {
        let done = harness.ask(piece(id, &["t"], question)).await.1.unwrap();
        assert_eq!(done.warnings, ["a fact is gone", "a log is damaged"]);
    }
    harness.stop().await;
}

/// After a merge, the querier plans again. If the new plan also names a missing segment, the query fails.
#[tokio::test]
async fn missing_objects() {
    let harness = Harness::new(vec![FakeIngester::new(1, Vec::new())]);
    let gone = harness.planner.announce(1, &rows(10)).await;
    let fresh = harness.planner.write(2, &rows(10)).await;
    harness.planner.replace("t", &gone, None).await;
    harness.start();
    let question = || logs(r#"{app=~".+"}"#, Direction::Backward, 100);
    let (kind, text) = failure(&harness, piece(1, &["t"], question())).await;
    assert_eq!(kind, ErrorKind::Unavailable);
    assert!(text.starts_with("a segment in the catalog is missing in object storage: "), "{text}");
    let tenant = "t".parse().unwrap();
    *harness.planner.fresh.lock() = Some(BTreeMap::from([(tenant, vec![fresh])]));
    assert_eq!(count(&harness.ask(piece(2, &["t"], question())).await), 10);
    let ages: Vec<bool> =
        harness.planner.scopes.lock().iter().map(|scope| scope.max_view_age.is_zero()).collect();
    assert_eq!(ages, [false, true, false, true]);
    harness.stop().await;
}

/// The footer is in the cache, but the object is missing.
#[tokio::test]
async fn missing_pages() {
    let harness = Harness::new(vec![FakeIngester::new(1, Vec::new())]);
    let gone = harness.planner.announce(1, &rows(10)).await;
    harness.start();
    let series = Question::Labels { query: LabelsQuery::Series, any_of: Vec::new() };
    harness.ask(piece(1, &["t"], series)).await.1.unwrap();
    harness.planner.replace("t", &gone, None).await;
    for question in [logs(r#"{app=~".+"}"#, Direction::Forward, 1), metric(r#"rate({app="a"}[1h])"#)] {
        let (kind, text) = failure(&harness, piece(2, &["t"], question)).await;
        assert_eq!(kind, ErrorKind::Unavailable);
        assert!(text.contains("missing in object storage: get range of t/seg/wide/"), "{text}");
    }
    harness.stop().await;
}

#[tokio::test]
async fn corrupt_objects_fail_the_query() {
    let mut tied = rows(40);
    for row in &mut tied {
        row.metadata = vec![("k".to_owned(), row.tie.stamp.0.to_string())];
        row.level = Some("info");
        row.timestamp = Timestamp::from_secs(row.timestamp.nanos() / 10_000_000_000);
    }
    let (bytes, entry) = build(1, &tied);
    for at in 0..bytes.len() {
        if at % 3 != 0 && at > 300 {
            continue;
        }
        let harness = Harness::new(vec![FakeIngester::new(1, Vec::new())]);
        let mut flipped = bytes.to_vec();
        flipped[at] ^= 1 << (at % 8);
        harness.planner.replace("t", &entry, Some(Bytes::from(flipped))).await;
        harness.planner.live.lock().insert("t".parse().unwrap(), vec![entry.clone()]);
        harness.start();
        let question = || logs(r#"{app=~".+"}"#, Direction::Forward, 100);
        let answer = harness.ask(piece(1, &["t"], question())).await;
        match &answer.1 {
            // The query does not need this byte.
            Ok(_) => assert_eq!(count(&answer), 40, "flip at {at}"),
            Err(error) => {
                let kinds = [ErrorKind::Corrupt, ErrorKind::Unprocessable];
                assert!(kinds.contains(&error.kind()), "flip at {at}: {error}");
                assert!(error.text().contains("; run `larchctl repair t/seg/wide/"), "flip at {at}: {error}");
                // Corrupt pages do not stay in the cache.
                harness.planner.replace("t", &entry, Some(bytes.clone())).await;
                let right = harness.ask(piece(2, &["t"], question())).await;
                assert_eq!(count(&right), 40, "flip at {at}");
            }
        }
        harness.stop().await;
    }
}

#[tokio::test]
async fn deleted_rows_are_not_returned() {
    let delete = |id, query: &str, end| PlannedDelete {
        id: DeleteRequestId::from_u128(id),
        query: query.to_owned(),
        start: Timestamp::EPOCH,
        end: Timestamp::from_secs(end),
    };
    let rows = rows(40);
    let is_deleted = |row: &&PushedRow| {
        let second = row.timestamp.nanos() / 1_000_000_000;
        let has_seven = row.line.contains(&b'7');
        row.stream.labels.get("app") == Some("b") && second < 10 || has_seven && second < 15
    };
    let harness = Harness::new(vec![FakeIngester::new(1, Vec::new())]);
    harness.planner.announce(1, &rows).await;
    *harness.planner.deletes.lock() =
        vec![delete(1, r#"{app="b"}"#, 10), delete(2, r#"{app=~".+"} |= "7""#, 15)];
    harness.start();
    let visible = rows.len() - rows.iter().filter(is_deleted).count();
    assert!(visible < 35);
    for direction in [Direction::Forward, Direction::Backward] {
        let answer = harness.ask(piece(1, &["t"], logs(r#"{app=~".+"}"#, direction, 100))).await;
        assert_eq!(count(&answer), visible);
    }
    let counted = Question::Metric {
        query: r#"sum(count_over_time({app=~".+"}[1h]))"#.to_owned(),
        start: Timestamp::from_secs(3600),
        end: Timestamp::from_secs(3600),
        step: Span::ZERO,
    };
    let answer = harness.ask(piece(2, &["t"], counted)).await;
    let samples = |part: &ResultPart| match part {
        ResultPart::Samples(all) => all.iter().flat_map(|series| series.values.clone()).sum::<f64>(),
        _ => 0.0,
    };
    // The first second is outside of the range.
    let at_start = rows.iter().filter(|row| row.timestamp == Timestamp::EPOCH && !is_deleted(row)).count();
    assert_eq!(answer.0.iter().map(samples).sum::<f64>(), (visible - at_start) as f64);
    harness.stop().await;
}

#[tokio::test]
async fn rows_of_segments_count_for_the_bound_of_memory() {
    let mut config = Config::default();
    config.querier.engine.max_memory = ByteSize::kib(8);
    let harness = Harness::with(vec![FakeIngester::new(1, Vec::new())], config, LimitsSettings::default());
    harness.planner.announce(1, &rows(2000)).await;
    harness.start();
    let (kind, text) =
        failure(&harness, piece(1, &["t"], logs(r#"{app=~".+"}"#, Direction::Forward, 1))).await;
    assert_eq!(kind, ErrorKind::Invalid);
    assert!(text.starts_with("the query needs more memory than a single query may use"), "{text}");
    harness.stop().await;
}
