//! Progress of an evaluation while rows are added, and live pipelines.

use larch_logql::{
    Direction, LivePipeline, LogEvaluation, LogParams, MetricEvaluation, QueryBudget, Steps, parse_log,
    parse_metric,
};
use larch_types::{Labels, Span, Timestamp};
use proptest::prelude::*;

use super::rows::{LIMITS, OwnedRow, with_rows};

const NOW: Timestamp = Timestamp::from_secs(100);

fn rows(lines: &[(i64, &str)]) -> Vec<OwnedRow> {
    let labels = Labels::from_pairs([("app", "a")]).expect("labels");
    let row = |(second, line): &(i64, &str)| {
        OwnedRow::new(labels.clone(), Timestamp::from_secs(*second), 0, line.as_bytes())
    };
    lines.iter().map(row).collect()
}

#[test]
fn a_full_answer_wants_no_later_rows() {
    for (direction, first, last) in [(Direction::Forward, 1, 2), (Direction::Backward, 9, 8)] {
        let params = LogParams {
            start: Timestamp::EPOCH,
            end: Timestamp::from_secs(10),
            direction,
            limit: 2,
            interval: Span::ZERO,
            now: NOW,
        };
        let log = parse_log(r#"{app="a"} |= "yes""#).expect("a query");
        let mut evaluation = LogEvaluation::new(&log, params, &LIMITS).expect("an evaluation");
        let rows = rows(&[(first, "yes"), (first, "no"), (last, "yes 2")]);
        with_rows(&rows, |rows| {
            evaluation.add(rows[..2].iter().copied()).expect("rows");
            assert!(evaluation.wants_behind(Timestamp::from_secs(last)), "one row is missing");
            evaluation.add(rows[2..].iter().copied()).expect("rows");
        });
        assert!(evaluation.wants_behind(Timestamp::from_secs(first)), "one could come before the last");
        assert!(!evaluation.wants_behind(Timestamp::from_secs(last)));
        assert_eq!(evaluation.passed(), 2);
        let ids: Vec<_> = evaluation.finish_with_origins();
        assert_eq!(ids.len(), 2);
        with_rows(&rows, |rows| {
            let origins: Vec<_> = [rows[0], rows[2]].map(|row| (row.stream, row.identity())).to_vec();
            let found: Vec<_> = ids.iter().map(|(origin, _)| (origin.stream, origin.identity)).collect();
            assert_eq!(found, origins);
        });
    }
}

fn with_interval(direction: Direction, limit: usize, interval: i64) -> LogEvaluation {
    let params = LogParams {
        start: Timestamp::EPOCH,
        end: Timestamp::from_secs(1000),
        direction,
        limit,
        interval: Span::from_secs(interval),
        now: NOW,
    };
    let log = parse_log(r#"{app="a"}"#).expect("a query");
    LogEvaluation::new(&log, params, &LIMITS).expect("an evaluation")
}

#[test]
fn an_interval_needs_only_the_rows_up_to_the_last_one_shown() {
    let mut evaluation = with_interval(Direction::Forward, 3, 10);
    for second in 0..1000 {
        with_rows(&rows(&[(second, "line")]), |rows| evaluation.add(rows.iter().copied())).expect("a row");
        if !evaluation.wants_behind(Timestamp::from_secs(second)) {
            assert!(second < 100, "{second}");
            let times: Vec<i64> =
                evaluation.finish().iter().map(|row| row.timestamp.millis() / 1000).collect();
            assert_eq!(times, [0, 10, 20]);
            return;
        }
    }
    panic!("it wants all rows");
}

proptest! {
    /// The order of the rows does not matter.
    #[test]
    fn an_interval_leaves_out_near_rows(
        seconds in prop::collection::vec(0..300_i64, 0..400),
        interval in 1..40_i64,
        limit in 0..12_usize,
        is_forward in any::<bool>(),
    ) {
        let direction = if is_forward { Direction::Forward } else { Direction::Backward };
        let mut evaluation = with_interval(direction, limit, interval);
        let given: Vec<(i64, &str)> = seconds.iter().map(|second| (*second, "line")).collect();
        with_rows(&rows(&given), |rows| evaluation.add(rows.iter().copied())).expect("rows");
        let found: Vec<i64> = evaluation.finish().iter().map(|row| row.timestamp.millis() / 1000).collect();

        let mut sorted = seconds;
        sorted.sort_unstable();
        if !is_forward {
            sorted.reverse();
        }
        let mut want: Vec<i64> = Vec::new();
        for second in sorted {
            if want.len() < limit && want.last().is_none_or(|last| (second - last).abs() >= interval) {
                want.push(second);
            }
        }
        prop_assert_eq!(found, want);
    }
}

#[test]
fn a_metric_answer_can_be_stopped_between_steps() {
    let steps = Steps::range(Timestamp::EPOCH, Timestamp::from_secs(9), Span::from_secs(1)).expect("steps");
    let metric = parse_metric(r#"count_over_time({app="a"} |= "yes"[5s])"#).expect("a query");
    let begin = || {
        let mut evaluation = MetricEvaluation::new(&metric, steps, NOW, &LIMITS).expect("an evaluation");
        let rows = rows(&[(1, "yes"), (2, "no"), (99, "yes")]);
        with_rows(&rows, |rows| evaluation.add(rows.iter().copied())).expect("rows");
        evaluation
    };
    let mut asked = 0;
    let stopped = begin().finish_while(|| {
        asked += 1;
        asked < 4
    });
    assert_eq!((stopped, asked), (Ok(None), 4));
    assert_eq!(begin().finish_while(|| true), begin().finish().map(Some));
}

#[test]
fn live_rows_keep_their_places() {
    let log = parse_log(r#"{app="a"} |= "yes" | logfmt"#).expect("a query");
    let mut pipeline = LivePipeline::new(&log, &QueryBudget::new(LIMITS.max_memory)).expect("a pipeline");
    let mut rows = rows(&[(1, "no"), (5, "yes k=v"), (2, "yes")]);
    rows.push(OwnedRow::new(Labels::from_pairs([("app", "b")]).expect("labels"), NOW, 0, b"yes"));
    let shown = with_rows(&rows, |rows| pipeline.run(rows.iter().copied(), NOW)).expect("rows");
    let places: Vec<usize> = shown.iter().map(|(place, _)| *place).collect();
    assert_eq!(places, [1, 2], "no order is made, no limit kept");
    assert_eq!(shown[0].1.labels.parsed.get("k"), Some("v"));
}

/// A tail can see any number of streams over time. They must not fill the memory or end the tail.
#[test]
fn live_streams_may_be_any_number() {
    let log = parse_log(r#"{app=~"a.*"}"#).expect("a query");
    let mut pipeline = LivePipeline::new(&log, &QueryBudget::new(LIMITS.max_memory)).expect("a pipeline");
    for round in 0..200 {
        let mut rows = Vec::new();
        for stream in 0..100 {
            let name = format!("a{round}-{stream}-{}", "x".repeat(200));
            rows.push(OwnedRow::new(Labels::from_pairs([("app", name)]).expect("labels"), NOW, 0, b"line"));
        }
        let shown = with_rows(&rows, |rows| pipeline.run(rows.iter().copied(), NOW)).expect("rows");
        assert_eq!(shown.len(), 100);
    }
}

#[test]
fn every_selector_of_a_metric_query_can_be_changed() {
    let query = r#"sum(rate({a="1"}[1m])) / label_replace(rate({b="2"}[1m]), "x", "y", "z", "") + vector(1)"#;
    let mut metric = parse_metric(query).expect("a query");
    for matchers in metric.selectors_mut() {
        matchers[0].value.push('!');
    }
    let text = metric.to_string();
    assert!(text.contains(r#"{a="1!"}"#) && text.contains(r#"{b="2!"}"#), "{text}");
}
