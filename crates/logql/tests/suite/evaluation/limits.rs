//! The limits of a query: memory, series and depth.

use larch_logql::{
    BudgetError, Direction, EvalError, EvalLimits, LogParams, MAX_DEPTH, MAX_NESTING, MetricAnswer,
    MetricEvaluation, Steps, parse, parse_metric,
};
use larch_types::{ByteSize, ErrorKind, Labels, Span, Timestamp};

use super::rows::{Answer, LIMITS, OwnedRow, evaluate, instant};

fn rows(count: i64) -> Vec<OwnedRow> {
    let labels = Labels::from_pairs([("app", "a")]).expect("labels");
    let row =
        |n: i64| OwnedRow::new(labels.clone(), Timestamp::from_nanos(n), 0, format!("n={n}").as_bytes());
    (0..count).map(row).collect()
}

fn run(query: &str, limit: usize, limits: &EvalLimits, rows: &[OwnedRow]) -> Result<Answer, EvalError> {
    let end = Timestamp::from_secs(10);
    let logs = LogParams {
        start: Timestamp::EPOCH,
        end,
        direction: Direction::Backward,
        limit,
        interval: Span::ZERO,
        now: end,
    };
    evaluate(&parse(query).expect("a query"), logs, Steps::at(end), limits, rows)
}

