//! Compares random metric queries.

use larch_engine::{MetricQuery, ReadFailure};
use larch_logql::{
    EvalError, EvalLimits, Expr, LabelSet, MetricAnswer, MetricEvaluation, MetricExpr, Steps, parse_metric,
    scans,
};
use larch_types::{ByteSize, Span, Timestamp};
use proptest::prelude::*;
use proptest::sample::select;

use crate::layout::Layout;
use crate::rows::{HeldRow, SECONDS, rows, select_rows};

pub(crate) const LIMITS: EvalLimits =
    EvalLimits { max_series: 500, max_range: None, max_memory: ByteSize::mib(64) };

pub(crate) const FILTERS: [&str; 17] = [
    r#"|= """#,
    "",
    "",
    r#"|= "status""#,
    r#"|= "1" or "GET""#,
    r#"!= "3""#,
    r#"!= "error" or "status""#,
    r#"|~ "(?i)error|k|STATUS""#,
    r#"|~ "(?i)task|K""#,
    r#"|~ "status\"?[:=]\\d+""#,
    r#"!~ "user=\\d""#,
    r#"|~ "GET|POST" != "PUT""#,
    r#"|> "<_>status=<_>""#,
    r#"!> "<_>status<_>""#,
    r#"|= ip("10.0.0.0/16")"#,
    r#"|= "" |= "e""#,
    r#"|~ "level.*,\"status\":1" |= "9""#,
];

pub(crate) const STAGES: [&str; 47] = [
    "| user=\"2\" |= \"\"",
    "| status >= 3",
    "| user > 2 | __error__=\"\"",
    "| took > 1 or user=\"3\" | drop __error__",
    "| user_extracted=\"2\" or app_extracted!=\"\"",
    "| status < 400 | drop __error__ | keep user, __error_details__",
    "| drop app | label_format app=user",
    "| user=~\"[1-3]|ann\" | trace=\"\"",
    "",
    "",
    "| json",
    "| json | status >= 400",
    "| json | status=\"5\" or user=\"2\"",
    "| json | __error__=\"\"",
    "| json | took > 2",
    "| json | took > 100ms",
    "| json | size > 100KB",
    "| json | a_b > 3 | keep a_b, app",
    "| json status=\"a.b\", user=\"user\"",
    "| json | keep user",
    "| json | drop status",
    "| json | drop __error__",
    "| logfmt",
    "| logfmt | status < 300",
    "| logfmt --strict",
    "| logfmt --keep-empty | user=~\"u.*\"",
    "| logfmt status=\"took\", user",
    "| logfmt | user=\"\" | __error__=\"\"",
    "| pattern \"[<method>] [<user>] <_>\"",
    "| pattern \"<ip> - \\\"<method> <_>\\\" <status> <user>\"",
    "| pattern \"<_>status<_>=<status> <_>\"",
    "| regexp \"(?P<status>\\\\d+) of (?P<user>\\\\d+)\"",
    "| unpack",
    "| unpack | status=\"1\"",
    "| json | label_format user=status, status=user",
    "| logfmt | label_format user=\"{{.method}}-{{.status}}\"",
    "| json | line_format \"{{.status}}\" | logfmt",
    "| label_format user=app",
    "| detected_level=\"error\"",
    "| trace != \"\"",
    "| json | json | status=~\"4..\"",
    "| logfmt | json",
    "| logfmt | status >= 300 | json",
    "| logfmt status | json",
    "| json status=\"a.b\" | json | user != \"\"",
    "| label_format status=app | json",
    "| decolorize | logfmt | user != \"1\" or status > 7",
];

/// `{}` is the selector with its pipeline.
pub(crate) const SHAPES: [&str; 29] = [
    "sum(count_over_time({}[10s])) + sum(sum by (trace) (count_over_time({}[10s])))",
    "sum by (env) (count_over_time({}[2m]))",
    "sum by (user) (bytes_over_time({}[2m]))",
    "count_over_time({}[20s])",
    "rate({}[7s])",
    "rate({}[10s] offset 15s)",
    "bytes_over_time({}[13s])",
    "bytes_rate({}[10s])",
    "absent_over_time({}[9s])",
    "sum(count_over_time({}[10s]))",
    "sum by (app) (count_over_time({}[25s]))",
    "sum by (status) (count_over_time({}[10s]))",
    "sum by (user, method, app) (rate({}[10s]))",
    "sum by (user_extracted, status_extracted) (count_over_time({}[10s]))",
    "sum by (detected_level) (count_over_time({}[10s]))",
    "sum by (__error__) (count_over_time({}[10s]))",
    "sum by (__error_details__, status) (count_over_time({}[10s]))",
    "sum without (user) (bytes_over_time({}[10s]))",
    "sum by (level) (bytes_over_time({}[10s]))",
    "topk(3, sum by (user) (count_over_time({}[30s])))",
    "count_over_time({}[10s]) / on (app) group_left sum by (app) (count_over_time({}[20s]))",
    "sum(sum_over_time({} | unwrap status [10s]))",
    "avg_over_time({} | unwrap status | __error__=\"\" [20s]) by (app)",
    "quantile_over_time(0.9, {} | unwrap took [20s]) by (app, user)",
    "max_over_time({} | unwrap duration(took) | __error__=\"\" [20s]) by (user)",
    "first_over_time({} | unwrap status | __error__=\"\" [20s]) by (app)",
    "last_over_time({} | unwrap user | __error__=\"\" [7s])",
    "rate_counter({} | unwrap status | __error__=\"\" [20s]) by (app)",
    "stddev_over_time({} | unwrap bytes(size) | __error__=\"\" [20s]) by (app)",
];

