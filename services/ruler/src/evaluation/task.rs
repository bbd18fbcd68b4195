//! The task that evaluates a group at its times.

use std::sync::Arc;
use std::time::Duration;

use larch_rules::Schedule;
use larch_runtime::Scope;
use larch_types::Timestamp;
use tracing::warn;

use super::slot::{GroupProgress, evaluate};
use crate::group::{GroupId, Health, LastSave, PreparedGroup, RunningGroup};
use crate::ruler::Ruler;

/// Time in which all rulers learn of a new one. Until then, the previous owner of a group may still evaluate it.
const HANDOVER: Duration = Duration::from_secs(3);

/// Starts to evaluate a group, unless it is disabled. `before` is the same group before it was edited; otherwise its
/// alerts are loaded.
pub(crate) async fn start(
    ruler: &Arc<Ruler>,
    scope: &Scope,
    id: GroupId,
    prepared: PreparedGroup,
    before: Option<Arc<RunningGroup>>,
) -> Arc<RunningGroup> {
    let own = prepared.program.group.interval;
    let shortest = ruler.settings.min_evaluation_interval;
    let interval = if own.is_zero() { ruler.settings.evaluation_interval } else { own.max(shortest) };
    let schedule = Schedule::new(&id.tenant, &id.namespace, &id.name, interval);
    let has_label = !ruler.settings.disable_rule_group_label;
    let group = Arc::new(RunningGroup::new(id, prepared, schedule, has_label, scope.child()));
    if let Some(disabled) = &group.disabled {
        for rule in &mut group.status.lock().rules {
            rule.health = Health::Bad;
            rule.last_error = disabled.reason.clone();
        }
        return group;
    }
    let mut is_known = false;
    // Before its first evaluation, a group has not loaded its alerts.
    if let Some(before) = before.filter(|before| before.status.lock().evaluated_at.is_some()) {
        let now = Arc::clone(&group);
        let adapted = ruler.loaders.run(&group.id.tenant, move |_| {
            *now.status.lock() = before.status.lock().adapted(&before.program, &now.program);
        });
        is_known = adapted.await.is_ok();
    }
    group.scope.spawn("rule-group", run(Arc::clone(ruler), Arc::clone(&group), is_known));
    group
}

async fn run(ruler: Arc<Ruler>, group: Arc<RunningGroup>, mut is_known: bool) {
    let mut progress = GroupProgress::new(&ruler, &group);
    let mut last = group.status.lock().evaluated_at;
    if ruler.settings.enable_sharding && !is_known {
        group.scope.until_cancelled(ruler.env.sleep(HANDOVER)).await;
    }
    loop {
        let now = ruler.env.clock.now();
        let wait = group.schedule.next(now).since(now).to_std();
        if group.scope.until_cancelled(ruler.env.sleep(wait)).await.is_none() {
            break;
        }
        // Stopping the group needs the store, which may be slow. If the group comes back first, its alerts are stale.
        if !ruler.owns(&group.id) {
            is_known = false;
            continue;
        }
        if !is_known {
            let Some(loaded) = load(&ruler, &group).await else { continue };
            progress.last_save = loaded;
            is_known = true;
            last = group.status.lock().evaluated_at;
        }
        let slot = group.schedule.last(ruler.env.clock.now());
        // The clock went back, or another ruler has evaluated this time already.
        if last.is_some_and(|last| last >= slot) {
            continue;
        }
        count_slots(&ruler, &group, last, slot);
        evaluate(&ruler, &group, slot, &mut progress).await;
        last = Some(slot);
    }
}

/// Counts the evaluation and those that were missed since the last one. Those before a restart do not count.
fn count_slots(ruler: &Ruler, group: &RunningGroup, last: Option<Timestamp>, slot: Timestamp) {
    let labels = group.metric_labels();
    let has_run = group.status.lock().took > Duration::ZERO;
    let missed = last.filter(|_| has_run).map_or(0, |last| group.schedule.missed(last, slot));
    ruler.metrics.groups.iterations.with(labels).add(1 + missed);
    ruler.metrics.groups.missed.with(labels).add(missed);
}

/// Loads the saved alerts. `None` while the store is unreachable: starting without them would fire them anew, and
/// queries need the store, too.
async fn load(ruler: &Ruler, group: &Arc<RunningGroup>) -> Option<LastSave> {
    let now = ruler.env.clock.now();
    match ruler.alerts.load(group, now).await {
        Ok(last_save) => Some(last_save),
        Err(_) if group.scope.is_cancelled() => None,
        Err(error) => {
            ruler.metrics.state_failures.inc();
            warn!(group = %group.id, %error, "cannot load the states of alerts");
            (!error.is_temporary()).then(LastSave::unknown)
        }
    }
}
