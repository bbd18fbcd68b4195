//! Keys and revocations in the object store, and what this process knows about them.
//!
//! ```text
//! .access/keys/<id>      the record of a key; written once
//! .access/revoked/<id>   exists if the key is revoked; never deleted
//! .access/logouts/<id>   exists if the login has ended; deleted after the login's expiry
//! ```
//!
//! Objects are only added, so no writer needs compare-and-swap. Listings may lag, so objects are fetched by name.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Weak};
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::join3;
use futures_util::{StreamExt, stream};
use larch_api::Denial;
use larch_runtime::Env;
use larch_store::{Folder, Key, Store, StoreError};
use larch_types::{ErrorKind, Monotonic, with_causes};
use parking_lot::Mutex;
use tokio::sync::OnceCell;
use tracing::warn;

use crate::key::{CredentialId, KeyRecord, KnownKey};

/// Interval at which credentials in use are checked for a revocation.
const REFRESH_EVERY: Duration = Duration::from_secs(10);
/// A request waits for a check if the last attempt is older. With a timeout, this stays below the promised 30 s.
const MAX_CHECK_AGE: Duration = Duration::from_secs(20);
/// A credential is trusted for this long after the store's last answer about it.
const MAX_OUTAGE: Duration = Duration::from_mins(5);
/// Collectors wait for ten seconds.
const STORE_TIMEOUT: Duration = Duration::from_secs(4);
/// A credential is in use for this long after a request. Longer than the pauses of collectors and dashboards.
const IN_USE: Duration = Duration::from_mins(2);
/// Credentials that are remembered. Each takes about a kilobyte.
const MAX_KNOWN: usize = 50_000;
/// The most keys that are listed.
const MAX_LISTED: usize = 50_000;
/// Far above a record with the most selectors.
pub(crate) const MAX_RECORD_BYTES: usize = 256 << 10;
/// Ids without a key that strangers can make this process fetch, per `REFRESH_EVERY`.
const MAX_GUESSES: u32 = 100;
/// Checks that a refresh runs at once.
const PARALLEL_REQUESTS: usize = 32;

/// A credential that can be revoked in the store.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Stored {
    Key(CredentialId),
    Login(CredentialId),
}

pub(crate) struct StoredCredentials {
    env: Env,
    store: Store,
    known: Mutex<BTreeMap<Stored, Known>>,
    /// The fetches under way. Callers with the same credential share one.
    fetches: Mutex<BTreeMap<Stored, Weak<Fetch>>>,
    guesses: Mutex<Guesses>,
}

type Fetch = OnceCell<Result<(), Denial>>;

#[derive(Clone)]
struct Known {
    /// `None` for a login.
    key: Option<Arc<KnownKey>>,
    is_revoked: bool,
    /// The start of the last check that the store has answered, and of the last check at all.
    answered: Monotonic,
    attempted: Monotonic,
    used: Monotonic,
}

/// Limits the fetches of ids that this process does not know.
#[derive(Default)]
struct Guesses {
    /// Since the last refresh.
    count: u32,
    /// All keys, listed while the limit is reached. Strangers then cannot lock out keys that exist.
    listed: BTreeSet<CredentialId>,
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum StoredError {
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error("the object store has not answered within {STORE_TIMEOUT:?}")]
    Timeout,
    #[error("the object store has lost its keys")]
    Emptied,
    #[error("the record {key} is damaged: {reason}")]
    Damaged { key: Key, reason: String },
}

impl Stored {
    fn id(self) -> CredentialId {
        let (Self::Key(id) | Self::Login(id)) = self;
        id
    }

    fn revocation(self) -> Key {
        let folder = if matches!(self, Self::Key(_)) { "revoked" } else { "logouts" };
        Key::access(&[folder, &self.id().to_string()])
    }
}

impl StoredCredentials {
    pub(crate) fn new(env: Env, store: Store) -> Self {
        let (known, fetches, guesses) = Default::default();
        Self { env, store, known, fetches, guesses }
    }

