//! The five parts of the ingester, connected.
//!
//! ```text
//!  write    read    replay ──▶ flush ──▶ upload
//!    │        │        │          │          │
//!    └────────┴── shared state ───┴──────────┘
//!      (tenants, log, segment files, capacity)
//! ```

use std::sync::{Arc, OnceLock};

use larch_membership::Members;
use larch_role::{Frame, TenantLimits};
use larch_runtime::{Env, Scope, StartError};
use larch_store::{Catalog, Deletes, Store};
use larch_types::Address;
use larch_wal::{Dir, LogMetrics, LogSettings, Recovery, SyncMode};

use crate::capacity::{Capacity, DiskUsage};
use crate::cluster::{Cluster, Parts};
use crate::flush::{FlushSettings, Flusher, flush_everything, flush_when_due};
use crate::hidden::HiddenRules;
use crate::log::IngesterLog;
use crate::metrics::Metrics;
use crate::node::{Node, Origin};
use crate::read::Reader;
use crate::replay::ReplayResult;
use crate::seal::Sealer;
use crate::segment_file::SegmentFiles;
use crate::settings::IngesterSettings;
use crate::shared::Shared;
use crate::shutdown::ShutdownRequest;
use crate::turnover::Turnover;
use crate::upload::{UploadSettings, Uploader, check_uploads, clean_up, upload_queued};
use crate::write::{WriteSettings, Writer, apply_committed};

/// Share of the memory for rows that the footers of segment files may use in addition.
const FOOTER_SHARE: usize = 4;

pub(crate) struct Ingester {
    pub(crate) shared: Arc<Shared>,
    pub(crate) writer: Arc<Writer>,
    pub(crate) flusher: Arc<Flusher>,
    pub(crate) uploader: Arc<Uploader>,
    pub(crate) reader: Reader,
    pub(crate) turnover: Arc<Turnover>,
    /// `None` if the process runs alone.
    pub(crate) cluster: Option<Arc<Cluster>>,
    pub(crate) metrics: Metrics,
    /// Tasks of the ingester run in this scope.
    pub(crate) scope: Scope,
    shutdown: OnceLock<ShutdownRequest>,
}

/// Dependencies and settings of an ingester.
pub(crate) struct Setup {
    pub(crate) env: Env,
    pub(crate) limits: TenantLimits,
    pub(crate) members: Members,
    pub(crate) address: Address,
    pub(crate) sync: SyncMode,
    pub(crate) settings: IngesterSettings,
    pub(crate) dir: Arc<dyn Dir>,
    pub(crate) store: Store,
    pub(crate) catalog: Catalog,
    pub(crate) deletes: Deletes,
    pub(crate) metrics: Metrics,
}

impl Ingester {
    /// Starts the log and the task that applies pushes.
    pub(crate) fn new(setup: Setup, recovery: Recovery, replayed: ReplayResult, scope: &Scope) -> Self {
        let Setup { env, limits, members, address, settings, dir, store, catalog, deletes, metrics, .. } =
            setup;
        let max_memory_bytes = settings.wal.replay_memory_ceiling.as_usize();
        let started = env.clock.now();
        let log_id = recovery.node();
        let (log, committed) = recovery.start(scope);
        let log = Arc::new(IngesterLog::new(log, setup.sync == SyncMode::Always, replayed.last));
        let origin = Origin { time: env.clock.monotonic(), position: log.last_record() };
        let node = Node::new(log_id, address, started, members, origin);
        let tenants = Arc::new(replayed.tenants);
        let disk = DiskUsage::new(settings.wal.disk_budget.as_u64(), settings.wal.disk_full_threshold);
        let capacity = Capacity::new(Arc::clone(&tenants), Arc::clone(&log), disk, max_memory_bytes);
        let files = Arc::new(SegmentFiles::new(dir, max_memory_bytes / FOOTER_SHARE));
        let sealer = Sealer::new(
            env.clone(),
            node.log_id,
            Arc::clone(&tenants),
            settings.sealing,
            metrics.seal.clone(),
        );
        let shared = Arc::new(Shared { env, node, tenants, log, files, capacity, sealer });

        let write_settings = WriteSettings { max_named_rows: settings.max_returned_stream_errors };
        let hidden = HiddenRules { env: shared.env.clone(), limits: limits.clone(), deletes };
        let writer =
            Arc::new(Writer::new(Arc::clone(&shared), limits, write_settings, metrics.write.clone()));
        let uploader = Arc::new(Uploader::new(
            Arc::clone(&shared),
            store,
            catalog,
            UploadSettings::new(&settings),
            metrics.upload.clone(),
        ));
        let flusher = Arc::new(Flusher::new(
            Arc::clone(&shared),
            Arc::clone(&uploader),
            FlushSettings::new(&settings),
            metrics.flush.clone(),
            replayed.set_aside_bytes,
        ));
        let reader = Reader::new(
            Arc::clone(&shared),
            hidden,
            settings.max_dropped_streams as usize,
            replayed.lost_since,
        );
        scope.spawn("ingester-apply", apply_committed(Arc::clone(&writer), committed));
        let (scope, shutdown, turnover) = (scope.clone(), OnceLock::new(), Arc::default());
        Self { shared, writer, flusher, uploader, reader, turnover, cluster: None, metrics, scope, shutdown }
    }

