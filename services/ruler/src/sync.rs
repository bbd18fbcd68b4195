//! Loads rules, and starts and stops their groups.
//!
//! Each tenant is loaded by a task of its own, so that large or slow rules delay no other tenant.

use std::collections::{BTreeMap, BTreeSet};
use std::pin::pin;
use std::sync::Arc;

use futures_util::future::{Either, select};
use larch_membership::{ServiceKind, View};
use larch_rules::{RuleGroup, RuleNamespaces};
use larch_runtime::Scope;
use larch_types::{Monotonic, NodeId, TenantId, with_causes};
use parking_lot::Mutex;
use tokio::sync::{Semaphore, watch};
use tracing::{error, info, warn};

use crate::evaluation::{prepare, start};
use crate::group::{GroupId, RunningGroup};
use crate::ruler::Ruler;

/// Tenants whose rules are read at the same time.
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

/// State that the loading tasks share.
struct Loads {
    ruler: Arc<Ruler>,
    scope: Scope,
    reads: Semaphore,
    tenants: Mutex<Tenants>,
}

#[derive(Default)]
struct Tenants {
    /// Tenants that are polled: those with groups on any ruler, and those whose rules could not be loaded.
    watched: BTreeSet<TenantId>,
    /// Tenants with groups on this ruler.
    running: BTreeSet<TenantId>,
    /// Tenants with a loading task, and whether it must load them once more.
    loading: BTreeMap<TenantId, bool>,
}

/// Decides when rules are loaded, and for which tenants.
struct Poller {
    loads: Arc<Loads>,
    members: watch::Receiver<Arc<View>>,
    /// The active rulers at the last change of the ring.
    rulers: BTreeSet<NodeId>,
    polls: u32,
    polled_at: Monotonic,
    /// Whether the next round must list all tenants.
    needs_scan: bool,
}

/// Loads rules again and again: at the start, at intervals, after changes, and when other rulers come or go.
pub(crate) async fn keep_synced(ruler: Arc<Ruler>, scope: Scope) {
    let reads = Semaphore::new(PARALLEL_LOADS);
    let mut poller = Poller {
        members: ruler.services.members.watch(),
        rulers: active_rulers(&ruler),
        polls: 0,
        polled_at: ruler.env.clock.monotonic(),
        needs_scan: true,
        loads: Arc::new(Loads { ruler, scope: scope.clone(), reads, tenants: Mutex::default() }),
    };
    let rounds = async {
        let mut reason = Reason::Start;
        loop {
            poller.note(reason);
            poller.round(reason).await;
            reason = poller.wait().await;
        }
    };
    scope.until_cancelled::<()>(rounds).await;
}

impl Poller {
    fn note(&mut self, reason: Reason) {
        let ruler = &self.loads.ruler;
        ruler.metrics.syncs.with([reason.name()]).inc();
        match reason {
            Reason::Poll => {
                self.polls += 1;
                self.polled_at = ruler.env.clock.monotonic();
                self.needs_scan |= ruler.rules.is_directory() || self.polls.is_multiple_of(POLLS_PER_SCAN);
            }
            Reason::Ring => {
                self.rulers = active_rulers(ruler);
                // A ruler that left may have been the only one that knew a new tenant.
                self.needs_scan = true;
            }
            Reason::Start | Reason::Touch => {}
        }
    }

    /// Tenants that are known to have rules come first, so that their groups move without delay.
    async fn round(&mut self, reason: Reason) {
        let loads = &self.loads;
        let mut known = loads.ruler.take_touched();
        if reason != Reason::Touch {
            known.extend(loads.tenants.lock().watched.iter().cloned());
        }
        known.iter().for_each(|tenant| loads.start(tenant));
        if !self.needs_scan {
            return;
        }
        match loads.ruler.rules.tenants().await {
            Ok(found) => {
                found.iter().filter(|tenant| !known.contains(tenant)).for_each(|tenant| loads.start(tenant));
                self.needs_scan = false;
            }
            Err(error) => warn!(%error, "cannot list the tenants with rules"),
        }
    }

    /// Waits for the next reason to load rules.
    async fn wait(&mut self) -> Reason {
        let ruler = &self.loads.ruler;
        let poll = pin!(async {
            // Other reasons must not postpone the poll.
            let interval = ruler.env.random.jitter(ruler.settings.poll_interval.to_std(), 0.1);
            ruler.env.sleep(interval.saturating_sub(ruler.env.clock.monotonic().since(self.polled_at))).await;
        });
        // The sender lives in `ruler`, so it is never dropped.
        let ring = pin!(async {
            while active_rulers(ruler) == self.rulers && self.members.changed().await.is_ok() {}
        });
        match select(poll, select(pin!(ruler.changed.notified()), ring)).await {
            Either::Left(_) => Reason::Poll,
            Either::Right((Either::Left(_), _)) => Reason::Touch,
            Either::Right((Either::Right(_), _)) => Reason::Ring,
        }
    }
}

fn active_rulers(ruler: &Ruler) -> BTreeSet<NodeId> {
    ruler.services.members.view().active(ServiceKind::Ruler).map(|member| member.node).collect()
}

