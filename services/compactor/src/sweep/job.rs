//! The sweep job. Each run handles one tenant, or some days of it.

use std::collections::VecDeque;

use larch_proto::Partition;
use larch_runtime::{Env, Job, Next};
use larch_store::{
    ObjectError, PartitionListing, TenantListing, list_partition, list_pins, list_tenant, partitions_of,
    sort_pins, unpin,
};
use larch_types::{TenantId, Timestamp};
use tracing::{info, warn};

use super::clock::clear_probes;
use super::orphans::lacks_catalog;
use super::{
    DeletedObjects, StoreClock, SweepContext, SweepError, SweepHistory, read_store_clock, sweep_partition,
};
use crate::metrics::SweepMetrics;

/// After this many days with work, the other tenants get their turn. The next turn lists the tenant again, because a pin may
/// be new.
const DAYS_PER_TURN: usize = 100;

pub(crate) struct SweepJob {
    context: SweepContext,
    env: Env,
    metrics: SweepMetrics,
    history: SweepHistory,
    round: Option<Round>,
}

/// One round over all tenants.
struct Round {
    clock: StoreClock,
    tenants: VecDeque<WaitingTenant>,
    deleted: DeletedObjects,
    failures: u64,
    /// Days whose catalog may be lost.
    unannounced: u64,
}

/// A tenant that has not had its last turn in this round.
struct WaitingTenant {
    tenant: TenantId,
    /// Earlier days are done.
    day: Option<Partition>,
    keep_orphans: bool,
}

impl SweepJob {
    pub(crate) fn new(context: SweepContext, env: Env, metrics: SweepMetrics) -> Self {
        Self { context, env, metrics, history: SweepHistory::default(), round: None }
    }

    async fn begin(&mut self) -> Result<Option<Round>, SweepError> {
        let tenants = self.context.catalog.tenants().await?;
        self.history.remove_stale(self.env.clock.monotonic());
        let Some(first) = tenants.first() else { return Ok(None) };
        let clock = read_store_clock(&self.context.store, &self.env, first).await?;
        let tenants = tenants
            .into_iter()
            .map(|tenant| WaitingTenant { tenant, day: None, keep_orphans: false })
            .collect();
        Ok(Some(Round { clock, tenants, deleted: DeletedObjects::default(), failures: 0, unannounced: 0 }))
    }

    /// Lists the partitions of a tenant, or none if a pin protects them. Includes the objects of each partition if all of
    /// them fit into memory. Deletes expired pins.
    async fn partitions(
        &self,
        tenant: &TenantId,
        clock: StoreClock,
    ) -> Result<Vec<(Partition, Option<PartitionListing>)>, SweepError> {
        let store = &self.context.store;
        let (pins, partitions) = match list_tenant(store, tenant).await {
            Ok(TenantListing { partitions, pins, probes, .. }) => {
                let now = clock.now(&*self.env.clock);
                self.metrics.swept.with(["probe"]).add(clear_probes(store, tenant, &probes, now).await?);
                (
                    pins,
                    partitions.into_iter().map(|(partition, listing)| (partition, Some(listing))).collect(),
                )
            }
            Err(ObjectError::TooMany { .. }) => {
                let partitions = partitions_of(store, tenant).await?;
                let each = partitions.into_iter().map(|partition| (partition, None)).collect();
                (list_pins(store, tenant).await?, each)
            }
            Err(error) => return Err(error.into()),
        };
        let (active, ended) = sort_pins(&pins, clock.now(&*self.env.clock));
        for name in ended {
            unpin(store, tenant, &name).await?;
            self.metrics.swept.with(["pin"]).inc();
        }
        Ok(if active.is_empty() { partitions } else { Vec::new() })
    }

    async fn step(&mut self, round: &mut Round) -> Result<bool, SweepError> {
        let Some(WaitingTenant { tenant, day, mut keep_orphans }) = round.tenants.pop_front() else {
            return Ok(false);
        };
        self.metrics.tenants.add(u64::from(day.is_none()));
        let mut partitions = self.partitions(&tenant, round.clock).await?;
        let now = round.clock.now(&*self.env.clock);
        // If the catalog of one day is lost, parts of other days may be lost too.
        let lacks = |listing: &Option<PartitionListing>| {
            listing.as_ref().is_some_and(|listing| lacks_catalog(listing, now))
        };
        keep_orphans |= partitions.iter().any(|(_, listing)| lacks(listing));
        partitions.retain(|(partition, _)| Some(*partition) >= day);
        partitions.sort_by_key(|(partition, _)| *partition);
        let mut swept_days = 0;
        for (partition, listed) in partitions {
            if swept_days == DAYS_PER_TURN {
                round.tenants.push_back(WaitingTenant { tenant, day: Some(partition), keep_orphans });
                break;
            }
            let at = self.env.clock.monotonic();
            let listing = match listed {
                Some(listing) => listing,
                None => list_partition(&self.context.store, &tenant, partition).await?,
            };
            keep_orphans |= lacks_catalog(&listing, now);
            if !self.history.is_due(&tenant, partition, &listing, at) {
                continue;
            }
            self.metrics.partitions.inc();
            swept_days += 1;
            let now = round.clock.now(&*self.env.clock);
            let swept = sweep_partition(&self.context, &tenant, partition, &listing, now, keep_orphans).await;
            let pass = match swept {
                Ok(pass) => pass,
                Err(error) => {
                    // Continue with the other partitions.
                    round.failures += 1;
                    round.unannounced += u64::from(matches!(error, SweepError::Unannounced { .. }));
                    self.report(&error);
                    continue;
                }
            };
            self.history.record(&tenant, partition, &listing, pass.is_pending, at);
            self.count(round, pass.deleted);
        }
        Ok(true)
    }

    fn count(&self, round: &mut Round, deleted: DeletedObjects) {
        for (kind, objects) in
            [("orphan", deleted.orphans), ("input", deleted.inputs), ("fact", deleted.facts)]
        {
            self.metrics.swept.with([kind]).add(objects);
        }
        round.deleted.orphans += deleted.orphans;
        round.deleted.inputs += deleted.inputs;
        round.deleted.facts += deleted.facts;
    }

    fn report(&self, error: &SweepError) {
        self.metrics.failures.with([error.reason()]).inc();
        warn!(%error, "sweep failed");
    }
}

impl Job for SweepJob {
    const NAME: &'static str = "sweep";

    async fn run_once(&mut self, _: Timestamp) -> Next {
        let mut round = match self.round.take() {
            Some(round) => round,
            None => match self.begin().await {
                Ok(Some(round)) => round,
                Ok(None) => return Next::Wait,
                Err(error) => {
                    self.report(&error);
                    return Next::Wait;
                }
            },
        };
        match self.step(&mut round).await {
            Ok(true) => {}
            Ok(false) => {
                let DeletedObjects { orphans, inputs, facts } = round.deleted;
                if orphans + inputs + facts + round.failures > 0 {
                    info!(orphans, inputs, facts, failures = round.failures, "sweep finished");
                }
                self.metrics.unannounced.set(i64::try_from(round.unannounced).unwrap_or(i64::MAX));
                if round.failures == 0 {
                    self.metrics.last_success.set(self.env.clock.now().nanos() / 1_000_000_000);
                }
                return Next::Wait;
            }
            Err(error) => {
                // Continue with the next tenant.
                round.failures += 1;
                self.report(&error);
            }
        }
        self.round = Some(round);
        Next::Again
    }
}
