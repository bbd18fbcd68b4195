//! Sources of uploads that can be read again for a retry.

use std::io;
use std::path::Path;

use bytes::Bytes;
use futures_util::future::BoxFuture;

/// Immutable bytes with a known length.
pub trait Source: Send + Sync {
    fn size(&self) -> u64;

    /// Reads exactly `length` bytes from an offset.
    fn read(&self, offset: u64, length: usize) -> BoxFuture<'_, io::Result<Bytes>>;

    /// A local file with exactly these bytes, if there is one. A store in a directory of the same disk creates a hard
    /// link to it.
    fn file(&self) -> Option<&Path> {
        None
    }
}

impl Source for Bytes {
    fn size(&self) -> u64 {
        self.len() as u64
    }

    fn read(&self, offset: u64, length: usize) -> BoxFuture<'_, io::Result<Bytes>> {
        let start = usize::try_from(offset).unwrap_or(usize::MAX);
        let end = start.checked_add(length).filter(|end| *end <= self.len());
        let slice = end.map(|end| self.slice(start..end));
        Box::pin(async { slice.ok_or_else(|| io::ErrorKind::UnexpectedEof.into()) })
    }
}
