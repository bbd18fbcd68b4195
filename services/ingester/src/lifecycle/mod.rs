//! Lifecycle of the ingester: replays the log, starts the parts, and stops them step by step.

pub(crate) mod http;
pub(crate) mod shutdown;
mod store_probe;

use std::path::Path;
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use futures_util::future::BoxFuture;
use larch_membership::ServiceKind;
use larch_role::Host;
use larch_runtime::{Job, Module, Next, Scope, StartError, StopPhase, spawn_job};
use larch_types::{Monotonic, Timestamp};
use larch_wal::{AppendError, Dir, LogMetrics, LogSettings, SyncMode, forget_node};
use tracing::error;

use crate::flush::{Backlog, flush_everything, repeat_file_records};
use crate::ingester::metrics::Metrics;
use crate::ingester::{Ingester, Setup, ShutdownRequest};
use crate::replay::Replay;
use crate::service::IngesterService;
use crate::settings::{IngesterSettings, WalSync};
use crate::shared::capacity::MAX_LOG_FILES;
use shutdown::{ShutdownMarker, leave_ring};
use store_probe::StoreProbe;

/// The name of the role in `-target` and `/services`.
pub(crate) const NAME: &str = "ingester";

/// How often idle streams and tenants are forgotten.
const FORGET_EVERY: Duration = Duration::from_mins(1);

/// A healthy store answers within a second.
const PROBE_BEFORE_STOP: Duration = Duration::from_secs(2);

pub(crate) struct IngesterModule {
    pub(crate) host: Host,
    pub(crate) settings: IngesterSettings,
    pub(crate) metrics: Metrics,
    pub(crate) log_metrics: LogMetrics,
    pub(crate) backup_log_metrics: LogMetrics,
    pub(crate) service: Arc<IngesterService>,
    pub(crate) marker: ShutdownMarker,
    pub(crate) store_probe: Arc<StoreProbe>,
    /// When the ingester began to take pushes.
    pub(crate) open_since: OnceLock<Monotonic>,
}

impl Module for IngesterModule {
    fn name(&self) -> &'static str {
        NAME
    }

    fn start<'a>(&'a self, scope: &'a Scope) -> BoxFuture<'a, Result<(), StartError>> {
        Box::pin(self.open(scope))
    }

    /// `min_ready_duration` slows down a rolling restart, which waits for each ingester to be ready.
    fn unready(&self) -> Option<String> {
        if self.service.ingester().is_ok_and(|ingester| ingester.writer.is_stopped()) {
            return Some("Ingester not ready: it is shutting down".to_owned());
        }
        if self.service.ingester().is_ok_and(|ingester| ingester.shared.log.is_deleted()) {
            return Some(format!("Ingester not ready: {}", AppendError::Deleted));
        }
        if let Some(reason) = self.store_probe.unready() {
            return Some(reason);
        }
        if let Some(reason) = self.service.cluster().ok().and_then(|cluster| cluster.unready()) {
            return Some(reason);
        }
        let wait = self.settings.lifecycler.min_ready_duration;
        let since = self.open_since.get()?;
        let is_waiting = self.host.env.clock.monotonic().since(*since) < wait.to_std();
        is_waiting.then(|| format!("Ingester not ready: waiting for {wait} after being ready"))
    }

    fn stop(&self, phase: StopPhase) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let Ok(ingester) = self.service.ingester() else { return };
            match phase {
                StopPhase::Refuse => drop(ingester.writer.stop()),
                StopPhase::Withdraw | StopPhase::Drain => {}
                StopPhase::Flush => self.flush_before_stop(ingester).await,
                StopPhase::Leave => {
                    ingester.shared.node.has_stopped.modify(|has_stopped| *has_stopped = true);
                    self.report_backlog(ingester);
                    leave_ring(&self.host, &ingester.shared.node);
                }
                StopPhase::Close => {
                    ingester.shared.log.close().await;
                    if let Some(cluster) = &ingester.cluster {
                        cluster.close().await;
                    }
                    if let Some(ShutdownRequest { forget_identity: true, flush, .. }) =
                        ingester.shutdown_request()
                    {
                        forget_identity(ingester, flush).await;
                    }
                }
            }
        })
    }
}

