//! One step of work on a day: removes what has expired, rewrites a segment, or merges some.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use larch_merge::MergeError;
use larch_proto::{Partition, SegmentEntry};
use larch_store::CatalogSets;
use larch_types::{DeleteRequestId, SegmentId, TenantId, Timestamp};
use parking_lot::Mutex;
use tracing::info;

use super::erase::may_have_deleted_rows;
use super::expiry::{ExpiredPart, expired, expired_streams, next_expiry};
use super::ownership::Duties;
use super::plan::{has_ended, next_merges, next_phase};
use super::policy::RemovalPolicy;
use super::run::{Outcome, remove, replace};
use super::stale_labels::fold_stale_labels;
use super::{CompactContext, CompactError};

/// A step ends after this time, even if it has found no segment with deleted rows yet.
const MAX_SEARCH_TIME: Duration = Duration::from_secs(1);

/// A day that has ended gets a snapshot above this number of facts. A cold query otherwise reads each: 31 a day in the
/// benchmark with 10 GB, which were three quarters of its requests.
const MAX_FACTS_OF_ENDED_DAY: usize = 8;

/// Maximum number of remembered days and segments, about a hundred bytes each. Others are examined in every round.
pub(super) const MAX_EXAMINED: usize = 500_000;

/// Segments without deleted rows, with the digest of the policy. The first request of the policy tells the groups of the slow
/// lane apart.
pub(super) type CleanSegments = Mutex<HashMap<(SegmentId, Option<DeleteRequestId>), u64>>;

/// The inputs of a step.
pub(super) struct DayStep<'a> {
    pub(super) context: &'a CompactContext,
    pub(super) tenant: &'a TenantId,
    pub(super) partition: Partition,
    pub(super) duties: Duties,
    pub(super) policy: &'a RemovalPolicy,
    pub(super) clean: &'a CleanSegments,
    /// Unreadable segments, which the step leaves alone.
    pub(super) broken: &'a BTreeSet<SegmentId>,
    /// Whether earlier steps have removed rows, whose labels may still be in the catalog.
    pub(super) has_removed_rows: bool,
    /// Maximum number of parallel merges.
    pub(super) slots: usize,
}

/// The remaining work of a day.
pub(super) enum RemainingWork {
    /// Expired or deleted rows were removed, and there may be more.
    Removals,
    /// Segments were searched for deleted rows without a find, and others remain.
    Search,
    /// Segments were merged, so this compactor has no rows to remove.
    Merges,
    Nothing {
        until: Option<Timestamp>,
    },
}

impl DayStep<'_> {
    /// # Cancel safety
    /// Dropping the future is as safe as a crash, and stops its merges.
    pub(super) async fn run(self) -> Result<RemainingWork, CompactError> {
        let Self { context, tenant, partition, duties, policy, .. } = self;
        let view = context.catalog.view(tenant, partition, Duration::ZERO).await?;
        let sets = view.sets();
        if duties.owns_day && self.expire(sets).await? {
            return Ok(RemainingWork::Removals);
        }
        if duties.owns_tenant
            && let Some(remaining) = self.erase(sets).await?
        {
            return Ok(remaining);
        }
        if self.has_removed_rows {
            fold_stale_labels(context, tenant, partition).await?;
        }
        if !duties.owns_day {
            return Ok(RemainingWork::Nothing { until: None });
        }
        if self.merge(sets).await? {
            return Ok(RemainingWork::Merges);
        }
        if has_ended(partition, policy.now) && sets.live().next().is_some() {
            context.catalog.fold_above(tenant, partition, MAX_FACTS_OF_ENDED_DAY).await?;
        }
        let expiries = policy
            .retention
            .iter()
            .flat_map(|retention| sets.live().filter_map(|entry| next_expiry(entry, retention, policy.now)));
        Ok(RemainingWork::Nothing { until: expiries.chain(next_phase(partition, policy.now)).min() })
    }

    /// Removes expired segments, or rewrites one with expired streams. Returns false if there was nothing to do.
    async fn expire(&self, sets: &CatalogSets) -> Result<bool, CompactError> {
        let Self { context, tenant, partition, policy, .. } = *self;
        let Some(retention) = &policy.retention else { return Ok(false) };
        let mut all = Vec::new();
        let mut partly = None::<SegmentEntry>;
        for entry in sets.live().filter(|entry| !self.broken.contains(&entry.id)) {
            let found = match expired(entry, retention, policy.now) {
                Some(found) => found,
                None => {
                    let opened = context.segments.open(tenant, entry).await;
                    let segment = opened.map_err(|error| CompactError::Segment(entry.id, error))?;
                    let id = entry.id;
                    let retention = Arc::clone(retention);
                    let now = policy.now;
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
            remove(context, tenant, partition, &all).await?;
            let rows: u64 = all.iter().map(|entry| entry.rows).sum();
            context.metrics.count_removed("expired", &all);
            info!(%tenant, %partition, segments = all.len(), rows, "removed expired segments");
            return Ok(true);
        }
        let Some(entry) = partly else { return Ok(false) };
        self.rewrite(&[entry]).await
    }

    /// Rewrites one segment with deleted rows. `None` if there is none.
    async fn erase(&self, sets: &CatalogSets) -> Result<Option<RemainingWork>, CompactError> {
        let Self { context, tenant, policy, .. } = *self;
        let begun = context.env.clock.monotonic();
        for entry in sets.live() {
            let key = (entry.id, policy.deletes.first().map(|delete| delete.id));
            let is_clean = self.clean.lock().get(&key) == Some(&policy.digest);
            let is_known = is_clean || self.broken.contains(&entry.id);
            if is_known || policy.open_deletes(std::slice::from_ref(entry)).is_empty() {
                continue;
            }
            if may_have_deleted_rows(context, tenant, entry, policy).await?
                && self.rewrite(std::slice::from_ref(entry)).await?
            {
                return Ok(Some(RemainingWork::Removals));
            }
            self.remember_clean(key);
            if context.env.clock.monotonic().since(begun) > MAX_SEARCH_TIME {
                return Ok(Some(RemainingWork::Search));
            }
        }
        Ok(None)
    }

    fn remember_clean(&self, key: (SegmentId, Option<DeleteRequestId>)) {
        let mut clean = self.clean.lock();
        if clean.len() >= MAX_EXAMINED {
            clean.clear();
        }
        clean.insert(key, self.policy.digest);
    }

    /// Runs one merge in each slot. Returns false if none is worthwhile.
    async fn merge(&self, sets: &CatalogSets) -> Result<bool, CompactError> {
        let groups = next_merges(self.partition, sets, self.broken, self.policy.now, self.slots);
        let mut merges = Vec::new();
        for group in &groups {
            merges.push(self.rewrite(group));
        }
        // A failed merge does not interrupt the others.
        for result in join_all(merges).await {
            result?;
        }
        Ok(!groups.is_empty())
    }

    /// Merges or rewrites segments. Returns false if a rewrite would change nothing.
    async fn rewrite(&self, entries: &[SegmentEntry]) -> Result<bool, CompactError> {
        let outcome = replace(self.context, self.tenant, self.partition, entries, self.policy).await?;
        Ok(outcome != Outcome::Unchanged)
    }
}
