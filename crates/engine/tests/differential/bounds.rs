//! Queries that end early, because of a limit or because they are stopped.

use larch_engine::{Deduplicator, LogQuery, LooseRow, MetricQuery};
use larch_logql::{
    BudgetError, Direction, EvalError, EvalLimits, InputRow, LogParams, MemoryPool, QueryBudget, Steps,
    StopFlag, parse_log, parse_metric,
};
use larch_types::{ByteSize, Labels, PushStamp, RowOrder, Span, StreamId, Timestamp};

use crate::metrics::LIMITS;

const END: Timestamp = Timestamp::from_secs(1000);

fn rows<'r>(labels: &'r Labels, lines: &'r [String]) -> Vec<InputRow<'r>> {
    let mut rows = Vec::with_capacity(lines.len());
    for (second, line) in lines.iter().enumerate() {
        let timestamp = Timestamp::from_secs(second as i64 + 1);
        let order = RowOrder { timestamp, stamp: PushStamp(0), index: 0 };
        let stream = StreamId::of(labels);
        let line = line.as_bytes();
        rows.push(InputRow { stream, labels, order, line, metadata: &[], level: None });
    }
    rows
}

/// Reads rows that each give a series of their own.
fn read(
    query: &str,
    limits: &EvalLimits,
    budget: Option<&std::sync::Arc<QueryBudget>>,
) -> Result<(), EvalError> {
    let labels = Labels::from_pairs([("app", "a")]).expect("labels");
    let lines: Vec<String> = (0..100).map(|n| format!("n={n}")).collect();
    let metric = parse_metric(query).expect(query);
    let mut query = MetricQuery::new(&metric, Steps::at(END), END, limits).expect(query);
    if let Some(budget) = budget {
        query = query.within(budget);
    }
    let mut accumulator = query.new_accumulator();
    for row in rows(&labels, &lines) {
        let loose = LooseRow { stream: 0, row, is_contested: false, is_tied: false };
        query.read_rows(&[0], &[loose], &mut accumulator, &Deduplicator::default())?;
    }
    Ok(())
}

#[test]
fn fails_on_too_many_series_while_reading() {
    let limits = EvalLimits { max_series: 10, ..LIMITS };
    for (query, is_refused) in [
        (r#"count_over_time({app="a"} | logfmt [1h])"#, true),
        (r#"sort_desc(count_over_time({app="a"} | logfmt [1h]) / 2)"#, true),
        (r#"sum by (n) (rate({app="a"} | logfmt [1h]))"#, true),
        (r#"sum(rate({app="a"} | logfmt [1h]))"#, false),
        (r#"count(rate({app="a"} | logfmt [1h]))"#, false),
        (r#"topk(3, rate({app="a"} | logfmt [1h]))"#, false),
        (r#"rate({app="a"} | logfmt [1h]) > 3"#, false),
        (r#"rate({app="a"} | logfmt [1h]) and rate({app="b"}[1h])"#, false),
    ] {
        let want = if is_refused { Err(EvalError::TooManySeries(10)) } else { Ok(()) };
        assert_eq!(read(query, &limits, None), want, "{query}");
    }
}

#[test]
fn stopped_query_reads_no_more_rows() {
    let pool = MemoryPool::new(ByteSize::gib(1));
    let stop = StopFlag::default();
    let budget = QueryBudget::of_pool(ByteSize::gib(1), &pool, stop.clone());
    let query = r#"count_over_time({app="a"} | logfmt [1h])"#;
    assert_eq!(read(query, &LIMITS, Some(&budget)), Ok(()));
    stop.set();
    assert_eq!(read(query, &LIMITS, Some(&budget)), Err(BudgetError::Stopped.into()));

    let labels = Labels::from_pairs([("app", "a")]).expect("labels");
    let params = LogParams {
        start: Timestamp::EPOCH,
        end: END,
        direction: Direction::Forward,
        limit: 10,
        interval: Span::ZERO,
        now: END,
    };
    let log = parse_log(r#"{app="a"} | logfmt"#).expect("a query");
    let query = LogQuery::new(&log, params, &LIMITS).expect("a valid query").within(&budget);
    let read = query.read_rows(rows(&labels, &["n=1".to_owned()]), &mut query.entries());
    assert_eq!(read, Err(BudgetError::Stopped.into()));
}