impl IngesterModule {
    async fn open(&self, scope: &Scope) -> Result<(), StartError> {
        let host = &self.host;
        let dir = (host.open_dir)(Path::new(&self.settings.wal.dir))
            .map_err(|error| StartError::caused_by("open ingester.wal.dir", error))?;
        let store = host.store.clone();
        let env = host.env.clone();
        let probe = Arc::clone(&self.store_probe).run(store, Arc::clone(&dir), env, scope.clone());
        scope.spawn("ingester-store-probe", probe);
        let ingester = Arc::new(self.replay(dir, scope).await?);
        // Completes the log after a replay that has flushed rows. Errors are logged there, and the flush loop retries.
        repeat_file_records(&ingester.flusher, ingester.shared.capacity.max_log_files()).await;
        ingester.start_uploads();
        ingester.start_flushes();
        if host.limits.is_retention_enabled() {
            ingester.track_disk_age();
        }
        spawn_job(scope, &host.env, FORGET_EVERY, ForgetIdle(Arc::downgrade(&ingester)));
        self.metrics.lifecycle.set_shutdown_marker(self.marker.requires_flush());
        self.service.open(Arc::clone(&ingester));
        self.metrics.lifecycle.set_limiting();
        self.open_since.get_or_init(|| host.env.clock.monotonic());
        host.local.add_ingester(host.here.clone(), Arc::clone(&self.service) as Arc<_>);
        host.local.add_tail(host.here.clone(), Arc::clone(&self.service) as Arc<_>);
        host.local.add_replica(host.here.clone(), Arc::clone(&self.service) as Arc<_>);
        match &ingester.cluster {
            Some(cluster) => cluster.start(),
            None => host.members.join(ServiceKind::Ingester, ingester.shared.node.id(), host.here.clone()),
        }
        Ok(())
    }

    async fn replay(&self, dir: Arc<dyn Dir>, scope: &Scope) -> Result<Ingester, StartError> {
        let host = &self.host;
        let replay = Replay {
            env: host.env.clone(),
            limits: host.limits.clone(),
            metrics: self.metrics.replay.clone(),
            flush_metrics: self.metrics.flush.clone(),
            log_metrics: self.log_metrics.clone(),
            max_memory_bytes: self.settings.wal.replay_memory_ceiling.as_usize(),
        };
        let settings = self.log_settings(dir.space().map_or(0, |space| space.total));
        let (recovery, replayed) = if dir.blocks() {
            let dir = Arc::clone(&dir);
            let settings = settings.clone();
            let replaying = tokio::task::spawn_blocking(move || replay.run(&dir, settings));
            replaying.await.map_err(|error| StartError::caused_by("replay the log", error))??
        } else {
            replay.run(&dir, settings.clone())?
        };
        let setup = Setup {
            env: host.env.clone(),
            limits: host.limits.clone(),
            settings: self.settings.clone(),
            dir,
            store: host.store.clone(),
            catalog: host.catalog.clone(),
            deletes: host.deletes.clone(),
            metrics: self.metrics.clone(),
        };
        let is_damaged = replayed.lost_since.is_some();
        let mut ingester = Ingester::new(setup, recovery, replayed, scope);
        if host.settings.has_cluster() {
            let metrics = self.backup_log_metrics.clone();
            ingester.join_cluster(host, &self.settings, settings, metrics, is_damaged).await?;
        }
        Ok(ingester)
    }

    async fn flush_before_stop(&self, ingester: &Ingester) {
        let request = ingester.shutdown_request();
        if request.map_or_else(|| self.marker.requires_flush(), |request| request.flush) {
            ingester.evacuate().await;
            self.marker.clear_after_flush();
        } else if self.flushes_on_stop(ingester) {
            flush_everything(&ingester.flusher).await;
        } else if ingester.cluster.is_some() && request.is_none() && self.is_worth_uploading().await {
            // Spares the backups an adoption, and makes the disk dispensable. The rows are safe without it, so a restart does not wait for long.
            let limit = self.host.settings.server.graceful_shutdown_timeout.to_std();
            drop(tokio::time::timeout(limit, flush_everything(&ingester.flusher)).await);
        }
        if let Some(cluster) = &ingester.cluster {
            // Settlements are only in memory, and the record of the stop lets others go on without this node. So it is
            // last.
            cluster.deliver_settlements().await;
            cluster.record_stop().await;
        }
    }

