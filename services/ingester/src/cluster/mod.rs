//! The ingester as a member of a cluster. docs/replication.md explains the protocol.
//!
//! | module | task |
//! |---|---|
//! | `identity` | keeps the id and the roster on disk |
//! | `peers` | exchanges rosters with other ingesters, joins, and fences lost nodes |
//! | `comparison` | finds out whether the disk has kept all writes over a restart |
//! | `departure` | secures the rows of nodes that are lost or leave |
//! | `stops` | records clean stops in the bucket, and removes nodes that cannot have the only copy of a row |
//! | `copies` | settles attempts as a primary, and adopts or frees them as a backup |

mod comparison;
mod copies;
mod departure;
mod identity;
mod metrics;
mod peers;
mod stops;

use std::collections::BTreeMap;
use std::path::Path;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures_util::future::select;
use larch_membership::{MemberState, ServiceKind};
use larch_proto::{Attempt, LogProgress, NodeStatus};
use larch_ring::{NodeInfo, Roster, RosterState, quorum};
use larch_role::Host;
use larch_rpc::{CallContext, CallError};
use larch_runtime::{Scope, StartError};
use larch_store::{NodeRegistry, RegistryError};
use larch_types::{Address, ErrorKind, Monotonic, NodeId};
use larch_wal::{LogMetrics, LogSettings, SyncMode};
use parking_lot::Mutex;
use tracing::warn;

use crate::backup::BackupLog;
use crate::flush::Flusher;
use crate::settings::IngesterSettings;
use crate::shared::{Shared, spawn_until_cancelled};
use crate::upload::Uploader;
use crate::write::Writer;
use comparison::Comparisons;
use identity::{NodeIdentity, StartConditions};

pub(crate) use metrics::ClusterMetrics;

/// After this time, a running disk call means that the disk hangs. Distributors then skip the node.
const STALLED_AFTER: Duration = Duration::from_secs(2);

/// Timeout of small calls to other ingesters. They may include a sync of the disk.
const CALL_TIMEOUT: Duration = Duration::from_secs(3);

/// Enough for three requests to a cloud store. A single process waits no longer, because nobody serves meanwhile.
const SINGLE_STORE_TIMEOUT: Duration = Duration::from_millis(500);

/// How often the node checks its disks and its backup log, and how often it asks the others while it takes writes.
const CHECK_EVERY: Duration = Duration::from_secs(5);

/// A backup file is read into memory as a whole, so it is smaller than a file of the main log.
const BACKUP_FILES_PER_LOG_FILE: u64 = 4;

/// The parts of the ingester that a member of a cluster needs.
pub(crate) struct Parts {
    pub(crate) shared: Arc<Shared>,
    pub(crate) writer: Arc<Writer>,
    pub(crate) flusher: Arc<Flusher>,
    pub(crate) uploader: Arc<Uploader>,
    pub(crate) metrics: ClusterMetrics,
    pub(crate) scope: Scope,
    /// Whether the replay of the main log has found damage.
    pub(crate) is_damaged: bool,
}

pub(crate) struct Cluster {
    host: Host,
    settings: IngesterSettings,
    parts: Parts,
    pub(crate) backups: Arc<BackupLog>,
    identity: Arc<NodeIdentity>,
    comparisons: Comparisons,
    registry: NodeRegistry,
    /// Members that do not answer, each with the time of its first failure.
    silent: Mutex<BTreeMap<NodeId, Monotonic>>,
    /// Why the last round of calls has failed, if it has.
    round_error: Mutex<Option<String>>,
    /// Set once the node has revoked its last stop, or has given up waiting for the object store.
    has_resumed: AtomicBool,
    /// Whether no process has run between the clean stop on this disk and this one.
    has_latest_disk: AtomicBool,
    /// Set once the node has compared its state with the others.
    is_introduced: AtomicBool,
    /// Held while settlements are delivered.
    delivering: tokio::sync::Mutex<()>,
}

