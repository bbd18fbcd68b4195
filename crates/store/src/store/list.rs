//! Lists objects and folders.

use futures_util::StreamExt;
use futures_util::future::BoxFuture;
use object_store::ObjectMeta;
use object_store::path::Path;

use super::long_names::{is_continued, rejoin, split};
use super::read::info;
use super::retry::Request;
use super::{ObjectInfo, Store, StoreClient};
use crate::error::{Operation, StoreError};
use crate::key::Folder;

/// An object in a listing.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListedObject {
    /// Name below the folder. It is untrusted and must be parsed.
    pub name: String,
    pub info: ObjectInfo,
}

/// A page of objects, sorted by name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListPage {
    pub objects: Vec<ListedObject>,
    /// More objects follow.
    pub has_more: bool,
}

impl Store {
    /// Lists objects in a folder and its subfolders, sorted by name: at most `limit` objects after the name `after`. A
    /// store without sorted listings returns all objects at once. Recent changes may be missing.
    pub fn list<'a>(
        &'a self,
        folder: &'a Folder,
        after: Option<&'a str>,
        limit: usize,
    ) -> BoxFuture<'a, Result<ListPage, StoreError>> {
        Box::pin(async move {
            let shown = folder.to_string();
            let request = Request::new(Operation::List, &shown, 0);
            let root = self.folder(folder);
            let offset = after.map(|name| page_offset(&root, name));
            let listed = self.0.with_retries(request, || self.0.list_once(&root, offset.as_ref(), limit));
            self.0.measured(request, listed).await
        })
    }

    /// Lists the top folder once, without retries. Checks the address, the bucket and the credentials.
    pub async fn probe(&self) -> Result<(), StoreError> {
        let name = self.name();
        let request = Request::new(Operation::List, &name, 0);
        let root = self.folder(&Folder::tenants());
        let mut list = || self.0.backing.objects().list_with_delimiter(prefix_of(&root));
        self.0.measured(request, self.0.try_once(request, &mut list)).await?;
        Ok(())
    }

    /// Names of the subfolders, sorted.
    pub fn folders<'a>(&'a self, folder: &'a Folder) -> BoxFuture<'a, Result<Vec<String>, StoreError>> {
        Box::pin(async move {
            let shown = folder.to_string();
            let request = Request::new(Operation::List, &shown, 0);
            let root = self.folder(folder);
            let listed = async {
                let mut names = Vec::new();
                let mut to_read = vec![root.clone()];
                while let Some(folder) = to_read.pop() {
                    let list = || self.0.backing.objects().list_with_delimiter(prefix_of(&folder));
                    for inner in self.0.with_retries(request, list).await?.common_prefixes {
                        // A long name is stored as nested folders, so its rest is one level down.
                        if is_continued(&inner) {
                            to_read.push(inner);
                        } else {
                            names.extend(below(&root, &inner).map(rejoin));
                        }
                    }
                }
                Ok(names)
            };
            let mut names = self.0.measured(request, listed).await?;
            names.sort();
            Ok(names)
        })
    }
}

impl StoreClient {
    /// Lists one page, without retries. A retry reads the page again from its beginning.
    async fn list_once(
        &self,
        root: &Path,
        offset: Option<&Path>,
        limit: usize,
    ) -> object_store::Result<ListPage> {
        let objects = self.backing.objects();
        let mut found = match offset {
            Some(offset) => objects.list_with_offset(prefix_of(root), offset),
            None => objects.list(prefix_of(root)),
        };
        let mut metas: Vec<ObjectMeta> = Vec::new();
        let sorts = self.backing.lists_in_order();
        while let Some(meta) = found.next().await {
            let meta = meta?;
            // Azurite ignores the offset. Without this check, a caller would get the first page for ever.
            if offset.is_some_and(|offset| meta.location <= *offset) {
                continue;
            }
            metas.push(meta);
            // One more object than requested tells whether there are more. Without sorting, all objects must be read.
            if metas.len() > limit && sorts {
                break;
            }
        }
        metas.sort_by(|a, b| a.location.cmp(&b.location));
        let has_more = sorts && metas.len() > limit;
        if has_more {
            metas.truncate(limit);
        }
        Ok(ListPage {
            objects: metas.iter().filter_map(|meta| listed_object(root, meta)).collect(),
            has_more,
        })
    }
}

fn listed_object(root: &Path, meta: &ObjectMeta) -> Option<ListedObject> {
    let name = below(root, &meta.location).map(rejoin)?;
    Some(ListedObject { name, info: info(meta) })
}

/// Name below a folder.
fn below<'a>(root: &Path, inner: &'a Path) -> Option<&'a str> {
    if root.as_ref().is_empty() {
        return Some(inner.as_ref());
    }
    inner.as_ref().strip_prefix(root.as_ref())?.strip_prefix('/')
}

/// The path after which a page starts. With an invalid name, the page starts at the beginning of the folder.
fn page_offset(root: &Path, name: &str) -> Path {
    Path::parse(format!("{root}/{}", split(name))).unwrap_or_else(|_| root.clone())
}

fn prefix_of(root: &Path) -> Option<&Path> {
    (!root.as_ref().is_empty()).then_some(root)
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use larch_proto::Partition;
    use larch_runtime::Env;
    use larch_telemetry::Registry;
    use larch_types::{FactId, TenantId};

    use super::*;
    use crate::backing::Backing;
    use crate::directory::Directory;
    use crate::key::{FactKind, FactName, Key};
    use crate::store::StoreOptions;

    /// A directory returns all objects in one page.
    #[tokio::test]
    async fn pages_of_a_directory_and_of_a_store_that_sorts() {
        let root = tempfile::tempdir().unwrap();
        let directory = Backing::directory(Arc::new(Directory::open(root.path()).unwrap()));
        for (backing, pages) in
            [(directory, vec![(25, false)]), (Backing::memory(), vec![(20, true), (5, false)])]
        {
            let store = Store::new(backing, StoreOptions::default(), Env::system(), &Registry::default());
            let tenant: TenantId = "t".parse().unwrap();
            for id in 0..25 {
                let name = FactName { kind: FactKind::Add, id: FactId::from_u128(id) };
                store.put(&Key::fact(&tenant, Partition::Wide, name), "x".into()).await.unwrap();
            }
            let mut found = Vec::new();
            let mut after: Option<String> = None;
            loop {
                let folder = Folder::facts(&tenant, Partition::Wide);
                let page = store.list(&folder, after.as_deref(), 20).await.unwrap();
                found.push((page.objects.len(), page.has_more));
                after = page.objects.last().map(|last| last.name.clone());
                if !page.has_more {
                    break;
                }
            }
            assert_eq!(found, pages);
        }
    }
}
