//! One step of work for a tenant: removes what has expired, rewrites a segment, or merges some.
//!
//! A *pass* visits each day of a tenant once, with a fixed set of delete requests. It may take several rounds, but it ends
//! under any backlog: expiry and these requests cause a finite amount of work, and merges that exceed the share of a round
//! wait for the next pass.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;
use std::time::Duration;

use larch_merge::MergeError;
use larch_proto::{Partition, SegmentEntry};
use larch_store::{
    CatalogSets, DeleteState, ObjectError, PartitionListing, list_partition, list_tenant, partitions_of,
};
use larch_types::{DeleteRequestId, SegmentId, TenantId, Timestamp};
use tracing::{error, info};

use super::erase::may_have_deleted_rows;
use super::expiry::{ExpiredPart, expired, expired_streams, next_expiry};
use super::finish::Finisher;
use super::plan::{next_merge, next_phase};
use super::policy::{RemovalPolicy, is_due, requests_in_force};
use super::run::{Outcome, remove, replace};
use super::stale_labels::fold_stale_labels;
use super::{CompactContext, CompactError, Lane};

/// A tenant with more work continues in the next round. A merge takes up to ten seconds, so one tenant delays the next
/// round of the others by about five minutes at most.
pub(super) const MAX_CHANGES_PER_ROUND: u32 = 32;

/// The same for a tenant whose steps are slow.
const MAX_TIME_PER_ROUND: Duration = Duration::from_secs(300);

/// A step ends after this time, even if it has found no segment with deleted rows yet.
const MAX_SEARCH_TIME: Duration = Duration::from_secs(1);

/// Each unfinished request takes up to six calls to the store in each round, so this many take about ten seconds.
const MAX_PENDING_IN_MAIN_LANE: usize = 100;

/// Results of earlier rounds.
#[derive(Debug, Default)]
pub(crate) struct ExaminedDays {
    /// Days that need no work until something changes.
    compacted: HashMap<(TenantId, Partition), CompactedDay>,
    clean: CleanSegments,
    /// Passes that continue in the next round.
    passes: HashMap<TenantId, Pass>,
    finisher: Finisher,
}

/// Segments without deleted rows, with the digest of the policy. The first request of the policy tells the groups of the slow
/// lane apart.
type CleanSegments = HashMap<(SegmentId, Option<DeleteRequestId>), u64>;

#[derive(Debug)]
struct Pass {
    /// A time before the first listing.
    started: Timestamp,
    deletes: Vec<DeleteRequestId>,
    /// Earlier days are done.
    day: Option<Partition>,
    /// Whether rows of the current day were removed.
    has_removed_rows: bool,
    has_failures: bool,
    has_skipped_merges: bool,
}

#[derive(Debug)]
struct CompactedDay {
    digest: u64,
    /// `None` if only new objects can make work.
    until: Option<Timestamp>,
}

/// Maximum number of remembered days and segments, about a hundred bytes each. Others are examined in every round.
const MAX_EXAMINED: usize = 500_000;

/// The work that is left for a tenant in this round.
#[derive(Debug)]
pub(crate) struct TenantWork {
    pub(crate) tenant: TenantId,
    /// Days to examine, with the digest of their objects.
    days: BTreeMap<Partition, u64>,
    policy: Option<Arc<RemovalPolicy>>,
    pass: Option<Pass>,
    /// Unreadable segments of the current day. They are reported once per round and do not stop the others.
    broken: BTreeSet<SegmentId>,
    pub(crate) failures: u64,
    /// Merges, rewrites and removals in this round.
    changes: u32,
    /// Time of the work on days in this round.
    spent: Duration,
    has_backlog: bool,
    /// When each due, unfinished delete request was created.
    pub(crate) pending_deletes: Vec<Timestamp>,
}

/// The remaining work of a day.
enum RemainingWork {
    /// Expired or deleted rows were removed, and there may be more.
    Removals,
    /// Segments were searched for deleted rows without a find, and others remain.
    Search,
    /// Segments were merged, so the day has no expired or deleted rows.
    Merges,
    Nothing {
        until: Option<Timestamp>,
    },
}

