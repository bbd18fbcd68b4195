//! Copies the objects of access control to another store: keys, revocations and the audit log.
//!
//! A copy never deletes an object, so a revocation in either store wins. It never replaces a key or a file of the audit
//! log either, so a forged one cannot overwrite its backup.

use std::collections::HashSet;

use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};

use super::copy::CopyTotals;
use super::copy_plan::CopyDirection;
use crate::error::StoreError;
use crate::key::{Folder, Key, parse_document_name};
use crate::listing::{ObjectError, list};
use crate::store::Store;

/// Far above the largest file of the audit log.
pub const MAX_ACCESS_OBJECT_BYTES: u64 = 64 << 20;

/// The folder in `.access/audit` whose objects say how far each chain of the audit log goes. They are overwritten.
pub const AUDIT_CHECKPOINTS: &str = "checkpoints";

/// Most objects have a few kilobytes.
const PARALLEL_COPIES: usize = 16;

/// Whether the store has any object of access control.
pub async fn has_access_objects(store: &Store) -> Result<bool, StoreError> {
    Ok(!store.list(&Folder::access(&[]), None, 1).await?.objects.is_empty())
}

/// Adds the keys and revocations that `to` lacks. Can be interrupted and repeated.
pub async fn copy_keys(from: &Store, to: &Store, totals: &mut CopyTotals) -> Result<(), ObjectError> {
    // Listed first and copied last, so that no key arrives before its revocation.
    let keys = missing(from, to, &["keys"], totals).await?;
    for folder in ["revoked", "logouts"] {
        let revocations = missing(from, to, &[folder], totals).await?;
        copy(from, to, revocations, totals).await?;
    }
    Ok(copy(from, to, keys, totals).await?)
}

/// Adds the files of the audit log that `to` lacks. Only an archive gets newer checkpoints in place of its own.
pub async fn copy_audit_log(
    (from, to): (&Store, &Store),
    direction: CopyDirection,
    totals: &mut CopyTotals,
) -> Result<(), ObjectError> {
    let folder = ["audit", AUDIT_CHECKPOINTS];
    let keys = match direction {
        CopyDirection::Archive => keys_in(from, &folder).await?,
        CopyDirection::Restore => missing(from, to, &folder, totals).await?,
    };
    // Read first and written last, so that no checkpoint names a file that the copy lacks.
    let mut checkpoints = Vec::new();
    for key in keys {
        checkpoints.extend(read(from, &key).await?.map(|bytes| (key, bytes)));
    }
    for day in from.folders(&Folder::access(&["audit"])).await? {
        if day != AUDIT_CHECKPOINTS {
            let files = missing(from, to, &["audit", &day], totals).await?;
            copy(from, to, files, totals).await?;
        }
    }
    for (key, bytes) in checkpoints {
        if read(to, &key).await?.as_ref() == Some(&bytes) {
            totals.present += 1;
            continue;
        }
        totals.copied += 1;
        totals.copied_bytes += bytes.len() as u64;
        to.put(&key, bytes).await?;
    }
    Ok(())
}

async fn keys_in(store: &Store, folder: &[&str]) -> Result<Vec<Key>, ObjectError> {
    let mut keys = Vec::new();
    for object in list(store, &Folder::access(folder)).await? {
        if let Some([name]) = parse_document_name(&object.name).as_deref() {
            keys.push(Key::access(&[folder, &[name.as_str()]].concat()));
        }
    }
    Ok(keys)
}

async fn missing(
    from: &Store,
    to: &Store,
    folder: &[&str],
    totals: &mut CopyTotals,
) -> Result<Vec<Key>, ObjectError> {
    let mut keys = keys_in(from, folder).await?;
    if keys.is_empty() {
        return Ok(keys);
    }
    let all = keys.len();
    let present = keys_in(to, folder).await?;
    let present: HashSet<&str> = present.iter().map(Key::as_str).collect();
    keys.retain(|key| !present.contains(key.as_str()));
    totals.present += (all - keys.len()) as u64;
    Ok(keys)
}

async fn copy(from: &Store, to: &Store, keys: Vec<Key>, totals: &mut CopyTotals) -> Result<(), StoreError> {
    let copy_one = |key: Key| async move {
        let Some(bytes) = read(from, &key).await? else { return Ok::<_, StoreError>(None) };
        let size = bytes.len() as u64;
        to.put(&key, bytes).await?;
        Ok(Some(size))
    };
    let mut running = stream::iter(keys).map(copy_one).buffer_unordered(PARALLEL_COPIES);
    while let Some(size) = running.try_next().await? {
        totals.copied += u64::from(size.is_some());
        totals.copied_bytes += size.unwrap_or(0);
    }
    Ok(())
}

/// `None` if the object does not exist. It may have expired since the listing.
async fn read(store: &Store, key: &Key) -> Result<Option<Bytes>, StoreError> {
    match store.get(key, MAX_ACCESS_OBJECT_BYTES).await {
        Err(error) if error.is_missing() => Ok(None),
        bytes => bytes.map(Some),
    }
}