impl Loads {
    /// Loads the rules of a tenant in the background.
    fn start(self: &Arc<Self>, tenant: &TenantId) {
        if !self.ruler.is_enabled(tenant)
            || self.tenants.lock().loading.insert(tenant.clone(), true).is_some()
        {
            return;
        }
        let loads = Arc::clone(self);
        let tenant = tenant.clone();
        self.scope.spawn("rule-load", async move {
            while loads.take_request(&tenant)
                && loads.scope.until_cancelled(loads.load(&tenant)).await.is_some()
            {}
        });
    }

    /// Returns whether the tenant must be loaded. If not, its task must end.
    fn take_request(&self, tenant: &TenantId) -> bool {
        let mut tenants = self.tenants.lock();
        let is_requested = tenants.loading.insert(tenant.clone(), false) == Some(true);
        if !is_requested {
            tenants.loading.remove(tenant);
        }
        is_requested
    }

    async fn load(&self, tenant: &TenantId) {
        let ruler = &self.ruler;
        let name = tenant.as_str();
        let permit = self.reads.acquire().await;
        let namespaces = ruler.load_rules(tenant, &ruler.loaders).await;
        drop(permit);
        set_member(
            &mut self.tenants.lock().watched,
            tenant,
            !namespaces.as_ref().is_ok_and(RuleNamespaces::is_empty),
        );
        let namespaces = match namespaces {
            Ok(namespaces) => namespaces,
            Err(error) => {
                ruler.metrics.reload_successful.with([name]).set(0);
                error!(tenant = name, error = %with_causes(&error), "cannot load rules, keeping the old ones");
                return;
            }
        };
        apply(ruler, &self.scope, tenant, namespaces).await;
        let is_running = !ruler.groups_of(tenant).is_empty();
        if is_running {
            ruler.metrics.reload_successful.with([name]).set(1);
            ruler.metrics.reload_time.with([name]).set(ruler.env.clock.now().as_secs_f64());
        }
        let mut tenants = self.tenants.lock();
        set_member(&mut tenants.running, tenant, is_running);
        ruler.metrics.managers.set(i64::try_from(tenants.running.len()).unwrap_or(i64::MAX));
    }
}

fn set_member(set: &mut BTreeSet<TenantId>, tenant: &TenantId, is_member: bool) {
    if is_member {
        set.insert(tenant.clone());
    } else {
        set.remove(tenant);
    }
}

/// Starts new and changed groups of a tenant, and stops those that are gone or belong to another ruler.
async fn apply(ruler: &Arc<Ruler>, scope: &Scope, tenant: &TenantId, namespaces: RuleNamespaces) {
    let mut wanted: BTreeMap<GroupId, Arc<RuleGroup>> = BTreeMap::new();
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
        let running = ruler.groups.lock().get(&id).map(Arc::clone);
        let is_current = |running: &Arc<RunningGroup>| {
            let is_due =
                running.disabled.as_ref().is_some_and(|disabled| disabled.until <= ruler.env.clock.now());
            running.program.group == group && !is_due
        };
        if !running.as_ref().is_some_and(is_current) {
            replace(ruler, scope, id, group, running).await;
        }
    }
}

/// Starts a group in place of its running version. That one stays if the new one is invalid.
async fn replace(
    ruler: &Arc<Ruler>,
    scope: &Scope,
    id: GroupId,
    group: Arc<RuleGroup>,
    running: Option<Arc<RunningGroup>>,
) {
    let mut prepared = match prepare(ruler, &id, Arc::clone(&group)).await {
        Ok(prepared) => prepared,
        Err(error) => return error!(group = %id, %error, "invalid rules are not evaluated"),
    };
    if let Some(running) = &running {
        running.stop().await;
        // The memory of the old version is free now.
        if running.disabled.is_none()
            && prepared.disabled.as_ref().is_some_and(|disabled| disabled.lacks_memory)
        {
            prepared = prepare(ruler, &id, group).await.unwrap_or(prepared);
        }
    }
    if let Some(disabled) = &prepared.disabled {
        error!(group = %id, reason = disabled.reason, "a rule group is not evaluated");
    }
    ruler.notifier.prepare(&id.tenant);
    let started = start(ruler, scope, id.clone(), prepared, running).await;
    let labels = started.metric_labels();
    let metrics = &ruler.metrics.groups;
    metrics.rules.with(labels).set(i64::try_from(started.group().rules.len()).unwrap_or(i64::MAX));
    metrics.interval.with(labels).set(started.schedule.interval().as_secs_f64());
    metrics.disabled.with(labels).set(i64::from(started.disabled.is_some()));
    ruler.groups.lock().insert(id, started);
}

async fn stop(ruler: &Ruler, running: &RunningGroup, is_deleted: bool) {
    running.stop().await;
    ruler.groups.lock().remove(&running.id);
    ruler.remote.forget(&running.id);
    ruler.metrics.groups.forget(running.metric_labels());
    info!(group = %running.id, is_deleted, "stopped a rule group");
    if is_deleted && let Err(error) = ruler.alerts.delete(&running.id).await {
        warn!(group = %running.id, %error, "cannot delete the stored states of alerts");
    }
}