impl TenantWork {
    pub(crate) fn new(tenant: TenantId) -> Self {
        Self {
            tenant,
            days: BTreeMap::new(),
            policy: None,
            pass: None,
            broken: BTreeSet::new(),
            failures: 0,
            changes: 0,
            spent: Duration::ZERO,
            pending_deletes: Vec::new(),
            has_backlog: false,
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
        let problem = CompactError::SetAside(*id, problem.clone());
        context.metrics.failures.with(["delete_request"]).inc();
        error!(tenant = %self.tenant, requests = all.len(), error = %problem, "delete requests cannot be applied");
        context.status.add_failure(now, &self.tenant, None, &problem);
    }

    /// Does some work. Returns false if nothing is left to do in this round.
    pub(crate) async fn step(
        &mut self,
        context: &CompactContext,
        examined: &mut ExaminedDays,
        now: Timestamp,
    ) -> Result<bool, CompactError> {
        let (Some(policy), Some(pass)) = (self.policy.clone(), &mut self.pass) else {
            return self.load(context, examined, now).await;
        };
        pass.has_failures |= self.failures > 0;
        let Some((partition, digest)) = self.days.first_key_value().map(|(day, digest)| (*day, *digest))
        else {
            self.has_backlog = context.slow_tenants.next_turn(&self.tenant) || pass.has_skipped_merges;
            if !pass.has_failures {
                examined.finisher.advance(context, &self.tenant, &policy.deletes, pass.started, now).await?;
            }
            return Ok(false);
        };
        pass.day = Some(partition);
        if !self.has_share_left() {
            self.has_backlog = true;
            examined.passes.extend(self.pass.take().map(|pass| (self.tenant.clone(), pass)));
            return Ok(false);
        }
        let key = (self.tenant.clone(), partition);
        let needs_no_work =
            |day: &CompactedDay| day.digest == digest && day.until.is_none_or(|until| policy.now < until);
        if examined.compacted.get(&key).is_some_and(needs_no_work) {
            self.days.remove(&partition);
            return Ok(true);
        }
        Ok(self.step_in_day(context, examined, &policy, partition, digest, now).await)
    }

    /// Like `step`, for a day that may have work.
    async fn step_in_day(
        &mut self,
        context: &CompactContext,
        examined: &mut ExaminedDays,
        policy: &RemovalPolicy,
        partition: Partition,
        digest: u64,
        now: Timestamp,
    ) -> bool {
        let begun = context.env.clock.monotonic();
        let remaining = self.work_on(context, partition, policy, &mut examined.clean).await;
        self.spent += context.env.clock.monotonic().since(begun);
        match remaining {
            Ok(RemainingWork::Search) => return true,
            Ok(RemainingWork::Removals) => {
                self.changes += 1;
                self.pass.iter_mut().for_each(|pass| pass.has_removed_rows = true);
                return true;
            }
            Ok(RemainingWork::Merges) => {
                self.changes += 1;
                if self.has_share_left() {
                    return true;
                }
                self.pass.iter_mut().for_each(|pass| pass.has_skipped_merges = true);
            }
            // Every round must fail on a broken segment, or a delete request would count as finished.
            Ok(RemainingWork::Nothing { .. }) if !self.broken.is_empty() => {}
            Ok(RemainingWork::Nothing { until }) => {
                let key = (self.tenant.clone(), partition);
                if examined.compacted.len() < MAX_EXAMINED || examined.compacted.contains_key(&key) {
                    examined.compacted.insert(key, CompactedDay { digest, until });
                }
            }
            Err(problem) => {
                if let Some(has_work) = self.avoid_slow_request(context, &problem) {
                    return has_work;
                }
                self.report(context, partition, &problem, now);
                if let Some(id) = problem.broken_segment()
                    && self.broken.insert(id)
                {
                    // Tries again without this segment.
                    return true;
                }
            }
        }
        self.days.remove(&partition);
        self.broken.clear();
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

    /// Loads the policy, and lists the days that the pass has not visited yet. Returns false if this round skips the tenant.
    async fn load(
        &mut self,
        context: &CompactContext,
        examined: &mut ExaminedDays,
        now: Timestamp,
    ) -> Result<bool, CompactError> {
        let pass = self.pass.take().or_else(|| examined.passes.remove(&self.tenant));
        let in_force = requests_in_force(context, &self.tenant).await?;
        let pending =
            in_force.iter().filter(|one| one.state != DeleteState::Finished && is_due(context, one, now));
        self.pending_deletes = pending.map(|request| request.created).collect();
        if context.lane == Lane::Main {
            if context.slow_tenants.has(&self.tenant) {
                return Ok(false);
            }
            if self.pending_deletes.len() > MAX_PENDING_IN_MAIN_LANE {
                self.move_to_slow_lane(context);
                return Ok(false);
            }
        }
        let only = pass.as_ref().map(|pass| pass.deletes.as_slice());
        let loaded = RemovalPolicy::load(context, &self.tenant, &in_force, only, now).await;
        if let Err(CompactError::SlowCompilation { limit }) = loaded {
            self.postpone_compilation(context, limit);
            return Ok(false);
        }
        let policy = loaded?;
        let pass = pass.unwrap_or_else(|| Pass {
            started: now,
            deletes: Vec::new(),
            day: None,
            has_removed_rows: false,
            has_failures: false,
            has_skipped_merges: false,
        });
        self.days = list_days(context, &self.tenant, &policy).await?;
        self.days.retain(|day, _| Some(*day) >= pass.day);
        // A request that this policy lacks must not return in this pass, because it would miss some days.
        self.pass = Some(Pass { deletes: policy.deletes.iter().map(|delete| delete.id).collect(), ..pass });
        self.policy = Some(Arc::new(policy));
        Ok(true)
    }

    fn report(
        &mut self,
        context: &CompactContext,
        partition: Partition,
        problem: &CompactError,
        now: Timestamp,
    ) {
        self.failures += 1;
        context.metrics.failures.with([problem.kind().name()]).inc();
        error!(tenant = %self.tenant, %partition, error = %problem, "compaction failed");
        context.status.add_failure(now, &self.tenant, Some(partition), problem);
    }

    /// Merges or rewrites segments. Returns false if a rewrite would change nothing.
    async fn rewrite(
        &mut self,
        context: &CompactContext,
        partition: Partition,
        entries: &[SegmentEntry],
        policy: &RemovalPolicy,
    ) -> Result<bool, CompactError> {
        let outcome = replace(context, &self.tenant, partition, entries, policy).await?;
        if outcome == Outcome::Cancelled {
            self.policy = None;
        }
        Ok(outcome != Outcome::Unchanged)
    }

    async fn work_on(
        &mut self,
        context: &CompactContext,
        partition: Partition,
        policy: &RemovalPolicy,
        clean: &mut CleanSegments,
    ) -> Result<RemainingWork, CompactError> {
        let view = context.catalog.view(&self.tenant, partition, Duration::ZERO).await?;
        let sets = view.sets();
        context.old_segments.count(&self.tenant, partition, sets);
        if self.expire(context, partition, sets, policy).await? {
            return Ok(RemainingWork::Removals);
        }
        if let Some(remaining) = self.erase(context, partition, sets, policy, clean).await? {
            return Ok(remaining);
        }
        if self.pass.as_mut().is_some_and(|pass| std::mem::take(&mut pass.has_removed_rows)) {
            fold_stale_labels(context, &self.tenant, partition).await?;
        }
        if let Some(entries) = next_merge(partition, sets, &self.broken, policy.now) {
            // Another merge may have been faster. Then the catalog looks different now.
            self.rewrite(context, partition, &entries, policy).await?;
            return Ok(RemainingWork::Merges);
        }
        let expiries = policy
            .retention
            .iter()
            .flat_map(|retention| sets.live().filter_map(|entry| next_expiry(entry, retention, policy.now)));
        Ok(RemainingWork::Nothing { until: expiries.chain(next_phase(partition, policy.now)).min() })
    }

    /// Removes expired segments, or rewrites one with expired streams. Returns false if there was nothing to do.
    async fn expire(
        &mut self,
        context: &CompactContext,
        partition: Partition,
        sets: &CatalogSets,
        policy: &RemovalPolicy,
    ) -> Result<bool, CompactError> {
        let Some(retention) = &policy.retention else { return Ok(false) };
        let (mut all, mut partly) = (Vec::new(), None::<SegmentEntry>);
        for entry in sets.live().filter(|entry| !self.broken.contains(&entry.id)) {
            let found = match expired(entry, retention, policy.now) {
                Some(found) => found,
                None => {
                    let opened = context.segments.open(&self.tenant, entry).await;
                    let segment = opened.map_err(|error| CompactError::Segment(entry.id, error))?;
                    let (id, retention, now) = (entry.id, Arc::clone(retention), policy.now);
                    let found = context.lane.compute(&context.env, Vec::new(), 0, move |_| {
                        expired_streams(&segment, &retention, now)
                            .map_err(|error| MergeError::Read(id, error.into()))
                    });
                    found.await?
                }
            };
            match found {
                ExpiredPart::All => all.push(entry.clone()),
                ExpiredPart::SomeStreams => partly = Some(entry.clone()),
                ExpiredPart::Nothing => {}
            }
        }
        if !all.is_empty() {
            remove(context, &self.tenant, partition, &all).await?;
            let rows: u64 = all.iter().map(|entry| entry.rows).sum();
            context.metrics.count_removed("expired", &all);
            info!(tenant = %self.tenant, %partition, segments = all.len(), rows, "removed expired segments");
            return Ok(true);
        }
        let Some(entry) = partly else { return Ok(false) };
        self.rewrite(context, partition, &[entry], policy).await
    }

    /// Rewrites one segment with deleted rows. `None` if there is none.
    async fn erase(
        &mut self,
        context: &CompactContext,
        partition: Partition,
        sets: &CatalogSets,
        policy: &RemovalPolicy,
        clean: &mut CleanSegments,
    ) -> Result<Option<RemainingWork>, CompactError> {
        let begun = context.env.clock.monotonic();
        for entry in sets.live() {
            let key = (entry.id, policy.deletes.first().map(|delete| delete.id));
            let is_known = self.broken.contains(&entry.id) || clean.get(&key) == Some(&policy.digest);
            if is_known || policy.open_deletes(std::slice::from_ref(entry)).is_empty() {
                continue;
            }
            if may_have_deleted_rows(context, &self.tenant, entry, policy).await?
                && self.rewrite(context, partition, std::slice::from_ref(entry), policy).await?
            {
                return Ok(Some(RemainingWork::Removals));
            }
            if clean.len() >= MAX_EXAMINED {
                clean.clear();
            }
            clean.insert(key, policy.digest);
            if context.env.clock.monotonic().since(begun) > MAX_SEARCH_TIME {
                return Ok(Some(RemainingWork::Search));
            }
        }
        Ok(None)
    }
}

/// Lists the days of a tenant, each with its digest.
async fn list_days(
    context: &CompactContext,
    tenant: &TenantId,
    policy: &RemovalPolicy,
) -> Result<BTreeMap<Partition, u64>, ObjectError> {
    match list_tenant(&context.store, tenant).await {
        Ok(found) => {
            Ok(found.partitions.iter().map(|(day, listing)| (*day, digest(listing, policy))).collect())
        }
        Err(ObjectError::TooMany { .. }) => {
            let mut days = BTreeMap::new();
            for day in partitions_of(&context.store, tenant).await? {
                days.insert(day, digest(&list_partition(&context.store, tenant, day).await?, policy));
            }
            Ok(days)
        }
        Err(error) => Err(error),
    }
}

/// Hashes the names of all objects and the policy. A collision only delays work until the next change.
fn digest(listing: &PartitionListing, policy: &RemovalPolicy) -> u64 {
    let mut hasher = DefaultHasher::new();
    policy.digest.hash(&mut hasher);
    for name in listing.facts.keys() {
        name.hash(&mut hasher);
    }
    hasher.finish()
}
