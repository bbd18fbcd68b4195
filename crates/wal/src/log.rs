//! Handle of a running log: appends records, and returns their outcomes in order.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use larch_runtime::Scope;
use tokio::sync::mpsc;

use crate::error::{AppendError, FullReason};
use crate::metrics::LogMetrics;
use crate::position::Position;
use crate::queue::{Outcome, Shared};
use crate::settings::LogSettings;
use crate::task::{self, EndGuard};
use crate::writer::{LogFile, Writer};

/// Written batches whose outcomes the owner has not received yet. The writer works on one more.
const WRITTEN_BATCHES: usize = 2;

/// Appends records. Clones share the same log.
pub struct Log<T>(Arc<Shared<T>>);

/// Outcomes of all records, in the order of their appends. The owner must keep receiving, or the log stops.
#[derive(Debug)]
pub struct Outcomes<T>(mpsc::Receiver<Vec<Outcome<T>>>);

impl<T: Send + 'static> Log<T> {
    pub(crate) fn start(
        scope: &Scope,
        settings: LogSettings,
        metrics: LogMetrics,
        writer: Writer,
    ) -> (Self, Outcomes<T>) {
        let shared = Shared::new(settings, metrics);
        shared.update(&writer);
        let shared = Arc::new(shared);
        let (sender, receiver) = mpsc::channel(WRITTEN_BATCHES);
        let guard = EndGuard(Arc::clone(&shared));
        scope.spawn("wal-writer", task::write(guard, writer, sender, scope.clone()));
        (Self(shared), Outcomes(receiver))
    }
}

impl<T> Log<T> {
    /// Queues a record, or returns the token with an error. The outcome arrives through [`Outcomes`] with the token. If
    /// the log ends earlier, the token is dropped.
    pub fn append(&self, record: impl Into<Bytes>, token: T) -> Result<(), (AppendError, T)> {
        self.0.enqueue(record.into(), token, false)
    }

    /// Like [`Log::append`], for records that help to free space, such as flushes. They can use the reserved part of
    /// the budget and of the disk. Other copies of the data are deleted because of them, so they are synced in all
    /// modes.
    pub fn append_reserved(&self, record: impl Into<Bytes>, token: T) -> Result<(), (AppendError, T)> {
        self.0.enqueue(record.into(), token, true)
    }

    /// Declares that all records before a position are unnecessary. Files without others are removed soon.
    pub fn release(&self, before: Position) {
        let mut queue = self.0.queue.lock();
        queue.requests.released = queue.requests.released.max(before);
        drop(queue);
        self.0.wake.notify_one();
    }

    /// Starts a new file soon, so that the newest one can be removed when its records are released.
    pub fn rotate(&self) {
        let mut queue = self.0.queue.lock();
        let newest = queue.files.last().filter(|newest| newest.end > newest.first);
        queue.requests.ending = newest.map(|newest| newest.first);
        drop(queue);
        self.0.wake.notify_one();
    }

    /// All files, oldest first.
    pub fn files(&self) -> Vec<LogFile> {
        self.0.queue.lock().files.clone()
    }

    pub fn used_bytes(&self) -> u64 {
        self.0.queue.lock().used()
    }

    /// The reason for which only reserved records are accepted, if that is so.
    pub fn full(&self) -> Option<FullReason> {
        let queue = self.0.queue.lock();
        self.0.full(&queue, 1, false)
    }

    /// Whether somebody deleted or moved the files while they were open. Only reserved records are accepted then.
    pub fn is_deleted(&self) -> bool {
        self.0.queue.lock().is_deleted
    }

    /// Duration of the running disk operation. A node with a slow disk should report it.
    pub fn running_call(&self) -> Option<Duration> {
        self.0.metrics.running_call()
    }

    /// Rejects new records, writes queued ones, syncs in all modes and unlocks the directory. The owner must keep
    /// receiving outcomes meanwhile.
    ///
    /// # Cancel safety
    /// The log closes even if the future is dropped.
    pub async fn close(&self) {
        self.0.close();
        let mut ended = self.0.ended.subscribe();
        // The sender lives as long as `self`.
        drop(ended.wait_for(|ended| *ended).await);
    }
}

impl<T> Outcomes<T> {
    /// Next outcomes, or `None` after the last ones of a closed log.
    ///
    /// # Cancel safety
    /// A dropped future loses nothing.
    pub async fn next(&mut self) -> Option<Vec<Outcome<T>>> {
        self.0.recv().await
    }
}

impl<T> Clone for Log<T> {
    fn clone(&self) -> Self {
        Self(Arc::clone(&self.0))
    }
}

impl<T> fmt::Debug for Log<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Log").field("settings", &self.0.settings).finish_non_exhaustive()
    }
}
