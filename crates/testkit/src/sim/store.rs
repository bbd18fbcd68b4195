//! Simulated object store with latency, refused or hanging requests, lost responses, delayed or repeated writes,
//! and stale or inconsistent listings.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, UNIX_EPOCH};

use async_trait::async_trait;
use bytes::Bytes;
use futures_util::stream::BoxStream;
use futures_util::{FutureExt, StreamExt, TryStreamExt, stream};
use larch_runtime::{Clock, Env, Pause};
use larch_types::{Monotonic, Timestamp};
use object_store::client::{HttpError, HttpErrorKind};
use object_store::memory::InMemory;
use object_store::multipart::{MultipartStore, PartId};
use object_store::path::Path;
use object_store::{
    CopyOptions, GetOptions, GetResult, ListResult, MultipartId, MultipartUpload, ObjectMeta, ObjectStore,
    ObjectStoreExt, PutMultipartOptions, PutOptions, PutPayload, PutResult, Result,
};
use parking_lot::Mutex;
use tokio::sync::Notify;

use super::clock::SimClock;
use super::fuse::Fuse;

/// In-memory object store with configurable faults. Clones share it.
#[derive(Debug, Clone)]
pub struct SimStore(Arc<Bucket>, Fuse);

#[derive(Debug)]
struct Bucket {
    env: Env,
    /// Clock of the store. It does not follow jumps of the machines' clocks.
    clock: SimClock,
    objects: InMemory,
    /// Creation time of each object on the monotonic clock and on the clock of the store.
    put_at: Mutex<BTreeMap<Path, (Monotonic, Timestamp)>>,
    /// Delayed writes and the time at which they take effect.
    delayed_writes: Mutex<Vec<(Monotonic, Path, PutPayload)>>,
    unreadable: Mutex<Vec<String>>,
    latency_ms: AtomicU64,
    hang: Pause,
    refused_per_mille: AtomicU64,
    lost_answers_per_mille: AtomicU64,
    late_puts_per_mille: AtomicU64,
    repeated_puts_per_mille: AtomicU64,
    put_delay_ms: AtomicU64,
    list_lag_ms: AtomicU64,
    /// Objects from before this time do not lag.
    lag_since: Mutex<Option<Monotonic>>,
    list_page: AtomicU64,
    version: AtomicU64,
    changes: Arc<Notify>,
}

/// Simulated failure.
#[derive(Debug, thiserror::Error)]
enum Fault {
    #[error("simulated: lost response")]
    Lost,
    #[error("simulated: request refused")]
    Refused,
    #[error("simulated: write delayed")]
    Late,
}

impl SimStore {
    pub fn new(env: Env) -> Self {
        let inner = Bucket {
            env,
            clock: SimClock::new(),
            objects: InMemory::new(),
            put_at: Mutex::default(),
            delayed_writes: Mutex::default(),
            unreadable: Mutex::default(),
            latency_ms: AtomicU64::new(5),
            hang: Pause::default(),
            refused_per_mille: AtomicU64::new(0),
            lost_answers_per_mille: AtomicU64::new(0),
            late_puts_per_mille: AtomicU64::new(0),
            repeated_puts_per_mille: AtomicU64::new(0),
            put_delay_ms: AtomicU64::new(0),
            list_lag_ms: AtomicU64::new(0),
            lag_since: Mutex::default(),
            list_page: AtomicU64::new(u64::MAX),
            version: AtomicU64::new(0),
            changes: Arc::default(),
        };
        Self(Arc::new(inner), Fuse::default())
    }

    /// Counts all calls on the [`Fuse`]. They fail once it has blown.
    #[must_use]
    pub(super) fn with_fuse(self, fuse: &Fuse) -> Self {
        Self(self.0, fuse.clone())
    }

    pub(super) fn changes(&self) -> Arc<Notify> {
        Arc::clone(&self.0.changes)
    }

    /// Number of writes and deletions so far.
    pub fn version(&self) -> u64 {
        self.0.version.load(Ordering::Relaxed)
    }

