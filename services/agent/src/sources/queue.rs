//! A bounded queue in front of a feed, for sources that get one line at a time.
//!
//! Lines that arrive during one sync form the next batch.

use std::sync::Arc;

use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};

use super::lines::{BATCH_BYTES, OVERHEAD_BYTES, weight};
use crate::intake::{Entry, Feed, Stopped};

/// Holds about 10,000 messages of syslog, which covers a slow sync during a burst of datagrams.
const QUEUE_BYTES: usize = 4 << 20;

type Queued = (Entry, OwnedSemaphorePermit);

#[derive(Clone)]
pub(super) struct Queue {
    entries: mpsc::Sender<Queued>,
    room: Arc<Semaphore>,
}

/// The receiving end of a [`Queue`].
pub(super) struct Drain(mpsc::Receiver<Queued>);

pub(super) fn queue() -> (Queue, Drain) {
    let (entries, receiver) = mpsc::channel(QUEUE_BYTES / OVERHEAD_BYTES);
    (Queue { entries, room: Arc::new(Semaphore::new(QUEUE_BYTES)) }, Drain(receiver))
}

impl Queue {
    /// Waits for room.
    pub(super) async fn send(&self, entry: Entry) -> Result<(), Stopped> {
        let room = Arc::clone(&self.room).acquire_many_owned(permits(&entry)).await.map_err(|_| Stopped)?;
        self.entries.send((entry, room)).await.map_err(|_| Stopped)
    }

    /// Returns false if there is no room.
    pub(super) fn try_send(&self, entry: Entry) -> bool {
        let room = Arc::clone(&self.room).try_acquire_many_owned(permits(&entry));
        room.is_ok_and(|room| self.entries.try_send((entry, room)).is_ok())
    }
}

impl Drain {
    /// Stores all lines. Returns when every [`Queue`] is dropped.
    pub(super) async fn store_in(mut self, feed: &Feed) -> Result<(), Stopped> {
        while let Some((first, mut room)) = self.0.recv().await {
            let mut batch = vec![first];
            while room.num_permits() < BATCH_BYTES
                && let Ok((entry, more)) = self.0.try_recv()
            {
                room.merge(more);
                batch.push(entry);
            }
            feed.store(batch, None).await?;
        }
        Ok(())
    }
}

/// Counts the labels too, because a sender can give each line its own.
fn permits(entry: &Entry) -> u32 {
    (weight(entry) + entry.stream.text().len()).min(QUEUE_BYTES) as u32
}
