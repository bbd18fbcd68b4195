//! Loads rules, and starts and stops their groups.

use std::collections::{BTreeMap, BTreeSet};
use std::pin::pin;
use std::sync::Arc;

use futures_util::future::{Either, select};
use futures_util::{StreamExt, stream};
use larch_membership::ServiceKind;
use larch_rules::{GroupProgram, RuleGroup, RuleNamespaces};
use larch_runtime::Scope;
use larch_types::{NodeId, TenantId};
use tracing::{error, info, warn};

use crate::evaluation::start;
use crate::group::{GroupId, RunningGroup};
use crate::ruler::Ruler;

/// Tenants whose rules are loaded at the same time.
const PARALLEL_LOADS: usize = 10;

/// Listing the rules of a tenant without any costs a request. So only every so many polls visit all tenants; the others
/// visit those with rules. Changes through the API are seen at once.
const POLLS_PER_SCAN: u32 = 10;

/// Why rules are loaded.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Reason {
    Start,
    Poll,
    /// A client or another ruler named a tenant.
    Touch,
    Ring,
}

impl Reason {
    const fn name(self) -> &'static str {
        match self {
            Self::Start => "initial",
            Self::Poll => "periodic",
            Self::Touch => "api",
            Self::Ring => "ring-change",
        }
    }
}

/// The tenants whose rules are polled.
#[derive(Default)]
struct Watched {
    /// Tenants with groups on any ruler, and those whose rules could not be loaded.
    tenants: BTreeSet<TenantId>,
    /// False if all tenants must be listed.
    is_complete: bool,
}

/// Loads rules again and again: at the start, at intervals, after changes, and when other rulers come or go.
pub(crate) async fn keep_synced(ruler: Arc<Ruler>, scope: Scope) {
    let mut members = ruler.services.members.watch();
    let (mut reason, mut polls, mut watched) = (Reason::Start, 0, Watched::default());
    let (mut rulers, mut polled) = (active_rulers(&ruler), ruler.env.clock.monotonic());
    loop {
        ruler.metrics.syncs.with([reason.name()]).inc();
        match reason {
            Reason::Poll => {
                (polls, polled) = (polls + 1, ruler.env.clock.monotonic());
                watched.is_complete &= !ruler.rules.is_directory() && polls % POLLS_PER_SCAN != 0;
            }
            // A ruler that left may have been the only one that knew a new tenant.
            Reason::Ring => (rulers, watched.is_complete) = (active_rulers(&ruler), false),
            Reason::Start | Reason::Touch => {}
        }
        let round = async {
            let tenants = tenants(&ruler, reason, &mut watched).await;
            sync(&ruler, &scope, tenants, &mut watched).await;
        };
        if scope.until_cancelled(round).await.is_none() {
            return;
        }
        let poll = async {
            // Other reasons must not postpone the poll.
            let interval = ruler.env.random.jitter(ruler.settings.poll_interval.to_std(), 0.1);
            ruler.env.sleep(interval.saturating_sub(ruler.env.clock.monotonic().since(polled))).await;
            Reason::Poll
        };
        let touch = async {
            ruler.changed.notified().await;
            Reason::Touch
        };
        let ring = async {
            // The sender lives in `ruler`, so it is never dropped.
            while active_rulers(&ruler) == rulers && members.changed().await.is_ok() {}
            Reason::Ring
        };
        let (poll, touch, ring) = (pin!(poll), pin!(touch), pin!(ring));
        reason = match scope.until_cancelled(select(poll, select(touch, ring))).await {
            None => return,
            Some(Either::Left((reason, _))) => reason,
            Some(Either::Right((either, _))) => either.factor_first().0,
        };
    }
}

fn active_rulers(ruler: &Ruler) -> BTreeSet<NodeId> {
    ruler.services.members.view().active(ServiceKind::Ruler).map(|member| member.node).collect()
}

/// The tenants to load. Those that are known to have rules come first, so that their groups move without delay.
async fn tenants(ruler: &Ruler, reason: Reason, watched: &mut Watched) -> Vec<TenantId> {
    let (mut known, mut others) = (ruler.take_touched(), Vec::new());
    if reason != Reason::Touch {
        known.extend(watched.tenants.iter().cloned());
    }
    if !watched.is_complete {
        match ruler.rules.tenants().await {
            Ok(found) => (others, watched.is_complete) = (found, true),
            Err(error) => warn!(%error, "cannot list the tenants with rules"),
        }
    }
    others.retain(|tenant| !known.contains(tenant));
    known.into_iter().chain(others).filter(|tenant| ruler.is_enabled(tenant)).collect()
}

