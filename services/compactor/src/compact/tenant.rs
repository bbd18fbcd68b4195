//! One step of work for a tenant: chooses days, works on them in parallel, and keeps track of the pass.
//!
//! A *pass* visits each day of a tenant once, with a fixed set of delete requests. It may take several rounds, but it ends
//! under any backlog: expiry and these requests cause a finite amount of work, and merges that exceed the share of a round
//! wait for the next pass.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use larch_proto::Partition;
use larch_store::{DeleteState, ObjectError, PartitionListing, list_partition, list_tenant, partitions_of};
use larch_types::{DeleteRequestId, SegmentId, TenantId, Timestamp};
use parking_lot::Mutex;
use tracing::{error, info};

use super::day::{CleanSegments, DayStep, MAX_EXAMINED, RemainingWork};
use super::finish::Finisher;
use super::ownership::{Duties, Ownership};
use super::policy::{RemovalPolicy, is_due, requests_in_force};
use super::{CompactContext, CompactError, Lane};

/// A tenant with more steps that change segments continues in the next round. A merge takes up to ten seconds, so one tenant
/// delays the next round of the others by about five minutes at most.
pub(super) const MAX_CHANGES_PER_ROUND: u32 = 32;

/// The same for a tenant whose steps are slow.
const MAX_TIME_PER_ROUND: Duration = Duration::from_secs(300);

/// Each unfinished request takes up to six calls to the store in each round, so this many take about ten seconds.
const MAX_PENDING_IN_MAIN_LANE: usize = 100;

/// Results of earlier rounds. The steps of all tenants share them.
#[derive(Debug, Default)]
pub(crate) struct ExaminedDays {
    /// Days that need no work until something changes.
    compacted: Mutex<HashMap<(TenantId, Partition), CompactedDay>>,
    clean: CleanSegments,
    /// Passes that continue in the next round.
    passes: Mutex<HashMap<TenantId, Pass>>,
    /// Locked while the store is asked.
    finisher: tokio::sync::Mutex<Finisher>,
}

#[derive(Debug, Default)]
struct Pass {
    /// A time before the first listing.
    started: Timestamp,
    /// Only a pass of the owner applies delete requests to all days, and can advance them.
    owns_tenant: bool,
    deletes: Vec<DeleteRequestId>,
    /// Earlier days are done.
    day: Option<Partition>,
    /// Days whose catalog may still have the labels of removed rows.
    days_with_removals: BTreeSet<Partition>,
    has_failures: bool,
    has_skipped_merges: bool,
}

#[derive(Debug)]
struct CompactedDay {
    digest: u64,
    /// `None` if only new objects can make work.
    until: Option<Timestamp>,
}

/// A day in the listing of a tenant.
struct ListedDay {
    partition: Partition,
    /// Covers the names of all facts.
    digest: u64,
    bytes: u64,
}

/// A day that may have work.
#[derive(Debug)]
struct PendingDay {
    /// Covers the facts, the policy and the duties. A collision only delays work until the next change.
    digest: u64,
    duties: Duties,
    /// Unreadable segments. They are reported in each round and do not stop the others.
    broken: BTreeSet<SegmentId>,
}

/// The work that is left for a tenant in this round.
#[derive(Debug)]
pub(crate) struct TenantWork {
    pub(crate) tenant: TenantId,
    days: BTreeMap<Partition, PendingDay>,
    policy: Option<Arc<RemovalPolicy>>,
    pass: Option<Pass>,
    pub(crate) failures: u64,
    /// Steps with merges, rewrites or removals in this round.
    changes: u32,
    /// Time of the work on days in this round.
    spent: Duration,
    has_backlog: bool,
    /// Whether all days belong to another compactor, because the tenant is small.
    pub(crate) is_foreign: bool,
    /// When each due, unfinished delete request was created. Only the owner of the tenant lists them.
    pub(crate) pending_deletes: Vec<Timestamp>,
}

impl TenantWork {
    pub(crate) fn new(tenant: TenantId) -> Self {
        Self {
            tenant,
            days: BTreeMap::new(),
            policy: None,
            pass: None,
            failures: 0,
            changes: 0,
            spent: Duration::ZERO,
            has_backlog: false,
            is_foreign: false,
            pending_deletes: Vec::new(),
        }
    }

