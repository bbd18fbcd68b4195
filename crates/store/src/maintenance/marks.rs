//! Marks are empty objects in `.marks/` that tell whose data a store has.
//!
//! The disk of each ingester puts a mark with a random id into its store. Complete copies of the store have it too, so
//! the ingester recognizes its data under another name.

use bytes::Bytes;
use larch_types::FactId;

use crate::error::StoreError;
use crate::key::{Folder, Key};
use crate::listing::{ObjectError, list};
use crate::store::Store;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mark {
    /// The store has the data of the disk that remembers this id.
    Data(FactId),
    /// The store is a directory whose upload to a bucket has begun.
    UploadBegun,
    /// The store is a directory that a bucket has replaced.
    Uploaded,
}

impl Mark {
    fn key(self) -> Key {
        match self {
            Self::Data(id) => Key::mark(&id.to_string()),
            Self::UploadBegun => Key::mark("upload-begun"),
            Self::Uploaded => Key::mark("uploaded"),
        }
    }

    pub async fn put(self, store: &Store) -> Result<(), StoreError> {
        store.put(&self.key(), Bytes::new()).await
    }

    pub async fn remove(self, store: &Store) -> Result<(), StoreError> {
        store.delete(&self.key()).await
    }

    pub async fn is_in(self, store: &Store) -> Result<bool, StoreError> {
        Ok(store.find(&self.key()).await?.is_some())
    }
}

/// Declares that `to` has the data of `from`. Call it after all tenants are copied.
pub async fn copy_marks(from: &Store, to: &Store) -> Result<(), ObjectError> {
    for object in list(from, &Folder::marks()).await? {
        if let Ok(id) = object.name.parse() {
            Mark::Data(id).put(to).await?;
        }
    }
    Ok(())
}
