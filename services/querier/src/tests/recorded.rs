//! Runs the recorded queries over the recorded rows. The worker must return the same as an evaluation that
//! gets all rows at once.

use std::collections::BTreeMap;
use std::sync::Arc;

use larch_logql::{
    EntryLabels, EvalError, EvalLimits, Expr, LabelMatcher, LabelSet, LogEvaluation, LogExpr, LogParams,
    LogRow, MetricAnswer, MetricEvaluation, QueryBudget, Sample, Series, Steps, parse,
};
use larch_proto::{Direction, Pair, PieceId, Question, ResultPart, TieOrder};
use larch_types::{ByteSize, Labels, PushStamp, Span, Timestamp};
use serde_json::Value;

use super::fakes::{FakeIngester, PieceReport, PushedRow, PushedStream, batch_of};
use super::harness::{Harness, piece};
use crate::rows::{Budget, InputRows, Streams, rows_of_batch};

const DATASET: &str = include_str!("../../../../tests/conformance/dataset.jsonl");
const CASES: &str = include_str!("../../../../tests/conformance/cases.jsonl");

const LIMITS: EvalLimits = EvalLimits { max_series: 500, max_range: None, max_memory: ByteSize::mib(256) };

/// Each line of the file is a push to one stream.
fn dataset() -> Vec<PushedRow> {
    let mut rows = Vec::new();
    for (push, line) in DATASET.lines().enumerate() {
        let batch: Value = serde_json::from_str(line).expect(line);
        let stream = PushedStream::new(Labels::from_pairs(pairs(&batch["stream"])).expect(line));
        let tenant: Arc<str> = batch["tenant"].as_str().expect(line).into();
        for (index, value) in batch["values"].as_array().expect(line).iter().enumerate() {
            let nanos = value[0].as_str().expect(line).parse().expect(line);
            rows.push(PushedRow {
                tenant: tenant.clone(),
                stream: stream.clone(),
                timestamp: Timestamp::from_nanos(nanos),
                line: value[1].as_str().expect(line).to_owned().into(),
                metadata: pairs(&value[2]),
                // Depends only on the line, so copies of a row have the same level.
                level: ["info", "error"].get(value[1].as_str().expect(line).len() % 3).copied(),
                tie: TieOrder { stamp: PushStamp(push as u128), index: index as u32 },
            });
        }
    }
    rows
}

fn pairs(object: &Value) -> Vec<(String, String)> {
    let pair = |(name, value): (&String, &Value)| (name.clone(), value.as_str().expect("a text").to_owned());
    object.as_object().into_iter().flatten().map(pair).collect()
}

struct Case {
    id: String,
    tenant: String,
    query: Expr,
    question: Question,
    params: LogParams,
    steps: Steps,
    range: (Timestamp, Timestamp),
}

/// Returns `None` for invalid queries and for those that only the frontend answers.
fn case(line: &str) -> Option<Case> {
    let case: Value = serde_json::from_str(line).expect(line);
    let param = |name: &str| case["params"].get(name).and_then(Value::as_str);
    let path = case["path"].as_str()?.strip_prefix("/loki/api/v1/")?;
    let query = parse(param("query")?).ok()?;
    let limit = param("limit").unwrap_or("100").parse().ok()?;
    let tenant = case["tenant"].as_str()?;
    if param("interval").is_some() || !matches!(path, "query" | "query_range") || tenant.contains('|') {
        return None;
    }
    let is_forward = param("direction").is_some_and(|direction| direction == "forward");
    let (start, end, steps, question_step) = if path == "query" {
        let time = timestamp(param("time")?)?;
        (time.minus(Span::from_hours(1)), time, Steps::at(time), Span::ZERO)
    } else {
        let start = timestamp(param("start")?)?;
        let end = timestamp(param("end")?)?;
        let seconds = param("step").map_or(Some(60.0), |step| step.parse().ok())?;
        let step = Span::from_nanos((seconds * 1e9) as i64);
        (start, end, Steps::range(start, end, step)?.aligned(), step)
    };
    let direction = if is_forward { Direction::Forward } else { Direction::Backward };
    let params = LogParams { start, end, direction, limit, interval: Span::ZERO, now: end };
    let (question, range) = match &query {
        Expr::Log(log) => {
            let query = log.to_string();
            (
                Question::Logs { query, direction, limit: limit as u64, interval: params.interval },
                (start, end),
            )
        }
        Expr::Metric(metric) => {
            let query = metric.to_string();
            let question =
                Question::Metric { query, start: steps.start(), end: steps.end(), step: question_step };
            // Wide enough for all windows.
            (question, (Timestamp::EPOCH, Timestamp::from_secs(10_000_000_000)))
        }
    };
    let id = case["id"].as_str()?.to_owned();
    let tenant = tenant.to_owned();
    Some(Case { id, tenant, query, question, params, steps, range })
}