    /// Paths and contents of all objects, without latency, lag or faults.
    pub fn contents(&self) -> Vec<(String, Bytes)> {
        let objects = &self.0.objects;
        let read = |meta: ObjectMeta| async move {
            Ok((meta.location.to_string(), objects.get(&meta.location).await?.bytes().await?))
        };
        objects
            .list(None)
            .and_then(read)
            .try_collect()
            .now_or_never()
            .and_then(Result::ok)
            .expect("objects in memory are read at once")
    }

    /// Sets the latency. Each call takes between one and two times as long.
    pub fn set_latency(&self, latency: Duration) {
        self.0.latency_ms.store(millis(latency), Ordering::Relaxed);
    }

    /// While the store hangs, it accepts requests and does not answer them.
    pub fn set_hanging(&self, is_hanging: bool) {
        if is_hanging { self.0.hang.begin() } else { self.0.hang.end() }
    }

    /// Replaces all objects, as when a lost bucket is restored from a copy. See [`SimStore::contents`].
    pub fn restore(&self, contents: &[(String, Bytes)]) {
        let objects = &self.0.objects;
        let path = |text: &str| Path::parse(text).expect("a path of this store");
        let replace = async {
            for (old, _) in self.contents() {
                objects.delete(&path(&old)).await?;
            }
            for (new, bytes) in contents {
                objects.put(&path(new), bytes.clone().into()).await?;
            }
            Result::<()>::Ok(())
        };
        replace.now_or_never().and_then(Result::ok).expect("objects in memory are written at once");
        self.note_change();
    }

    /// Makes this many of 1000 calls fail without effect.
    pub fn refuse(&self, per_mille: u64) {
        self.0.refused_per_mille.store(per_mille, Ordering::Relaxed);
    }

    /// Makes reads of these objects fail like those of a bad sector.
    pub fn set_unreadable(&self, keys: &[&str]) {
        *self.0.unreadable.lock() = keys.iter().map(ToString::to_string).collect();
    }

    /// Makes this many of 1000 modifying calls take effect but report an error.
    pub fn lose_answers(&self, per_mille: u64) {
        self.0.lost_answers_per_mille.store(per_mille, Ordering::Relaxed);
    }

    /// Makes this many of 1000 writes fail and take effect later, after at most `delay`.
    pub fn delay_puts(&self, per_mille: u64, delay: Duration) {
        self.0.late_puts_per_mille.store(per_mille, Ordering::Relaxed);
        self.0.put_delay_ms.store(millis(delay), Ordering::Relaxed);
    }

    /// Makes this many of 1000 writes take effect again later, after at most `delay`.
    pub fn repeat_puts(&self, per_mille: u64, delay: Duration) {
        self.0.repeated_puts_per_mille.store(per_mille, Ordering::Relaxed);
        self.0.put_delay_ms.store(millis(delay), Ordering::Relaxed);
    }

    /// Hides objects from listings until they have this age.
    pub fn set_list_lag(&self, lag: Duration) {
        self.0.list_lag_ms.store(millis(lag), Ordering::Relaxed);
    }

    /// Like [`SimStore::set_list_lag`], but existing objects stay listed.
    pub fn lag_new_objects(&self, lag: Duration) {
        *self.0.lag_since.lock() = Some(self.0.env.clock.monotonic());
        self.set_list_lag(lag);
    }

    /// Splits listings into pages of this many objects. Each page shows the store at a different moment
    /// within the list lag.
    pub fn tear_lists(&self, page: u64) {
        self.0.list_page.store(page.max(1), Ordering::Relaxed);
    }

    /// Applies latency and faults to a request. Delayed writes that are due take effect first.
    async fn simulate_request(&self) -> Result<()> {
        self.1.call().map_err(|_| fault(Fault::Refused))?;
        let latency = Duration::from_millis(self.0.latency_ms.load(Ordering::Relaxed));
        self.0.hang.clone().run(self.0.env.sleep(self.0.env.random.jitter(latency, 1.0))).await;
        for (path, payload) in self.take_due_writes() {
            self.0.objects.put(&path, payload).await?;
            self.note_put(&path);
        }
        if self.happens(&self.0.refused_per_mille) { Err(fault(Fault::Refused)) } else { Ok(()) }
    }

