//! Uploads segment files to the object store, and removes them some time later.
//!
//! One upload has four steps: the log notes the upload's id, the segment goes into the object store, the catalog gets an
//! entry, and the log notes the hand-over. After that, queries get the name of the segment instead of its rows.
//! A crash between two steps leaves the file in place. The next process finds the id in the log, looks for its entry in
//! the catalog, and uploads the rows under a new id only if there is none.
//!
//! While the file is left, `check` uploads it again if the store loses the segment.

mod check;
mod cleanup;
mod error;
mod file_source;
mod metrics;
mod outbox;
mod queue;
mod rewrite;
mod rewrite_gate;
mod steps;

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::future::{pending, select};
use futures_util::stream::FuturesUnordered;
use larch_runtime::Scope;
use larch_store::{Catalog, Store};
use tokio::sync::watch;
use tracing::{error, info, warn};

use crate::segment_file::SegmentFile;
use crate::settings::IngesterSettings;
use crate::shared::Shared;
use crate::tenants::Tenant;
use cleanup::HandOverList;
use error::UploadError;
use outbox::Outbox;
use queue::{Queue, Task};
use rewrite_gate::RewriteGate;

pub(crate) use check::check_uploads;
pub(crate) use cleanup::clean_up;
pub(crate) use metrics::UploadMetrics;

pub(crate) struct Uploader {
    shared: Arc<Shared>,
    store: Store,
    catalog: Catalog,
    settings: UploadSettings,
    metrics: UploadMetrics,
    queue: Queue,
    rewrites: RewriteGate,
    handed_over: HandOverList,
    pub(crate) outbox: Outbox,
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct UploadSettings {
    /// Number of uploads at the same time.
    parallel: usize,
    /// Timeout of one try.
    timeout: Duration,
    /// The wait after a failed try doubles from the first value to the second.
    first_wait: Duration,
    longest_wait: Duration,
    /// After this many tries the waits start again at `first_wait`; 0 means never.
    max_tries: u32,
    /// `ingester.flush_check_period`: the wait before that.
    check_period: Duration,
    /// How long queries get the names of uploaded segments.
    keep_handed_over: Duration,
}

impl UploadSettings {
    pub(crate) fn new(settings: &IngesterSettings) -> Self {
        let backoff = &settings.flush_op_backoff;
        Self {
            parallel: settings.concurrent_flushes as usize,
            timeout: settings.flush_op_timeout.to_std(),
            first_wait: backoff.min_period.to_std(),
            longest_wait: backoff.max_period.to_std(),
            max_tries: backoff.max_retries,
            check_period: settings.flush_check_period.to_std(),
            keep_handed_over: settings.keep_handed_over.to_std(),
        }
    }
}

impl Uploader {
    /// Queues the files that the tenants have after a replay.
    pub(crate) fn new(
        shared: Arc<Shared>,
        store: Store,
        catalog: Catalog,
        settings: UploadSettings,
        metrics: UploadMetrics,
    ) -> Self {
        let rewrites = RewriteGate::new(shared.env.clone(), settings.longest_wait);
        let uploader = Self {
            shared,
            store,
            catalog,
            settings,
            metrics,
            queue: Queue::default(),
            rewrites,
            handed_over: HandOverList::default(),
            outbox: Outbox::default(),
        };
        for tenant in uploader.shared.tenants.all() {
            uploader.enqueue(&tenant, &tenant.rows.files());
            for segment in tenant.rows.handed_over() {
                uploader.shared.capacity.disk.add_uploaded(segment.file.bytes);
                let add = steps::fact_id(segment.entry.id);
                uploader.catalog.remember_add(&tenant.id, segment.entry.partition, add);
                uploader.handed_over.add(&tenant, segment);
            }
        }
        uploader
    }

    /// Adds new segment files of a tenant.
    pub(crate) fn enqueue(&self, tenant: &Arc<Tenant>, files: &[Arc<SegmentFile>]) {
        self.shared.capacity.disk.add_waiting(files.iter().map(|file| file.bytes).sum());
        self.queue.add(tenant, files);
    }