fn timestamp(text: &str) -> Option<Timestamp> {
    match text.parse::<i64>() {
        Ok(number) if text.len() <= 10 => Some(Timestamp::from_secs(number)),
        Ok(number) => Some(Timestamp::from_nanos(number)),
        Err(_) => None,
    }
}

#[derive(Debug, PartialEq)]
enum Answer {
    Rows(Vec<LogRow>),
    Numbers(MetricAnswer),
}

/// Evaluates the query over all rows in the order of their pushes.
fn direct(case: &Case, rows: &[PushedRow]) -> Result<Answer, String> {
    let tenant = case.tenant.parse().expect("a tenant");
    let of_tenant: Vec<PushedRow> = rows.iter().filter(|row| *row.tenant == *case.tenant).cloned().collect();
    let mut budget = Budget::new(&QueryBudget::new(ByteSize::gib(1)));
    let held = rows_of_batch(batch_of(&of_tenant), &tenant, &mut Streams::new(false), &mut budget);
    let held = held.expect("rows");
    let input = InputRows::new(&held);
    let text = |error: larch_logql::EvalError| error.to_string();
    match &case.query {
        Expr::Log(log) => {
            let mut evaluation = match LogEvaluation::new(log, case.params, &LIMITS) {
                // Loki reports an invalid stage only if a stream is selected.
                Err(EvalError::Build(_)) if !selects_any(log, &of_tenant) => {
                    return Ok(Answer::Rows(Vec::new()));
                }
                built => built.map_err(text)?,
            };
            evaluation.add(input.iter()).map_err(text)?;
            Ok(Answer::Rows(evaluation.finish()))
        }
        Expr::Metric(metric) => {
            let now = case.params.now;
            let mut evaluation = MetricEvaluation::new(metric, case.steps, now, &LIMITS).map_err(text)?;
            evaluation.add(input.iter()).map_err(text)?;
            evaluation.finish().map(Answer::Numbers).map_err(text)
        }
    }
}

fn selects_any(log: &LogExpr, rows: &[PushedRow]) -> bool {
    let matchers = log.matchers.iter().map(|matcher| LabelMatcher::new(matcher).expect("a matcher"));
    let matchers: Vec<LabelMatcher> = matchers.collect();
    let value = |row: &PushedRow, name: &str| row.stream.labels.get(name).unwrap_or_default().to_owned();
    let holds = |row: &PushedRow, one: &LabelMatcher| one.matches(value(row, one.name()).as_bytes());
    rows.iter().any(|row| matchers.iter().all(|one| holds(row, one)))
}

fn set(pairs: &[Pair]) -> LabelSet {
    LabelSet::from_pairs(pairs.iter().map(|pair| (pair.name.as_str(), pair.value.as_str())))
}

