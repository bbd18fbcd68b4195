//! Delete requests of tenants.
//!
//! A request is a folder of small documents. Each is written once and never changes, so no lock is needed:
//!
//! ```text
//! <tenant>/deletes/<ulid>/request             query, time range, time of creation
//! <tenant>/deletes/<ulid>/cancelled           the rows are visible again
//! <tenant>/deletes/<ulid>/started             rows may have been removed
//! <tenant>/deletes/<ulid>/removed-<segment>   number of rows that the rewrite of a segment removed
//! <tenant>/deletes/<ulid>/uploaded            no ingester has matching rows on its disks
//! <tenant>/deletes/<ulid>/erased              no live segment has matching rows
//! <tenant>/deletes/<ulid>/report              everything is removed
//! <tenant>/deletes/log/<number>               names a new or cancelled request
//! ```
//!
//! Readers hide the matching rows from the moment when they know the request. They ask for new requests after
//! [`DELETES_LEASE`]. Because listings can lag, they ask for the next number of the log, which is one small request. Two
//! processes that create requests at the same moment can overwrite each other's number. Listings show the lost one later.

mod damage;
mod document;
mod filters;
mod known;

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use larch_runtime::Env;
use larch_types::{DeleteRequestId, Monotonic, SegmentId, TenantId, Timestamp};
use parking_lot::Mutex;

use crate::early_refresh::EarlyRefresh;
use crate::error::{Operation, StoreError};
use crate::filter_threads::FilterThreads;
use crate::key::{DocumentKind, Folder, Key, parse_document_name};
use crate::listing::{ObjectError, list};
use crate::lru::Lru;
use crate::store::Store;
pub use damage::DeleteDocument;
pub(crate) use damage::unlisted_requests;
pub use document::{DeleteReport, InvalidDeleteDocument, NewDelete, RemovedRows};
use document::{LogEntry, check_version, decode, encode};
use filters::Filters;
pub use filters::MAX_FILTER_BYTES;
use known::{KnownDeletes, Part};

/// Maximum age of the known requests of a tenant. A new request is accepted when all readers know it.
pub const DELETES_LEASE: Duration = Duration::from_secs(10);

/// While the store does not answer, readers use older requests, like older catalogs.
const MAX_AGE: Duration = crate::catalog::MAX_VIEW_AGE;

/// A query waits this long for requests that it cannot do without. Its next try continues where this one has stopped.
const MAX_LOAD_TIME: Duration = Duration::from_secs(10);

/// Memory of a known request without its query.
const REQUEST_BYTES: usize = 512;

/// Tries to write the next entry of the log. Processes seldom create requests at the same time.
const MAX_LOG_TRIES: u32 = 20;

/// A delete request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DeleteRequest {
    pub id: DeleteRequestId,
    /// A log query. Rows that it returns are deleted.
    pub query: String,
    /// Inclusive.
    pub start: Timestamp,
    /// Exclusive.
    pub end: Timestamp,
    pub created: Timestamp,
    pub state: DeleteState,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum DeleteState {
    Received,
    /// Rows may have been removed.
    Started,
    /// All rows are removed.
    Finished,
    Cancelled,
}

/// A step on the way to the report of a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DeleteStep {
    Stored,
    /// No ingester has matching rows on its disks.
    Uploaded,
    /// No live segment has matching rows.
    Erased,
}

/// The delete requests of all tenants. Clones share what they know.
#[derive(Clone)]
pub struct Deletes(Arc<RequestCache>);

struct RequestCache {
    store: Store,
    env: Env,
    threads: FilterThreads,
    tenants: Mutex<Lru<TenantId, Slot>>,
    /// Apart from `tenants`, because a few tenants can fill it, and requests take long to read again.
    filters: Mutex<Lru<TenantId, Filters>>,
}

#[derive(Default)]
struct Slot {
    /// Locked while the store is asked.
    state: tokio::sync::Mutex<TenantState>,
    /// A copy for readers, which must not wait for that lock.
    latest: Mutex<PublishedRequests>,
    early: EarlyRefresh,
}

#[derive(Default)]
struct TenantState {
    known: KnownDeletes,
    /// Start of the last look at the log.
    as_of: Option<Monotonic>,
    /// Start of the last listing.
    listed: Option<Monotonic>,
    /// The next number of the log.
    next: u64,
}

#[derive(Default, Clone)]
struct PublishedRequests {
    requests: Arc<Vec<DeleteRequest>>,
    as_of: Option<Monotonic>,
}