    /// Whether work is left for the next round.
    pub(crate) fn has_backlog(&self) -> bool {
        self.has_backlog
    }

    /// Reports the requests that this round has not applied. They do not make it fail, because the tenant must fix them.
    pub(crate) fn report_set_aside(&self, context: &CompactContext, now: Timestamp) {
        let Some(all @ [(id, problem), ..]) = self.policy.as_ref().map(|policy| policy.set_aside.as_slice())
        else {
            return;
        };
        if !context.owns(&self.tenant) {
            return;
        }
        let problem = CompactError::SetAside(*id, problem.clone());
        context.metrics.failures.with(["delete_request"]).inc();
        error!(tenant = %self.tenant, requests = all.len(), error = %problem, "delete requests cannot be applied");
        context.status.add_failure(now, &self.tenant, None, &problem);
    }

    /// Does some work, with at most `slots` merges at a time. Returns false if nothing is left to do in this round.
    pub(crate) async fn step(
        &mut self,
        context: &CompactContext,
        examined: &ExaminedDays,
        slots: usize,
        now: Timestamp,
    ) -> Result<bool, CompactError> {
        let (Some(policy), Some(pass)) = (self.policy.clone(), &mut self.pass) else {
            return self.load(context, examined, now).await;
        };
        pass.has_failures |= self.failures > 0;
        let Some(first) = self.days.keys().next().copied() else {
            self.has_backlog = context.slow_tenants.next_turn(&self.tenant) || pass.has_skipped_merges;
            if pass.owns_tenant && !pass.has_failures && !policy.deletes.is_empty() {
                let mut finisher = examined.finisher.lock().await;
                finisher.advance(context, &self.tenant, &policy.deletes, pass.started, now).await?;
            }
            return Ok(false);
        };
        pass.day = Some(first);
        if !self.has_share_left() {
            self.has_backlog = true;
            examined.passes.lock().extend(self.pass.take().map(|pass| (self.tenant.clone(), pass)));
            return Ok(false);
        }
        Ok(self.step_in_days(context, examined, &policy, slots, now).await)
    }

    /// Like `step`, for the oldest days that may have work. They divide the slots among them.
    async fn step_in_days(
        &mut self,
        context: &CompactContext,
        examined: &ExaminedDays,
        policy: &RemovalPolicy,
        slots: usize,
        now: Timestamp,
    ) -> bool {
        let begun = context.env.clock.monotonic();
        let partitions: Vec<Partition> = self.days.keys().copied().take(slots).collect();
        let mut steps = Vec::new();
        for (index, (partition, day)) in self.days.iter().take(slots).enumerate() {
            let step = DayStep {
                context,
                tenant: &self.tenant,
                partition: *partition,
                duties: day.duties,
                policy,
                clean: &examined.clean,
                broken: &day.broken,
                has_removed_rows: self
                    .pass
                    .as_ref()
                    .is_some_and(|pass| pass.days_with_removals.contains(partition)),
                // The remainder goes to the newest days.
                slots: (slots + index) / partitions.len(),
            };
            steps.push(step.run());
        }
        let results = join_all(steps).await;
        self.spent += context.env.clock.monotonic().since(begun);
        let has_changes = results.iter().any(|result| {
            matches!(
                result,
                Ok(RemainingWork::Removals | RemainingWork::Merges) | Err(CompactError::Cancelled)
            )
        });
        self.changes += u32::from(has_changes);
        let mut has_work = true;
        for (partition, result) in partitions.into_iter().zip(results) {
            match result {
                Ok(remaining) => self.record_progress(examined, partition, remaining),
                Err(problem) => has_work &= self.handle_failure(context, partition, &problem, now),
            }
        }
        has_work
    }

