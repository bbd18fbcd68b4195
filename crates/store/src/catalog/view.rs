//! Reads partitions and caches them.
//!
//! A view combines all objects that listings have shown so far. It only grows: each object is read once, and a listing
//! that lags adds its objects later. The age of a view counts from the start of its last listing.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use futures_util::{StreamExt, TryStreamExt, stream};
use larch_proto::{Partition, SegmentEntry};
use larch_runtime::Env;
use larch_telemetry::{Counter, DURATION_BUCKETS, Family, Histogram, Registry, Spec};
use larch_types::{ErrorKind, FactId, Monotonic, SegmentId, TenantId};
use parking_lot::{Mutex, MutexGuard};
use tracing::debug;

use super::fact::{Fact, FactBody};
use super::format::{MAX_FACT_BYTES, fact_length};
use super::last_adds::LastAdds;
use super::moment::Moment;
use super::named_adds::NamedAdds;
use super::sets::CatalogSets;
use super::wire::DecodeError;
use crate::error::{StoreError, advice_if_damaged};
use crate::key::{FactKind, FactName, Folder, Key};
use crate::lru::Lru;
use crate::store::Store;

/// The catalog cannot be read or written.
#[derive(Debug, Clone, thiserror::Error)]
pub enum CatalogError {
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error("read {key}: {source}{}", advice_if_damaged(key, matches!(source, DecodeError::Version(_))))]
    Corrupt {
        key: String,
        #[source]
        source: DecodeError,
    },
    #[error("{folder} contains more than {MAX_FACTS} objects")]
    TooMany { folder: String },
    #[error("{key} would have {bytes} bytes, and the limit is {MAX_FACT_BYTES}")]
    TooLarge { key: String, bytes: usize },
    #[error("segment {id} belongs to another partition")]
    Misplaced { id: SegmentId },
}

impl CatalogError {
    pub fn kind(&self) -> ErrorKind {
        match self {
            Self::Store(error) => error.kind(),
            Self::Corrupt { .. } => ErrorKind::Corrupt,
            Self::TooMany { .. } => ErrorKind::Unavailable,
            Self::TooLarge { .. } | Self::Misplaced { .. } => ErrorKind::Internal,
        }
    }
}

/// Maximum age of a view that a plan uses.
pub const MAX_VIEW_AGE: Duration = Duration::from_secs(5 * 60);

/// Age at which a view that queries use is refreshed, so that it outlasts an outage of the store by most of
/// [`MAX_VIEW_AGE`].
pub const REFRESH_VIEW_AFTER: Duration = Duration::from_secs(30);

/// A reader may write a snapshot when more objects than this are not folded.
pub const MAX_UNFOLDED: usize = 64;

/// Objects per partition. Folding keeps them at some hundred, and more would take too much memory.
const MAX_FACTS: usize = 100_000;
const LIST_PAGE: usize = 5_000;
/// Parallel reads per partition.
const PARALLEL_READS: usize = 16;
/// Size of the first read of an add. Most facts are shorter. Embedded segments follow the fact and are not needed here.
const FIRST_READ: u64 = 16 << 10;

/// The catalogs of all tenants. Clones share their cache.
#[derive(Clone)]
pub struct Catalog(Arc<CatalogCache>);

struct CatalogCache {
    store: Store,
    env: Env,
    days: Mutex<Lru<(TenantId, Partition), Slot>>,
    last_adds: Mutex<LastAdds>,
    metrics: CatalogMetrics,
}

#[derive(Default)]
struct Slot {
    /// Locked during a refresh, so that parallel readers of a partition share it.
    state: tokio::sync::Mutex<PartitionState>,
    /// A copy for readers that need no refresh, and so must not wait for one.
    latest: Mutex<Option<DayView>>,
}

/// Cached state of a partition.
#[derive(Default)]
pub(super) struct PartitionState {
    pub(super) sets: Arc<CatalogSets>,
    /// Start of the last listing.
    as_of: Option<Moment>,
    /// Objects that are in the sets.
    pub(super) read: BTreeSet<FactName>,
    /// Objects that a snapshot folds.
    pub(super) folded: BTreeSet<FactName>,
    pub(super) adds: NamedAdds,
    pub(super) missing: Arc<BTreeSet<FactId>>,
}

