//! Finds an intact copy of a damaged object: a version that the bucket keeps, or the object in an archive.

use bytes::Bytes;

use super::content::problem_of;
use crate::error::{Failure, StoreError};
use crate::key::Key;
use crate::store::Store;

/// The places that may have copies of the objects of a store.
#[derive(Debug)]
pub struct Copies {
    store: Store,
    archives: Vec<Store>,
    refusal: Option<StoreError>,
}

/// The usable part of an intact copy.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct IntactCopy<T> {
    pub value: T,
    /// Its place, for reports: "version 3 in the bucket".
    pub origin: String,
}

impl Copies {
    pub fn new(store: Store, archives: Vec<Store>) -> Self {
        Self { store, archives, refusal: None }
    }

    /// The last refusal to list or read versions. Some stores have none, and others need more permissions for them.
    pub fn refusal(&self) -> Option<&StoreError> {
        self.refusal.as_ref()
    }

    /// Returns the first copy that `accept` takes. Fails if a store does not answer, because it may have one.
    pub async fn find<T>(
        &mut self,
        key: &Key,
        max_bytes: u64,
        accept: impl Fn(Bytes) -> Option<T>,
    ) -> Result<Option<IntactCopy<T>>, StoreError> {
        let listed = self.store.versions(key).await;
        for version in self.unless_refused(listed)?.unwrap_or_default() {
            let read = unless_damaged(self.store.get_version(key, Some(&version), max_bytes).await);
            if let Some(value) = self.unless_refused(read)?.flatten().and_then(&accept) {
                return Ok(Some(IntactCopy { value, origin: format!("version {version} in the bucket") }));
            }
        }
        for archive in &self.archives {
            if let Some(value) = unless_damaged(archive.get(key, max_bytes).await)?.and_then(&accept) {
                return Ok(Some(IntactCopy { value, origin: format!("the backup ({})", archive.name()) }));
            }
        }
        Ok(None)
    }

    fn unless_refused<T>(&mut self, result: Result<T, StoreError>) -> Result<Option<T>, StoreError> {
        match result {
            Err(error) if error.failure() == Failure::Refused => {
                self.refusal = Some(error);
                Ok(None)
            }
            result => result.map(Some),
        }
    }
}

fn unless_damaged(read: Result<Bytes, StoreError>) -> Result<Option<Bytes>, StoreError> {
    match read {
        Ok(bytes) => Ok(Some(bytes)),
        Err(error) => problem_of(error).map(|_| None),
    }
}