    /// Removes the delayed writes that are due, oldest first.
    fn take_due_writes(&self) -> Vec<(Path, PutPayload)> {
        let now = self.0.env.clock.monotonic();
        let mut delayed_writes = self.0.delayed_writes.lock();
        let (mut due_writes, rest): (Vec<_>, Vec<_>) =
            delayed_writes.drain(..).partition(|(due, ..)| *due <= now);
        *delayed_writes = rest;
        due_writes.sort_by_key(|(due, ..)| *due);
        due_writes.into_iter().map(|(_, path, payload)| (path, payload)).collect()
    }

    fn send_later(&self, path: &Path, payload: PutPayload) {
        let delay = self.0.env.random.below(self.0.put_delay_ms.load(Ordering::Relaxed).saturating_add(1));
        let since_start = self.0.env.clock.monotonic().since(Monotonic::from_start(Duration::ZERO));
        let due = Monotonic::from_start(since_start + Duration::from_millis(delay));
        self.0.delayed_writes.lock().push((due, path.clone(), payload));
    }

    /// Simulates the response: a modifying call may have succeeded but report an error.
    fn answer<T>(&self, done: T) -> Result<T> {
        if self.happens(&self.0.lost_answers_per_mille) { Err(fault(Fault::Lost)) } else { Ok(done) }
    }

    /// Decides whether a fault occurs. Draws no random number for disabled faults, so that they do not change
    /// other runs.
    fn happens(&self, per_mille: &AtomicU64) -> bool {
        let per_mille = per_mille.load(Ordering::Relaxed);
        per_mille > 0 && self.0.env.random.below(1000) < per_mille
    }

    fn note_change(&self) {
        self.0.version.fetch_add(1, Ordering::Relaxed);
        self.0.changes.notify_one();
    }

    fn note_put(&self, path: &Path) {
        self.note_change();
        let monotonic = self.0.env.clock.monotonic();
        let now = self.0.clock.now();
        self.0.put_at.lock().entry(path.clone()).or_insert((monotonic, now));
    }

    /// Sets the object's modification time from the clock of the store.
    fn with_store_time(&self, meta: ObjectMeta) -> ObjectMeta {
        let put = self.0.put_at.lock().get(&meta.location).copied();
        let nanos = put.and_then(|(_, now)| u64::try_from(now.nanos()).ok()).unwrap_or(0);
        ObjectMeta { last_modified: (UNIX_EPOCH + Duration::from_nanos(nanos)).into(), ..meta }
    }

    async fn list_now(&self, prefix: Option<&Path>) -> Result<Vec<ObjectMeta>> {
        self.simulate_request().await?;
        Ok(self.listed(self.0.objects.list(prefix).try_collect().await?))
    }

    /// Objects that a listing shows, given its lag.
    fn listed(&self, objects: Vec<ObjectMeta>) -> Vec<ObjectMeta> {
        let now = self.0.env.clock.monotonic();
        let most = self.0.list_lag_ms.load(Ordering::Relaxed);
        let page = self.0.list_page.load(Ordering::Relaxed);
        let mut lag = Duration::from_millis(most);
        let mut shown = Vec::new();
        for (index, meta) in (0_u64..).zip(objects) {
            if page != u64::MAX && index.is_multiple_of(page) {
                lag = Duration::from_millis(self.0.env.random.below(most.saturating_add(1)));
            }
            let put = self.0.put_at.lock().get(&meta.location).copied();
            if put.is_none_or(|(put, _)| now.since(put) >= lag || Some(put) < *self.0.lag_since.lock()) {
                shown.push(self.with_store_time(meta));
            }
        }
        shown
    }
}

fn fault(fault: Fault) -> object_store::Error {
    let source = Box::new(HttpError::new(HttpErrorKind::Interrupted, fault));
    object_store::Error::Generic { store: "sim", source }
}

fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

impl fmt::Display for SimStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("sim")
    }
}

