//! Tests splitting by time and stream, and merging.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering;
use std::time::Duration;

use larch_limits::LimitsSettings;
use larch_proto::{
    EntryBatch, Piece, Question, ResultEntry, ResultLabels, ResultPart, ResultStream, SampleSeries,
};
use larch_types::{ByteSize, Labels, Span, StreamId, StreamOrder, Timestamp};
use serde_json::{Value, json};

use super::answers::pairs;
use super::harness::{Reply, TestFrontend, TestOptions, done, nothing, with_default_frontend, with_frontend};

const RANGE: &str = "/loki/api/v1/query_range";
const INSTANT: &str = "/loki/api/v1/query";
const HOUR: i64 = 3600;

/// Returns one row per minute in each of four streams, for the minutes of the piece.
fn rows_of(piece: &Piece) -> Reply {
    let Question::Logs { direction, limit, interval, .. } = &piece.question else {
        panic!("no log question")
    };
    let mut streams: Vec<Labels> = Vec::new();
    for name in ["a", "b", "c", "d"] {
        let labels = Labels::from_pairs([("app", name)]).unwrap();
        if piece.shard.is_none_or(|shard| shard.contains(StreamId::of(&labels))) {
            streams.push(labels);
        }
    }
    streams.sort_by_key(StreamOrder::of);
    let second = |time: Timestamp| time.nanos().div_euclid(1_000_000_000);
    let is_in = |at: &i64| (piece.start..piece.end).contains(&Timestamp::from_secs(*at));
    let seconds = second(piece.start)..=second(piece.end);
    let mut minutes: Vec<i64> = seconds.filter(|at| at % 60 == 0 && is_in(at)).collect();
    if *direction == larch_proto::Direction::Backward {
        minutes.reverse();
    }
    let mut batch = EntryBatch::default();
    for labels in &streams {
        let text = labels.canonical();
        batch.streams.push(ResultStream { tenant: "acme".parse().unwrap(), labels: text.clone() });
        let stream = pairs(&[("app", labels.get("app").unwrap())]);
        batch.labels.push(ResultLabels { stream, metadata: Vec::new(), parsed: Vec::new() });
    }
    for minute in minutes {
        for place in 0..streams.len() as u32 {
            let timestamp = Timestamp::from_secs(minute);
            let line = bytes::Bytes::from(minute.to_string());
            batch.entries.push(ResultEntry { stream: place, labels: place, timestamp, line });
        }
    }
    let mut last: Option<Timestamp> = None;
    batch.entries.retain(|entry| {
        let apart = |last: Timestamp| last.since(entry.timestamp).nanos().abs();
        let is_shown = last.is_none_or(|last| apart(last) >= interval.nanos());
        last = if is_shown { Some(entry.timestamp) } else { last };
        is_shown
    });
    batch.entries.truncate(usize::try_from(*limit).unwrap());
    Reply::Parts(vec![ResultPart::Entries(batch), done()])
}

/// Returns the hours, limit and shard of each piece.
fn shape(pieces: &[Piece]) -> Vec<(i64, i64, u64, u32)> {
    let hours = |time: Timestamp| time.nanos() / (HOUR * 1_000_000_000);
    let of = |piece: &Piece| {
        let limit = match piece.question {
            Question::Logs { limit, .. } => limit,
            _ => 0,
        };
        let shards = piece.shard.map_or(1, |shard| shard.count());
        (hours(piece.start), hours(piece.end), limit, shards)
    };
    pieces.iter().map(of).collect()
}

async fn ask(frontend: &TestFrontend, query: &str, limit: &str, direction: &str) -> Value {
    let end = (8 * HOUR).to_string();
    let parameters =
        [("query", query), ("start", "0"), ("end", &end), ("limit", limit), ("direction", direction)];
    let answer = frontend.get(RANGE, &parameters).await;
    assert_eq!(answer.status, 200, "{}", answer.text());
    answer.json()
}

