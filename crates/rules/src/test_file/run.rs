//! Runs the checks of a test. Rules read only lines and never each other's results, so a check evaluates only its own.

use larch_logql::{Expr, check_stages, parse_metric};
use larch_types::{Labels, Span, Timestamp, quoted};

use super::{Alert, Check, CheckError, CheckFailure, Expectation, RuleTest, without_label};
use crate::alerts::{ActiveAlerts, AlertState};
use crate::check::is_name;
use crate::program::{GroupProgram, RuleKind, Series};
use crate::trial::{Trial, evaluate};

/// Evaluations of a rule for one check: a week at an interval of 10 s fits.
const MAX_EVALUATIONS: i64 = 100_000;

/// Relative difference up to which values are equal, because the order of a sum changes its last digits.
const TOLERANCE: f64 = 1e-9;

/// The state of a rule after its last evaluation.
struct RuleState {
    alerts: ActiveAlerts,
    series: Vec<Series>,
}

impl RuleTest {
    /// Returns nothing if the test passes.
    pub fn run(&self, groups: &[GroupProgram]) -> Vec<CheckFailure> {
        self.checks.iter().filter_map(|check| self.run_check(check, groups)).collect()
    }

    fn run_check(&self, check: &Check, groups: &[GroupProgram]) -> Option<CheckFailure> {
        let title =
            |subject: &str| format!("{}: {subject} at {}", check.origin, check.eval_time.to_prometheus());
        match &check.expectation {
            Expectation::Alerts { name, alerts } => {
                let got = self.firing_alerts(groups, name, check.eval_time);
                (!got.as_ref().is_ok_and(|got| got == alerts)).then(|| CheckFailure {
                    title: title(&format!("alert {name}")),
                    expected: describe_alerts(alerts),
                    got: got.map(|got| describe_alerts(&got)),
                })
            }
            Expectation::Samples { expr, samples } => {
                let got = self.samples(groups, expr, check.eval_time);
                (!got.as_ref().is_ok_and(|got| are_equal(got, samples))).then(|| CheckFailure {
                    title: title(&Vec::from_iter(expr.lines().map(str::trim)).join(" ")),
                    expected: describe_samples(samples),
                    got: got.map(|got| describe_samples(&got)),
                })
            }
        }
    }

    fn firing_alerts(
        &self,
        groups: &[GroupProgram],
        name: &str,
        eval_time: Span,
    ) -> Result<Vec<Alert>, CheckError> {
        let mut firing = Vec::new();
        for state in self.run_rules(groups, name, false, eval_time)? {
            for (labels, alert) in state.alerts.iter().filter(|(_, alert)| alert.state == AlertState::Firing)
            {
                let labels = without_label(labels, "alertname", name);
                firing.push(Alert { labels, annotations: alert.annotations.clone() });
            }
        }
        firing.sort();
        Ok(firing)
    }

    fn samples(
        &self,
        groups: &[GroupProgram],
        expr: &str,
        eval_time: Span,
    ) -> Result<Vec<(Labels, f64)>, CheckError> {
        let mut samples = Vec::new();
        // No query is a bare name.
        if is_name(expr, true) {
            for series in
                self.run_rules(groups, expr, true, eval_time)?.into_iter().flat_map(|state| state.series)
            {
                samples.push((without_label(&series.labels, "__name__", expr), series.value));
            }
        } else {
            let metric = parse_metric(expr)?;
            check_stages(&Expr::Metric(metric.clone()))?;
            let result = evaluate(&metric, &self.lines, Timestamp::EPOCH.plus(eval_time));
            for sample in result? {
                let labels =
                    Labels::from_pairs(sample.labels.iter().map(|label| (&*label.name, &*label.value)));
                samples.push((labels?, sample.value));
            }
        }
        samples.sort_by(|one, other| one.0.cmp(&other.0));
        Ok(samples)
    }

    /// Fails if no rule has the name: a check for no alerts would always pass.
    fn run_rules(
        &self,
        groups: &[GroupProgram],
        name: &str,
        is_recording: bool,
        eval_time: Span,
    ) -> Result<Vec<RuleState>, CheckError> {
        let mut states = Vec::new();
        for program in groups {
            for (index, rule) in program.rules.iter().enumerate() {
                if rule.name == name && (rule.kind == RuleKind::Recording) == is_recording {
                    states.push(self.run_rule(program, index, eval_time)?);
                }
            }
        }
        if states.is_empty() {
            let unknown =
                if is_recording { CheckError::UnknownRecordingRule } else { CheckError::UnknownAlert };
            return Err(unknown(name.to_owned()));
        }
        Ok(states)
    }

    fn run_rule(
        &self,
        program: &GroupProgram,
        index: usize,
        eval_time: Span,
    ) -> Result<RuleState, CheckError> {
        let interval =
            if program.group.interval.is_zero() { self.evaluation_interval } else { program.group.interval };
        let last = eval_time.nanos() / interval.nanos();
        if last >= MAX_EVALUATIONS {
            return Err(CheckError::TooManyEvaluations { max: MAX_EVALUATIONS });
        }
        let mut trial = Trial::new(program, self.external_labels.clone());
        trial.external_url = &self.external_url;
        let mut series = Vec::new();
        for time in (0..=last).map(|step| Span::from_nanos(step * interval.nanos())) {
            let result = trial.evaluate_rule(index, &self.lines, Timestamp::EPOCH.plus(time));
            series = result.map_err(|error| CheckError::Rule { time, error })?;
        }
        Ok(RuleState { alerts: trial.alerts.swap_remove(index), series })
    }
}

fn are_equal(got: &[(Labels, f64)], expected: &[(Labels, f64)]) -> bool {
    let is_close = |one: f64, other: f64| {
        one == other
            || (one.is_nan() && other.is_nan())
            || (one - other).abs() < TOLERANCE * one.abs().min(other.abs())
    };
    got.len() == expected.len()
        && got.iter().zip(expected).all(|(one, other)| one.0 == other.0 && is_close(one.1, other.1))
}

/// The labels, and below them a line for each annotation.
fn describe_alerts(alerts: &[Alert]) -> Vec<String> {
    let describe = |Alert { labels, annotations }: &Alert| {
        let annotations = annotations.iter().map(|(name, text)| format!("\n  {name}: {}", quoted(text)));
        labels.canonical() + &String::from_iter(annotations)
    };
    alerts.iter().map(describe).collect()
}

fn describe_samples(samples: &[(Labels, f64)]) -> Vec<String> {
    samples.iter().map(|(labels, value)| format!("{} {value}", labels.canonical())).collect()
}
