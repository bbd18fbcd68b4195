//! Rewrites the segments of older formats, in the pauses between rounds of compaction.
//!
//! A round reads the catalog of each day that has changed, and counts its old segments on the way. So a store without
//! such segments causes no request here.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use larch_proto::{Partition, SegmentEntry};
use larch_runtime::{Job, Next};
use larch_segment::FormatVersion;
use larch_store::CatalogSets;
use larch_telemetry::{Gauge, Registry, Spec};
use larch_types::{Monotonic, SegmentId, TenantId, Timestamp};
use parking_lot::Mutex;
use tracing::warn;

use super::job::CompactJob;
use super::policy::RemovalPolicy;
use super::run::replace;
use super::{CompactContext, CompactError};

/// As many days as rounds remember. Rounds examine the others each time, so these are counted once there is room.
const MAX_DAYS: usize = 500_000;

const OLD_SEGMENTS: Spec<0> = Spec {
    name: "larch_compactor_old_segments",
    help: "Segments of an older format that this compactor has found and that are not rewritten yet.",
    labels: [],
};

/// The number of old segments of each day that has some. Clones share them.
#[derive(Clone)]
pub(crate) struct OldSegments {
    days: Arc<Mutex<BTreeMap<(Partition, TenantId), i64>>>,
    total: Gauge,
}

/// The job of the main lane: a round of compaction, and then rewrites until the next one is due.
pub(crate) struct UpgradingJob {
    context: CompactContext,
    compact: CompactJob,
    /// Time between two rounds.
    interval: Duration,
    /// `None` during a round.
    pause: Option<Pause>,
}

/// The rewrites between two rounds.
struct Pause {
    end: Monotonic,
    /// The newest day is last and goes first: it gets the most queries, and expires last.
    days: Vec<(Partition, TenantId)>,
    /// Unreadable segments. They must not stop the others.
    broken: BTreeSet<SegmentId>,
}

impl OldSegments {
    pub(crate) fn new(registry: &Registry) -> Self {
        Self { days: Arc::default(), total: registry.gauge(OLD_SEGMENTS).with([]) }
    }

    pub(super) fn count(&self, tenant: &TenantId, partition: Partition, sets: &CatalogSets) {
        let found = i64::try_from(sets.live().filter(|entry| is_old(entry)).count()).unwrap_or(i64::MAX);
        let key = (partition, tenant.clone());
        let mut days = self.days.lock();
        self.total.add(-days.remove(&key).unwrap_or(0));
        if found > 0 && days.len() < MAX_DAYS {
            days.insert(key, found);
            self.total.add(found);
        }
    }

    fn days(&self) -> Vec<(Partition, TenantId)> {
        self.days.lock().keys().cloned().collect()
    }
}

impl UpgradingJob {
    pub(crate) fn new(context: CompactContext, interval: Duration) -> Self {
        Self { compact: CompactJob::new(context.clone()), context, interval, pause: None }
    }
}

impl Job for UpgradingJob {
    const NAME: &'static str = <CompactJob as Job>::NAME;

    async fn run_once(&mut self, now: Timestamp) -> Next {
        let context = &self.context;
        let Some(mut pause) = self.pause.take() else {
            let next = self.compact.run_once(now).await;
            if next != Next::Wait || context.write_version.get() < FormatVersion::NEWEST {
                return next;
            }
            let end = context.env.clock.monotonic().plus(self.interval);
            self.pause = Some(Pause { end, days: context.old_segments.days(), broken: BTreeSet::new() });
            return Next::Again;
        };
        let Some((partition, tenant)) = pause.days.pop() else { return Next::Wait };
        let has_more = match rewrite_one(context, &tenant, partition, &pause.broken).await {
            Ok(has_rewritten) => has_rewritten,
            Err(error) => {
                context.metrics.failures.with([error.kind().name()]).inc();
                warn!(%tenant, %partition, %error, "cannot rewrite a segment of an older format");
                error.broken_segment().is_some_and(|id| pause.broken.insert(id))
            }
        };
        if has_more {
            pause.days.push((partition, tenant));
        }
        if context.env.clock.monotonic() < pause.end {
            self.pause = Some(pause);
        }
        Next::Again
    }
}

/// Returns false if the day has no old segment that this compactor should rewrite now.
async fn rewrite_one(
    context: &CompactContext,
    tenant: &TenantId,
    partition: Partition,
    broken: &BTreeSet<SegmentId>,
) -> Result<bool, CompactError> {
    let view = context.catalog.view(tenant, partition, Duration::ZERO).await?;
    context.old_segments.count(tenant, partition, view.sets());
    // The slow lane may be rewriting the same segments.
    if !context.owns(tenant) || context.slow_tenants.has(tenant) {
        return Ok(false);
    }
    let found = view.segments().find(|entry| is_old(entry) && !broken.contains(&entry.id)).cloned();
    let Some(entry) = found else { return Ok(false) };
    // Keeps all rows. Rounds remove the expired and deleted ones.
    replace(context, tenant, partition, &[entry], &RemovalPolicy::default()).await?;
    Ok(true)
}

fn is_old(entry: &SegmentEntry) -> bool {
    entry.format_version < FormatVersion::NEWEST.number()
}