#[test]
fn log_queries_stop_at_the_limit() {
    with_default_frontend(async |frontend| {
        let worker = frontend.worker(1, 4, rows_of);
        let query = r#"{app=~".+"}"#;
        for (limit, direction, want) in [
            ("100", "backward", vec![(7, 8, 100, 1)]),
            ("300", "backward", vec![(7, 8, 300, 1), (5, 7, 60, 1)]),
            ("5000", "forward", vec![(0, 1, 5000, 1), (1, 3, 4760, 1), (3, 7, 4280, 1), (7, 8, 3320, 1)]),
        ] {
            worker.seen(|seen| seen.pieces.clear());
            let answer = ask(&frontend, query, limit, direction).await;
            assert_eq!(shape(&worker.pieces()), want);
            let summary = &answer["data"]["stats"]["summary"];
            assert_eq!((&summary["splits"], &summary["shards"]), (&json!(want.len()), &json!(0)));
        }
    });
}

#[test]
fn merges_shards_of_log_queries() {
    let shown = |answer: &Value| answer["data"]["result"].clone();
    with_default_frontend(async |frontend| {
        let worker = frontend.worker(1, 4, rows_of);
        let query = r#"{app=~".+"} != "x""#;
        let mut whole: BTreeMap<(String, String), Value> = BTreeMap::new();
        for (bytes, pieces) in [(0, 1), (ByteSize::mib(1200).as_u64(), 2), (ByteSize::gib(20).as_u64(), 5)] {
            frontend.estimate.store(bytes, Ordering::Relaxed);
            // The frontend remembers the previous size for this long.
            tokio::time::advance(Duration::from_mins(1)).await;
            for limit in ["7", "242", "5000"] {
                for direction in ["forward", "backward"] {
                    worker.seen(|seen| seen.pieces.clear());
                    let answer = ask(&frontend, query, limit, direction).await;
                    assert!(limit != "5000" || worker.pieces().len() >= pieces);
                    let key = (limit.to_owned(), direction.to_owned());
                    let known = whole.entry(key).or_insert_with(|| shown(&answer));
                    assert_eq!(shown(&answer), *known, "{bytes} bytes, {limit} rows {direction}");
                }
            }
        }
    });
}

