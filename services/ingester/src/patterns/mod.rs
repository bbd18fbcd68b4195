//! Mines patterns from log lines: `order 17 was accepted` and `order 18 was accepted` become
//! `order <_> was accepted`.
//!
//! Mining never slows down a push: a push queues its lines after it is answered, and lines that find no room are
//! dropped. Patterns are only in memory. A restart begins without patterns.

mod json;
mod line_queue;
mod metrics;
mod read;
mod samples;
mod tenant_patterns;
mod tokens;
mod tree;

use std::collections::HashMap;
use std::sync::atomic::{AtomicIsize, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use larch_limits::LimitsSettings;
use larch_proto::AppendResponse;
use larch_role::{Host, TenantLimits};
use larch_runtime::{Env, Job, Next, Scope, spawn_job};
use larch_telemetry::Registry;
use larch_types::{Span, TenantId, Timestamp};
use parking_lot::Mutex;

use crate::settings::PatternIngesterSettings;
use line_queue::{Batch, LineQueue, Row, StreamLines, UNKNOWN_LEVEL};
use metrics::{DropReason, Metrics, register_gauges};
use samples::Intervals;
use tenant_patterns::{MiningContext, PatternSize, SizeChange, TenantPatterns};
use tree::TreeLimits;

pub(crate) use line_queue::PushLines;

/// Memory limit for all patterns: enough for a hundred thousand with counts of some minutes, or thirty thousand with
/// counts of three hours. A tenant gets at most as much as remains free.
const MAX_BYTES: usize = 256 << 20;

/// After this many lines the miner yields to other tasks. They take less than a millisecond.
const LINES_AT_ONCE: usize = 64;

/// How often old counts are removed.
const FORGET_EVERY: Duration = Duration::from_mins(1);

/// Clocks of clients may be ahead by this much. Distributors refuse later rows by default, too.
const AHEAD: Span = Span::from_mins(10);

pub(crate) struct Patterns {
    env: Env,
    limits: TenantLimits,
    settings: PatternIngesterSettings,
    /// Without tenants, there is nobody to leave room for.
    has_tenants: bool,
    metrics: Metrics,
    queue: LineQueue,
    tenants: Mutex<HashMap<TenantId, Arc<tokio::sync::Mutex<TenantPatterns>>>>,
    bytes: AtomicIsize,
    patterns: AtomicIsize,
}

impl Patterns {
    /// `None` if `pattern_ingester` is disabled.
    pub(crate) fn configured(settings: &PatternIngesterSettings, host: &Host) -> Option<Arc<Self>> {
        let enabled = settings.enabled.then(|| settings.clone());
        let has_tenants = host.settings.top.auth_enabled;
        enabled.map(|settings| {
            Self::new(settings, has_tenants, host.env.clone(), host.limits.clone(), &host.metrics)
        })
    }

    fn new(
        settings: PatternIngesterSettings,
        has_tenants: bool,
        env: Env,
        limits: TenantLimits,
        registry: &Registry,
    ) -> Arc<Self> {
        let patterns = Arc::new(Self {
            env,
            limits,
            queue: LineQueue::new(&settings.tee_config),
            settings,
            has_tenants,
            metrics: Metrics::new(registry),
            tenants: Mutex::default(),
            bytes: AtomicIsize::new(0),
            patterns: AtomicIsize::new(0),
        });
        register_gauges(registry, &patterns);
        patterns
    }

    pub(crate) fn start(self: &Arc<Self>, scope: &Scope) {
        for _ in 0..self.settings.tee_config.flush_worker_count {
            let (patterns, inner) = (Arc::clone(self), scope.clone());
            scope.spawn("pattern-miner", async move {
                while let Some(batch) = inner.until_cancelled(patterns.queue.next()).await {
                    patterns.mine(batch).await;
                }
            });
        }
        let tee = self.settings.tee_config.batch_flush_interval.to_std();
        spawn_job(scope, &self.env, tee, CloseBatch(Arc::downgrade(self)));
        spawn_job(scope, &self.env, FORGET_EVERY, Forget(Arc::downgrade(self)));
    }

    /// Queues the lines of a push. `response` is the answer to the push.
    pub(crate) fn offer(&self, tenant: &TenantId, mut offer: PushLines, response: &AppendResponse) {
        offer.keep_new(response);
        let before = offer.lines();
        let max_bytes = self.settings.max_allowed_line_length as usize;
        for stream in &mut offer.streams {
            stream.rows.retain(|row| row.line.len() <= max_bytes);
        }
        let lines = offer.lines();
        if before > lines {
            self.metrics.count_dropped(tenant, DropReason::TooLong, (before - lines) as u64);
        }
        if lines > 0 && !self.queue.add(tenant.clone(), offer) {
            self.metrics.count_dropped(tenant, DropReason::Queue, lines as u64);
        }
    }

    fn size(&self) -> PatternSize {
        let number = |of: &AtomicIsize| of.load(Ordering::Relaxed).max(0) as usize;
        PatternSize { bytes: number(&self.bytes), patterns: number(&self.patterns) }
    }

    fn note_change(&self, SizeChange { before, after }: SizeChange) {
        let change = |before: usize, after: usize| after as isize - before as isize;
        self.bytes.fetch_add(change(before.bytes, after.bytes), Ordering::Relaxed);
        self.patterns.fetch_add(change(before.patterns, after.patterns), Ordering::Relaxed);
    }

    fn intervals(&self) -> Intervals {
        Intervals::new(self.settings.pattern_sample_interval, self.settings.max_chunk_age)
    }

    fn oldest(&self) -> Timestamp {
        self.env.clock.now().minus(self.settings.retain_for)
    }

    async fn mine(&self, batch: Batch) {
        for (tenant, offer) in batch.offers {
            self.metrics.count_append(&tenant);
            let fields = tokenizable_fields(&self.limits.limits(&tenant));
            let mined = Arc::clone(self.tenants.lock().entry(tenant.clone()).or_default());
            for StreamLines { labels, rows } in &offer.streams {
                for rows in rows.chunks(LINES_AT_ONCE) {
                    let rows: Vec<(&Row, &str)> =
                        rows.iter().map(|row| (row, level_of(row, &offer.levels))).collect();
                    let mut own = mined.lock().await;
                    let mining = self.mining(&tenant, &fields, own.bytes());
                    self.note_change(own.add(labels, &rows, mining));
                    drop(own);
                    tokio::task::yield_now().await;
                }
            }
        }
    }

    fn mining<'a>(
        &'a self,
        tenant: &'a TenantId,
        fields: &'a [String],
        own_bytes: usize,
    ) -> MiningContext<'a> {
        let reserved = if self.has_tenants { own_bytes } else { 0 };
        let tree_limits = TreeLimits {
            max_clusters: self.settings.max_clusters as usize,
            max_eviction_ratio: self.settings.max_eviction_ratio,
            intervals: self.intervals(),
            has_room: self.size().bytes + reserved < MAX_BYTES,
            now: self.env.clock.monotonic(),
        };
        let newest = self.env.clock.now().plus(AHEAD);
        MiningContext { tenant, fields, oldest: self.oldest(), newest, tree_limits, metrics: &self.metrics }
    }

    async fn forget_old(&self) {
        let tenants: Vec<TenantId> = self.tenants.lock().keys().cloned().collect();
        for tenant in tenants {
            let Some(mined) = self.tenants.lock().get(&tenant).cloned() else { continue };
            let ids = mined.lock().await.ids();
            for id in ids {
                let change = mined.lock().await.forget_before(id, self.oldest(), self.intervals());
                self.note_change(change);
                tokio::task::yield_now().await;
            }
            drop(mined);
            let mut tenants = self.tenants.lock();
            // A task that uses the patterns holds a reference, which it got from this table.
            let is_unused = tenants.get(&tenant).is_some_and(|mined| {
                Arc::strong_count(mined) == 1 && mined.try_lock().is_ok_and(|mined| mined.is_empty())
            });
            if is_unused {
                tenants.remove(&tenant);
            }
        }
    }
}