    /// Drops the day if this pass is done with it.
    fn record_progress(&mut self, examined: &ExaminedDays, partition: Partition, remaining: RemainingWork) {
        let has_share_left = self.has_share_left();
        let Some(pass) = &mut self.pass else { return };
        match remaining {
            RemainingWork::Search => {}
            RemainingWork::Removals => {
                pass.days_with_removals.insert(partition);
            }
            RemainingWork::Merges => {
                pass.days_with_removals.remove(&partition);
                if !has_share_left {
                    pass.has_skipped_merges = true;
                    self.days.remove(&partition);
                }
            }
            RemainingWork::Nothing { until } => {
                pass.days_with_removals.remove(&partition);
                let Some(day) = self.days.remove(&partition) else { return };
                let key = (self.tenant.clone(), partition);
                let mut compacted = examined.compacted.lock();
                // Every round must fail on a broken segment, or a delete request would count as finished.
                if day.broken.is_empty() && (compacted.len() < MAX_EXAMINED || compacted.contains_key(&key)) {
                    compacted.insert(key, CompactedDay { digest: day.digest, until });
                }
            }
        }
    }

    /// Returns whether this round has more work for the tenant.
    fn handle_failure(
        &mut self,
        context: &CompactContext,
        partition: Partition,
        problem: &CompactError,
        now: Timestamp,
    ) -> bool {
        if matches!(problem, CompactError::Cancelled) {
            self.policy = None;
            return true;
        }
        if let Some(has_work) = self.avoid_slow_request(context, problem) {
            return has_work;
        }
        self.failures += 1;
        context.metrics.failures.with([problem.kind().name()]).inc();
        error!(tenant = %self.tenant, %partition, error = %problem, "compaction failed");
        context.status.add_failure(now, &self.tenant, Some(partition), problem);
        // The next step tries again without a broken segment.
        let tries_again = match (problem.broken_segment(), self.days.get_mut(&partition)) {
            (Some(id), Some(day)) => day.broken.insert(id),
            _ => false,
        };
        if !tries_again {
            self.days.remove(&partition);
        }
        true
    }

    fn has_share_left(&self) -> bool {
        self.changes < MAX_CHANGES_PER_ROUND && self.spent < MAX_TIME_PER_ROUND
    }

    /// Moves the tenant to the slow lane. There, it halves the requests of the pass, or sets one aside. Returns whether this
    /// round has more work for the tenant, or `None` if the problem is another one.
    fn avoid_slow_request(&mut self, context: &CompactContext, problem: &CompactError) -> Option<bool> {
        let request = problem.failed_request();
        if request.is_none() && !matches!(problem, CompactError::Slow { .. }) {
            return None;
        }
        if context.lane == Lane::Main {
            self.move_to_slow_lane(context);
            return Some(false);
        }
        let mut has_work = true;
        if let CompactError::Slow { limit, requests, thread } = problem {
            context.slow_tenants.split(&self.tenant, requests, *limit, context.env.clock.monotonic());
            context.slow_tenants.pause(&self.tenant, thread);
            has_work = thread.strong_count() == 0;
        }
        if let Some(request) = request {
            context.slow_tenants.set_aside(&self.tenant, request, problem.to_string());
        }
        self.policy = None;
        Some(has_work)
    }

    /// Moves the tenant to the slow lane. There, a later round continues with the filters that are compiled by then.
    fn postpone_compilation(&mut self, context: &CompactContext, spent: Duration) {
        if context.lane == Lane::Main {
            self.move_to_slow_lane(context);
        } else {
            info!(tenant = %self.tenant, "the tenant sits out, because its delete requests are not compiled yet");
            context.slow_tenants.split(&self.tenant, &[], spent, context.env.clock.monotonic());
            self.has_backlog = true;
        }
    }

    fn move_to_slow_lane(&self, context: &CompactContext) {
        info!(tenant = %self.tenant, "the tenant moves to the slow lane, because its delete requests take long");
        context.slow_tenants.add(&self.tenant, context.env.clock.monotonic());
    }

