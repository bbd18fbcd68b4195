//! One evaluation of a group: its rules in order, then the stored states, then notifications.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use larch_logql::Memory;
use larch_rules::{OverBudget, RuleError, Series};
use larch_types::{Labels, Timestamp};
use tracing::{debug, info, warn};

use super::rule::{Evaluator, Outcome, RuleFailure};
use crate::group::{Health, LastSave, RunningGroup};
use crate::notify::Notification;
use crate::ruler::Ruler;
use crate::series::alert_series;

/// Errors may quote a query or the labels of a series.
const MAX_ERROR_CHARS: usize = 2_000;

/// State that one evaluation of a group passes to the next.
pub(super) struct GroupProgress {
    pub(super) last_save: LastSave,
    /// By rule.
    kept: Vec<KeptMemory>,
}

/// The memory of a rule's alerts or series.
struct KeptMemory {
    bytes: usize,
    /// Less than `bytes` if the budget is used up.
    paid: Memory,
}

impl GroupProgress {
    pub(super) fn new(ruler: &Ruler, group: &RunningGroup) -> Self {
        let kept = group
            .program
            .rules
            .iter()
            .map(|_| KeptMemory { bytes: 0, paid: ruler.memory.of(&group.id.tenant) });
        Self { last_save: LastSave::unknown(), kept: kept.collect() }
    }
}

/// Evaluates all rules of the group for the time `now`. If the group is stopped meanwhile, its successor continues with
/// the alerts so far.
pub(super) async fn evaluate(
    ruler: &Arc<Ruler>,
    group: &Arc<RunningGroup>,
    now: Timestamp,
    progress: &mut GroupProgress,
) {
    let begun = ruler.env.clock.monotonic();
    let mut evaluator = Evaluator::new(ruler, group, now);
    let mut samples = 0;
    let mut transitions = Vec::new();
    let mut series = Vec::new();
    for (index, (rule, kept)) in group.program.rules.iter().zip(&mut progress.kept).enumerate() {
        if group.scope.until_cancelled(ruler.env.sleep(ruler.jitter(&rule.query))).await.is_none() {
            break;
        }
        let rule_begun = ruler.env.clock.monotonic();
        let result = evaluator.evaluate(index, kept.pay()).await;
        if result.is_err() && group.scope.is_cancelled() {
            break;
        }
        let outcome = report(ruler, group, index, now, ruler.env.clock.monotonic().since(rule_begun), result);
        kept.bytes = outcome.kept_bytes;
        if let Err(error) = kept.pay() {
            debug!(group = %group.id, rule = rule.name, %error, "the next evaluation must pay for the results");
        }
        samples += outcome.samples;
        series.extend(outcome.series);
        if ruler.settings.alert_history {
            transitions.extend(outcome.transitions);
        }
    }
    drop(evaluator);
    if !group.scope.is_cancelled() {
        let took = ruler.env.clock.monotonic().since(begun);
        {
            let mut status = group.status.lock();
            status.evaluated_at = Some(now);
            status.took = took.max(Duration::from_nanos(1));
        }
        publish(ruler, group, now, series, &mut progress.last_save).await;
        observe(ruler, group, now, took, samples);
    } else if !ruler.owns(&group.id) {
        // The next owner starts from the saved alerts, and records these changes itself.
        return;
    }
    ruler.history.record(&group.id, transitions);
}

impl KeptMemory {
    /// Returns the bytes that are held now.
    fn pay(&mut self) -> Result<usize, OverBudget> {
        let paid = usize::try_from(self.paid.used()).unwrap_or(usize::MAX);
        if self.bytes <= paid {
            self.paid.give_back(paid - self.bytes);
        } else {
            self.paid.take(self.bytes - paid)?;
        }
        Ok(self.bytes)
    }
}