/// The segments of a partition at some point in time.
#[derive(Debug, Clone)]
pub struct DayView {
    sets: Arc<CatalogSets>,
    as_of: Moment,
    missing: Arc<BTreeSet<FactId>>,
    /// Number of objects that no snapshot folds.
    pub unfolded: usize,
    /// Number of objects in the last listing, plus those that this process wrote since. The view can contain segments
    /// of objects that were deleted.
    pub facts: usize,
}

impl DayView {
    /// Live segments, sorted by id.
    pub fn segments(&self) -> impl ExactSizeIterator<Item = &SegmentEntry> {
        self.sets.live()
    }

    /// Whether a handed-over segment was removed.
    pub fn is_removed(&self, id: SegmentId) -> bool {
        self.sets.is_removed(id)
    }

    pub fn sets(&self) -> &CatalogSets {
        &self.sets
    }

    /// Adds that somebody deleted. Their segments may be missing.
    pub fn missing(&self) -> &BTreeSet<FactId> {
        &self.missing
    }

    pub fn age(&self, now: Monotonic) -> Duration {
        now.since(self.as_of.monotonic)
    }
}

#[derive(Clone)]
struct CatalogMetrics {
    read: Family<Counter, 1>,
    refresh: Histogram,
    missing: Counter,
}

const READ: Spec<1> = Spec {
    name: "larch_catalog_objects_read_total",
    help: "Catalog objects that were read.",
    labels: ["kind"],
};
const MISSING: Spec<0> = Spec {
    name: "larch_catalog_missing_objects_total",
    help: "Missing catalog objects. Each process counts them when it notices them.",
    labels: [],
};
const REFRESH: Spec<0> = Spec {
    name: "larch_catalog_refresh_duration_seconds",
    help: "Duration of refreshing the catalog of one day.",
    labels: [],
};

impl Catalog {
    pub fn new(store: Store, env: Env, registry: &Registry) -> Self {
        let metrics = CatalogMetrics {
            read: registry.counter(READ),
            refresh: registry.histogram(REFRESH, &DURATION_BUCKETS).with([]),
            missing: registry.counter(MISSING).with([]),
        };
        Self(Arc::new(CatalogCache {
            store,
            env,
            days: Mutex::default(),
            last_adds: Mutex::default(),
            metrics,
        }))
    }

    pub(crate) fn env(&self) -> &Env {
        &self.0.env
    }

