//! Decides when a delete request is processed. `docs/retention.md` explains why these steps suffice:
//!
//! 1. All ingesters confirm that their disks have nothing from before the request: it is *uploaded*.
//! 2. A pass over all days that starts later leaves no matching row in a live segment: it is *erased*.
//! 3. Disk caches drop the segments that were removed until then.
//! 4. The sweeper deletes these segments, orphans, and the facts with their labels.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use larch_engine::request_id;
use larch_proto::{Partition, SegmentEntry};
use larch_store::{
    DeleteReport, DeleteRequest, DeleteState, DeleteStep, FactKind, FactName, Folder, Input, Key,
    MAX_UNUSED_CACHE_AGE, RemovedRows, list_partition, partitions_of,
};
use larch_types::{DeleteRequestId, FactId, SegmentId, Span, TenantId, Timestamp};
use tracing::info;
use xxhash_rust::xxh3::xxh3_128;

use super::ingester_disks::IngesterDisks;
use super::stale_labels::{find_stale_fact, fold_stale_labels};
use super::{CompactContext, CompactError};

/// Covers listings that lag by 20 minutes, views that are 5 minutes old, clocks that differ by 5 minutes, and queries.
const PROPAGATION_TIME: Span = Span::from_hours(1);

/// An awaited object may never be deleted: a repair can announce an orphan. A whole check lists all days of the request,
/// so it runs only a few times in the two days that an orphan lives.
const RECHECK_OBJECT: Span = Span::from_hours(6);

/// Waits of requests that were cancelled, or that another compactor has finished, are dropped with all others at this
/// number.
const MAX_WAITS: usize = 100_000;

#[derive(Debug, Default)]
pub(super) struct Finisher {
    disks: IngesterDisks,
    waits: BTreeMap<DeleteRequestId, Wait>,
}

/// The reason for which a request is not processed yet.
#[derive(Debug)]
enum Wait {
    Ingester(String),
    Pass,
    Caches {
        until: Timestamp,
    },
    Object {
        key: Key,
        /// Time of the next whole check.
        until: Timestamp,
    },
    /// A damaged fact that `larchctl` has set aside.
    Operator {
        object: String,
    },
}

enum Progress {
    Waiting(Wait),
    Done(Vec<RemovedRows>),
}

impl Finisher {
    /// Advances the requests, and writes the reports of finished ones. A pass that began at `examined` must have applied
    /// them to all days of the tenant, without failures.
    pub(super) async fn advance(
        &mut self,
        context: &CompactContext,
        tenant: &TenantId,
        requests: &[DeleteRequest],
        examined: Timestamp,
        now: Timestamp,
    ) -> Result<(), CompactError> {
        for request in requests.iter().filter(|request| request.state != DeleteState::Finished) {
            if self.is_still_waiting(context, request.id, now).await?
                || context.deletes.report(tenant, request.id).await?.is_some()
            {
                continue;
            }
            match self.check(context, tenant, request, examined, now).await? {
                Progress::Waiting(wait) => self.remember(tenant, request.id, wait),
                Progress::Done(removed) => {
                    self.waits.remove(&request.id);
                    write_report(context, tenant, request, &removed, now).await?;
                }
            }
        }
        Ok(())
    }

    /// Spares the requests of a whole check during waits that take days.
    async fn is_still_waiting(
        &self,
        context: &CompactContext,
        id: DeleteRequestId,
        now: Timestamp,
    ) -> Result<bool, CompactError> {
        match self.waits.get(&id) {
            Some(Wait::Caches { until }) => Ok(now < *until),
            Some(Wait::Object { until, .. }) if now >= *until => Ok(false),
            Some(Wait::Object { key, .. }) => Ok(context.store.find(key).await?.is_some()),
            Some(Wait::Ingester(_) | Wait::Pass | Wait::Operator { .. }) | None => Ok(false),
        }
    }

    async fn check(
        &mut self,
        context: &CompactContext,
        tenant: &TenantId,
        request: &DeleteRequest,
        examined: Timestamp,
        now: Timestamp,
    ) -> Result<Progress, CompactError> {
        let deletes = &context.deletes;
        let id = request.id;
        let stored = deletes.reached(tenant, id, DeleteStep::Stored).await?.unwrap_or(now);
        // Also after step 1: an ingester that had left the ring may be back with its old disk.
        if let Err(reason) = self.disks.confirm(context, stored.plus(PROPAGATION_TIME), now).await {
            return Ok(Progress::Waiting(Wait::Ingester(reason)));
        }
        let Some(uploaded) = deletes.reached(tenant, id, DeleteStep::Uploaded).await? else {
            deletes.mark_uploaded(tenant, id).await?;
            return Ok(Progress::Waiting(Wait::Pass));
        };
        let Some(erased) = deletes.reached(tenant, id, DeleteStep::Erased).await? else {
            if examined >= uploaded.plus(PROPAGATION_TIME) {
                deletes.mark_erased(tenant, id).await?;
            }
            return Ok(Progress::Waiting(Wait::Pass));
        };
        let removed = deletes.removed(tenant, id).await?;
        // Rows that arrive late cause further rewrites.
        let last_use =
            removed.iter().map(|rewrite| rewrite.time).fold(erased, Timestamp::max).plus(PROPAGATION_TIME);
        let until = last_use.plus(MAX_UNUSED_CACHE_AGE.into());
        if now < until {
            return Ok(Progress::Waiting(Wait::Caches { until }));
        }
        let mut first = None;
        for partition in partitions_of(&context.store, tenant).await? {
            if !matches!(partition, Partition::Day(day) if day.next().start() <= request.start || day.start() >= request.end)
            {
                // Goes on after a find, so that the snapshots of all days age at the same time.
                first = first.or(find_leftover(context, tenant, partition, request, last_use).await?);
            }
        }
        Ok(first.map_or(Progress::Done(removed), Progress::Waiting))
    }