    /// Brings the knowledge about a credential up to date. It stays unknown only if the store has no such key.
    pub(crate) async fn load(&self, credential: Stored) -> Result<(), Denial> {
        if self.is_fresh(credential) {
            return Ok(());
        }
        let is_known = self.known.lock().contains_key(&credential);
        let shared = {
            let mut fetches = self.fetches.lock();
            let shared = fetches.get(&credential).and_then(Weak::upgrade).unwrap_or_default();
            fetches.insert(credential, Arc::downgrade(&shared));
            shared
        };
        let fetch = || async move {
            if let (Stored::Key(id), false) = (credential, is_known) {
                self.admit_guess(id)?;
            }
            self.check(credential).await.map_err(|_| outage())
        };
        let result = tokio::time::timeout(STORE_TIMEOUT, Box::pin(shared.get_or_init(fetch))).await;
        self.fetches.lock().remove(&credential);
        match result.cloned().unwrap_or_else(|_| Err(outage())) {
            // `verify` decides how long the old answer is good for.
            Err(_) if is_known => {
                self.note_attempt(credential);
                Ok(())
            }
            result => result,
        }
    }

    /// The record of a key that was loaded.
    pub(crate) fn key(&self, id: CredentialId) -> Option<Arc<KnownKey>> {
        self.known.lock().get(&Stored::Key(id))?.key.clone()
    }

    /// Fails if a loaded credential is revoked, or may be. Pushes with a known key go on during any outage.
    pub(crate) fn verify(&self, credential: Stored, is_push: bool) -> Result<(), Denial> {
        let now = self.env.clock.monotonic();
        let mut all = self.known.lock();
        let known = all.get_mut(&credential).ok_or_else(outage)?;
        known.used = now;
        match credential {
            Stored::Key(_) if known.is_revoked => Err(Denial::unauthenticated("the key is revoked")),
            Stored::Login(_) if known.is_revoked => {
                Err(Denial::unauthenticated("the login has ended; log in again"))
            }
            Stored::Key(_) if is_push => Ok(()),
            _ if now.since(known.answered) > MAX_OUTAGE => Err(outage()),
            _ => Ok(()),
        }
    }

    pub(crate) async fn refresh_forever(&self) {
        loop {
            Box::pin(join3(self.refresh(), self.renew_guesses(), self.env.sleep(REFRESH_EVERY))).await;
        }
    }

    /// Checks the credentials in use for revocations, those that have waited longest first.
    async fn refresh(&self) {
        let now = self.env.clock.monotonic();
        // A client that hangs up leaves its fetch behind.
        self.fetches.lock().retain(|_, fetch| fetch.strong_count() > 0);
        let mut due = Vec::new();
        for (credential, known) in self.known.lock().iter() {
            if !known.is_revoked && now.since(known.used) < IN_USE {
                due.push((known.attempted, *credential));
            }
        }
        due.sort();
        let failure = Mutex::new(None);
        let check = |(_, credential)| {
            let failure = &failure;
            async move {
                if let Err(error) = in_time(self.check(credential)).await {
                    self.note_attempt(credential);
                    *failure.lock() = Some(error);
                }
            }
        };
        let all = stream::iter(due).for_each_concurrent(PARALLEL_REQUESTS, check);
        drop(tokio::time::timeout(REFRESH_EVERY, all).await);
        if let Some(error) = failure.into_inner() {
            warn!(error = %with_causes(&error), "cannot check whether keys and logins are revoked");
        }
    }

    pub(crate) async fn create(&self, key: &KnownKey) -> Result<(), StoredError> {
        let bytes = Bytes::from(serde_json::json!(key.record).to_string());
        in_time(async { Ok(self.store.put(&record_key(key.id), bytes).await?) }).await
    }

    /// Takes effect at once in this process.
    pub(crate) async fn revoke(&self, credential: Stored) -> Result<(), StoredError> {
        let time = Bytes::from(self.env.clock.now().to_string());
        in_time(async { Ok(self.store.put(&credential.revocation(), time).await?) }).await?;
        if let Some(known) = self.known.lock().get_mut(&credential) {
            known.is_revoked = true;
        }
        Ok(())
    }

    /// Reads a record from the store. `None` if there is none.
    pub(crate) async fn read(&self, id: CredentialId) -> Result<Option<KnownKey>, StoredError> {
        let key = record_key(id);
        let bytes = match in_time(async { Ok(self.store.get(&key, MAX_RECORD_BYTES as u64).await?) }).await {
            Err(StoredError::Store(error)) if error.is_missing() => return Ok(None),
            bytes => bytes?,
        };
        let record = serde_json::from_slice::<KeyRecord>(&bytes).map_err(|error| error.to_string());
        match record.and_then(|record| record.compile().map_err(|error| error.to_string())) {
            Ok(known) if known.id == id => Ok(Some(known)),
            Ok(_) => Err(StoredError::Damaged { key, reason: "it has the id of another key".to_owned() }),
            Err(reason) => Err(StoredError::Damaged { key, reason }),
        }
    }