#[test]
fn intervals_continue_across_pieces() {
    with_default_frontend(async |frontend| {
        let worker = frontend.worker(1, 4, rows_of);
        let end = (3 * HOUR).to_string();
        for (interval, direction, limit, pieces, want) in [
            ("50m", "backward", "9", 3, vec![10740, 7740, 4740, 1740]),
            ("50m", "forward", "9", 3, vec![9000, 6000, 3000, 0]),
            ("50m", "forward", "2", 1, vec![3000, 0]),
            // The other ranges are within the interval after the first row.
            ("3h", "backward", "9", 1, vec![10740]),
        ] {
            worker.seen(|seen| seen.pieces.clear());
            let parameters = [
                ("query", r#"{app="a"} != "x""#),
                ("end", &end),
                ("start", "0"),
                ("interval", interval),
                ("limit", limit),
                ("direction", direction),
            ];
            // Large enough for shards, but they cannot apply an interval.
            frontend.estimate.store(ByteSize::gib(20).as_u64(), Ordering::Relaxed);
            let answer = frontend.get(RANGE, &parameters).await.json();
            let mut times: Vec<i64> = Vec::new();
            for stream in answer["data"]["result"].as_array().unwrap() {
                for value in stream["values"].as_array().unwrap() {
                    times.push(value[1].as_str().unwrap().parse().unwrap());
                }
            }
            times.sort_unstable_by_key(|time| -time);
            assert_eq!(times, want, "{interval} {direction} {limit}");
            assert_eq!(worker.pieces().len(), pieces, "{interval} {direction} {limit}");
            assert!(worker.pieces().iter().all(|piece| piece.shard.is_none()));
        }
    });
}

/// Returns the number of the hour plus one at each instant, in one series per shard and in one common series.
fn samples_of(piece: &Piece) -> Reply {
    let Question::Metric { query, start, end, step } = &piece.question else { panic!("no metric question") };
    assert!(!query.contains("rate"), "{query}");
    let mut steps = Vec::new();
    let mut values = Vec::new();
    let mut time = *start;
    while time <= *end {
        steps.push(steps.len() as u32);
        values.push((time.nanos() / (HOUR * 1_000_000_000) + 1) as f64);
        time = if step.is_zero() { end.plus(Span::from_nanos(1)) } else { time.plus(*step) };
    }
    let series = |app: &str| SampleSeries {
        labels: pairs(&[("app", app)]),
        steps: steps.clone(),
        values: values.clone(),
        remainders: Vec::new(),
    };
    let own = piece.shard.map_or(0, |shard| shard.index()).to_string();
    Reply::Parts(vec![ResultPart::Samples(vec![series("all"), series(&own)]), done()])
}

#[test]
fn merges_range_queries() {
    with_default_frontend(async |frontend| {
        frontend.estimate.store(ByteSize::mib(9600).as_u64(), Ordering::Relaxed);
        let worker = frontend.worker(1, 4, samples_of);
        let query = r#"topk(1, sum by (app) (rate({app=~".+"}[30m])))"#;
        let end = (8 * HOUR).to_string();
        let parameters = [("query", query), ("start", "0"), ("end", &end), ("step", "1h")];
        let answer = frontend.get(RANGE, &parameters).await;
        assert_eq!(answer.status, 200, "{}", answer.text());
        let answer = answer.json();
        let pieces = worker.pieces();
        // Ranges of two hours plus the instant at their start, with four shards of at most 600 MB each.
        assert_eq!(pieces.len(), 20);
        assert!(pieces.iter().all(|piece| piece.shard.is_some_and(|shard| shard.count() == 4)));
        let mut asked: Vec<(i64, i64)> = Vec::new();
        for piece in &pieces {
            let Question::Metric { query, start, end, .. } = &piece.question else { panic!("no metric") };
            assert_eq!(query, r#"sum by (app)(count_over_time({app=~".+"}[30m]))"#);
            asked.push((start.nanos() / (HOUR * 1_000_000_000), end.nanos() / (HOUR * 1_000_000_000)));
        }
        asked.sort_unstable();
        asked.dedup();
        assert_eq!(asked, [(0, 0), (1, 2), (3, 4), (5, 6), (7, 8)]);
        // The four shards of the common series are summed, and the rate covers half an hour.
        let rate = |hour: i64| json!([hour * HOUR, (4.0 * (hour + 1) as f64 / 1800.0).to_string()]);
        let values: Vec<Value> = (0..=8).map(rate).collect();
        let want = json!([{"metric": {"app": "all"}, "values": values}]);
        assert_eq!(answer["data"]["result"], want);
        let summary = &answer["data"]["stats"]["summary"];
        assert_eq!((&summary["splits"], &summary["shards"]), (&json!(5), &json!(20)));
    });
}

#[test]
fn splits_long_windows_of_instant_queries() {
    with_default_frontend(async |frontend| {
        frontend.estimate.store(ByteSize::gib(6).as_u64(), Ordering::Relaxed);
        let worker = frontend.worker(1, 4, samples_of);
        let query = r#"sum by (app) (rate({app=~".+"}[12h]))"#;
        let answer = frontend.get(INSTANT, &[("query", query), ("time", "86400")]).await;
        assert_eq!(answer.status, 200, "{}", answer.text());
        let pieces = worker.pieces();
        assert_eq!(pieces.len(), 12, "three windows of four shards");
        let mut hours: Vec<(i64, i64)> =
            shape(&pieces).into_iter().map(|(start, end, ..)| (start, end)).collect();
        hours.sort_unstable();
        hours.dedup();
        assert_eq!(hours, [(12, 16), (16, 20), (20, 24)]);
        let result = &answer.json()["data"]["result"];
        let all = result.as_array().unwrap().iter().find(|sample| sample["metric"]["app"] == "all").unwrap();
        assert_eq!(all["value"], json!([86400, (12.0 * 25.0 / 43200.0).to_string()]));
    });
}

#[test]
fn splits_undividable_queries_only_by_time() {
    with_default_frontend(async |frontend| {
        frontend.estimate.store(ByteSize::mib(2400).as_u64(), Ordering::Relaxed);
        let worker = frontend.worker(1, 4, nothing);
        let query = r#"quantile_over_time(0.9, {app="x"} | unwrap y [3h])"#;
        let end = (8 * HOUR).to_string();
        frontend.get(RANGE, &[("query", query), ("start", "0"), ("end", &end), ("step", "1h")]).await;
        let pieces = worker.pieces();
        assert!(pieces.iter().all(|piece| piece.shard.is_none()));
        // The size would allow ranges of two hours, but every row would be read twice.
        let instants: Vec<(i64, i64)> = pieces
            .iter()
            .map(|piece| match &piece.question {
                Question::Metric { start, end, .. } => {
                    (start.nanos() / (HOUR * 1_000_000_000), end.nanos() / (HOUR * 1_000_000_000))
                }
                _ => panic!("no metric question"),
            })
            .collect();
        assert_eq!(instants, [(0, 0), (1, 3), (4, 6), (7, 8)]);
        worker.seen(|seen| seen.pieces.clear());
        frontend.get(INSTANT, &[("query", query)]).await;
        assert_eq!(worker.pieces().len(), 1);
    });
}

#[test]
fn stream_shards_follow_the_settings() {
    let mut unsharded = TestOptions::default();
    unsharded.config.query_range.parallelise_shardable_queries = false;
    let recent = LimitsSettings { min_sharding_lookback: Span::from_hours(2), ..LimitsSettings::default() };
    for options in [unsharded, TestOptions { limits: recent, ..TestOptions::default() }] {
        with_frontend(options, async |frontend| {
            frontend.estimate.store(ByteSize::gib(2).as_u64(), Ordering::Relaxed);
            let worker = frontend.worker(1, 4, nothing);
            frontend.get(INSTANT, &[("query", r#"count_over_time({app="x"}[30m])"#)]).await;
            let shards: Vec<bool> = worker.pieces().iter().map(|piece| piece.shard.is_some()).collect();
            assert_eq!(shards, [false]);
        });
    }
}

#[test]
fn limits_bytes_before_reading() {
    let query_bytes = LimitsSettings { max_query_bytes_read: ByteSize::gib(1), ..LimitsSettings::default() };
    let piece_bytes =
        LimitsSettings { max_querier_bytes_read: ByteSize::mib(100), ..LimitsSettings::default() };
    for (limits, query, text) in [
        (
            query_bytes.clone(),
            r#"{app="x"} |= "y""#,
            "the query would read too many bytes (query: 2.0 GiB, limit: 1.0 GiB); consider adding more \
             specific stream selectors or reduce the time range of the query",
        ),
        (
            query_bytes,
            r#"rate({app="x"}[1m])"#,
            "the query would read too many bytes (query: 2.0 GiB, limit: 1.0 GiB); consider adding more \
             specific stream selectors or reduce the time range of the query",
        ),
        (
            piece_bytes.clone(),
            r#"rate({app="x"}[1m])"#,
            "shard query is too large to execute on a single querier: (query: 512 MiB, limit: 100 MiB); consider \
             adding more specific stream selectors or reduce the time range of the query",
        ),
        (
            piece_bytes,
            r#"quantile_over_time(0.9, {app="x"} | unwrap y [1m])"#,
            "un-shardable query too large to execute on a single querier: (query: 2.0 GiB, limit: 100 MiB); \
             consider adding more specific stream selectors or reduce the time range of the query",
        ),
    ] {
        with_frontend(TestOptions { limits, ..TestOptions::default() }, async |frontend| {
            frontend.estimate.store(ByteSize::gib(2).as_u64(), Ordering::Relaxed);
            let worker = frontend.worker(1, 4, nothing);
            let parameters = [("query", query), ("start", "3600"), ("end", "3660"), ("step", "60")];
            let answer = frontend.get(RANGE, &parameters).await;
            assert_eq!((answer.status, answer.text()), (400, text));
            assert!(worker.pieces().is_empty());
        });
    }
}

#[test]
fn patterns_and_fields_have_the_limits_of_queries() {
    let defaults = LimitsSettings::default;
    for (limits, text) in [
        (
            LimitsSettings { max_query_bytes_read: ByteSize::gib(1), ..defaults() },
            "would read too many bytes",
        ),
        (LimitsSettings { max_querier_bytes_read: ByteSize::mib(1), ..defaults() }, "on a single querier"),
        (LimitsSettings { required_labels: vec!["env".to_owned()], ..defaults() }, "required matchers [env]"),
    ] {
        with_frontend(TestOptions { limits, ..TestOptions::default() }, async |frontend| {
            frontend.estimate.store(ByteSize::gib(2).as_u64(), Ordering::Relaxed);
            let worker = frontend.worker(1, 4, nothing);
            for path in ["/loki/api/v1/patterns", "/larch/api/v1/fields"] {
                let parameters = [("query", r#"{app="x"}"#), ("start", "3600"), ("end", "3660")];
                let answer = frontend.get(path, &parameters).await;
                assert!(answer.status == 400 && answer.text().contains(text), "{path}: {}", answer.text());
            }
            assert!(worker.pieces().is_empty());
        });
    }
}

#[test]
fn reuses_a_recent_size_unless_a_limit_depends_on_it() {
    let defaults = LimitsSettings::default;
    for (limits, want) in [
        (defaults(), (200, 2)),
        (LimitsSettings { max_query_bytes_read: ByteSize::gib(1), ..defaults() }, (400, 1)),
        (LimitsSettings { max_querier_bytes_read: ByteSize::mib(100), ..defaults() }, (400, 1)),
    ] {
        with_frontend(TestOptions { limits, ..TestOptions::default() }, async |frontend| {
            let worker = frontend.worker(1, 4, nothing);
            let parameters = [("query", r#"rate({app="x"}[1m])"#), ("start", "3600"), ("end", "3660")];
            assert_eq!(frontend.get(RANGE, &parameters).await.status, 200);
            frontend.estimate.store(ByteSize::gib(2).as_u64(), Ordering::Relaxed);
            assert_eq!((frontend.get(RANGE, &parameters).await.status, worker.pieces().len()), want);
        });
    }
}

#[test]
fn label_queries_have_their_own_intervals() {
    let limits =
        LimitsSettings { recent_metadata_query_window: Span::from_hours(3), ..LimitsSettings::default() };
    with_frontend(TestOptions { limits, ..TestOptions::default() }, async |frontend| {
        let worker = frontend.worker(1, 9, nothing);
        let now = frontend.world.env.clock.now().nanos() / 1_000_000_000;
        let start = (now - 5 * 24 * HOUR).to_string();
        frontend.get("/loki/api/v1/labels", &[("start", &start), ("end", &now.to_string())]).await;
        let lengths: Vec<i64> = worker
            .pieces()
            .iter()
            .map(|piece| piece.end.since(piece.start).nanos() / (HOUR * 1_000_000_000))
            .collect();
        assert!(lengths.len() >= 8, "{lengths:?}");
        let total: i64 = worker.pieces().iter().map(|piece| piece.end.since(piece.start).nanos()).sum();
        assert_eq!(total, 5 * 24 * HOUR * 1_000_000_000);
        assert!(lengths.iter().all(|hours| *hours <= 24));
        assert!(lengths.iter().rev().take(3).all(|hours| *hours <= 1), "{lengths:?}");
    });
}

#[test]
fn request_limits_apply_if_enabled() {
    let headers = [("x-loki-query-limits", r#"{"maxEntriesLimitPerQuery": 3}"#)];
    for (allowed, status) in [(true, 400), (false, 200)] {
        let mut options = TestOptions::default();
        options.config.frontend.per_request_limits_enabled = allowed;
        with_frontend(options, async |frontend| {
            frontend.worker(1, 1, nothing);
            let parameters = [("query", r#"{app="x"}"#), ("limit", "4")];
            assert_eq!(frontend.get_as("acme", RANGE, &parameters, &headers).await.status, status);
        });
    }
}
