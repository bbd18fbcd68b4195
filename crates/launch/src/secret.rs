//! Fills the keyring of a process in a cluster: from the settings, or else from the bucket.
//!
//! Older versions use no key for calls, and none for gossip unless a secret is configured. So that they can be upgraded one
//! by one, a cluster is *open* to them if its bucket has ingesters but was never closed. It closes for good once all
//! members have keys. A process with access control is never open.

use std::fs::OpenOptions;
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use larch_membership::{BUCKET_SECRET, Members, NO_SECRET, ServiceKind};
use larch_ring::RosterState;
use larch_role::Host;
use larch_runtime::{ClusterKey, Env, Keys, Module, Scope, StartError, TlsError};
use larch_settings::SharedSettings;
use larch_store::{NodeRegistry, Note, RegistryError, Store, StoreError};
use larch_telemetry::{Gauge, Registry, Spec};
use larch_types::{Monotonic, Secret, with_causes};
use parking_lot::Mutex;
use tracing::{info, warn};

/// Longest interval between reads of the secret. A peer with an unknown key causes a read sooner.
const READ_EVERY: Duration = Duration::from_mins(1);

/// Shortest interval between reads, however many strangers try.
const MIN_PAUSE: Duration = Duration::from_secs(1);

/// A store that takes longer delays the start no further. The process goes on with its copy of the secret.
const FIRST_READ: Duration = Duration::from_secs(2);

/// A replaced secret works for this long. All processes have read the new one by then, even after a failed attempt.
const OVERLAP: Duration = Duration::from_mins(3);

/// An open cluster closes after all members had keys for this many rounds of gossip: twice what news takes to spread.
const ROUNDS_TO_CLOSE: u32 = 10;

/// Anybody who records one connection can try guesses at will.
const MIN_SECRET_BYTES: usize = 16;

/// File below `common.path_prefix`. With it, a process can restart while the store is down.
const COPY: &str = "cluster-secret";

const OPEN: Spec<0> = Spec {
    name: "larch_cluster_open",
    help: "1 while this process accepts gossip or internal calls without the secret of the cluster.",
    labels: [],
};

#[derive(Debug, thiserror::Error)]
enum SecretError {
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(transparent)]
    Registry(#[from] RegistryError),
    #[error(transparent)]
    Key(#[from] TlsError),
    #[error("the store does not return the secret that it was given")]
    Lost,
}

/// Module that starts before gossip.
#[derive(Clone)]
pub(crate) struct Secrets {
    env: Env,
    store: Store,
    members: Members,
    settings: Arc<SharedSettings>,
    open: Gauge,
    /// Why the last read of the bucket failed.
    problem: Arc<Mutex<String>>,
}

impl Secrets {
    pub(crate) fn new(host: &Host) -> Self {
        Self {
            env: host.env.clone(),
            store: host.store.clone(),
            members: host.members.clone(),
            settings: Arc::clone(&host.settings),
            open: host.metrics.gauge(OPEN).with([]),
            problem: Arc::new(Mutex::new("the store has not answered yet".to_owned())),
        }
    }

    /// Every process has the metric.
    pub(crate) fn declare(metrics: &Registry) {
        metrics.gauge(OPEN).with([]);
    }

    /// Refuses settings with which a stranger could become a member, and so bypass access control.
    ///
    /// A single process may keep the secret in its bucket: it is closed from the start, and needs no further setting.
    pub(crate) fn check(settings: &SharedSettings) -> Result<(), StartError> {
        let memberlist = &settings.memberlist;
        if settings.has_access && settings.has_seeds() && memberlist.cluster_secret.is_empty() {
            return Err(StartError::new(
                "a cluster with access.file needs memberlist.cluster_secret, because its members bypass access control: \
                 give all processes the same value from `openssl rand -hex 32`. To restart a running cluster one process \
                 at a time, also set memberlist.previous_cluster_secret to `bucket` until all have it",
            ));
        }
        if settings.has_access && memberlist.previous_cluster_secret.reveal() == NO_SECRET {
            return Err(StartError::new(
                "memberlist.previous_cluster_secret is `none`, so strangers could join and bypass access.file: give all \
                 processes the secret first, and then remove this setting",
            ));
        }
        Ok(())
    }

    async fn start(&self, scope: &Scope) -> Result<(), StartError> {
        let settings = &self.settings.memberlist;
        let current = &settings.cluster_secret;
        let previous = &settings.previous_cluster_secret;
        let mut configured = Vec::new();
        for secret in [current, previous] {
            if !["", BUCKET_SECRET, NO_SECRET].contains(&secret.reveal()) {
                let key = ClusterKey::derive(secret.clone());
                configured.push(key.map_err(|error| StartError::caused_by("set up TLS", error))?);
            }
        }
        if (1..MIN_SECRET_BYTES).contains(&current.reveal().len()) {
            warn!("memberlist.cluster_secret is short enough to be guessed: use 32 random characters");
        }
        let module = self.clone();
        let stop = scope.clone();
        scope.spawn("report an open cluster", async move {
            stop.until_cancelled(module.report_while_open()).await;
        });
        let mut bucket = BucketSecret::new(self.clone(), configured);
        bucket.publish();
        // A process without seeds needs the secret only when others join it.
        let waits = self.settings.has_seeds() && bucket.is_used();
        if waits {
            bucket.read_first().await;
        }
        let stop = scope.clone();
        scope.spawn("read the cluster secret", async move {
            if !waits {
                stop.until_cancelled(Box::pin(bucket.read_first())).await;
            }
            stop.until_cancelled(Box::pin(bucket.follow())).await;
        });
        Ok(())
    }

    async fn report_while_open(&self) {
        let keyring = self.members.keyring();
        let is_open = |keys: &Keys| keys.allows_plain_gossip || keys.allows_plain_calls();
        loop {
            keyring.wait_until(is_open).await;
            self.open.set(1);
            while is_open(&keyring.get()) {
                let reason = match self.members.view().keyless() {
                    Some(old) => format!("{} at {} is upgraded", old.process.name, old.address),
                    None => {
                        "all ingesters run, and memberlist.previous_cluster_secret is not none".to_owned()
                    }
                };
                warn!("the cluster is open to strangers until {reason}");
                drop(tokio::time::timeout(READ_EVERY, keyring.wait_until(|keys| !is_open(keys))).await);
            }
            // Until the bucket says so, an old process could open it again.
            drop(tokio::time::timeout(READ_EVERY, keyring.wait_until(|keys| keys.is_closed)).await);
            self.open.set(0);
            info!("the cluster is closed: all processes need its secret");
        }
    }
}

impl Module for Secrets {
    fn name(&self) -> &'static str {
        "cluster-secret"
    }

    fn start<'a>(&'a self, scope: &'a Scope) -> BoxFuture<'a, Result<(), StartError>> {
        Box::pin(self.start(scope))
    }

    fn unready(&self) -> Option<String> {
        (self.settings.has_seeds() && self.members.keyring().get().keys.is_empty()).then(|| {
            let problem = self.problem.lock();
            format!(
                "Waiting for the secret of the cluster in the bucket: {problem}. Give this process access to the \
                 bucket, or set memberlist.cluster_secret on all processes"
            )
        })
    }
}

