//! Reads objects and ranges.

use std::ops::Range;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::{StreamExt, TryStreamExt, stream};
use larch_types::Timestamp;
use object_store::path::Path;
use object_store::{GetOptions, GetRange, GetResult, ObjectMeta, ObjectStoreExt};

use super::ranges::{JoinedRange, join};
use super::retry::Request;
use super::{Store, StoreClient};
use crate::error::{Failure, Operation, StoreError};
use crate::key::Key;

/// Metadata of an object.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ObjectInfo {
    pub size: u64,
    /// By the store's clock. An unknown time is far in the future, so that the object never counts as old.
    pub modified: Timestamp,
}

/// The end of an object.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ObjectTail {
    pub bytes: Bytes,
    /// Size of the whole object.
    pub size: u64,
}

/// The year 2001. Stores without modification times report the year 1 or 1970.
const EARLIEST: Timestamp = Timestamp::from_secs(978_307_200);

/// Parallel requests per reader, so that one reader cannot use all permits.
const PARALLEL_RANGES: usize = 8;

impl Store {
    /// Reads a whole object of at most `max_bytes`.
    ///
    /// # Cancel safety
    /// All reads can be dropped at any time.
    pub async fn get(&self, key: &Key, max_bytes: u64) -> Result<Bytes, StoreError> {
        self.get_version(key, None, max_bytes).await
    }

    /// Ids of the versions that the bucket keeps of an object, newest first. A deleted object can have some.
    pub(crate) async fn versions(&self, key: &Key) -> Result<Vec<String>, StoreError> {
        let Some(lister) = self.0.backing.versions() else { return Ok(Vec::new()) };
        let path = self.path(key);
        let request = Request::new(Operation::List, key.as_str(), 0);
        self.0.measured(request, self.0.with_retries(request, || lister.list(path.as_ref()))).await
    }

    /// Like [`Store::get`]. `None` reads the current version.
    pub(crate) fn get_version<'a>(
        &'a self,
        key: &'a Key,
        version: Option<&'a str>,
        max_bytes: u64,
    ) -> BoxFuture<'a, Result<Bytes, StoreError>> {
        Box::pin(async move {
            let path = self.path(key);
            let request = Request::new(Operation::Get, key.as_str(), max_bytes);
            let too_large = request.fails(Failure::TooLarge);
            let size = |found: &Option<Bytes>| found.as_ref().map_or(0, Bytes::len);
            let found = self.0.read(request, size, || async {
                let options = GetOptions { version: version.map(str::to_owned), ..GetOptions::default() };
                let found = self.0.backing.objects().get_opts(&path, options).await?;
                if found.meta.size > max_bytes {
                    return Ok(None);
                }
                found.bytes().await.map(Some)
            });
            found.await?.ok_or(too_large)
        })
    }

    /// Reads exactly this range. Fails if the object is shorter.
    pub fn get_range<'a>(
        &'a self,
        key: &'a Key,
        range: Range<u64>,
    ) -> BoxFuture<'a, Result<Bytes, StoreError>> {
        Box::pin(async move {
            if range.is_empty() {
                return Ok(Bytes::new());
            }
            self.0.get_range(key, &self.path(key), range).await
        })
    }

    /// Reads several ranges and returns them in the requested order. Ranges close to each other share a request.
    pub async fn get_ranges(&self, key: &Key, ranges: &[Range<u64>]) -> Result<Vec<Bytes>, StoreError> {
        let path = self.path(key);
        let fetch = |joined: JoinedRange| {
            let path = &path;
            async move {
                let bytes = self.0.get_range(key, path, joined.range.clone()).await?;
                Ok::<_, StoreError>((joined, bytes))
            }
        };
        let fetched: Vec<(JoinedRange, Bytes)> =
            stream::iter(join(ranges)).map(fetch).buffered(PARALLEL_RANGES).try_collect().await?;
        let mut parts = vec![Bytes::new(); ranges.len()];
        for (joined, bytes) in fetched {
            for index in joined.members {
                let inside = |at: u64| usize::try_from(at - joined.range.start).unwrap_or(usize::MAX);
                parts[index] = bytes.slice(inside(ranges[index].start)..inside(ranges[index].end));
            }
        }
        Ok(parts)
    }

    /// Reads the last bytes of an object, or all of a shorter one, and its size. Takes one request if the store
    /// supports it.
    pub async fn get_tail(&self, key: &Key, bytes: u64) -> Result<ObjectTail, StoreError> {
        let path = self.path(key);
        if bytes == 0 || !self.0.backing.reads_tails() {
            let size = self.0.head(key, &path).await?.size;
            let bytes = self.get_range(key, size.saturating_sub(bytes)..size).await?;
            return Ok(ObjectTail { bytes, size });
        }
        let request = Request::new(Operation::GetRange, key.as_str(), bytes);
        let size = |tail: &ObjectTail| tail.bytes.len();
        let read = self.0.read(request, size, || async {
            let options = GetOptions { range: Some(GetRange::Suffix(bytes)), ..GetOptions::default() };
            let found = self.0.backing.objects().get_opts(&path, options).await?;
            let size = found.meta.size;
            Ok(ObjectTail { bytes: found.bytes().await?, size })
        });
        match read.await {
            Ok(tail) if tail.bytes.len() as u64 == bytes.min(tail.size) => Ok(tail),
            Ok(_) => Err(request.fails(Failure::Short)),
            // Many stores reject a suffix that is longer than the object.
            Err(error) if matches!(error.failure(), Failure::Short | Failure::Refused) => {
                match self.0.head(key, &path).await {
                    Ok(ObjectInfo { size, .. }) if size <= bytes => {
                        Ok(ObjectTail { bytes: self.get_range(key, 0..size).await?, size })
                    }
                    _ => Err(error),
                }
            }
            Err(error) => Err(error),
        }
    }

    pub fn head<'a>(&'a self, key: &'a Key) -> BoxFuture<'a, Result<ObjectInfo, StoreError>> {
        Box::pin(async move { self.0.head(key, &self.path(key)).await })
    }

    /// Like [`Store::head`], but `None` if the object does not exist. Unlike a listing, this never lags.
    pub async fn find(&self, key: &Key) -> Result<Option<ObjectInfo>, StoreError> {
        match self.head(key).await {
            Err(error) if error.is_missing() => Ok(None),
            found => found.map(Some),
        }
    }
}