/// Joins the parts of an answer.
fn joined(case: &Case, (parts, end): PieceReport) -> Result<Answer, String> {
    end.map_err(|error| error.text().to_owned())?;
    let mut rows = Vec::new();
    let mut samples = Vec::new();
    for part in parts {
        match part {
            ResultPart::Entries(batch) => {
                for entry in batch.entries {
                    let labels = &batch.labels[entry.labels as usize];
                    rows.push(LogRow {
                        timestamp: entry.timestamp,
                        line: entry.line.to_vec().into(),
                        labels: EntryLabels {
                            stream: Arc::new(set(&labels.stream)),
                            metadata: set(&labels.metadata),
                            parsed: set(&labels.parsed),
                        },
                    });
                }
            }
            ResultPart::Samples(series) => samples.extend(series),
            other => panic!("{}: {other:?}", case.id),
        }
    }
    if matches!(case.query, Expr::Log(_)) {
        return Ok(Answer::Rows(rows));
    }
    if case.steps.is_instant() {
        let sample = |series: larch_proto::SampleSeries| Sample {
            labels: Arc::new(set(&series.labels)),
            value: series.values[0],
        };
        return Ok(Answer::Numbers(MetricAnswer::Vector(samples.into_iter().map(sample).collect())));
    }
    let times: Vec<Timestamp> = case.steps.iter().collect();
    let mut joined: BTreeMap<LabelSet, Vec<(Timestamp, f64)>> = BTreeMap::new();
    for series in samples {
        let points = joined.entry(set(&series.labels)).or_default();
        points.extend(series.steps.iter().map(|step| times[*step as usize]).zip(series.values));
        points.sort_by_key(|(time, _)| *time);
    }
    let series = |(labels, points)| Series { labels: Arc::new(labels), points };
    Ok(Answer::Numbers(MetricAnswer::Matrix(joined.into_iter().map(series).collect())))
}

/// The worker returns a scalar as a series without labels.
fn as_vector(answer: Answer) -> Answer {
    match answer {
        Answer::Numbers(MetricAnswer::Scalar(value)) => {
            Answer::Numbers(MetricAnswer::Vector(vec![Sample { labels: Arc::default(), value }]))
        }
        other => other,
    }
}

#[tokio::test]
async fn the_worker_answers_as_the_evaluator_does() {
    let rows = dataset();
    // Distributes rows pseudo-randomly. Some are in both halves.
    let mut halves = [Vec::new(), Vec::new()];
    for (index, row) in rows.iter().enumerate() {
        let choice = (index as u64).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 62;
        if choice != 0 {
            halves[0].push(row.clone());
        }
        if choice != 1 {
            halves[1].push(row.clone());
        }
    }
    let [one, other] = halves;
    let mut ingesters = vec![FakeIngester::new(1, one), FakeIngester::new(2, other)];
    ingesters[0].batch = 1000;
    let harness = Harness::new(ingesters);
    harness.start();
    let mut asked = 0;
    let mut differences = Vec::new();
    for line in CASES.lines() {
        let Some(case) = case(line) else { continue };
        asked += 1;
        let mut piece = piece(asked, &[&case.tenant], case.question.clone());
        (piece.start, piece.end) = case.range;
        piece.max_series = LIMITS.max_series as u64;
        assert_eq!(piece.id, PieceId(asked));
        let found = joined(&case, harness.ask(piece).await);
        let want = direct(&case, &rows).map(as_vector);
        if !agree(&found, &want) {
            differences.push(format!("{}: {found:?}\n  wanted {want:?}", case.id));
        }
    }
    assert!(differences.is_empty(), "{} of {asked} differ\n{}", differences.len(), differences.join("\n"));
    assert!(asked > 300, "only {asked} cases were found");
    harness.stop().await;
}

/// An error may name any of the failing series. Compares texts, because NaN is not equal to itself.
fn agree(found: &Result<Answer, String>, want: &Result<Answer, String>) -> bool {
    match (found, want) {
        (Err(found), Err(want)) => found.split("for series").next() == want.split("for series").next(),
        _ => format!("{found:?}") == format!("{want:?}"),
    }
}
