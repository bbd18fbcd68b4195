//! Fills the keyring of a process in a cluster: from the settings, or else from the bucket.

use std::fs::OpenOptions;
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use larch_membership::{BUCKET_SECRET, Members};
use larch_role::Host;
use larch_runtime::{ClusterKey, Env, Module, Scope, StartError, TlsError};
use larch_settings::SharedSettings;
use larch_store::{Note, Store, StoreError};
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

/// Anybody who records one connection can try guesses at will.
const MIN_SECRET_BYTES: usize = 16;

/// File below `common.path_prefix`. With it, a process can restart while the store is down.
const COPY: &str = "cluster-secret";

#[derive(Debug, thiserror::Error)]
enum SecretError {
    #[error(transparent)]
    Store(#[from] StoreError),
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
            problem: Arc::new(Mutex::new("the store has not answered yet".to_owned())),
        }
    }

    /// Refuses settings with which a stranger could become a member, and so bypass access control.
    ///
    /// A single process may keep the secret in its bucket, and needs no further setting.
    pub(crate) fn check(settings: &SharedSettings) -> Result<(), StartError> {
        let memberlist = &settings.memberlist;
        if settings.has_access && settings.has_seeds() && memberlist.cluster_secret.is_empty() {
            return Err(StartError::new(
                "a cluster with access.file needs memberlist.cluster_secret, because its members bypass access control: \
                 give all processes the same value from `openssl rand -hex 32`. To restart a running cluster one process \
                 at a time, also set memberlist.previous_cluster_secret to `bucket` until all have it",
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
            if !["", BUCKET_SECRET].contains(&secret.reveal()) {
                let key = ClusterKey::derive(secret.clone());
                configured.push(key.map_err(|error| StartError::caused_by("set up TLS", error))?);
            }
        }
        if (1..MIN_SECRET_BYTES).contains(&current.reveal().len()) {
            warn!("memberlist.cluster_secret is short enough to be guessed: use 32 random characters");
        }
        let mut bucket = BucketSecret::new(self.clone(), configured);
        bucket.publish();
        if !bucket.is_used() {
            return Ok(());
        }
        // A process without seeds needs the secret only when others join it.
        let waits = self.settings.has_seeds();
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
}

impl Module for Secrets {
    fn name(&self) -> &'static str {
        "cluster-secret"
    }

    fn start<'a>(&'a self, scope: &'a Scope) -> BoxFuture<'a, Result<(), StartError>> {
        Box::pin(self.start(scope))
    }

    fn unready(&self) -> Option<String> {
        (self.settings.has_seeds() && self.members.keyring().keys().is_empty()).then(|| {
            let problem = self.problem.lock();
            format!(
                "Waiting for the secret of the cluster in the bucket: {problem}. Give this process access to the \
                 bucket, or set memberlist.cluster_secret on all processes"
            )
        })
    }
}

/// Follows the secret in the bucket.
struct BucketSecret {
    module: Secrets,
    configured: Vec<ClusterKey>,
    current: Option<ClusterKey>,
    /// The copy on the disk, until the bucket answers. It gets no overlap, because it may be revoked long since.
    copy: Option<ClusterKey>,
    /// Earlier secrets, each with the end of its overlap.
    replaced: Vec<(ClusterKey, Monotonic)>,
}

impl BucketSecret {
    fn new(module: Secrets, configured: Vec<ClusterKey>) -> Self {
        Self { module, configured, current: None, copy: None, replaced: Vec::new() }
    }

    fn is_used(&self) -> bool {
        let settings = &self.module.settings.memberlist;
        settings.cluster_secret.is_empty() || settings.previous_cluster_secret.reveal() == BUCKET_SECRET
    }

    async fn read_first(&mut self) {
        if let Ok(Ok(())) = tokio::time::timeout(FIRST_READ, Box::pin(self.read())).await {
            return;
        }
        let Some(path) = self.copy_path() else { return };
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
        loop {
            env.sleep(MIN_PAUSE).await;
            if self.current.is_some() && !has_failed {
                drop(tokio::time::timeout(wait, keyring.unknown_key()).await);
                wait = (wait + MIN_PAUSE).min(READ_EVERY);
            }
            let read = self.read().await;
            if let Err(error) = &read {
                if !has_failed {
                    warn!(error = %with_causes(error), "cannot read the secret of the cluster from the bucket");
                }
                *self.module.problem.lock() = with_causes(error);
                self.publish();
            }
            has_failed = read.is_err();
        }
    }

    async fn read(&mut self) -> Result<(), SecretError> {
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

    async fn create(&self) -> Result<Secret, SecretError> {
        let Secrets { env, store, .. } = &self.module;
        let text = format!("{:032x}{:032x}", env.random.next_u128(), env.random.next_u128());
        store.write_note(Note::Secret, &text).await?;
        // Another process may have written its own at the same time.
        store.read_note(Note::Secret).await?.map(Secret::new).ok_or(SecretError::Lost)
    }

    fn publish(&mut self) {
        let now = self.module.env.clock.monotonic();
        self.replaced.retain(|(_, end)| now < *end);
        let replaced = self.replaced.iter().rev().map(|(key, _)| key);
        let stored = self.current.as_ref().or(self.copy.as_ref());
        let keys = self.configured.iter().chain(stored).chain(replaced).cloned().collect();
        self.module.members.keyring().set_keys(keys);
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