/// Loads the rules of these tenants.
async fn sync(ruler: &Arc<Ruler>, scope: &Scope, tenants: Vec<TenantId>, watched: &mut Watched) {
    let load = |tenant: TenantId| async move {
        let namespaces = ruler.rules.load(&tenant).await;
        (tenant, namespaces)
    };
    let mut loaded = stream::iter(tenants).map(load).buffer_unordered(PARALLEL_LOADS);
    while let Some((tenant, namespaces)) = loaded.next().await {
        let name = tenant.as_str();
        if namespaces.as_ref().is_ok_and(RuleNamespaces::is_empty) {
            watched.tenants.remove(&tenant);
        } else {
            watched.tenants.insert(tenant.clone());
        }
        match namespaces {
            Ok(namespaces) => {
                apply(ruler, scope, &tenant, namespaces).await;
                if !ruler.groups_of(&tenant).is_empty() {
                    ruler.metrics.reload_successful.with([name]).set(1);
                    ruler.metrics.reload_time.with([name]).set(ruler.env.clock.now().as_secs_f64());
                }
            }
            Err(error) => {
                ruler.metrics.reload_successful.with([name]).set(0);
                error!(tenant = name, error = %chain(&error), "cannot load rules, keeping the old ones");
            }
        }
    }
    let tenants: BTreeSet<TenantId> = ruler.groups().keys().map(|id| id.tenant.clone()).collect();
    ruler.metrics.managers.set(i64::try_from(tenants.len()).unwrap_or(i64::MAX));
}

/// Starts new and changed groups of a tenant, and stops those that are gone or belong to another ruler.
async fn apply(ruler: &Arc<Ruler>, scope: &Scope, tenant: &TenantId, namespaces: RuleNamespaces) {
    let mut wanted: BTreeMap<GroupId, RuleGroup> = BTreeMap::new();
    for (namespace, groups) in namespaces {
        for group in groups {
            let id =
                GroupId { tenant: tenant.clone(), namespace: namespace.clone(), name: group.name.clone() };
            if wanted.insert(id.clone(), group).is_some() {
                warn!(group = %id, "the name of the group is repeated; only the last one is evaluated");
            }
        }
    }
    for running in ruler.groups_of(tenant) {
        if !wanted.contains_key(&running.id) || !ruler.owns(&running.id) {
            stop(ruler, &running, !wanted.contains_key(&running.id)).await;
        }
    }
    for (id, group) in wanted {
        if !ruler.owns(&id) {
            continue;
        }
        if let Some(source) = ruler.forbidden_source(tenant, &group) {
            error!(group = %id, %source, "the group may not read the logs of this tenant and is not evaluated");
            continue;
        }
        let running = ruler.groups().get(&id).map(Arc::clone);
        if running.as_ref().is_some_and(|running| *running.group() == group) {
            continue;
        }
        let program = match GroupProgram::new(group) {
            Ok(program) => program,
            Err(error) => {
                error!(group = %id, %error, "invalid rules are not evaluated");
                continue;
            }
        };
        if let Some(running) = &running {
            running.stop().await;
        }
        ruler.notifier.prepare(tenant);
        let started = start(ruler, scope, id.clone(), program, running.as_deref());
        let labels = ruler.group_labels(&id);
        let labels = [labels[0].as_str(), labels[1].as_str()];
        ruler
            .metrics
            .groups
            .rules
            .with(labels)
            .set(i64::try_from(started.program.rules.len()).unwrap_or(i64::MAX));
        ruler.metrics.groups.interval.with(labels).set(started.schedule.interval().as_secs_f64());
        ruler.groups().insert(id, started);
    }
}

async fn stop(ruler: &Ruler, running: &RunningGroup, is_deleted: bool) {
    running.stop().await;
    ruler.groups().remove(&running.id);
    ruler.remote.forget(&running.id);
    let labels = ruler.group_labels(&running.id);
    ruler.metrics.groups.forget([&labels[0], &labels[1]]);
    info!(group = %running.id, is_deleted, "stopped a rule group");
    if is_deleted && let Err(error) = ruler.alerts.delete(&running.id).await {
        warn!(group = %running.id, %error, "cannot delete the stored states of alerts");
    }
}

/// The error and its causes in one line.
fn chain(error: &dyn std::error::Error) -> String {
    let mut text = error.to_string();
    let mut cause = error.source();
    while let Some(error) = cause {
        text.push_str(&format!(": {error}"));
        cause = error.source();
    }
    text
}
