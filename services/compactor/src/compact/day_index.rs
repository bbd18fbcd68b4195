//! The job that keeps day indexes up to date. It has its own rounds, because one index can take many minutes.

use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;

use larch_proto::{Partition, SegmentEntry};
use larch_runtime::{Job, Next};
use larch_store::{
    DayIndexChange, DayIndexError, MAX_UNINDEXED_SEGMENTS, ObjectError, list_tenant, partitions_of,
    update_day_index,
};
use larch_types::{TenantId, Timestamp};
use tracing::{info, warn};

use super::CompactContext;
use super::plan::OPEN_AFTER_END;

pub(crate) struct DayIndexJob {
    context: CompactContext,
}

impl DayIndexJob {
    pub(crate) fn new(context: CompactContext) -> Self {
        Self { context }
    }

    /// The days that have an index or may need one, oldest first. Open days change too often.
    async fn days(&self, tenant: &TenantId, now: Timestamp) -> Result<Vec<Partition>, ObjectError> {
        let store = &self.context.store;
        let mut days: BTreeSet<Partition> = BTreeSet::new();
        match list_tenant(store, tenant).await {
            Ok(listing) => {
                days.extend(listing.indexed_days);
                for (day, objects) in listing.partitions {
                    if objects.segments.len() > MAX_UNINDEXED_SEGMENTS {
                        days.insert(day);
                    }
                }
            }
            Err(ObjectError::TooMany { .. }) => days.extend(partitions_of(store, tenant).await?),
            Err(error) => return Err(error),
        }
        let first_open = now.minus(OPEN_AFTER_END).day();
        days.retain(|partition| matches!(partition, Partition::Day(day) if *day < first_open));
        Ok(days.into_iter().collect())
    }

    async fn update(&self, tenant: &TenantId, day: Partition) -> Result<(), DayIndexError> {
        let view = self.context.catalog.view(tenant, day, Duration::ZERO).await?;
        let live: Vec<SegmentEntry> = view.segments().cloned().collect();
        let result = match update_day_index(&self.context.segments, tenant, day, &live).await? {
            DayIndexChange::Nothing => return Ok(()),
            DayIndexChange::Built => "built",
            DayIndexChange::Removed => "removed",
        };
        self.context.metrics.day_indexes.with([result]).inc();
        info!(%tenant, %day, segments = live.len(), result, "updated the day index");
        Ok(())
    }

    fn count_failure(&self) {
        self.context.metrics.day_indexes.with(["failed"]).inc();
    }
}

impl Job for DayIndexJob {
    const NAME: &'static str = "index days";

    /// Tenants take turns, with one day each, newest first.
    async fn run_once(&mut self, now: Timestamp) -> Next {
        let tenants = self.context.catalog.tenants().await.unwrap_or_else(|error| {
            self.count_failure();
            warn!(%error, "cannot list the tenants for day indexes");
            Vec::new()
        });
        let mut waiting = VecDeque::new();
        for tenant in tenants {
            if !self.context.owns(&tenant) {
                continue;
            }
            match self.days(&tenant, now).await {
                Ok(days) => waiting.push_back((tenant, days)),
                Err(error) => {
                    self.count_failure();
                    warn!(%tenant, %error, "cannot list the days for day indexes");
                }
            }
        }
        while let Some((tenant, mut days)) = waiting.pop_front() {
            let Some(day) = days.pop() else { continue };
            if let Err(error) = self.update(&tenant, day).await {
                self.count_failure();
                warn!(%tenant, %day, %error, "cannot update the day index");
            }
            waiting.push_back((tenant, days));
        }
        Next::Wait
    }
}
