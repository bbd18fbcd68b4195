//! Writes and deletes objects.
//!
//! Keys contain unique ids, so writing an object again writes the same bytes. Therefore every try can be repeated,
//! even if the result of the previous one is unknown.

use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::{StreamExt, TryStreamExt, stream};
use larch_types::Monotonic;
use object_store::multipart::{MultipartStore, PartId};
use object_store::path::Path;
use object_store::{
    MultipartId, ObjectStoreExt, PutMode, PutMultipartOptions, PutOptions, PutPayload, PutResult,
};
use tracing::warn;

use super::retry::Request;
use super::source::Source;
use super::{Store, StoreClient};
use crate::backing::Writer;
use crate::error::{Failure, Operation, StoreError};
use crate::key::Key;

/// Larger objects are uploaded in parts, so that a retry repeats less.
const PARTS_ABOVE: u64 = 16 << 20;
const PART_BYTES: u64 = 8 << 20;
/// Stores allow 10,000 parts per object.
const MAX_PARTS: u64 = 9_000;
/// Parallel parts of one upload, which are in memory.
const PARALLEL_PARTS: usize = 4;

impl Store {
    /// Writes or replaces an object.
    ///
    /// # Cancel safety
    /// After a drop, the object may exist or not, and parts of a large one may stay behind.
    pub async fn put(&self, key: &Key, bytes: Bytes) -> Result<(), StoreError> {
        self.write(key, &bytes, None).await
    }

    /// Like [`Store::put`], but no try starts after `last`.
    pub async fn put_before(&self, key: &Key, bytes: Bytes, last: Monotonic) -> Result<(), StoreError> {
        self.write(key, &bytes, Some(last)).await
    }

    /// Like [`Store::put`], from a source that is not in memory.
    pub async fn put_source(&self, key: &Key, source: &dyn Source) -> Result<(), StoreError> {
        self.write(key, source, None).await
    }

    /// Deletes an object. Succeeds if it does not exist. The request has no encryption headers, because some stores
    /// reject them for deletions.
    pub fn delete<'a>(&'a self, key: &'a Key) -> BoxFuture<'a, Result<(), StoreError>> {
        Box::pin(async move {
            let path = self.path(key);
            let request = Request::new(Operation::Delete, key.as_str(), 0);
            let deleted = self.0.with_retries(request, || self.0.backing.objects().delete(&path));
            match self.0.measured(request, deleted).await {
                Ok(_) => Ok(()),
                Err(error) if error.is_missing() => Ok(()),
                Err(error) => Err(error),
            }
        })
    }

    fn write<'a>(
        &'a self,
        key: &'a Key,
        source: &'a dyn Source,
        not_after: Option<Monotonic>,
    ) -> BoxFuture<'a, Result<(), StoreError>> {
        Box::pin(async move {
            let size = source.size();
            let request = Request { not_after, ..Request::new(Operation::Put, key.as_str(), size) };
            let upload = Upload {
                client: &self.0,
                request,
                path: self.path(key),
                key,
                writer: self.writer(key)?,
                source,
            };
            self.0.measured(request, upload.run()).await?;
            self.0.metrics.transferred(Operation::Put, size);
            Ok(())
        })
    }

    fn writer(&self, key: &Key) -> Result<Writer, StoreError> {
        let sse = key.tenant().and_then(&*self.0.options.sse);
        let failed = |error| StoreError::of(Operation::Put, key.as_str(), error);
        self.0.backing.writer(sse.as_ref()).map_err(failed)
    }
}

/// An upload in progress.
struct Upload<'a> {
    client: &'a StoreClient,
    request: Request<'a>,
    path: Path,
    key: &'a Key,
    writer: Writer,
    source: &'a dyn Source,
}