    /// Nobody takes pushes while a single process stops, so it does not wait for a store that is down.
    async fn is_worth_uploading(&self) -> bool {
        let probe = tokio::time::timeout(PROBE_BEFORE_STOP, self.host.store.probe());
        self.host.settings.has_seeds() || matches!(Box::pin(probe).await, Ok(Ok(())))
    }

    /// Whether a stop uploads all rows, so that the disk is not needed any more.
    fn flushes_on_stop(&self, ingester: &Ingester) -> bool {
        let wal = &self.settings.wal;
        let by_default = wal.flush_on_shutdown
            || !wal.enabled
            || self.marker.requires_flush()
            || ingester.shared.log.is_deleted();
        ingester.shutdown_request().map_or(by_default, |request| request.flush)
    }

    /// Logs an error if the stop should have uploaded all rows and ran out of time.
    fn report_backlog(&self, ingester: &Ingester) {
        let backlog = ingester.flusher.backlog();
        if !backlog.is_empty() && self.flushes_on_stop(ingester) {
            let Backlog { rows, files, pushes } = backlog;
            error!(
                rows,
                files,
                pushes,
                dir = self.settings.wal.dir,
                "rows are not in the store: keep ingester.wal.dir, or they are lost; the next start uploads them"
            );
        }
    }

    fn sync_mode(&self) -> SyncMode {
        let wal = &self.settings.wal;
        match wal.sync {
            // Pushes always go through the log. Without syncs, rows still survive a crash of the process.
            _ if !wal.enabled => SyncMode::Never,
            WalSync::Always => SyncMode::Always,
            WalSync::Interval => SyncMode::Interval(wal.sync_interval.to_std()),
            WalSync::Never => SyncMode::Never,
        }
    }

    /// `disk_bytes` is the size of the disk, or 0 if it is unknown.
    fn log_settings(&self, disk_bytes: u64) -> LogSettings {
        let wal = &self.settings.wal;
        LogSettings {
            sync: self.sync_mode(),
            file_bytes: log_file_bytes(wal.disk_budget.as_u64(), disk_bytes),
            full_threshold: wal.disk_full_threshold,
            ..LogSettings::default()
        }
    }
}

/// Size of a log file. [`MAX_LOG_FILES`] of them use at most half of the budget and of the disk; the other half is for
/// segment files. 0 means that a limit is unknown.
fn log_file_bytes(budget: u64, disk: u64) -> u64 {
    let default = LogSettings::default().file_bytes;
    let limit = [budget, disk].into_iter().filter(|bytes| *bytes > 0).min();
    limit.map_or(default, |limit| default.min(limit / (2 * MAX_LOG_FILES as u64)))
}

/// Deletes the node's id, so that the next start creates a new one. The id stays if rows should have been uploaded and
/// are not: they belong to this node.
async fn forget_identity(ingester: &Ingester, should_be_empty: bool) {
    let node = ingester.shared.node.id();
    let backlog = ingester.flusher.backlog();
    if should_be_empty && !backlog.is_empty() {
        let Backlog { rows, files, pushes } = backlog;
        error!(%node, rows, files, pushes, "rows are not in the store; the node keeps its id");
        return;
    }
    let failed = match ingester.shared.files.run(forget_node).await {
        Ok(Ok(())) => return,
        Ok(Err(problem)) => problem.to_string(),
        Err(problem) => problem.to_string(),
    };
    error!(%node, error = %failed, "the node's id cannot be deleted");
}

struct ForgetIdle(Weak<Ingester>);

impl Job for ForgetIdle {
    const NAME: &'static str = "ingester-forget";

    async fn run_once(&mut self, _: Timestamp) -> Next {
        let Some(ingester) = self.0.upgrade() else { return Next::Stop };
        ingester.forget_idle();
        Next::Wait
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn log_files_use_half_of_the_space() {
        for (budget, disk, want) in [
            (0, 0, 64 << 20),
            (1 << 40, 1 << 40, 64 << 20),
            (400, 0, 25),
            (400, 1 << 40, 25),
            (0, 400, 25),
            (1 << 40, 400, 25),
        ] {
            assert_eq!(log_file_bytes(budget, disk), want, "{budget} {disk}");
        }
    }
}