    /// Adds the parts for a cluster. `is_damaged` tells whether the replay has found damage.
    pub(crate) async fn join_cluster(
        &mut self,
        frame: &Frame,
        settings: &IngesterSettings,
        log: LogSettings,
        log_metrics: LogMetrics,
        is_damaged: bool,
    ) -> Result<(), StartError> {
        let parts = Parts {
            shared: Arc::clone(&self.shared),
            writer: Arc::clone(&self.writer),
            flusher: Arc::clone(&self.flusher),
            uploader: Arc::clone(&self.uploader),
            metrics: self.metrics.cluster.clone(),
            scope: self.scope.clone(),
            is_damaged,
        };
        let cluster = Cluster::open(frame, settings, log, log_metrics, parts).await?;
        self.reader.join_cluster(Arc::clone(&cluster.backups), frame.settings.common.replication_factor > 1);
        self.cluster = Some(cluster);
        Ok(())
    }

    /// Uploads all rows, so that the disk is not needed any more. Call it after pushes have stopped.
    pub(crate) async fn evacuate(&self) {
        if let Some(cluster) = &self.cluster {
            cluster.leave().await;
        }
        flush_everything(&self.flusher).await;
    }

    /// Starts the loops that flush and seal rows.
    pub(crate) fn start_flushes(&self) {
        let flushes = flush_when_due(Arc::clone(&self.flusher), self.scope.clone());
        self.scope.spawn("ingester-flush-loop", flushes);
        let (shared, scope) = (Arc::clone(&self.shared), self.scope.clone());
        self.scope.spawn("ingester-seal", async move {
            scope.until_cancelled(shared.sealer.run()).await;
        });
    }

    /// Starts the uploads, their checks, and the removal of uploaded files.
    pub(crate) fn start_uploads(&self) {
        let uploads = upload_queued(Arc::clone(&self.uploader), self.scope.clone());
        self.scope.spawn("ingester-upload", uploads);
        let cleanup = clean_up(Arc::clone(&self.uploader), self.scope.clone());
        self.scope.spawn("ingester-cleanup", cleanup);
        let (checks, scope) = (check_uploads(Arc::clone(&self.uploader)), self.scope.clone());
        self.scope.spawn("ingester-check-uploads", async move {
            scope.until_cancelled(Box::pin(checks)).await;
        });
    }

    /// Starts to prove that old rows leave the disks.
    pub(crate) fn start_turnover(&self) {
        let (turnover, shared, scope) =
            (Arc::clone(&self.turnover), Arc::clone(&self.shared), self.scope.clone());
        let backups = self.cluster.as_ref().map(|cluster| Arc::clone(&cluster.backups));
        self.scope.spawn("ingester-turnover", async move {
            scope.until_cancelled(turnover.run(&shared, backups)).await;
        });
    }

    /// Stops taking pushes for good. Returns `false` if the ingester is shutting down already.
    pub(crate) fn begin_shutdown(&self, request: ShutdownRequest) -> bool {
        self.writer.stop() && self.shutdown.set(request).is_ok()
    }

    /// The request that started the shutdown, if a client has sent one.
    pub(crate) fn shutdown_request(&self) -> Option<ShutdownRequest> {
        self.shutdown.get().copied()
    }

    /// Frees memory of idle streams, tails and tenants.
    pub(crate) fn forget_idle(&self) {
        for tenant in self.shared.tenants.forget_idle(self.shared.env.clock.monotonic()) {
            self.metrics.forget_tenant(&tenant.id);
        }
    }
}