/// Shows the result of a rule in its status, in metrics and in the log.
fn report(
    ruler: &Ruler,
    group: &RunningGroup,
    index: usize,
    now: Timestamp,
    took: Duration,
    result: Result<Outcome, RuleFailure>,
) -> Outcome {
    let rule = &group.program.rules[index];
    let labels = group.metric_labels();
    ruler.metrics.groups.evaluations.with(labels).inc();
    ruler.metrics.rule_duration.with([]).observe_duration(took);
    if ruler.settings.query_stats_enabled {
        info!(group = %group.id, rule = rule.name, query = rule.query, ?took, "evaluated rule");
    }
    let mut status = group.status.lock();
    let status = &mut status.rules[index];
    status.evaluated_at = Some(now);
    status.took = took;
    match result {
        Ok(outcome) => {
            status.health = Health::Good;
            status.last_error = String::new();
            debug!(group = %group.id, rule = rule.name, samples = outcome.samples, "evaluated rule");
            outcome
        }
        Err(failure) => {
            let error: String = failure.to_string().chars().take(MAX_ERROR_CHARS).collect();
            warn!(group = %group.id, rule = rule.name, %error, "cannot evaluate rule");
            ruler.metrics.groups.failures.with(labels).inc();
            status.health = Health::Bad;
            status.last_error = error;
            // Only a successful evaluation removes resolved alerts, and their memory may prevent one.
            if let RuleFailure::Rule(RuleError::OverBudget(OverBudget::Memory(_) | OverBudget::Pool(_))) =
                failure
            {
                status.alerts.forget_resolved();
            }
            Outcome { kept_bytes: rule.alerts_bytes(&status.alerts), ..Outcome::default() }
        }
    }
}

/// Saves the alerts, and then sends them and the series of recording rules.
async fn publish(
    ruler: &Arc<Ruler>,
    group: &Arc<RunningGroup>,
    now: Timestamp,
    mut series: Vec<Series>,
    last_save: &mut LastSave,
) {
    // Before the notifications: after a crash, they must be repeated with the same times.
    if let Err(error) = ruler.alerts.save(group, last_save).await
        && !group.scope.is_cancelled()
    {
        ruler.metrics.state_failures.inc();
        warn!(group = %group.id, %error, "cannot store the states of alerts; a restart would forget them");
    }
    let inner = Arc::clone(ruler);
    let inner_group = Arc::clone(group);
    let sent = ruler.evaluators.run_in(&group.scope, &group.id.tenant, move |_| {
        let ruler = inner;
        let group = inner_group;
        let _mark = ruler.crashes.mark(group.fingerprint);
        notify(&ruler, &group, now);
        // The alerts of failed rules go on, and so must their series.
        series.extend(group.status.lock().rules.iter().flat_map(|rule| alert_series(&rule.alerts)));
        ruler.remote.write(&group.id, now.minus(group.group().query_offset), series);
    });
    if let Err(error) = sent.await
        && !group.scope.is_cancelled()
    {
        warn!(group = %group.id, %error, "cannot send alerts and samples");
    }
}

/// Sends alerts that changed or are due again, also those of rules that just failed: nothing is known to be resolved.
fn notify(ruler: &Ruler, group: &RunningGroup, now: Timestamp) {
    let resend_delay = ruler.settings.resend_delay;
    let lifetime = group.schedule.interval().max(resend_delay);
    let lifetime = larch_types::Span::from_nanos(lifetime.nanos().saturating_mul(4));
    // Alertmanagers must not resolve the alert before another ruler can take over.
    let valid_until = now.plus(lifetime).plus(ruler.takeover_delay);
    let mut notifications = Vec::new();
    let mut status = group.status.lock();
    for (rule, program) in status.rules.iter_mut().zip(&group.program.rules) {
        for (labels, alert) in rule.alerts.take_unsent(resend_delay, now) {
            notifications.push(Notification {
                labels: with_external(&labels, ruler),
                annotations: alert.annotations,
                starts_at: alert.fired_at.unwrap_or(alert.active_at),
                is_resolved: alert.resolved_at.is_some(),
                ends_at: alert.resolved_at.unwrap_or(valid_until),
                generator_url: ruler.link(program),
            });
        }
    }
    drop(status);
    ruler.notifier.send(&group.id.tenant, notifications);
}

/// External labels are added where the alert has none of that name.
fn with_external(labels: &Labels, ruler: &Ruler) -> BTreeMap<String, String> {
    let mut all = ruler.settings.external_labels.clone();
    all.extend(labels.iter().map(|label| (label.name.to_string(), label.value.to_string())));
    all
}

fn observe(ruler: &Ruler, group: &RunningGroup, now: Timestamp, took: Duration, samples: usize) {
    let labels = group.metric_labels();
    let metrics = &ruler.metrics;
    metrics.group_duration.with([]).observe_duration(took);
    metrics.groups.last_duration.with(labels).set(took.as_secs_f64());
    metrics.groups.last_evaluation.with(labels).set(now.as_secs_f64());
    metrics.groups.last_samples.with(labels).set(i64::try_from(samples).unwrap_or(i64::MAX));
}