impl Deletes {
    pub fn new(store: Store, env: Env) -> Self {
        let threads = FilterThreads::new(&env);
        Self(Arc::new(RequestCache {
            store,
            env,
            threads,
            tenants: Mutex::default(),
            filters: Mutex::default(),
        }))
    }

    /// All requests of a tenant, sorted by id, as of at most `max_age` ago.
    pub async fn of(
        &self,
        tenant: &TenantId,
        max_age: Duration,
    ) -> Result<Arc<Vec<DeleteRequest>>, ObjectError> {
        let slot = self.slot(tenant);
        self.refresh(tenant, &slot, max_age).await?;
        Ok(slot.latest().requests)
    }

    /// The requests that a query must apply, including those that another process knows. Fails if one of these does not
    /// exist. While the store does not answer, the others can be five minutes old.
    pub async fn with(
        &self,
        tenant: &TenantId,
        known_elsewhere: &[DeleteRequestId],
    ) -> Result<Arc<Vec<DeleteRequest>>, ObjectError> {
        let slot = self.slot(tenant);
        let env = &self.0.env;
        if slot.is_recent(env.clock.monotonic(), MAX_AGE) {
            slot.early.run(env, self.refresh(tenant, &slot, DELETES_LEASE)).await;
        }
        let load = async {
            self.refresh(tenant, &slot, MAX_AGE).await?;
            let requests = slot.latest().requests;
            for id in known_elsewhere {
                if requests.binary_search_by_key(id, |request| request.id).is_err() {
                    let mut state = slot.state.lock().await;
                    self.read(tenant, *id, &mut state).await?;
                    slot.publish(&state);
                }
            }
            Ok(slot.latest().requests)
        };
        tokio::time::timeout(MAX_LOAD_TIME, load).await.unwrap_or_else(|_| {
            let folder = Folder::documents(tenant, DocumentKind::Deletes);
            Err(StoreError::late(Operation::Get, folder.as_str(), MAX_LOAD_TIME).into())
        })
    }

    /// Stores a new request. This process knows it at once.
    pub async fn create(
        &self,
        tenant: &TenantId,
        id: DeleteRequestId,
        new: NewDelete,
    ) -> Result<(), ObjectError> {
        self.put(tenant, id, Part::Request, &new).await?;
        let slot = self.slot(tenant);
        let mut state = slot.state.lock().await;
        self.append_log(tenant, &mut state, &LogEntry { id: id.to_string(), is_cancelled: false }).await?;
        state.known.add_request(id, new);
        slot.publish(&state);
        Ok(())
    }

    /// Makes the rows visible again.
    pub async fn cancel(&self, tenant: &TenantId, id: DeleteRequestId) -> Result<(), ObjectError> {
        self.mark(tenant, id, Part::Cancelled).await?;
        let slot = self.slot(tenant);
        let mut state = slot.state.lock().await;
        self.append_log(tenant, &mut state, &LogEntry { id: id.to_string(), is_cancelled: true }).await
    }

    /// Records that rows may be removed from now on. Returns false if the request was cancelled.
    pub async fn start(&self, tenant: &TenantId, id: DeleteRequestId) -> Result<bool, ObjectError> {
        self.mark(tenant, id, Part::Started).await?;
        Ok(!self.is_cancelled(tenant, id).await?)
    }

    /// Asks the store, because a listing may lag.
    pub async fn is_cancelled(&self, tenant: &TenantId, id: DeleteRequestId) -> Result<bool, ObjectError> {
        Ok(self.0.store.find(&key(tenant, id, Part::Cancelled)?).await?.is_some())
    }

    /// When a request has reached a step, by the store's clock. `None` if it has not.
    pub async fn reached(
        &self,
        tenant: &TenantId,
        id: DeleteRequestId,
        step: DeleteStep,
    ) -> Result<Option<Timestamp>, ObjectError> {
        Ok(self.0.store.find(&key(tenant, id, step.into())?).await?.map(|info| info.modified))
    }

    /// Records [`DeleteStep::Uploaded`].
    pub async fn mark_uploaded(&self, tenant: &TenantId, id: DeleteRequestId) -> Result<(), ObjectError> {
        self.mark(tenant, id, Part::Uploaded).await
    }

    /// Records [`DeleteStep::Erased`].
    pub async fn mark_erased(&self, tenant: &TenantId, id: DeleteRequestId) -> Result<(), ObjectError> {
        self.mark(tenant, id, Part::Erased).await
    }