#[async_trait]
impl ObjectStore for SimStore {
    async fn put_opts(&self, path: &Path, payload: PutPayload, options: PutOptions) -> Result<PutResult> {
        self.simulate_request().await?;
        if self.happens(&self.0.late_puts_per_mille) {
            self.send_later(path, payload);
            return Err(fault(Fault::Late));
        }
        if self.happens(&self.0.repeated_puts_per_mille) {
            self.send_later(path, payload.clone());
        }
        let done = self.0.objects.put_opts(path, payload, options).await?;
        self.note_put(path);
        self.answer(done)
    }

    async fn put_multipart_opts(
        &self,
        path: &Path,
        options: PutMultipartOptions,
    ) -> Result<Box<dyn MultipartUpload>> {
        self.simulate_request().await?;
        self.note_put(path);
        self.0.objects.put_multipart_opts(path, options).await
    }

    async fn get_opts(&self, path: &Path, options: GetOptions) -> Result<GetResult> {
        self.simulate_request().await?;
        if self.0.unreadable.lock().iter().any(|key| key == path.as_ref()) {
            let source = Box::new(std::io::Error::other("simulated: bad sector"));
            return Err(object_store::Error::Generic { store: "sim", source });
        }
        let found = self.0.objects.get_opts(path, options).await?;
        Ok(GetResult { meta: self.with_store_time(found.meta.clone()), ..found })
    }

    fn delete_stream(&self, paths: BoxStream<'static, Result<Path>>) -> BoxStream<'static, Result<Path>> {
        let store = self.clone();
        let delete = move |path: Path| {
            let store = store.clone();
            async move {
                store.simulate_request().await?;
                store.0.objects.delete(&path).await?;
                store.0.put_at.lock().remove(&path);
                store.note_change();
                store.answer(path)
            }
        };
        paths.and_then(delete).boxed()
    }

    fn list(&self, prefix: Option<&Path>) -> BoxStream<'static, Result<ObjectMeta>> {
        let store = self.clone();
        let prefix = prefix.cloned();
        let listing = async move { store.list_now(prefix.as_ref()).await };
        let each = |shown: Vec<ObjectMeta>| stream::iter(shown.into_iter().map(Ok));
        stream::once(listing).map_ok(each).try_flatten().boxed()
    }

    async fn list_with_delimiter(&self, prefix: Option<&Path>) -> Result<ListResult> {
        self.simulate_request().await?;
        let found = self.0.objects.list_with_delimiter(prefix).await?;
        Ok(ListResult { objects: self.listed(found.objects), ..found })
    }

    async fn copy_opts(&self, from: &Path, to: &Path, options: CopyOptions) -> Result<()> {
        self.simulate_request().await?;
        self.0.objects.copy_opts(from, to, options).await?;
        self.note_put(to);
        self.answer(())
    }
}

/// Parts have the same faults as whole objects. If the response to a completion is lost, a retry fails,
/// because the store no longer knows the upload.
#[async_trait]
impl MultipartStore for SimStore {
    async fn create_multipart(&self, path: &Path) -> Result<MultipartId> {
        self.simulate_request().await?;
        let id = self.0.objects.create_multipart(path).await?;
        self.answer(id)
    }

    async fn put_part(
        &self,
        path: &Path,
        id: &MultipartId,
        index: usize,
        data: PutPayload,
    ) -> Result<PartId> {
        self.simulate_request().await?;
        let part = self.0.objects.put_part(path, id, index, data).await?;
        self.answer(part)
    }

    async fn complete_multipart(
        &self,
        path: &Path,
        id: &MultipartId,
        parts: Vec<PartId>,
    ) -> Result<PutResult> {
        self.simulate_request().await?;
        let done = self.0.objects.complete_multipart(path, id, parts).await?;
        self.note_put(path);
        self.answer(done)
    }

    async fn abort_multipart(&self, path: &Path, id: &MultipartId) -> Result<()> {
        self.simulate_request().await?;
        self.0.objects.abort_multipart(path, id).await?;
        self.answer(())
    }
}