    /// Lists the days that the pass has not visited yet, and loads the policy. Returns false if this round skips the tenant.
    async fn load(
        &mut self,
        context: &CompactContext,
        examined: &ExaminedDays,
        now: Timestamp,
    ) -> Result<bool, CompactError> {
        let ownership = Ownership::of(context, &self.tenant);
        let owns_tenant = ownership.owns_tenant();
        let pass = self.pass.take().or_else(|| examined.passes.lock().remove(&self.tenant));
        // A new owner starts over, because it has not applied delete requests to the earlier days.
        let pass = pass.filter(|pass| pass.owns_tenant == owns_tenant);
        let listed = list_days(context, &self.tenant).await?;
        let is_large = listed.iter().map(|day| day.bytes).sum::<u64>() >= context.large_tenant.as_u64();
        self.is_foreign = !owns_tenant && !is_large;
        if self.is_foreign {
            return Ok(false);
        }
        let only = pass.as_ref().map(|pass| pass.deletes.as_slice());
        let Some(policy) = self.load_policy(context, owns_tenant, only, now).await? else { return Ok(false) };
        let pass = pass.unwrap_or_else(|| Pass { started: now, owns_tenant, ..Pass::default() });
        self.days.clear();
        for day in listed.iter().filter(|day| Some(day.partition) >= pass.day) {
            self.add_day(examined, day, ownership.duties(day.partition, is_large), &policy);
        }
        // A request that this policy lacks must not return in this pass, because it would miss some days.
        self.pass = Some(Pass { deletes: policy.deletes.iter().map(|delete| delete.id).collect(), ..pass });
        self.policy = Some(Arc::new(policy));
        Ok(true)
    }

    /// `None` if this round skips the tenant.
    async fn load_policy(
        &mut self,
        context: &CompactContext,
        owns_tenant: bool,
        only: Option<&[DeleteRequestId]>,
        now: Timestamp,
    ) -> Result<Option<RemovalPolicy>, CompactError> {
        let in_force = requests_in_force(context, &self.tenant).await?;
        let pending = in_force
            .iter()
            .filter(|one| owns_tenant && one.state != DeleteState::Finished && is_due(context, one, now));
        self.pending_deletes = pending.map(|request| request.created).collect();
        if context.lane == Lane::Main {
            if context.slow_tenants.has(&self.tenant) {
                return Ok(None);
            }
            if self.pending_deletes.len() > MAX_PENDING_IN_MAIN_LANE {
                self.move_to_slow_lane(context);
                return Ok(None);
            }
        }
        let loaded = RemovalPolicy::load(context, &self.tenant, &in_force, only, now).await;
        if let Err(CompactError::SlowCompilation { limit }) = loaded {
            self.postpone_compilation(context, limit);
            return Ok(None);
        }
        loaded.map(Some)
    }

    /// Skips the day if this compactor has no duty there, or has done it and nothing has changed since.
    fn add_day(&mut self, examined: &ExaminedDays, day: &ListedDay, duties: Duties, policy: &RemovalPolicy) {
        let has_duty = duties.owns_day || duties.owns_tenant;
        let mut hasher = DefaultHasher::new();
        (day.digest, policy.digest, duties).hash(&mut hasher);
        let digest = hasher.finish();
        let needs_no_work = |known: &CompactedDay| {
            known.digest == digest && known.until.is_none_or(|until| policy.now < until)
        };
        let key = (self.tenant.clone(), day.partition);
        if has_duty && !examined.compacted.lock().get(&key).is_some_and(needs_no_work) {
            self.days.insert(day.partition, PendingDay { digest, duties, broken: BTreeSet::new() });
        }
    }
}

async fn list_days(context: &CompactContext, tenant: &TenantId) -> Result<Vec<ListedDay>, ObjectError> {
    match list_tenant(&context.store, tenant).await {
        Ok(found) => Ok(found.partitions.iter().map(|(day, listing)| summarize(*day, listing)).collect()),
        Err(ObjectError::TooMany { .. }) => {
            let mut days = Vec::new();
            for day in partitions_of(&context.store, tenant).await? {
                days.push(summarize(day, &list_partition(&context.store, tenant, day).await?));
            }
            Ok(days)
        }
        Err(error) => Err(error),
    }
}

fn summarize(partition: Partition, listing: &PartitionListing) -> ListedDay {
    let mut hasher = DefaultHasher::new();
    for name in listing.facts.keys() {
        name.hash(&mut hasher);
    }
    let bytes = listing.segments.values().map(|info| info.size).sum();
    ListedDay { partition, digest: hasher.finish(), bytes }
}
