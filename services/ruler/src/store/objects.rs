//! Rules in the object store: one object per group, `<tenant>/rules/<namespace>/<group>`, with its YAML.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};
use larch_rules::{RuleGroup, RuleNamespaces, read_group};
use larch_store::{DocumentKind, Folder, Key, ObjectInfo, Store, parse_document_name};
use larch_types::TenantId;
use parking_lot::Mutex;

use super::RuleStoreError;
use crate::work::Workers;

/// Large generated groups have a few hundred kilobytes.
pub(crate) const MAX_GROUP_BYTES: u64 = 4 << 20;
const PAGE: usize = 1000;
/// As in Loki.
const PARALLEL_READS: usize = 10;

#[derive(Debug)]
pub(crate) struct RuleObjects {
    store: Store,
    /// The groups of the last load. Rules are loaded every minute and rarely change.
    known: Mutex<BTreeMap<TenantId, KnownGroups>>,
}

/// By namespace and name.
type KnownGroups = BTreeMap<(String, String), (ObjectInfo, Arc<RuleGroup>)>;

/// A group in a listing.
#[derive(Debug)]
pub(crate) struct StoredGroup {
    pub(crate) namespace: String,
    pub(crate) name: String,
    pub(crate) info: ObjectInfo,
}

impl RuleObjects {
    pub(crate) fn new(store: Store) -> Self {
        Self { store, known: Mutex::default() }
    }

    pub(super) async fn tenants(&self) -> Result<Vec<TenantId>, RuleStoreError> {
        let names = self.store.folders(&Folder::tenants()).await?;
        Ok(names.iter().filter_map(|name| TenantId::from_key(name)).collect())
    }

    pub(super) async fn load(
        &self,
        tenant: &TenantId,
        workers: &Workers,
        max_bytes: u64,
    ) -> Result<RuleNamespaces, RuleStoreError> {
        let listed = self.list(tenant).await?;
        if listed.iter().map(|group| group.info.size).sum::<u64>() > max_bytes {
            return Err(RuleStoreError::TooLarge(max_bytes));
        }
        let read = |StoredGroup { namespace, name, info }| async move {
            let names = (namespace, name);
            let known = self.known.lock().get(tenant).and_then(|known| known.get(&names)).cloned();
            let group = match known {
                Some((known, group)) if known == info => Some(group),
                _ => self.read(tenant, &names.0, &names.1, workers).await?,
            };
            // A group that was deleted after the listing is gone.
            Ok::<_, RuleStoreError>(group.map(|group| (names, (info, group))))
        };
        let groups: Vec<_> = stream::iter(listed).map(read).buffered(PARALLEL_READS).try_collect().await?;
        let mut namespaces = RuleNamespaces::new();
        let mut known = KnownGroups::new();
        for (names, (info, group)) in groups.into_iter().flatten() {
            namespaces.entry(names.0.clone()).or_default().push(Arc::clone(&group));
            known.insert(names, (info, group));
        }
        if known.is_empty() {
            self.known.lock().remove(tenant);
        } else {
            self.known.lock().insert(tenant.clone(), known);
        }
        Ok(namespaces)
    }

    pub(crate) async fn read(
        &self,
        tenant: &TenantId,
        namespace: &str,
        name: &str,
        workers: &Workers,
    ) -> Result<Option<Arc<RuleGroup>>, RuleStoreError> {
        let key = key(tenant, namespace, name)?;
        let bytes = match self.store.get(&key, MAX_GROUP_BYTES).await {
            Ok(bytes) => bytes,
            Err(error) if error.is_missing() => return Ok(None),
            Err(error) => return Err(error.into()),
        };
        let group = workers.run(tenant, move |_| read_group(&String::from_utf8_lossy(&bytes))).await?;
        Ok(Some(Arc::new(group.map_err(|error| RuleStoreError::Invalid(format!("{key}: {error}")))?)))
    }

    pub(crate) async fn set(
        &self,
        tenant: &TenantId,
        namespace: &str,
        name: &str,
        text: String,
    ) -> Result<(), RuleStoreError> {
        let stored = self.store.put(&key(tenant, namespace, name)?, Bytes::from(text)).await;
        // The size and time of an object may be those of its predecessor.
        if let Some(known) = self.known.lock().get_mut(tenant) {
            known.remove(&(namespace.to_owned(), name.to_owned()));
        }
        Ok(stored?)
    }

    /// Returns whether the group existed. Does not read it, so that one that cannot be read can be deleted.
    pub(crate) async fn delete(
        &self,
        tenant: &TenantId,
        namespace: &str,
        name: &str,
    ) -> Result<bool, RuleStoreError> {
        let key = key(tenant, namespace, name)?;
        match self.store.head(&key).await {
            Ok(_) => self.store.delete(&key).await?,
            Err(error) if error.is_missing() => return Ok(false),
            Err(error) => return Err(error.into()),
        }
        Ok(true)
    }

    /// The groups of a tenant, without reading them.
    pub(crate) async fn list(&self, tenant: &TenantId) -> Result<Vec<StoredGroup>, RuleStoreError> {
        let folder = Folder::documents(tenant, DocumentKind::Rules);
        let mut found: Vec<StoredGroup> = Vec::new();
        let mut after: Option<String> = None;
        loop {
            let page = self.store.list(&folder, after.as_deref(), PAGE).await?;
            for object in &page.objects {
                let parts = parse_document_name(&object.name).unwrap_or_default();
                if let Ok([namespace, name]) = <[String; 2]>::try_from(parts) {
                    found.push(StoredGroup { namespace, name, info: object.info });
                }
            }
            after = page.objects.last().map(|last| last.name.clone());
            if !page.has_more || after.is_none() {
                return Ok(found);
            }
        }
    }
}

fn key(tenant: &TenantId, namespace: &str, group: &str) -> Result<Key, RuleStoreError> {
    Ok(Key::document(tenant, DocumentKind::Rules, &[namespace, group])?)
}