    /// The view of a partition, refreshed if it is older than `max_age`. Every plan also reads the partition `wide`.
    pub fn view<'a>(
        &'a self,
        tenant: &'a TenantId,
        partition: Partition,
        max_age: Duration,
    ) -> BoxFuture<'a, Result<DayView, CatalogError>> {
        Box::pin(async move {
            let key = (tenant.clone(), partition);
            let slot = self.0.days.lock().get_or_create(&key);
            // Taken before the lock: a refresh that another task starts meanwhile is recent enough.
            let asked = Moment::now(&self.0.env);
            let recent = || slot.latest.lock().clone().filter(|view| asked.since(view.as_of) <= max_age);
            if let Some(view) = recent() {
                return Ok(view);
            }
            let mut day = slot.state.lock().await;
            if let Some(view) = recent() {
                return Ok(view);
            }
            let begun = Moment::now(&self.0.env);
            self.refresh(tenant, partition, &mut day).await?;
            day.as_of = Some(begun);
            self.0.metrics.refresh.observe_duration(self.0.env.clock.monotonic().since(begun.monotonic));
            self.0.days.lock().weigh(&key, &slot, day.held_bytes());
            Ok(slot.latest.lock().insert(day.view(begun)).clone())
        })
    }

    /// Writes a snapshot and returns its name, if more than [`MAX_UNFOLDED`] objects are not folded. Views stay
    /// available during the upload.
    pub async fn fold(
        &self,
        tenant: &TenantId,
        partition: Partition,
    ) -> Result<Option<FactName>, CatalogError> {
        self.fold_above(tenant, partition, MAX_UNFOLDED).await
    }

    /// Like [`Catalog::fold`], with another threshold.
    pub async fn fold_above(
        &self,
        tenant: &TenantId,
        partition: Partition,
        max_unfolded: usize,
    ) -> Result<Option<FactName>, CatalogError> {
        let slot = self.0.days.lock().get_or_create(&(tenant.clone(), partition));
        let (sets, folds, missing) = {
            let day = slot.state.lock().await;
            if day.read.difference(&day.folded).count() <= max_unfolded {
                return Ok(None);
            }
            (CatalogSets::clone(&day.sets), day.read.clone(), BTreeSet::clone(&day.missing))
        };
        let body = FactBody::Snap { sets, folds: folds.clone(), missing };
        let fact = Fact { id: self.0.env.new_fact_id(), partition, body };
        let name = fact.name();
        self.put_fact(tenant, &fact, fact.encode(), None).await?;
        let mut day = slot.state.lock().await;
        day.folded.extend(folds);
        day.read.insert(name);
        *slot.latest.lock() = day.as_of.map(|as_of| day.view(as_of));
        Ok(Some(name))
    }

    /// Partitions with a catalog.
    pub async fn partitions(&self, tenant: &TenantId) -> Result<Vec<Partition>, CatalogError> {
        let names = self.0.store.folders(&Folder::catalogs(tenant)).await?;
        Ok(names.iter().filter_map(|name| name.parse().ok()).collect())
    }

    /// Tenants with any object.
    pub async fn tenants(&self) -> Result<Vec<TenantId>, CatalogError> {
        let names = self.0.store.folders(&Folder::tenants()).await?;
        Ok(names.iter().filter_map(|name| TenantId::from_key(name)).collect())
    }

    pub(crate) fn store(&self) -> &Store {
        &self.0.store
    }

    /// Adds a fact of this process to the cached view, if there is one.
    pub(super) async fn learn(&self, tenant: &TenantId, fact: &Fact) {
        let key = (tenant.clone(), fact.partition);
        let kept = self.0.days.lock().peek(&key);
        let Some(slot) = kept else { return };
        let mut day = slot.state.lock().await;
        let mut latest = slot.latest.lock();
        // Without this reference, the sets change in place.
        *latest = None;
        day.take(fact);
        *latest = day.as_of.map(|as_of| day.view(as_of));
        self.0.days.lock().weigh(&key, &slot, day.held_bytes());
    }

    pub(super) fn last_adds(&self) -> MutexGuard<'_, LastAdds> {
        self.0.last_adds.lock()
    }

    pub(super) fn count_missing(&self, objects: u64) {
        self.0.metrics.missing.add(objects);
    }

    /// # Cancel safety
    /// A dropped refresh keeps the objects that it read. The view keeps its age.
    async fn refresh(
        &self,
        tenant: &TenantId,
        partition: Partition,
        day: &mut PartitionState,
    ) -> Result<(), CatalogError> {
        let mut listed = self.list(tenant, partition).await?;
        if let Err(error) = self.read_new(tenant, partition, day, &listed).await {
            if !matches!(&error, CatalogError::Store(error) if error.is_missing()) {
                return Err(error);
            }
            // The object was folded and deleted after the listing. A new listing shows its snapshot.
            debug!(%tenant, %partition, %error, "list the catalog again");
            listed = self.list(tenant, partition).await?;
            self.read_new(tenant, partition, day, &listed).await?;
        }
        self.find_missing(tenant, partition, day, &listed).await?;
        // Forgets objects that are no longer listed. If a lagging listing shows one again, reading it twice does no
        // harm.
        day.read.retain(|name| listed.contains_key(name));
        day.folded.retain(|name| listed.contains_key(name));
        Ok(())
    }

    async fn list(
        &self,
        tenant: &TenantId,
        partition: Partition,
    ) -> Result<BTreeMap<FactName, u64>, CatalogError> {
        let folder = Folder::facts(tenant, partition);
        let mut names = BTreeMap::new();
        let mut after: Option<String> = None;
        loop {
            let page = self.0.store.list(&folder, after.as_deref(), LIST_PAGE).await?;
            // Ignores other objects.
            for object in &page.objects {
                if let Ok(name) = object.name.parse::<FactName>() {
                    names.insert(name, object.info.size);
                }
            }
            if names.len() > MAX_FACTS {
                return Err(CatalogError::TooMany { folder: folder.to_string() });
            }
            match page.objects.last() {
                Some(last) if page.has_more => after = Some(last.name.clone()),
                _ => return Ok(names),
            }
        }
    }

    /// Reads snapshots first, newest first, because the objects that they fold can be skipped.
    async fn read_new(
        &self,
        tenant: &TenantId,
        partition: Partition,
        day: &mut PartitionState,
        listed: &BTreeMap<FactName, u64>,
    ) -> Result<(), CatalogError> {
        for name in listed.keys().rev().filter(|name| name.kind == FactKind::Snap) {
            if !day.read.contains(name) {
                let fact = self.read(tenant, partition, *name).await?;
                day.take(&fact);
            }
        }
        let unread: Vec<(FactName, u64)> = listed
            .iter()
            .filter(|(name, _)| !day.read.contains(name))
            .map(|(name, bytes)| (*name, *bytes))
            .collect();
        let mut facts = stream::iter(unread)
            .map(|(name, bytes)| self.read_listed(tenant, partition, name, bytes))
            .buffered(PARALLEL_READS);
        while let Some(fact) = facts.try_next().await? {
            day.take(&fact);
        }
        Ok(())
    }

    /// Reads one object without adding it to the view. `None` if it does not exist: it may have been folded and deleted.
    pub async fn fact(
        &self,
        tenant: &TenantId,
        partition: Partition,
        name: FactName,
    ) -> Result<Option<Fact>, CatalogError> {
        match self.read(tenant, partition, name).await {
            Err(CatalogError::Store(error)) if error.is_missing() => Ok(None),
            read => read.map(Some),
        }
    }

    async fn read(
        &self,
        tenant: &TenantId,
        partition: Partition,
        name: FactName,
    ) -> Result<Fact, CatalogError> {
        let key = Key::fact(tenant, partition, name);
        let bytes = self.0.store.get(&key, MAX_FACT_BYTES).await?;
        self.decode_fact(&key, partition, name, &bytes, bytes.len() as u64)
    }

    /// Reads only the fact of an add, not its embedded segments.
    async fn read_listed(
        &self,
        tenant: &TenantId,
        partition: Partition,
        name: FactName,
        object_bytes: u64,
    ) -> Result<Fact, CatalogError> {
        if name.kind != FactKind::Add || object_bytes <= FIRST_READ {
            return self.read(tenant, partition, name).await;
        }
        let key = Key::fact(tenant, partition, name);
        let mut bytes = self.0.store.get_range(&key, 0..FIRST_READ).await?;
        let end = fact_length(&bytes).map_or(0, |length| length as u64).min(object_bytes);
        if end > FIRST_READ && end <= MAX_FACT_BYTES {
            let rest = self.0.store.get_range(&key, FIRST_READ..end).await?;
            bytes = [bytes, rest].concat().into();
        }
        self.decode_fact(&key, partition, name, &bytes, object_bytes)
    }

    fn decode_fact(
        &self,
        key: &Key,
        partition: Partition,
        name: FactName,
        bytes: &[u8],
        object_bytes: u64,
    ) -> Result<Fact, CatalogError> {
        self.0.metrics.read.with([name.kind.as_str()]).inc();
        let corrupt = |source| CatalogError::Corrupt { key: key.to_string(), source };
        let fact = Fact::decode_of(name, bytes, object_bytes).map_err(corrupt)?;
        if fact.partition != partition {
            return Err(corrupt(DecodeError::Invalid("it belongs to another partition")));
        }
        Ok(fact)
    }

    pub(super) async fn put_fact(
        &self,
        tenant: &TenantId,
        fact: &Fact,
        bytes: Vec<u8>,
        last: Option<Monotonic>,
    ) -> Result<(), CatalogError> {
        let key = Key::fact(tenant, fact.partition, fact.name());
        if bytes.len() as u64 > MAX_FACT_BYTES {
            return Err(CatalogError::TooLarge { key: key.to_string(), bytes: bytes.len() });
        }
        match last {
            Some(last) => self.0.store.put_before(&key, bytes.into(), last).await?,
            None => self.0.store.put(&key, bytes.into()).await?,
        }
        Ok(())
    }

    /// A new unique name for a fact.
    pub fn new_fact_id(&self) -> FactId {
        self.0.env.new_fact_id()
    }
}

impl PartitionState {
    fn view(&self, as_of: Moment) -> DayView {
        DayView {
            sets: Arc::clone(&self.sets),
            as_of,
            missing: Arc::clone(&self.missing),
            unfolded: self.read.difference(&self.folded).count(),
            facts: self.read.len(),
        }
    }

    /// Estimated memory use.
    fn held_bytes(&self) -> u64 {
        let names = (self.read.len() + self.folded.len()) * (size_of::<FactName>() + 16);
        self.sets.held_bytes() + (names + self.adds.held_bytes()) as u64
    }

    pub(super) fn take(&mut self, fact: &Fact) {
        Arc::make_mut(&mut self.sets).apply(fact);
        self.adds.apply(fact);
        self.read.insert(fact.name());
        if let FactBody::Snap { folds, .. } = &fact.body {
            self.read.extend(folds.iter().copied());
            self.folded.extend(folds.iter().copied());
        }
    }
}