fn query() -> impl Strategy<Value = String> {
    let selectors = select(vec![r#"{app=~".+"}"#, r#"{app="a"}"#, r#"{app=~"b|c"}"#]);
    (selectors, select(FILTERS.to_vec()), select(STAGES.to_vec()), select(SHAPES.to_vec())).prop_map(
        |(selector, filter, stages, shape)| {
            let log = format!("{selector} {filter} {stages} ");
            let log = if stages.contains("detected") { format!("{log}{filter} ") } else { log };
            shape.replace("{}", &log)
        },
    )
}

pub(crate) fn steps() -> impl Strategy<Value = Steps> {
    let start = Timestamp::from_secs(5);
    prop_oneof![
        Just(Steps::at(Timestamp::from_secs(40))),
        (3_i64..30).prop_map(move |step| {
            let end = start.plus(Span::from_secs(SECONDS));
            Steps::range(start, end, Span::from_secs(step)).expect("steps")
        }),
    ]
}

/// Runs the query with the reference evaluator.
fn reference(
    metric: &MetricExpr,
    steps: Steps,
    rows: &[HeldRow],
    range: (Timestamp, Timestamp),
    limits: &EvalLimits,
) -> Result<MetricAnswer, EvalError> {
    let mut evaluation = MetricEvaluation::new(metric, steps, Timestamp::EPOCH, limits)?;
    for row in rows.iter().filter(|row| row.is_in(range)) {
        let pairs = row.pairs();
        let copies = row.copies.iter().map(|copy| row.input(&pairs, copy.stamp));
        evaluation.add(copies)?;
    }
    evaluation.finish()
}

/// Compares numbers as text, because NaN is not equal to itself.
fn to_text(answer: Result<MetricAnswer, String>) -> Vec<(LabelSet, String)> {
    match answer {
        Err(error) => vec![(LabelSet::default(), error)],
        Ok(MetricAnswer::Scalar(value)) => vec![(LabelSet::default(), value.to_string())],
        Ok(MetricAnswer::Vector(samples)) => {
            samples.iter().map(|sample| ((*sample.labels).clone(), sample.value.to_string())).collect()
        }
        Ok(MetricAnswer::Matrix(series)) => {
            let show = |points: &[(Timestamp, f64)]| {
                points.iter().map(|(time, value)| format!("{}:{value} ", time.nanos())).collect()
            };
            series.iter().map(|series| ((*series.labels).clone(), show(&series.points))).collect()
        }
    }
}

/// Returns the number of rows whose lines were rebuilt.
pub(crate) fn check(
    text: &str,
    steps: Steps,
    rows: &[HeldRow],
    range: (Timestamp, Timestamp),
    threads: usize,
) -> Result<u64, TestCaseError> {
    check_within(text, steps, rows, range, threads, &LIMITS)
}

/// The engine checks the series limit while it reads. So it can report too many series when the reference
/// reports an error of a later row.
fn check_within(
    text: &str,
    steps: Steps,
    rows: &[HeldRow],
    range: (Timestamp, Timestamp),
    threads: usize,
    limits: &EvalLimits,
) -> Result<u64, TestCaseError> {
    let Ok(metric) = parse_metric(text) else { return Ok(0) };
    let mut rebuilt = 0;
    // The engine expects that the caller has selected the streams.
    let expr = Expr::Metric(metric.clone());
    let selectors = scans(&expr);
    let selected = select_rows(selectors[0].matchers, rows);
    let want = reference(&metric, steps, &selected, range, limits).map_err(|error| error.to_string());
    let found = match MetricQuery::new(&metric, steps, Timestamp::EPOCH, limits) {
        Err(error) => Err(error.to_string()),
        Ok(query) => {
            let ranges: Vec<usize> = (0..selectors.len()).collect();
            let layout = Layout::new(&selected, range);
            let mut answer = layout.answer(&query, &ranges, threads);
            if query.has_unexpected_error() {
                let again = MetricQuery::new(&metric, steps, Timestamp::EPOCH, limits).expect("a query");
                answer = layout.answer(&again.expecting_errors(), &ranges, threads);
            }
            let answer = answer.map(|(answer, rows)| {
                rebuilt = rows;
                answer
            });
            answer.map_err(|failure| match failure {
                ReadFailure::Query(error) => error.to_string(),
                other => panic!("{text}: {other}"),
            })
        }
    };
    let starts_with = |answer: &Result<MetricAnswer, String>, text| {
        answer.as_ref().err().is_some_and(|error: &String| error.starts_with(text))
    };
    if starts_with(&found, "maximum number of series") && starts_with(&want, "pipeline error") {
        return Ok(rebuilt);
    }
    prop_assert_eq!(to_text(found), to_text(want), "{}", text);
    Ok(rebuilt)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(150))]
    #[test]
    fn engine_matches_the_reference(
        rows in rows(),
        text in query(),
        steps in steps(),
        from in 0..20_i64,
        to in 40..70_i64,
        threads in 1..3_usize,
    ) {
        let range = (Timestamp::from_secs(from), Timestamp::from_secs(to));
        check(&text, steps, &rows, range, threads)?;
    }

    /// The engine may fail early only if the complete answer would fail too.
    #[test]
    fn series_limit_matches_the_reference(
        rows in rows(),
        text in query(),
        above in select(vec!["{}", "{}", "sort({})", "{} * 2", "{} > bool 2", "{} > 2", "topk(1, {})", "max({})"]),
        steps in steps(),
        max_series in 1..8_usize,
        threads in 1..3_usize,
    ) {
        let text = above.replace("{}", &text);
        let range = (Timestamp::EPOCH, Timestamp::from_secs(70));
        check_within(&text, steps, &rows, range, threads, &EvalLimits { max_series, ..LIMITS })?;
    }
}
