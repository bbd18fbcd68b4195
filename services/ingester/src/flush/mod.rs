//! Flushes rows from memory into segment files, and frees the log.
//!
//! A flush first writes and syncs the files, then logs their names, and then releases the rows from memory and from the
//! log. A crash between two steps leaves rows in the log, in files, or in both. Rows that are in both are one row.

mod copy_forward;
mod due;
mod file_records;
mod metrics;
mod on_demand;
mod segment_writer;
mod set_aside;
pub(crate) mod set_aside_file;
mod tenant;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures_util::future::select;
use futures_util::stream::{self, StreamExt};
use larch_runtime::Scope;

use crate::settings::IngesterSettings;
use crate::shared::Shared;
use crate::upload::Uploader;
use due::{TenantFlush, find_due};
use file_records::files_to_keep;
use set_aside::SetAsideBudget;

pub(crate) use file_records::repeat_file_records;
pub(crate) use metrics::{FlushMetrics, FlushReason};
pub(crate) use on_demand::{flush_everything, flush_on_demand};
pub(crate) use segment_writer::{FileOwner, FlushError, write_files};

/// How often the loop checks for due flushes while memory or disk are short, or after a flush has failed.
const CHECK_SOON: Duration = Duration::from_secs(1);

/// Tenants that are flushed at the same time. Each flush uses one core, and holds one segment in memory.
const PARALLEL_FLUSHES: usize = 4;

pub(crate) struct Flusher {
    shared: Arc<Shared>,
    uploader: Arc<Uploader>,
    settings: FlushSettings,
    metrics: FlushMetrics,
    pub(crate) set_aside: SetAsideBudget,
    /// Whether a client has asked for a flush of all tenants.
    is_requested: AtomicBool,
    /// Whether a flush has failed since the last check. True at first, because a start may leave rows to flush.
    has_failures: AtomicBool,
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct FlushSettings {
    /// `ingester.max_chunk_age`.
    max_age: Duration,
    /// `ingester.flush_check_period`.
    check_period: Duration,
    /// `ingester.wal.set_aside_budget`.
    set_aside_bytes: u64,
}

/// Data that is not in the object store.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Backlog {
    /// Rows in memory.
    pub(crate) rows: u64,
    /// Segment files that are not uploaded.
    pub(crate) files: usize,
    /// Pushes on their way through the log.
    pub(crate) pushes: usize,
}

impl Backlog {
    pub(crate) fn is_empty(self) -> bool {
        self.rows == 0 && self.files == 0 && self.pushes == 0
    }
}

impl FlushSettings {
    pub(crate) fn new(settings: &IngesterSettings) -> Self {
        Self {
            max_age: settings.max_chunk_age.to_std(),
            check_period: settings.flush_check_period.to_std(),
            set_aside_bytes: settings.wal.set_aside_budget.as_u64(),
        }
    }
}

impl Flusher {
    /// `set_aside_bytes` is the size of the set-aside files that a start has found.
    pub(crate) fn new(
        shared: Arc<Shared>,
        uploader: Arc<Uploader>,
        settings: FlushSettings,
        metrics: FlushMetrics,
        set_aside_bytes: u64,
    ) -> Self {
        let set_aside = SetAsideBudget::new(settings.set_aside_bytes, set_aside_bytes);
        Self {
            shared,
            uploader,
            settings,
            metrics,
            set_aside,
            is_requested: AtomicBool::new(false),
            has_failures: AtomicBool::new(true),
        }
    }

    /// Makes the flush loop flush all tenants soon.
    pub(crate) fn request_flush(&self) {
        self.is_requested.store(true, Ordering::Release);
        self.shared.capacity.wake_flush.notify_one();
    }

    pub(crate) fn backlog(&self) -> Backlog {
        // Pushes first: a push that ends in between is counted twice, never missed.
        let mut backlog = Backlog { rows: 0, files: 0, pushes: self.shared.log.pending_pushes() };
        for tenant in self.shared.tenants.all() {
            let stats = tenant.rows.stats();
            backlog.rows += stats.rows;
            backlog.files += stats.files;
        }
        backlog
    }

    fn note_failure(&self) {
        self.has_failures.store(true, Ordering::Relaxed);
    }

    /// Lets the log delete files whose records are no longer needed.
    fn release_log(&self) {
        self.shared.log.release_unneeded(&self.shared.tenants);
    }

    /// Time until the next check. A check looks at every tenant.
    fn pause(&self) -> Duration {
        let is_short = self.shared.capacity.check_shortage();
        let is_soon = is_short || self.has_failures.load(Ordering::Relaxed);
        if is_soon { CHECK_SOON } else { self.settings.check_period }
    }
}

/// Flushes large tenants, old rows, and rows that keep old log files, until the scope is cancelled.
pub(crate) async fn flush_when_due(flusher: Arc<Flusher>, scope: Scope) {
    let shared = &flusher.shared;
    loop {
        let woken = shared.capacity.wake_flush.notified();
        let pause = shared.env.sleep(flusher.pause());
        let wait = select(Box::pin(woken), Box::pin(pause));
        if scope.until_cancelled(wait).await.is_none() {
            return;
        }
        flusher.has_failures.store(false, Ordering::Relaxed);
        shared.log.note_check();
        // After the log was deleted, memory has the only copy of the rows.
        let is_requested = flusher.is_requested.swap(false, Ordering::AcqRel) || shared.log.is_deleted();
        let max_log_files = files_to_keep(&flusher, is_requested);
        let due = find_due(&flusher, is_requested);
        flush_tenants(&flusher, due.flush, &scope).await;
        let too_large = copy_forward::free_log_files(&flusher, due.copy_forward).await;
        let forced = |tenant| TenantFlush { tenant, reason: FlushReason::Forced };
        flush_tenants(&flusher, too_large.into_iter().map(forced).collect(), &scope).await;
        if scope.is_cancelled() {
            return;
        }
        repeat_file_records(&flusher, max_log_files).await;
        flusher.release_log();
    }
}

async fn flush_tenants(flusher: &Flusher, flushes: Vec<TenantFlush>, scope: &Scope) {
    let flush = async |flush: TenantFlush| {
        if !scope.is_cancelled() {
            // A failure is logged there, and repeated after a later check.
            drop(tenant::flush_tenant(flusher, &flush.tenant, flush.reason).await);
        }
    };
    stream::iter(flushes).for_each_concurrent(PARALLEL_FLUSHES, flush).await;
}