fn level_of<'a>(row: &Row, levels: &'a [String]) -> &'a str {
    let level = row.level.and_then(|level| levels.get(level as usize));
    level.map_or(UNKNOWN_LEVEL, String::as_str)
}

fn tokenizable_fields(limits: &LimitsSettings) -> Vec<String> {
    let without = &limits.pattern_ingester_tokenizable_json_fields_delete;
    let kept = limits.pattern_ingester_tokenizable_json_fields_default.iter();
    let more = limits.pattern_ingester_tokenizable_json_fields_append.iter();
    kept.filter(|field| !without.contains(field)).chain(more).cloned().collect()
}

/// Closes a batch that has waited long enough for more lines.
struct CloseBatch(Weak<Patterns>);

impl Job for CloseBatch {
    const NAME: &'static str = "pattern-flush";

    async fn run_once(&mut self, _: Timestamp) -> Next {
        let Some(patterns) = self.0.upgrade() else { return Next::Stop };
        patterns.queue.flush();
        Next::Wait
    }
}

/// Removes counts that are older than `retain_for`.
struct Forget(Weak<Patterns>);

impl Job for Forget {
    const NAME: &'static str = "pattern-forget";

    async fn run_once(&mut self, _: Timestamp) -> Next {
        let Some(patterns) = self.0.upgrade() else { return Next::Stop };
        patterns.forget_old().await;
        Next::Wait
    }
}

#[cfg(test)]
mod tests;