impl StoreClient {
    async fn get_range(&self, key: &Key, path: &Path, range: Range<u64>) -> Result<Bytes, StoreError> {
        let wanted = range.end - range.start;
        let request = Request::new(Operation::GetRange, key.as_str(), wanted);
        let read = self.read(request, Bytes::len, || async {
            let options = GetOptions { range: Some(range.clone().into()), ..GetOptions::default() };
            let found: GetResult = self.backing.objects().get_opts(path, options).await?;
            found.bytes().await
        });
        match read.await {
            Ok(bytes) if bytes.len() as u64 == wanted => Ok(bytes),
            Ok(_) => Err(request.fails(Failure::Short)),
            // Stores reject a range after the end with different errors.
            Err(error) if error.failure() == Failure::Refused => match self.head(key, path).await {
                Ok(info) if info.size < range.end => Err(request.fails(Failure::Short)),
                _ => Err(error),
            },
            Err(error) => Err(error),
        }
    }

    pub(super) async fn head(&self, key: &Key, path: &Path) -> Result<ObjectInfo, StoreError> {
        let request = Request::new(Operation::Head, key.as_str(), 0);
        let found = self.measured(request, self.with_retries(request, || self.backing.objects().head(path)));
        Ok(info(&found.await?))
    }

    /// Reads with hedging, if it is enabled. `bytes` tells how much was transferred, for metrics.
    async fn read<T, F>(
        &self,
        request: Request<'_>,
        bytes: fn(&T) -> usize,
        run: impl Fn() -> F,
    ) -> Result<T, StoreError>
    where
        F: Future<Output = object_store::Result<T>>,
    {
        let once = || self.with_retries(request, &run);
        let value = match &self.hedging {
            Some(hedging) => self.measured(request, hedging.run(&self.env, once)).await?,
            None => self.measured(request, once()).await?,
        };
        self.metrics.transferred(request.operation, bytes(&value) as u64);
        Ok(value)
    }
}

pub(super) fn info(meta: &ObjectMeta) -> ObjectInfo {
    let reported = meta.last_modified.timestamp_nanos_opt().map(Timestamp::from_nanos);
    let known = reported.filter(|reported| *reported >= EARLIEST);
    ObjectInfo { size: meta.size, modified: known.unwrap_or(Timestamp::MAX) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_has_no_time_is_not_old() {
        for (reported, want) in [
            ("0001-01-01T00:00:00Z", None),
            ("1970-01-01T00:00:00Z", None),
            ("2000-12-31T23:59:59Z", None),
            ("2001-01-01T00:00:00Z", Some(978_307_200)),
            ("2026-01-01T00:00:00Z", Some(1_767_225_600)),
            ("2500-01-01T00:00:00Z", None),
        ] {
            let last_modified = reported.parse().unwrap();
            let meta =
                ObjectMeta { location: "a".into(), last_modified, size: 1, e_tag: None, version: None };
            let want = want.map_or(Timestamp::MAX, Timestamp::from_secs);
            assert_eq!(info(&meta), ObjectInfo { size: 1, modified: want }, "{reported}");
        }
    }
}
