//! The parts of the ingester, connected.
//!
//! ```text
//!  write    read    replay ──▶ flush ──▶ upload
//!    │        │        │          │          │
//!    └────────┴── shared state ───┴──────────┘
//!      (tenants, log, segment files, capacity)
//! ```

mod disk_age;
pub(crate) mod metrics;

use std::sync::{Arc, OnceLock};

use larch_role::{Host, TenantLimits};
use larch_runtime::{Env, Scope, StartError};
use larch_store::{Catalog, Deletes, Store};
use larch_wal::{Dir, LogMetrics, LogSettings, Recovery};

use crate::cluster::{Cluster, Parts};
use crate::flush::{FlushSettings, Flusher, flush_everything, flush_when_due};
use crate::read::Reader;
use crate::replay::ReplayResult;
use crate::seal::Sealer;
use crate::segment_file::SegmentFiles;
use crate::selection::hidden::HiddenRowsSource;
use crate::settings::IngesterSettings;
use crate::shared::capacity::{Capacity, DiskUsage};
use crate::shared::log::IngesterLog;
use crate::shared::node::{IdStart, Node};
use crate::shared::{Shared, spawn_until_cancelled};
use crate::upload::{UploadSettings, Uploader, check_uploads, clean_up, upload_queued};
use crate::write::{Writer, apply_committed};
use disk_age::DiskAge;
use metrics::Metrics;

/// Share of the memory for rows that the footers of segment files may use in addition.
const FOOTER_SHARE: usize = 4;

pub(crate) struct Ingester {
    pub(crate) shared: Arc<Shared>,
    pub(crate) writer: Arc<Writer>,
    pub(crate) flusher: Arc<Flusher>,
    pub(crate) uploader: Arc<Uploader>,
    pub(crate) reader: Reader,
    pub(crate) disk_age: Arc<DiskAge>,
    /// `None` if the process runs alone.
    pub(crate) cluster: Option<Arc<Cluster>>,
    pub(crate) metrics: Metrics,
    /// Tasks of the ingester run in this scope.
    pub(crate) scope: Scope,
    shutdown: OnceLock<ShutdownRequest>,
}

/// Parameters of `POST /ingester/shutdown`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct ShutdownRequest {
    /// Flush and upload all rows first.
    pub(crate) flush: bool,
    /// Start with a new node id next time.
    pub(crate) forget_identity: bool,
    /// Stop the whole process, not only the ingester.
    pub(crate) terminate: bool,
}

/// Dependencies and settings of an ingester.
pub(crate) struct Setup {
    pub(crate) env: Env,
    pub(crate) limits: TenantLimits,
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
        let Setup { env, limits, settings, dir, store, catalog, deletes, metrics } = setup;
        let max_memory_bytes = settings.wal.replay_memory_ceiling.as_usize();
        let started = env.clock.now();
        let log_id = recovery.node();
        let (log, committed) = recovery.start(scope);
        let log = Arc::new(IngesterLog::new(log, replayed.last));
        let id_start = IdStart { time: env.clock.monotonic(), position: log.last_record() };
        let node = Node::new(log_id, started, id_start);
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

        let hidden = HiddenRowsSource { env: shared.env.clone(), limits: limits.clone(), deletes };
        let writer = Arc::new(Writer::new(
            Arc::clone(&shared),
            limits,
            settings.max_returned_stream_errors,
            metrics.write.clone(),
        ));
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
        Self {
            shared,
            writer,
            flusher,
            uploader,
            reader,
            disk_age: Arc::default(),
            cluster: None,
            metrics,
            scope: scope.clone(),
            shutdown: OnceLock::new(),
        }
    }

    /// Adds the parts for a cluster. `is_damaged` tells whether the replay has found damage.
    pub(crate) async fn join_cluster(
        &mut self,
        host: &Host,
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
        let cluster = Cluster::open(host, settings, log, log_metrics, parts).await?;
        self.reader.join_cluster(Arc::clone(&cluster.backups), host.settings.common.replication_factor > 1);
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
        let shared = Arc::clone(&self.shared);
        spawn_until_cancelled(&self.scope, "ingester-seal", async move { shared.sealer.run().await });
    }

    /// Starts the uploads, their checks, and the removal of uploaded files.
    pub(crate) fn start_uploads(&self) {
        let uploads = upload_queued(Arc::clone(&self.uploader), self.scope.clone());
        self.scope.spawn("ingester-upload", uploads);
        let cleanup = clean_up(Arc::clone(&self.uploader), self.scope.clone());
        self.scope.spawn("ingester-cleanup", cleanup);
        spawn_until_cancelled(
            &self.scope,
            "ingester-check-uploads",
            check_uploads(Arc::clone(&self.uploader)),
        );
    }

    /// Starts to prove that old rows leave the disks.
    pub(crate) fn track_disk_age(&self) {
        let disk_age = Arc::clone(&self.disk_age);
        let shared = Arc::clone(&self.shared);
        let backups = self.cluster.as_ref().map(|cluster| Arc::clone(&cluster.backups));
        spawn_until_cancelled(&self.scope, "ingester-disk-age", async move {
            disk_age.run(&shared, backups).await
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