    /// Retries all failed uploads at once.
    pub(crate) fn retry_now(&self) {
        self.rewrites.open();
        self.queue.retry_now();
    }

    /// Changes whenever a try ends.
    pub(crate) fn tries(&self) -> watch::Receiver<u64> {
        self.queue.tries()
    }
}

/// Uploads queued files until the scope is cancelled.
pub(crate) async fn upload_queued(uploader: Arc<Uploader>, scope: Scope) {
    let Uploader { shared, queue, settings, .. } = &*uploader;
    let mut running = FuturesUnordered::new();
    loop {
        while running.len() < settings.parallel {
            let Some(task) = queue.take(shared.env.clock.monotonic()) else { break };
            running.push(try_upload(&uploader, task));
        }
        // Without a free place, a retry that is due would wake this loop again and again.
        let has_room = running.len() < settings.parallel;
        let ended = pin!(async {
            if running.next().await.is_none() {
                pending::<()>().await;
            }
        });
        let timer = pin!(async {
            match queue.next_due().filter(|_| has_room) {
                Some(due) => shared.env.sleep(due.since(shared.env.clock.monotonic())).await,
                None => pending().await,
            }
        });
        let woken = pin!(queue.woken());
        let change = select(ended, select(timer, woken));
        if scope.until_cancelled(change).await.is_none() {
            return;
        }
    }
}

/// Tries one upload. A failed task goes back into the queue.
async fn try_upload(uploader: &Uploader, mut task: Task) {
    let Shared { env, capacity, .. } = &*uploader.shared;
    let started = env.clock.monotonic();
    uploader.metrics.tries.inc();
    match steps::upload(uploader, &task).await {
        Ok(entry) => {
            let now = env.clock.monotonic();
            let took = now.since(started);
            let waited = now.since(task.file.since);
            uploader.metrics.count_upload(&task.tenant.id, task.file.bytes, waited);
            info!(
                tenant = %task.tenant.id,
                segment = %entry.id,
                partition = %entry.partition,
                rows = entry.rows,
                bytes = entry.object_bytes,
                embedded = entry.embedded.is_some(),
                duration = ?took,
                "segment uploaded"
            );
            capacity.disk.set_upload_failure(None);
            uploader.queue.finish();
        }
        Err(problem) => {
            uploader.metrics.failures.inc();
            task.tries += 1;
            let wait = wait_after(uploader, &problem, task.tries);
            let tenant = &task.tenant.id;
            let file = task.file.name();
            let tries = task.tries;
            let text = problem.text();
            if problem.is_transient() {
                warn!(%tenant, %file, attempts = tries, error = %text, "segment upload failed and will be retried");
            } else {
                error!(%tenant, %file, attempts = tries, error = %text, "segment cannot be uploaded");
            }
            task.file.upload.add_failure(problem.into_call_error());
            capacity.disk.set_upload_failure(Some(text));
            uploader.queue.put_back(task, env.clock.monotonic().plus(wait));
        }
    }
}

/// The wait before the next try. It doubles up to the longest wait. A permanent problem waits that long at once.
fn wait_after(uploader: &Uploader, problem: &UploadError, tries: u32) -> Duration {
    let UploadSettings { first_wait, longest_wait, max_tries, check_period, .. } = uploader.settings;
    // Tries since the waits last started again.
    let round = match max_tries {
        0 => tries,
        max => (tries - 1) % max + 1,
    };
    let wait = if max_tries > 0 && round == max_tries {
        check_period.max(longest_wait)
    } else if problem.is_transient() {
        first_wait.saturating_mul(1 << (round - 1).min(20)).min(longest_wait)
    } else {
        longest_wait
    };
    // Jitter keeps files that failed together from being retried together.
    uploader.shared.env.random.jitter(wait / 2, 1.0)
}
