//! Lists the objects of a partition or tenant.

use std::collections::{BTreeMap, BTreeSet};

use larch_proto::Partition;
use larch_types::{ErrorKind, SegmentId, TenantId};

use crate::catalog::CatalogError;
use crate::error::StoreError;
use crate::key::{FactName, Folder, InvalidKey, parse_segment_name};
use crate::store::{ListedObject, ObjectInfo, Store};

/// Objects per request.
const LIST_PAGE: usize = 5_000;

/// Bounds memory: each listed object takes some hundred bytes.
const MAX_OBJECTS: usize = 1_000_000;

/// Name prefix of the short-lived objects in `usage` that are written to read the store's clock.
pub const CLOCK_PROBE: &str = "clock-";

/// Stored objects cannot be checked or changed.
#[derive(Debug, thiserror::Error)]
pub enum ObjectError {
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(transparent)]
    Catalog(#[from] CatalogError),
    #[error("{folder} contains more than {MAX_OBJECTS} objects")]
    TooMany { folder: String },
    #[error(transparent)]
    Name(InvalidKey),
    #[error("{key} is invalid: {problem}")]
    Document { key: String, problem: String },
    /// Another build of Larch has written it, so nobody must replace or delete it.
    #[error("read {key}: {problem}")]
    OtherFormat { key: String, problem: String },
}

impl ObjectError {
    pub fn kind(&self) -> ErrorKind {
        match self {
            Self::Store(error) => error.kind(),
            Self::Catalog(error) => error.kind(),
            Self::TooMany { .. } => ErrorKind::Unavailable,
            Self::Name(_) => ErrorKind::Internal,
            Self::Document { .. } => ErrorKind::Corrupt,
            Self::OtherFormat { .. } => ErrorKind::Unprocessable,
        }
    }
}

/// Segments and facts of a partition. Objects with other names are ignored.
#[derive(Debug, Default)]
pub struct PartitionListing {
    pub segments: BTreeMap<SegmentId, ObjectInfo>,
    pub facts: BTreeMap<FactName, ObjectInfo>,
}

/// Objects of a tenant, except documents.
#[derive(Debug, Default)]
pub struct TenantListing {
    pub partitions: BTreeMap<Partition, PartitionListing>,
    /// Days with objects of a day index.
    pub indexed_days: BTreeSet<Partition>,
    /// Pins by name.
    pub pins: Vec<(String, ObjectInfo)>,
    /// Objects written to read the store's clock. Old ones could not be deleted.
    pub probes: Vec<(String, ObjectInfo)>,
}

/// Lists a whole tenant. This takes one request per thousand objects, instead of several per partition. The caller
/// reads the facts afterwards, so they name all listed segments.
pub async fn list_tenant(store: &Store, tenant: &TenantId) -> Result<TenantListing, ObjectError> {
    let mut found = TenantListing::default();
    for ListedObject { name, info } in list(store, &Folder::tenant(tenant)).await? {
        let mut parts = name.splitn(3, '/');
        let kind = parts.next();
        let folder = parts.next();
        let rest = parts.next();
        match (kind, folder, rest) {
            (Some("pins"), Some(pin), None) => found.pins.push((pin.to_owned(), info)),
            (Some("usage"), Some(probe), None) if probe.starts_with(CLOCK_PROBE) => {
                found.probes.push((probe.to_owned(), info));
            }
            (Some("seg"), Some(folder), Some(rest)) => {
                if let (Ok(partition), Some(id)) = (folder.parse(), parse_segment_name(rest)) {
                    let listing: &mut PartitionListing = found.partitions.entry(partition).or_default();
                    listing.segments.insert(id, info);
                }
            }
            (Some("cat"), Some(folder), Some(rest)) => {
                if let (Ok(partition), Ok(fact)) = (folder.parse(), rest.parse::<FactName>()) {
                    found.partitions.entry(partition).or_default().facts.insert(fact, info);
                }
            }
            (Some("idx"), Some(folder), Some(_)) => {
                found.indexed_days.extend(folder.parse::<Partition>().ok())
            }
            _ => {}
        }
    }
    Ok(found)
}

/// Lists segments before facts, so that the facts include all announced segments.
pub async fn list_partition(
    store: &Store,
    tenant: &TenantId,
    partition: Partition,
) -> Result<PartitionListing, ObjectError> {
    let mut found = PartitionListing::default();
    for object in list(store, &Folder::segments(tenant, partition)).await? {
        if let Some(id) = parse_segment_name(&object.name) {
            found.segments.insert(id, object.info);
        }
    }
    for object in list(store, &Folder::facts(tenant, partition)).await? {
        if let Ok(name) = object.name.parse::<FactName>() {
            found.facts.insert(name, object.info);
        }
    }
    Ok(found)
}

/// Partitions that have segments or facts.
pub async fn partitions_of(store: &Store, tenant: &TenantId) -> Result<BTreeSet<Partition>, ObjectError> {
    let mut partitions = BTreeSet::new();
    for folder in [Folder::segment_partitions(tenant), Folder::catalogs(tenant)] {
        partitions
            .extend(store.folders(&folder).await?.iter().filter_map(|name| name.parse::<Partition>().ok()));
    }
    Ok(partitions)
}

/// Lists all objects in a folder and its subfolders, sorted by name.
pub async fn list(store: &Store, folder: &Folder) -> Result<Vec<ListedObject>, ObjectError> {
    let mut objects: Vec<ListedObject> = Vec::new();
    loop {
        let after = objects.last().map(|object| object.name.clone());
        let page = store.list(folder, after.as_deref(), LIST_PAGE).await?;
        let is_last = !page.has_more || page.objects.is_empty();
        objects.extend(page.objects);
        if objects.len() > MAX_OBJECTS {
            return Err(ObjectError::TooMany { folder: folder.to_string() });
        }
        if is_last {
            return Ok(objects);
        }
    }
}