/// Follows the secret in the bucket, and whether the cluster is closed.
struct BucketSecret {
    module: Secrets,
    registry: NodeRegistry,
    configured: Vec<ClusterKey>,
    current: Option<ClusterKey>,
    /// The copy on the disk, until the bucket answers. It gets no overlap, because it may be revoked long since.
    copy: Option<ClusterKey>,
    /// Earlier secrets, each with the end of its overlap.
    replaced: Vec<(ClusterKey, Monotonic)>,
    /// `None` until the bucket has told.
    is_open: Option<bool>,
    /// Since when all members have had keys.
    upgraded_since: Option<Monotonic>,
}

impl BucketSecret {
    fn new(module: Secrets, configured: Vec<ClusterKey>) -> Self {
        let registry = NodeRegistry::new(module.store.clone(), module.env.clone());
        let (current, copy, replaced, is_open, upgraded_since) = Default::default();
        Self { module, registry, configured, current, copy, replaced, is_open, upgraded_since }
    }

    fn is_used(&self) -> bool {
        let settings = &self.module.settings.memberlist;
        settings.cluster_secret.is_empty() || settings.previous_cluster_secret.reveal() == BUCKET_SECRET
    }

    async fn read_first(&mut self) {
        if let Ok(Ok(())) = tokio::time::timeout(FIRST_READ, Box::pin(self.read())).await {
            return;
        }
        let Some(path) = self.copy_path().filter(|_| self.is_used()) else { return };
        let text = tokio::fs::read_to_string(path).await.unwrap_or_default();
        if self.current.is_none() && !text.is_empty() {
            self.copy = ClusterKey::derive(Secret::new(text)).ok();
            self.publish();
        }
    }

    async fn follow(mut self) {
        let env = self.module.env.clone();
        let keyring = self.module.members.keyring().clone();
        // Another process may overwrite the secret just after this one has created it. Peers then drop the gossip of this one
        // without a word, so it looks often at first.
        let mut has_failed = false;
        let mut wait = Duration::ZERO;
        while self.is_used() || self.is_open != Some(false) {
            // With a configured secret, a role may have no access to the bucket.
            env.sleep(if has_failed && !self.is_used() { READ_EVERY } else { MIN_PAUSE }).await;
            if self.is_open == Some(false) && self.current.is_some() && !has_failed {
                drop(tokio::time::timeout(wait, keyring.unknown_key()).await);
                wait = (wait + MIN_PAUSE).min(READ_EVERY);
            }
            let read = self.read().await;
            if let Err(error) = &read {
                if !has_failed && self.is_used() {
                    warn!(error = %with_causes(error), "cannot read the secret of the cluster from the bucket");
                }
                *self.module.problem.lock() = with_causes(error);
                self.publish();
            }
            has_failed = read.is_err();
        }
    }

