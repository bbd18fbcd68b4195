//! Runs a group over given log lines, for test files and for fuzzing.

use std::collections::BTreeMap;
use std::error::Error;
use std::sync::Arc;

use larch_logql::{
    EvalError, EvalLimits, InputRow, MetricEvaluation, MetricExpr, Sample, Steps, parse_metric, reach,
};
use larch_types::{ByteSize, Labels, PushStamp, RowOrder, StreamId, Timestamp};

use crate::alerts::ActiveAlerts;
use crate::budget::RuleBudget;
use crate::expansion::{Expansion, Progress};
use crate::program::{GroupProgram, RuleKind, Series};
use crate::shared::samples_of;
use crate::templates::TemplateContext;

/// Enough for the samples of a million lines in one range.
const MAX_MEMORY: ByteSize = ByteSize::mib(256);

/// A log line of a test, which may repeat.
#[derive(Debug, Default)]
pub(crate) struct LogLine {
    pub(crate) labels: Arc<Labels>,
    /// Ascending.
    pub(crate) times: Vec<Timestamp>,
    pub(crate) line: String,
    pub(crate) metadata: BTreeMap<String, String>,
    pub(crate) level: Option<String>,
}

/// A group with its alerts between two evaluations.
pub(crate) struct Trial<'a> {
    program: &'a GroupProgram,
    external_labels: BTreeMap<String, String>,
    pub(crate) external_url: &'a str,
    /// By rule.
    pub(crate) alerts: Vec<ActiveAlerts>,
}

/// The samples of a recording rule. An alerting rule has none.
pub(crate) type RuleResult = Result<Vec<Series>, Box<dyn Error>>;

impl LogLine {
    pub(crate) fn new(labels: Labels, time: Timestamp, line: String) -> Self {
        Self { labels: Arc::new(labels), times: vec![time], line, ..Self::default() }
    }
}

impl<'a> Trial<'a> {
    pub(crate) fn new(program: &'a GroupProgram, external_labels: BTreeMap<String, String>) -> Self {
        Self {
            program,
            external_labels,
            external_url: "",
            alerts: vec![ActiveAlerts::default(); program.rules.len()],
        }
    }

    /// Evaluates the group at a time, which must be after that of the last call. Lines may be of any time: rules read
    /// those in their ranges.
    pub(crate) fn evaluate(&mut self, lines: &[LogLine], now: Timestamp) -> Vec<RuleResult> {
        (0..self.program.rules.len()).map(|index| self.evaluate_rule(index, lines, now)).collect()
    }

    pub(crate) fn evaluate_rule(&mut self, index: usize, lines: &[LogLine], now: Timestamp) -> RuleResult {
        let group = &self.program.group;
        let rule = &self.program.rules[index];
        if rule.is_sql {
            return Err("the rule has sql, which only a server can run: try it with `larchctl sql`".into());
        }
        let metric = rule.metric.as_ref().ok_or("rule result is not a vector or scalar")?;
        let samples = evaluate(metric, lines, now.minus(group.query_offset))?;
        let budget = &mut RuleBudget::default();
        let RuleKind::Alerting(timing) = rule.kind else {
            let limit = group.limit;
            let series = samples.len();
            if limit > 0 && series as u64 > limit {
                return Err(format!("exceeded limit of {limit} with {series} series").into());
            }
            return Ok(rule.records(&samples, budget)?);
        };
        let context =
            TemplateContext { external_labels: &self.external_labels, external_url: self.external_url, now };
        let mut expansion = Expansion::new(samples.into());
        let found = loop {
            match expansion.advance(rule, &context, budget)? {
                Progress::Done(found) => break found,
                Progress::Needs(query) => {
                    let metric = parse_metric(&query).map_err(EvalError::from);
                    let answer = metric.and_then(|metric| evaluate(&metric, lines, now));
                    expansion.answer(query, answer.map_err(Box::from));
                }
            }
        };
        self.alerts[index].update(timing, found, group.limit, now)?;
        Ok(Vec::new())
    }
}

/// An instant query over the lines.
pub(crate) fn evaluate(
    metric: &MetricExpr,
    lines: &[LogLine],
    time: Timestamp,
) -> Result<Vec<Sample>, EvalError> {
    let limits = EvalLimits { max_series: usize::MAX, max_range: None, max_memory: MAX_MEMORY };
    let mut evaluation = MetricEvaluation::new(metric, Steps::at(time), time, &limits)?;
    let (start, end) =
        reach(metric).map_or((time, time), |reach| (time.minus(reach.back), time.minus(reach.front)));
    for (line, index) in lines.iter().zip(0..) {
        let [first, last] = [start, end].map(|edge| line.times.partition_point(|time| *time <= edge));
        let Some(times) = line.times.get(first..last).filter(|times| !times.is_empty()) else { continue };
        let metadata: Vec<(&str, &str)> =
            line.metadata.iter().map(|(name, value)| (&**name, &**value)).collect();
        let stream = StreamId::of(&line.labels);
        evaluation.add(times.iter().map(|&timestamp| InputRow {
            stream,
            labels: &line.labels,
            order: RowOrder { timestamp, stamp: PushStamp(0), index },
            line: line.line.as_bytes(),
            metadata: &metadata,
            level: line.level.as_deref(),
        }))?;
    }
    Ok(samples_of(evaluation.finish()?))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::alerts::AlertState;

    #[test]
    fn a_group_runs_over_lines() {
        let text = r#"
groups:
  - name: shop
    rules:
      - record: shop:errors
        expr: sum by (app) (count_over_time({app="shop"} |= "error" [1m]))
      - alert: Errors
        expr: sum by (app) (count_over_time({app="shop"} |= "error" [1m])) > 1
        for: 1m
        annotations: {summary: '{{ $value }} errors in {{ $labels.app }}'}
      - alert: Logs
        expr: '{app="shop"}'
"#;
        let program = GroupProgram::of_file(text);
        let labels = Labels::from_pairs([("app", "shop")]).unwrap();
        let line =
            |seconds| LogLine::new(labels.clone(), Timestamp::from_secs(seconds), format!("error {seconds}"));
        let lines: Vec<LogLine> = (1..=150).step_by(10).map(line).collect();
        let mut trial = Trial::new(&program, BTreeMap::new());
        let mut states = Vec::new();
        for seconds in [60, 120, 180, 240] {
            let results = trial.evaluate(&lines, Timestamp::from_secs(seconds));
            let [Ok(records), Ok(_), Err(error)] = results.as_slice() else { panic!("{results:?}") };
            assert_eq!(error.to_string(), "rule result is not a vector or scalar");
            let alert = trial.alerts[1].iter().next();
            let state = alert.map(|(_, alert)| (alert.state, alert.annotations["summary"].clone()));
            states.push((records.first().map(|record| record.value), state));
        }
        let alert = |state, errors: u32| Some((state, format!("{errors} errors in shop")));
        assert_eq!(
            states,
            [
                (Some(6.0), alert(AlertState::Pending, 6)),
                (Some(6.0), alert(AlertState::Firing, 6)),
                (Some(3.0), alert(AlertState::Firing, 3)),
                (None, alert(AlertState::Inactive, 3)),
            ]
        );
    }
}