    /// Records how many rows a rewrite removed.
    pub async fn add_removed(
        &self,
        tenant: &TenantId,
        id: DeleteRequestId,
        segment: SegmentId,
        removed: &RemovedRows,
    ) -> Result<(), ObjectError> {
        self.put(tenant, id, Part::Removed(segment), removed).await
    }

    /// All rewrites for a request.
    pub async fn removed(
        &self,
        tenant: &TenantId,
        id: DeleteRequestId,
    ) -> Result<Vec<RemovedRows>, ObjectError> {
        let mut all = Vec::new();
        for object in list(&self.0.store, &Folder::documents(tenant, DocumentKind::Deletes)).await? {
            if let Some((of, part @ Part::Removed(_))) = part_of(&object.name)
                && of == id
            {
                all.push(self.get(tenant, id, part).await?);
            }
        }
        Ok(all)
    }

    /// Records that all matching rows are removed.
    pub async fn finish(
        &self,
        tenant: &TenantId,
        id: DeleteRequestId,
        report: &DeleteReport,
    ) -> Result<(), ObjectError> {
        self.put(tenant, id, Part::Report, report).await?;
        self.learn_mark(tenant, id, Part::Report).await;
        Ok(())
    }

    /// `None` if the request is not finished.
    pub async fn report(
        &self,
        tenant: &TenantId,
        id: DeleteRequestId,
    ) -> Result<Option<DeleteReport>, ObjectError> {
        match self.get(tenant, id, Part::Report).await {
            Ok(report) => Ok(Some(report)),
            Err(ObjectError::Store(error)) if error.is_missing() => Ok(None),
            Err(error) => Err(error),
        }
    }

    async fn mark(&self, tenant: &TenantId, id: DeleteRequestId, part: Part) -> Result<(), ObjectError> {
        self.put(tenant, id, part, &document::Mark::at(self.0.env.clock.now())).await?;
        self.learn_mark(tenant, id, part).await;
        Ok(())
    }

    async fn learn_mark(&self, tenant: &TenantId, id: DeleteRequestId, part: Part) {
        let slot = self.slot(tenant);
        let mut state = slot.state.lock().await;
        state.known.add_mark(id, part);
        slot.publish(&state);
    }