    fn remember(&mut self, tenant: &TenantId, id: DeleteRequestId, wait: Wait) {
        let waits_for = wait.describe();
        if self.waits.get(&id).is_none_or(|known| known.describe() != waits_for) {
            info!(user = %tenant, delete_request_id = request_id(id), waits_for, "delete request is not processed yet");
        }
        if self.waits.len() >= MAX_WAITS {
            self.waits.clear();
        }
        self.waits.insert(id, wait);
    }
}

impl Wait {
    fn describe(&self) -> String {
        match self {
            Self::Ingester(reason) => reason.clone(),
            Self::Pass => "another pass over the segments".to_owned(),
            Self::Caches { until } => format!("disk caches to drop the old segments, until {until}"),
            Self::Object { key, .. } => format!("the deletion of {key}"),
            Self::Operator { object } => format!("an operator to delete the damaged object {object}"),
        }
    }
}

/// Finds an object that was not live any more, or not yet, at the time `before`. Inputs of earlier merges, expired segments
/// and orphans can contain deleted rows, too.
async fn find_leftover(
    context: &CompactContext,
    tenant: &TenantId,
    partition: Partition,
    request: &DeleteRequest,
    before: Timestamp,
) -> Result<Option<Wait>, CompactError> {
    let found = list_partition(&context.store, tenant, partition).await?;
    let view = context.catalog.view(tenant, partition, Duration::ZERO).await?;
    let sets = view.sets();
    let wait_for = |key| Wait::Object { key, until: context.env.clock.now().plus(RECHECK_OBJECT) };
    // Ids begin with their time.
    let first_later_swap = FactId::new(u64::try_from(before.millis()).unwrap_or(0), 0);
    let inputs: Vec<Input> =
        sets.removals().range(..first_later_swap).flat_map(|(_, swap)| swap.inputs.iter().copied()).collect();

    let removed: BTreeSet<SegmentId> = inputs.iter().map(|input| input.id).collect();
    let is_wanted = |entry: &SegmentEntry| {
        removed.contains(&entry.id) && entry.first < request.end && request.start <= entry.last
    };
    let names = found.facts.keys().copied().collect();
    if let Some(name) = find_stale_fact(context, tenant, partition, sets, names, is_wanted).await? {
        fold_stale_labels(context, tenant, partition).await?;
        return Ok(Some(wait_for(Key::fact(tenant, partition, name))));
    }
    for id in inputs.iter().filter_map(|input| input.embedded_in) {
        let name = FactName { kind: FactKind::Add, id };
        if found.facts.contains_key(&name) {
            return Ok(Some(wait_for(Key::fact(tenant, partition, name))));
        }
    }
    for (id, info) in &found.segments {
        let is_orphan = info.modified < before && sets.live_entry(*id).is_none() && !sets.is_removed(*id);
        if is_orphan || removed.contains(id) {
            return Ok(Some(wait_for(Key::segment(tenant, partition, *id))));
        }
    }
    // `bad-` sorts after all adds and before all other facts.
    let folder = Folder::facts(tenant, partition);
    let listing = context.store.list(&folder, Some("b"), 1).await?;
    let damaged = listing.objects.iter().find(|object| object.name.starts_with("bad-"));
    Ok(damaged.map(|object| Wait::Operator { object: format!("{} in {folder}", object.name) }))
}

async fn write_report(
    context: &CompactContext,
    tenant: &TenantId,
    request: &DeleteRequest,
    removed: &[RemovedRows],
    now: Timestamp,
) -> Result<(), CompactError> {
    let (segments_rewritten, rows_removed) = totals(removed);
    let report = DeleteReport {
        segments_rewritten,
        rows_removed,
        finished: now,
        checksum: checksum(request, removed),
    };
    context.deletes.finish(tenant, request.id, &report).await?;
    context.metrics.processed_deletes.with([tenant.as_str()]).inc();
    let id = request_id(request.id);
    info!(user = %tenant, delete_request_id = id, ?report, "delete request for user marked as processed");
    Ok(())
}

/// Numbers of rewritten segments and of removed rows. A rewrite that was repeated after a crash counts once.
fn totals(removed: &[RemovedRows]) -> (u64, u64) {
    let mut segments = BTreeSet::new();
    let mut rows = 0;
    for rewrite in removed {
        let known = segments.len();
        segments.extend(&rewrite.replaced);
        if segments.len() > known {
            rows += rewrite.rows;
        }
    }
    (segments.len() as u64, rows)
}

/// Covers the request and the effect of each rewrite, so that changes to them are noticed.
fn checksum(request: &DeleteRequest, removed: &[RemovedRows]) -> String {
    let DeleteRequest { id, query, start, end, created, .. } = request;
    let mut text = format!("{id}\n{query}\n{start}\n{end}\n{created}\n");
    for RemovedRows { rows, replaced, time } in removed {
        text.push_str(&format!("{rows}\n{replaced:?}\n{time}\n"));
    }
    format!("{:032x}", xxh3_128(text.as_bytes()))
}