#[test]
fn memory() {
    let rows = rows(10_000);
    let little = EvalLimits { max_memory: ByteSize::kib(64), ..LIMITS };
    for query in
        [r#"count_over_time({app="a"}[1m])"#, r#"sum(rate({app="a"} | logfmt [1m]))"#, r#"{app="a"}"#]
    {
        assert!(run(query, 1_000_000, &LIMITS, &rows).is_ok(), "{query}");
        let error = run(query, 1_000_000, &little, &rows).expect_err(query);
        assert_eq!(error.kind(), ErrorKind::Invalid);
        assert!(error.to_string().contains("(limit: 64"), "{error}");
    }
    // Only the rows of the answer are kept in memory.
    assert!(run(r#"{app="a"}"#, 100, &little, &rows).is_ok());
    let other = run(r#"count_over_time({app="b"}[1m])"#, 100, &little, &rows);
    assert_eq!(other, Ok(Answer::Numbers(MetricAnswer::Vector(Vec::new()))));
}

/// The labels of streams need memory even if the result contains no row of the stream.
#[test]
fn memory_of_streams() {
    let mut rows = Vec::new();
    for n in 0..2000_i64 {
        let labels = Labels::from_pairs([("app", "a".to_owned()), ("n", n.to_string())]).expect("labels");
        rows.push(OwnedRow::new(labels, Timestamp::from_nanos(n), 0, b"x"));
    }
    let little = EvalLimits { max_memory: ByteSize::kib(64), ..LIMITS };
    for query in [r#"{app="b"}"#, r#"{app="a"} |= "y""#, r#"sum(rate({app="b"}[1m]))"#] {
        assert!(run(query, 10, &LIMITS, &rows).is_ok(), "{query}");
        let error = run(query, 10, &little, &rows).expect_err(query);
        assert!(matches!(error, EvalError::Budget(BudgetError::Memory(_))), "{error}");
    }
}

/// The points of many steps exceed the memory limit.
#[test]
fn points() {
    let steps =
        Steps::range(Timestamp::EPOCH, Timestamp::from_secs(90_000), Span::from_secs(1)).expect("steps");
    let little = EvalLimits { max_memory: ByteSize::kib(64), ..LIMITS };
    let logs = instant(Timestamp::EPOCH, 1);
    for query in ["1", "vector(1)"] {
        let expr = parse(query).expect(query);
        let error = evaluate(&expr, logs, steps, &little, &[]).expect_err(query);
        assert!(matches!(error, EvalError::Budget(BudgetError::Memory(_))), "{error}");
    }
}

#[test]
fn long_values_of_label_replace() {
    let rows = rows(1);
    let query = |groups: usize| {
        let replacement = "$1".repeat(groups);
        format!(r#"label_replace(count_over_time({{app="a"}}[1m]), "x", "{replacement}", "app", "(.*)")"#)
    };
    assert!(run(&query(10), 1, &LIMITS, &rows).is_ok());
    let query = format!(
        r#"label_replace(label_replace({}, "y", "{}", "x", "(.*)"), "z", "{}", "y", "(.*)")"#,
        query(1000),
        "$1".repeat(1000),
        "$1".repeat(1000)
    );
    assert!(matches!(run(&query, 1, &LIMITS, &rows), Err(EvalError::LabelTooLong(_))));
}

/// A series with a label `x` of 1 MB.
fn with_long_label() -> String {
    let short = format!(r#"label_replace(vector(1), "x", "{}", "x", "")"#, "a".repeat(1000));
    format!(r#"label_replace({short}, "x", "{}", "x", "(.*)")"#, "$1".repeat(1000))
}

#[test]
fn operators_count_their_labels() {
    let rows = rows(20);
    let long = with_long_label();
    let little = EvalLimits { max_memory: ByteSize::mib(8), ..LIMITS };
    let joined = format!(r#"count(count_over_time({{app="a"}} | logfmt [1m]) * on() group_left(x) {long})"#);
    let copied = (0..10)
        .fold(long.clone(), |inner, n| format!(r#"label_replace({inner}, "y{n}", "$1", "x", "(.*)")"#));
    for query in [joined, copied] {
        assert!(run(&query, 1, &LIMITS, &rows).is_ok());
        assert!(matches!(run(&query, 1, &little, &rows), Err(EvalError::Budget(BudgetError::Memory(_)))));
    }
    // The labels of an operand are released with it.
    let sums = vec![format!("sum({long})"); 20].join(" + ");
    assert!(run(&sums, 1, &little, &rows).is_ok());
}

#[test]
fn keys_that_are_only_looked_up_take_no_memory() {
    // The joined series take 20 MB, and so would their keys.
    let joined =
        format!(r#"count_over_time({{app="a"}} | logfmt [1m]) * on() group_left(x) {}"#, with_long_label());
    let limits = EvalLimits { max_memory: ByteSize::mib(32), ..LIMITS };
    assert!(run(&format!("count(({joined}) unless vector(1))"), 1, &limits, &rows(20)).is_ok());
}

#[test]
fn operators_stop_within_a_step() {
    let expr = parse_metric(&format!("{0} + {0}", with_long_label())).expect("a query");
    let evaluation = MetricEvaluation::new(&expr, Steps::at(Timestamp::EPOCH), Timestamp::EPOCH, &LIMITS);
    assert_eq!(evaluation.expect("an evaluation").finish_while(|| false), Err(BudgetError::Stopped.into()));
}

#[test]
fn large_regexes_refuse_long_values() {
    let regex = "(?:[ab]?){999}".repeat(3);
    let query = format!(r#"label_replace({}, "y", "$1", "x", "([ab]*)a{regex}")"#, with_long_label());
    assert_eq!(run(&query, 1, &LIMITS, &[]), Err(EvalError::RegexTooSlow(1_000_000)));
}

/// Queries of the greatest depth and length that the parser accepts.
#[test]
fn deep_expressions() {
    let rows = rows(3);
    let range = r#"count_over_time({app="a"}[1m])"#;
    let chain = format!("{range}{}", format!(" + {range}").repeat(MAX_DEPTH - MAX_NESTING));
    let nested = format!("{}{chain}{}", "sum(".repeat(MAX_NESTING - 1), ")".repeat(MAX_NESTING - 1));
    for query in [chain, nested] {
        let answer = run(&query, 1, &LIMITS, &rows).expect("an answer");
        let Answer::Numbers(MetricAnswer::Vector(samples)) = answer else { panic!("{answer:?}") };
        assert_eq!(samples[0].value, 3.0 * (MAX_DEPTH - MAX_NESTING + 1) as f64);
    }
    let filters = format!(r#"{{app="a"}} | app="a"{}"#, r#" or app="b""#.repeat(MAX_DEPTH / 2 - 1));
    let Ok(Answer::Rows(shown)) = run(&filters, 10, &LIMITS, &rows) else { panic!("rows") };
    assert_eq!(shown.len(), 3);
}

/// Rows at the smallest and the greatest timestamp, with windows that reach beyond them.
#[test]
fn the_ends_of_time() {
    let labels = Labels::from_pairs([("app", "a")]).expect("labels");
    let at = |time: Timestamp| OwnedRow::new(labels.clone(), time, 0, b"x");
    let rows = [at(Timestamp::MIN), at(Timestamp::EPOCH), at(Timestamp::MAX)];
    let logs = LogParams {
        start: Timestamp::MIN,
        end: Timestamp::MAX,
        direction: Direction::Backward,
        limit: 10,
        interval: Span::ZERO,
        now: Timestamp::EPOCH,
    };
    let expr = parse(r#"{app="a"}"#).expect("a query");
    let Ok(Answer::Rows(shown)) = evaluate(&expr, logs, Steps::at(Timestamp::MAX), &LIMITS, &rows) else {
        panic!("rows")
    };
    assert_eq!(shown.len(), 2);
    for (query, time, want) in [
        (r#"sum(count_over_time({app="a"}[1s]))"#, Timestamp::MAX, 1.0),
        (r#"sum(count_over_time({app="a"}[250y]))"#, Timestamp::EPOCH, 1.0),
        (r#"sum(count_over_time({app="a"}[2s] offset -1s))"#, Timestamp::MAX, 1.0),
    ] {
        let expr = parse(query).expect(query);
        let answer = evaluate(&expr, logs, Steps::at(time), &LIMITS, &rows).expect(query);
        let Answer::Numbers(MetricAnswer::Vector(samples)) = answer else { panic!("{query}: {answer:?}") };
        assert_eq!(samples.first().map(|sample| sample.value), Some(want), "{query}");
    }
}