    /// # Cancel safety
    /// A dropped refresh keeps the requests that it has read, for the next one.
    fn refresh<'a>(
        &'a self,
        tenant: &'a TenantId,
        slot: &'a Arc<Slot>,
        max_age: Duration,
    ) -> BoxFuture<'a, Result<(), ObjectError>> {
        Box::pin(async move {
            // Taken before the lock: a refresh that another task starts meanwhile is recent enough.
            let asked = self.0.env.clock.monotonic();
            if slot.is_recent(asked, max_age) {
                return Ok(());
            }
            let mut state = slot.state.lock().await;
            if slot.is_recent(asked, max_age) {
                return Ok(());
            }
            let begun = self.0.env.clock.monotonic();
            self.read_log(tenant, &mut state).await?;
            if max_age.is_zero() || state.listed.is_none_or(|listed| begun.since(listed) > MAX_AGE) {
                slot.publish(&state);
                self.list(tenant, &mut state).await?;
                state.listed = Some(begun);
            }
            state.as_of = Some(begun);
            slot.publish(&state);
            self.weigh(tenant, slot);
            Ok(())
        })
    }

    /// Reads the new entries of the log.
    async fn read_log(&self, tenant: &TenantId, state: &mut TenantState) -> Result<(), ObjectError> {
        while let Some(LogEntry { id, is_cancelled }) = self.log_entry(tenant, state.next).await? {
            if let Ok(id) = id.parse() {
                self.read(tenant, id, state).await.map_err(|error| match error {
                    ObjectError::Store(error) if error.is_missing() => damaged(error.key(), "it is missing"),
                    error => error,
                })?;
                if is_cancelled {
                    state.known.add_mark(id, Part::Cancelled);
                }
            }
            state.next += 1;
        }
        Ok(())
    }

    async fn append_log(
        &self,
        tenant: &TenantId,
        state: &mut TenantState,
        entry: &LogEntry,
    ) -> Result<(), ObjectError> {
        for _ in 0..MAX_LOG_TRIES {
            self.read_log(tenant, state).await?;
            let key = log_key(tenant, state.next)?;
            let problem = |problem| ObjectError::Document { key: key.to_string(), problem };
            self.0.store.put(&key, encode(entry).map_err(problem)?.into()).await?;
            // Another process may have written the same number.
            if self.log_entry(tenant, state.next).await?.as_ref() == Some(entry) {
                state.next += 1;
                return Ok(());
            }
        }
        let problem = "other processes write it all the time".to_owned();
        Err(ObjectError::Document { key: log_key(tenant, state.next)?.to_string(), problem })
    }

    async fn log_entry(&self, tenant: &TenantId, number: u64) -> Result<Option<LogEntry>, ObjectError> {
        match self.get_document(&log_key(tenant, number)?).await {
            Ok(entry) => Ok(Some(entry)),
            Err(ObjectError::Store(error)) if error.is_missing() => Ok(None),
            Err(error) => Err(error),
        }
    }

    async fn list(&self, tenant: &TenantId, state: &mut TenantState) -> Result<(), ObjectError> {
        for object in list(&self.0.store, &Folder::documents(tenant, DocumentKind::Deletes)).await? {
            match part_of(&object.name) {
                Some((id, Part::Request)) if !state.known.has(id) => self.read(tenant, id, state).await?,
                Some((_, Part::Request)) | None => {}
                Some((id, part)) => state.known.add_mark(id, part),
            }
        }
        Ok(())
    }

    async fn read(
        &self,
        tenant: &TenantId,
        id: DeleteRequestId,
        state: &mut TenantState,
    ) -> Result<(), ObjectError> {
        if !state.known.has(id) {
            state.known.add_request(id, self.get(tenant, id, Part::Request).await?);
        }
        Ok(())
    }

    async fn get<T: serde::de::DeserializeOwned>(
        &self,
        tenant: &TenantId,
        id: DeleteRequestId,
        part: Part,
    ) -> Result<T, ObjectError> {
        self.get_document(&key(tenant, id, part)?).await
    }

    async fn get_document<T: serde::de::DeserializeOwned>(&self, key: &Key) -> Result<T, ObjectError> {
        let bytes = self.0.store.get(key, document::MAX_BYTES).await?;
        check_version(&bytes)
            .map_err(|error| ObjectError::Document { key: key.to_string(), problem: error.to_string() })?;
        decode(&bytes).map_err(|error| damaged(key.as_str(), &error.to_string()))
    }

    async fn put(
        &self,
        tenant: &TenantId,
        id: DeleteRequestId,
        part: Part,
        document: &impl serde::Serialize,
    ) -> Result<(), ObjectError> {
        let key = key(tenant, id, part)?;
        let problem = |problem| ObjectError::Document { key: key.to_string(), problem };
        let bytes = encode(document).map_err(problem)?;
        Ok(self.0.store.put(&key, bytes.into()).await?)
    }

    fn slot(&self, tenant: &TenantId) -> Arc<Slot> {
        self.0.tenants.lock().get_or_create(tenant)
    }

    /// The state and its copy for readers both have the queries.
    fn weigh(&self, tenant: &TenantId, slot: &Arc<Slot>) {
        let texts: usize = slot.latest().requests.iter().map(|one| REQUEST_BYTES + 2 * one.query.len()).sum();
        self.0.tenants.lock().weigh(tenant, slot, texts as u64);
    }
}

impl Slot {
    fn latest(&self) -> PublishedRequests {
        self.latest.lock().clone()
    }

    fn is_recent(&self, now: Monotonic, max_age: Duration) -> bool {
        self.latest().as_of.is_some_and(|as_of| now.since(as_of) <= max_age)
    }

    fn publish(&self, state: &TenantState) {
        let latest = PublishedRequests { requests: Arc::new(state.known.requests()), as_of: state.as_of };
        *self.latest.lock() = latest;
    }
}

fn damaged(key: &str, problem: &str) -> ObjectError {
    ObjectError::Document { key: key.to_owned(), problem: format!("{problem}; run `larchctl repair`") }
}

fn key(tenant: &TenantId, id: DeleteRequestId, part: Part) -> Result<Key, ObjectError> {
    let parts = [id.to_string(), part.to_string()];
    Key::document(tenant, DocumentKind::Deletes, &[&parts[0], &parts[1]]).map_err(ObjectError::Name)
}

fn log_key(tenant: &TenantId, number: u64) -> Result<Key, ObjectError> {
    Key::document(tenant, DocumentKind::Deletes, &["log", &number.to_string()]).map_err(ObjectError::Name)
}

fn part_of(name: &str) -> Option<(DeleteRequestId, Part)> {
    let parts = parse_document_name(name)?;
    let [id, part] = parts.as_slice() else { return None };
    Some((id.parse().ok()?, part.parse().ok()?))
}

#[cfg(test)]
mod tests;