    async fn read(&mut self) -> Result<(), SecretError> {
        if self.is_open != Some(false) {
            self.is_open = Some(self.stays_open().await?);
        }
        if !self.is_used() {
            self.publish();
            return Ok(());
        }
        let secret = match self.module.store.read_note(Note::Secret).await? {
            Some(text) => Secret::new(text),
            None => self.create().await?,
        };
        let is_new = self.current.as_ref().is_none_or(|key| *key.secret() != secret);
        if is_new && let Some(old) = self.current.replace(ClusterKey::derive(secret.clone())?) {
            info!("the secret of the cluster has changed in the bucket");
            self.replaced.push((old, self.module.env.clock.monotonic().plus(OVERLAP)));
        }
        self.publish();
        if is_new && let Some(path) = self.copy_path() {
            let written = tokio::task::spawn_blocking(move || write_copy(&path, &secret)).await;
            if let Ok(Err(error)) = written {
                info!(%error, "cannot keep a copy of the cluster's secret, so a restart needs the bucket");
            }
        }
        Ok(())
    }

    /// Closes the cluster unless it may have members without keys.
    async fn stays_open(&mut self) -> Result<bool, SecretError> {
        let Secrets { env, members, settings, store, .. } = &self.module;
        if !settings.has_seeds() || store.read_note(Note::Closed).await?.is_some() {
            return Ok(false);
        }
        self.registry.refresh(READ_EVERY).await?;
        let registered: Vec<_> = self.registry.view().roster.in_state(RosterState::Registered).collect();
        // An ingester that gossip does not show may be cut off from this process, together with other members.
        let view = members.view();
        let now = env.clock.monotonic();
        let is_alive = |node: &_| view.alive(ServiceKind::Ingester).any(|member| member.node == *node);
        let is_upgraded = view.keyless().is_none() && registered.iter().all(is_alive);
        self.upgraded_since = is_upgraded.then(|| self.upgraded_since.unwrap_or(now));
        let wait = settings.memberlist.gossip_interval.to_std() * ROUNDS_TO_CLOSE;
        let is_new_cluster = registered.is_empty() && self.is_open.is_none();
        if is_new_cluster || self.upgraded_since.is_some_and(|since| now.since(since) >= wait) {
            store.write_note(Note::Closed, "closed").await?;
            return Ok(false);
        }
        // The listing may show an ingester of a new cluster that has started since the first check.
        Ok(store.read_note(Note::Closed).await?.is_none())
    }

    async fn create(&self) -> Result<Secret, SecretError> {
        let Secrets { env, store, .. } = &self.module;
        // The bucket may have been emptied, and other processes must not take the cluster for an old one.
        if self.is_open == Some(false) {
            store.write_note(Note::Closed, "closed").await?;
        }
        let text = format!("{:032x}{:032x}", env.random.next_u128(), env.random.next_u128());
        store.write_note(Note::Secret, &text).await?;
        // Another process may have written its own at the same time.
        store.read_note(Note::Secret).await?.map(Secret::new).ok_or(SecretError::Lost)
    }

    fn publish(&mut self) {
        let now = self.module.env.clock.monotonic();
        self.replaced.retain(|(_, end)| now < *end);
        let replaced = self.replaced.iter().rev().map(|(key, _)| key);
        let previous = self.module.settings.memberlist.previous_cluster_secret.reveal();
        self.module.members.keyring().change(|keys| {
            keys.keys = self
                .configured
                .iter()
                .chain(self.current.as_ref().or(self.copy.as_ref()))
                .chain(replaced)
                .cloned()
                .collect();
            let had_no_secret = self.is_open == Some(true) && self.configured.is_empty();
            let has_access = self.module.settings.has_access;
            keys.allows_plain_gossip = !has_access && (had_no_secret || previous == NO_SECRET);
            keys.is_closed = has_access || (self.is_open == Some(false) && previous != NO_SECRET);
        });
    }

    fn copy_path(&self) -> Option<PathBuf> {
        let directory = &self.module.settings.common.path_prefix;
        (!directory.is_empty()).then(|| Path::new(directory).join(COPY))
    }
}

/// Only the owner can read the file. It is complete or missing after a crash.
fn write_copy(path: &Path, secret: &Secret) -> io::Result<()> {
    if let Some(directory) = path.parent() {
        std::fs::create_dir_all(directory)?;
    }
    let unfinished = path.with_extension("new");
    let mut file =
        OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(&unfinished)?;
    file.write_all(secret.reveal().as_bytes())?;
    file.sync_all()?;
    std::fs::rename(unfinished, path)
}

#[cfg(test)]
mod tests;