    /// The ids in the folder `keys` or `revoked`.
    pub(crate) async fn list(&self, folder: &str) -> Result<BTreeSet<CredentialId>, StoredError> {
        let folder = Folder::access(&[folder]);
        let page = in_time(async { Ok(self.store.list(&folder, None, MAX_LISTED).await?) }).await?;
        Ok(page.objects.iter().filter_map(|object| object.name.parse().ok()).collect())
    }

    fn is_fresh(&self, credential: Stored) -> bool {
        let now = self.env.clock.monotonic();
        let is_fresh = |known: &Known| known.is_revoked || now.since(known.attempted) < MAX_CHECK_AGE;
        self.known.lock().get(&credential).is_some_and(is_fresh)
    }

    /// Keeps requests from waiting for a store that is down. An idle credential is tried again by the next request.
    fn note_attempt(&self, credential: Stored) {
        if let Some(known) = self.known.lock().get_mut(&credential) {
            known.attempted = self.env.clock.monotonic();
        }
    }

    async fn renew_guesses(&self) {
        // Callers that hang up leave their entries behind.
        self.fetches.lock().retain(|_, fetch| fetch.strong_count() > 0);
        let count = std::mem::take(&mut self.guesses.lock().count);
        if count >= MAX_GUESSES
            && let Ok(listed) = self.list("keys").await
        {
            self.guesses.lock().listed = listed;
        }
    }

    fn admit_guess(&self, id: CredentialId) -> Result<(), Denial> {
        let mut guesses = self.guesses.lock();
        if guesses.listed.contains(&id) {
            return Ok(());
        }
        if guesses.count < MAX_GUESSES {
            guesses.count += 1;
            return Ok(());
        }
        // The key may be newer than the listing, so this is no 401.
        Err(Denial::new(ErrorKind::TooMany, "too many unknown keys were tried; try again in ten seconds"))
    }

    /// A lost mount looks like a store without this key. But keys are never deleted, so that store lacks the others too.
    async fn confirm_absence(&self) -> Result<(), StoredError> {
        let knows_key = matches!(self.known.lock().first_key_value(), Some((Stored::Key(_), _)));
        if knows_key && self.store.list(&Folder::access(&["keys"]), None, 1).await?.objects.is_empty() {
            return Err(StoredError::Emptied);
        }
        Ok(())
    }

    /// Asks the store about a credential, and remembers the answer.
    async fn check(&self, credential: Stored) -> Result<(), StoredError> {
        let begun = self.env.clock.monotonic();
        let key = match credential {
            Stored::Key(id) => match self.key(id) {
                Some(key) => Some(key),
                None => match self.read(id).await.inspect_err(warn_of_damage)? {
                    Some(key) => Some(Arc::new(key)),
                    None => return self.confirm_absence().await,
                },
            },
            Stored::Login(_) => None,
        };
        let is_revoked = self.store.find(&credential.revocation()).await?.is_some();

        let mut all = self.known.lock();
        if all.len() >= MAX_KNOWN && !all.contains_key(&credential) {
            let idlest = all.iter().min_by_key(|(_, known)| known.used).map(|(idlest, _)| *idlest);
            idlest.and_then(|idlest| all.remove(&idlest));
        }
        let new = Known { key, is_revoked, answered: begun, attempted: begun, used: begun };
        let known = all.entry(credential).or_insert(new);
        known.is_revoked |= is_revoked;
        known.answered = known.answered.max(begun);
        known.attempted = known.attempted.max(begun);
        Ok(())
    }
}

fn record_key(id: CredentialId) -> Key {
    Key::access(&["keys", &id.to_string()])
}

/// Strangers see this text, so it does not quote the store's error.
fn outage() -> Denial {
    Denial::unavailable("cannot check the credential, because the object store does not answer; try again")
}

fn warn_of_damage(error: &StoredError) {
    if matches!(error, StoredError::Damaged { .. }) {
        warn!(%error, "a key cannot be used; create a new one and revoke this one");
    }
}

async fn in_time<T>(request: impl Future<Output = Result<T, StoredError>>) -> Result<T, StoredError> {
    tokio::time::timeout(STORE_TIMEOUT, Box::pin(request)).await.unwrap_or(Err(StoredError::Timeout))
}

#[cfg(test)]
mod tests;