impl Upload<'_> {
    async fn run(&self) -> Result<(), StoreError> {
        if let (Some(directory), Some(file)) = (&self.writer.directory, self.source.file()) {
            self.client.with_retries(self.request, || directory.link(file, &self.path)).await?;
            return Ok(());
        }
        let size = self.source.size();
        match &self.writer.parts {
            Some(parts) if size > PARTS_ABOVE => self.put_parts(parts.as_ref(), size).await,
            _ => self.put_whole(size).await,
        }
    }

    async fn put_whole(&self, size: u64) -> Result<(), StoreError> {
        let bytes = self.read(0, size).await?;
        let put = || {
            let options = PutOptions {
                mode: PutMode::Overwrite,
                attributes: self.writer.attributes.clone(),
                ..PutOptions::default()
            };
            self.writer.objects.put_opts(&self.path, PutPayload::from(bytes.clone()), options)
        };
        self.client.with_retries(self.request, put).await?;
        Ok(())
    }

    async fn put_parts(&self, parts: &dyn MultipartStore, size: u64) -> Result<(), StoreError> {
        let begin = || {
            let attributes = self.writer.attributes.clone();
            parts.create_multipart_opts(&self.path, PutMultipartOptions { attributes, ..Default::default() })
        };
        let id = self.client.with_retries(self.small(), begin).await?;
        let result = self.send_parts(parts, &id, size).await;
        if result.is_err() {
            // Parts that stay behind cost money until the bucket's lifecycle rule deletes them.
            let abort = || parts.abort_multipart(&self.path, &id);
            if let Err(error) = self.client.with_retries(self.small(), abort).await {
                warn!(key = self.request.key, %error, "cannot delete the parts of a cancelled upload");
            }
        }
        result
    }

    async fn send_parts(
        &self,
        parts: &dyn MultipartStore,
        id: &MultipartId,
        size: u64,
    ) -> Result<(), StoreError> {
        let part_bytes = part_bytes(self.client.options.part_bytes, size);
        let send = |index: u64| async move {
            let start = index * part_bytes;
            let end = size.min((index + 1) * part_bytes);
            let bytes = self.read(start, end - start).await?;
            let request = Request { bytes: end - start, ..self.request };
            let index = usize::try_from(index).unwrap_or(usize::MAX);
            let put = || parts.put_part(&self.path, id, index, PutPayload::from(bytes.clone()));
            self.client.with_retries(request, put).await
        };
        let sent: Vec<PartId> = stream::iter(0..size.div_ceil(part_bytes))
            .map(send)
            .buffered(PARALLEL_PARTS)
            .try_collect()
            .await?;
        self.complete(parts, id, &sent, size).await
    }

    /// If the response was lost, the upload is complete and the store no longer knows it.
    async fn complete(
        &self,
        parts: &dyn MultipartStore,
        id: &MultipartId,
        sent: &[PartId],
        size: u64,
    ) -> Result<(), StoreError> {
        let complete = || parts.complete_multipart(&self.path, id, sent.to_vec());
        // The store combines the parts before it responds.
        match self.client.with_retries::<PutResult, _>(self.request, complete).await {
            Ok(_) => Ok(()),
            Err(error) => match self.client.head(self.key, &self.path).await {
                Ok(info) if info.size == size => Ok(()),
                _ => Err(error),
            },
        }
    }

    async fn read(&self, offset: u64, length: u64) -> Result<Bytes, StoreError> {
        let failed = |error| self.request.fails(Failure::Local).caused_by(error);
        let length = usize::try_from(length).map_err(|_| self.request.fails(Failure::TooLarge))?;
        self.source.read(offset, length).await.map_err(failed)
    }

    /// A request about the upload that transfers no part.
    fn small(&self) -> Request<'_> {
        Request { bytes: 0, ..self.request }
    }
}

/// All parts except the last have the same size, as some stores require.
fn part_bytes(set: u64, size: u64) -> u64 {
    // Stores reject parts below 5 MiB.
    let wanted = if set == 0 { PART_BYTES } else { set.max(5 << 20) };
    wanted.max(size.div_ceil(MAX_PARTS))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parts_are_neither_too_small_nor_too_many() {
        for (set, size, want) in [
            (0, 20 << 20, 8 << 20),
            (1, 20 << 20, 5 << 20),
            (64 << 20, 1 << 30, 64 << 20),
            (0, 90_000 << 20, 10 << 20),
        ] {
            assert_eq!(part_bytes(set, size), want, "{set} {size}");
        }
    }
}
