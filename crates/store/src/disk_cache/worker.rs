//! Background task that writes to the cache.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::select;
use larch_runtime::Scope;
use larch_wal::DirLock;
use tracing::{info, warn};

use super::state::{Job, OpenCache, PAUSE};
use super::writer::Writer;

/// Size of one write, which limits how long a stop takes.
const BATCH_BYTES: u64 = 4 << 20;

/// Time for writing the queue at the end. The rest is dropped.
const LAST_WRITES: Duration = Duration::from_secs(2);

/// How often an idle cache looks for files that are too old.
const CHECK_EVERY: Duration = Duration::from_mins(1);

/// Runs until the scope ends. The directory is unlocked when the task has ended.
pub(super) async fn run(shared: Arc<OpenCache>, mut writer: Writer, lock: Box<dyn DirLock>, scope: Scope) {
    let mut stop_at = None;
    loop {
        let now = shared.env.clock.monotonic();
        if scope.is_cancelled() && stop_at.is_none() {
            shared.state.lock().close();
            stop_at = Some(now.plus(LAST_WRITES));
        }
        if stop_at.is_some_and(|at| at < now) {
            break;
        }
        let jobs = shared.state.lock().take(BATCH_BYTES);
        if jobs.is_empty() && !shared.has_expired_slab() {
            if stop_at.is_some() {
                break;
            }
            let woken = std::pin::pin!(shared.wake.notified());
            drop(tokio::time::timeout(CHECK_EVERY, select(woken, std::pin::pin!(scope.cancelled()))).await);
            continue;
        }
        let Some(after) = write(&shared, writer, jobs).await else { return };
        writer = after;
    }
    // Without a table, the next start reads the whole file.
    let finish = move || drop((writer.finish(), lock));
    drop(shared.env.compute(finish).await);
}

/// `None` if the process ends.
async fn write(shared: &Arc<OpenCache>, mut writer: Writer, jobs: Vec<Job>) -> Option<Writer> {
    let work = move || {
        let written = writer.write(jobs);
        (writer, written)
    };
    match shared.env.compute(work).await {
        Ok((writer, Ok(()))) => {
            if shared.state.lock().writes.works() {
                info!("the segment cache on disk is written to again");
            }
            Some(writer)
        }
        Ok((writer, Err(error))) => pause(shared, writer, error).await,
        Err(error) => match error.try_into_panic() {
            // Fails the scope, like any panic.
            Ok(panic) => std::panic::resume_unwind(panic),
            Err(_) => None,
        },
    }
}

async fn pause(shared: &Arc<OpenCache>, mut writer: Writer, error: io::Error) -> Option<Writer> {
    shared.metrics.write_failed();
    let now = shared.env.clock.monotonic();
    let is_first_failure = {
        let mut state = shared.state.lock();
        state.drop_waiting();
        state.writes.turn_off(now)
    };
    if is_first_failure {
        warn!(%error, pause_s = PAUSE.as_secs(), "cannot write the segment cache on disk; pausing");
    }
    let is_full = matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded);
    let clean_up = move || {
        writer.abandon_slab();
        if is_full {
            // If this fails too, the next pause ends the same way.
            drop(writer.free_space());
        }
        writer
    };
    shared.env.compute(clean_up).await.ok()
}