/// Why a background step has failed. It is repeated later.
#[derive(Debug, thiserror::Error)]
enum StepError {
    #[error(transparent)]
    Call(#[from] CallError),
    #[error(transparent)]
    Registry(#[from] RegistryError),
    #[error("uploads to the object store fail")]
    UploadsFail,
}

impl Cluster {
    /// Replays the backup log and decides on the node's id.
    pub(crate) async fn open(
        host: &Host,
        settings: &IngesterSettings,
        mut log: LogSettings,
        log_metrics: LogMetrics,
        parts: Parts,
    ) -> Result<Arc<Self>, StartError> {
        let dir = (host.open_dir)(&Path::new(&settings.wal.dir).join("backup"))
            .map_err(|error| StartError::caused_by("open the directory of the backup log", error))?;
        let syncs_always = log.sync == SyncMode::Always;
        log.file_bytes /= BACKUP_FILES_PER_LOG_FILE;
        let backups = BackupLog::open(dir, log, log_metrics, &host.env, &parts.scope).await?;
        let process = host.members.own_process();
        let progress = LogProgress { main: parts.shared.log.last_record(), backup: backups.last_record() };
        let start = StartConditions {
            progress,
            info: NodeInfo {
                name: process.name.clone(),
                zone: host.settings.zone_of(process).to_owned(),
                replication_factor: host.settings.common.replication_factor,
            },
            logs: vec![parts.shared.node.log_id, backups.id],
            is_damaged: parts.is_damaged || backups.is_damaged(),
            boot: std::fs::read_to_string("/proc/sys/kernel/random/boot_id").unwrap_or_default(),
            syncs_always,
        };
        let identity = NodeIdentity::open(Arc::clone(&parts.shared), start).await;
        let identity = identity.map_err(|error| StartError::caused_by("restore the node's id", error))?;
        Ok(Arc::new(Self {
            host: host.clone(),
            settings: settings.clone(),
            parts,
            backups,
            comparisons: Comparisons::new(identity.resumed, progress),
            has_resumed: AtomicBool::new(identity.get().stopped_at.is_none()),
            identity,
            registry: NodeRegistry::new(host.store.clone(), host.env.clone()),
            silent: Mutex::default(),
            round_error: Mutex::default(),
            has_latest_disk: AtomicBool::new(false),
            is_introduced: AtomicBool::new(false),
            delivering: Default::default(),
        }))
    }

    pub(crate) fn start(self: &Arc<Self>) {
        if self.parts.is_damaged {
            // Frees the damaged file. Otherwise every restart would need a new id.
            self.parts.flusher.request_flush();
        }
        self.publish();
        let scope = &self.parts.scope;
        spawn_until_cancelled(scope, "ingester-publish", Arc::clone(self).publish_changes());
        spawn_until_cancelled(scope, "ingester-resume", stops::run(Arc::clone(self)));
        spawn_until_cancelled(scope, "ingester-peers", peers::run(Arc::clone(self)));
        spawn_until_cancelled(scope, "ingester-register", peers::stay_registered(Arc::clone(self)));
        spawn_until_cancelled(scope, "ingester-departures", departure::run(Arc::clone(self)));
        spawn_until_cancelled(scope, "ingester-settle", copies::settle_uploads(Arc::clone(self)));
        spawn_until_cancelled(scope, "ingester-backups", copies::maintain_backups(Arc::clone(self)));
    }

    /// Closes the backup log. Call it after the main log is closed.
    pub(crate) async fn close(&self) {
        self.backups.close().await;
        if let Err(error) = self.identity.update(|file| file.unsynced_boot = None).await {
            warn!(%error, "cannot record the clean stop");
        }
    }

    /// Checks that this node may store the attempt, apart from fences.
    pub(crate) fn check_attempt(&self, attempt: &Attempt) -> Result<(), CallError> {
        self.check_replicas(&attempt.replicas().collect::<Vec<_>>())
    }

    /// Checks that this node may store rows without a backup. Returns its id.
    pub(crate) fn check_sole_copy(&self) -> Result<NodeId, CallError> {
        let node = self.identity.get().node;
        self.check_replicas(&[node])?;
        // No backup would refuse rows for an id that is removed.
        let starting = || CallError::new(ErrorKind::Unavailable, "the ingester is starting");
        self.is_introduced.load(Ordering::Relaxed).then_some(node).ok_or_else(starting)
    }

    fn check_replicas(&self, replicas: &[NodeId]) -> Result<(), CallError> {
        let own = self.identity.get();
        let problem = if self.parts.writer.is_stopped() {
            "Ingester is shutting down"
        } else if !own.is_admitted || !self.has_resumed.load(Ordering::Relaxed) {
            "the ingester has not joined the cluster yet; its /ready says why"
        } else if !replicas.contains(&own.node) {
            "another ingester runs at this address now"
        } else if replicas.len() < quorum(self.identity.info.replication_factor) {
            "the ingester has a higher replication factor than the distributor"
        } else {
            return Ok(());
        };
        Err(CallError::new(ErrorKind::Unavailable, problem))
    }

    pub(crate) fn fenced_replicas(&self, attempt: &Attempt) -> Vec<NodeId> {
        attempt.replicas().filter(|node| self.is_fenced(*node)).collect()
    }

    pub(crate) fn is_fenced(&self, node: NodeId) -> bool {
        self.identity.get().roster.has_reached(node, RosterState::Fenced)
    }

    /// Merges the roster of a caller. If the disk fails, the caller sees that the node's roster has not changed.
    pub(crate) async fn exchange(&self, roster: Roster) -> NodeStatus {
        drop(self.identity.merge(roster).await);
        let own = self.identity.get();
        NodeStatus {
            node: own.node,
            roster: own.roster.clone(),
            unreachable: self.unreachable(),
            takes_pushes: self.state() == MemberState::Active,
            has_failed_uploads: self.parts.shared.capacity.disk.has_upload_failure(),
            progress: self.progress(),
            compared: self.comparisons.compared(),
        }
    }

    pub(crate) fn unready(&self) -> Option<String> {
        let reason = match self.state() {
            MemberState::Joining => self.reason_to_wait(),
            MemberState::Leaving => "it uploads its rows and leaves the ring".to_owned(),
            MemberState::Active | MemberState::Stalled | MemberState::Unhealthy => return None,
        };
        Some(format!("Ingester not ready: {reason}"))
    }

    /// Why a joining node waits, and what an operator can do.
    fn reason_to_wait(&self) -> String {
        let own = self.identity.get();
        let silent: Vec<NodeId> = self.silent.lock().keys().copied().collect();
        let mut names = Vec::new();
        let mut has_replicas = false;
        for (node, entry) in own.roster.entries().filter(|(node, _)| silent.contains(node)) {
            names.push(format!("{} ({node})", entry.info.name));
            has_replicas |= entry.info.replication_factor > 1;
        }
        if names.is_empty() {
            let error = self.round_error.lock().clone();
            return match error {
                Some(error) => format!("it is joining, and its last try has failed: {error}"),
                None => "it is joining, which needs the object store and a few seconds".to_owned(),
            };
        }
        let otherwise = match has_replicas {
            true => {
                "accept the loss of their newest rows with `larchctl ring forget --addr URL ID --accept-loss`"
                    .to_owned()
            }
            false => format!(
                "they are forgotten after {}, or at once with `larchctl ring forget --addr URL ID`",
                self.settings.takeover_after
            ),
        };
        format!(
            "it is joining and waits for {}, which use the same bucket and may have rows that are not uploaded. Start \
             them. If they run, check memberlist.join_members and cluster_secret here. If their disks are gone, \
             {otherwise}",
            names.join(", ")
        )
    }

    fn state(&self) -> MemberState {
        let own = self.identity.get();
        let running_call = self.parts.shared.log.running_call().max(self.backups.running_call());
        if self.parts.writer.is_stopped() || own.roster.has_reached(own.node, RosterState::Fenced) {
            MemberState::Leaving
        } else if !own.is_admitted
            || !self.is_introduced.load(Ordering::Relaxed)
            || !self.has_resumed.load(Ordering::Relaxed)
        {
            MemberState::Joining
        } else if running_call > Some(STALLED_AFTER) {
            MemberState::Stalled
        } else {
            MemberState::Active
        }
    }

    async fn publish_changes(self: Arc<Self>) {
        let mut changes = self.identity.watch();
        loop {
            self.publish();
            self.wait(CHECK_EVERY, changes.changed()).await;
        }
    }

    /// Gives the current id and state to gossip.
    fn publish(&self) {
        let own = self.identity.get();
        let members = &self.host.members;
        let is_removed = own.roster.has_reached(own.node, RosterState::Removed);
        for member in members.own() {
            if member.kind == ServiceKind::Ingester && (is_removed || member.node != own.node) {
                members.leave(member.kind, member.node);
            }
        }
        if !is_removed {
            members.publish(ServiceKind::Ingester, own.node, self.host.here.clone(), self.state());
        }
    }

    /// Sends a roster to another ingester. Returns `None` if it does not answer.
    async fn ask(&self, node: NodeId, roster: Roster) -> Option<NodeStatus> {
        self.ask_at(&self.address(node)?, roster).await.filter(|status| status.node == node)
    }

    async fn ask_at(&self, address: &Address, roster: Roster) -> Option<NodeStatus> {
        self.host.transport.replica(address).exchange(self.call(CALL_TIMEOUT), roster).await.ok()
    }

    fn address(&self, node: NodeId) -> Option<Address> {
        self.host.members.view().find(ServiceKind::Ingester, node).map(|member| member.address.clone())
    }

    fn call(&self, timeout: Duration) -> CallContext {
        CallContext::background(self.host.env.random.next_u128(), timeout)
    }

    /// Members that have not answered for `takeover_after`.
    fn unreachable(&self) -> Vec<NodeId> {
        let now = self.now();
        let limit = self.settings.takeover_after.to_std();
        self.silent
            .lock()
            .iter()
            .filter(|(_, since)| now.since(**since) >= limit)
            .map(|(node, _)| *node)
            .collect()
    }

    /// How long a start waits for an object store that may be down.
    fn store_timeout(&self) -> Duration {
        if self.host.settings.has_seeds() { CALL_TIMEOUT } else { SINGLE_STORE_TIMEOUT }
    }

    /// Time between calls to each other ingester, and between retries: 30 s by default.
    fn period(&self) -> Duration {
        (self.settings.takeover_after.to_std() / 20).min(Duration::from_secs(30))
    }

    fn now(&self) -> Monotonic {
        self.host.env.clock.monotonic()
    }

    /// Waits for an event, but no longer than `limit`.
    async fn wait(&self, limit: Duration, event: impl Future) {
        select(pin!(self.host.env.sleep(limit)), pin!(event)).await;
    }
}
