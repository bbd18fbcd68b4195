//! Limits how many threads work for one query, and keeps their state between chunks.

use std::pin::pin;
use std::sync::Arc;

use futures_util::future::{Either, select};
use larch_rpc::CallError;
use larch_segment::Decoder;
use larch_types::ErrorKind;
use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::cpu::cores;

/// Thread states of one query. `G` has the partial result of a thread.
pub(super) struct Threads<G> {
    free: Mutex<Vec<Thread<G>>>,
    /// The one thread that only this query uses.
    own: Arc<Semaphore>,
    /// Threads that all queries share, see [`shared_threads`](crate::cpu::shared_threads).
    shared: Arc<Semaphore>,
    pub(super) count: usize,
}

pub(super) struct Thread<G> {
    pub(super) result: G,
    pub(super) decoder: Decoder,
}

impl<G> Threads<G> {
    pub(super) fn new(shared: &Arc<Semaphore>, result: impl Fn() -> G) -> Self {
        let count = cores();
        let free = (0..count).map(|_| Thread { result: result(), decoder: Decoder::new() }).collect();
        Self { free: Mutex::new(free), own: Arc::new(Semaphore::new(1)), shared: Arc::clone(shared), count }
    }

    /// Waits for a free thread. The caller must return it with [`put_back`](Self::put_back), else its
    /// partial result is lost; that is fine only if the query fails.
    pub(super) async fn take(&self) -> Result<(Thread<G>, OwnedSemaphorePermit), CallError> {
        let own = pin!(Arc::clone(&self.own).acquire_owned());
        let shared = pin!(Arc::clone(&self.shared).acquire_owned());
        let (Either::Left((permit, _)) | Either::Right((permit, _))) = select(own, shared).await;
        let permit = permit.map_err(|_| lost_thread())?;
        let thread = self.free.lock().pop().ok_or_else(lost_thread)?;
        Ok((thread, permit))
    }

    pub(super) fn put_back(&self, thread: Thread<G>, permit: OwnedSemaphorePermit) {
        self.free.lock().push(thread);
        drop(permit);
    }

    /// Takes the partial results of all threads.
    pub(super) fn take_results(&self) -> Vec<G> {
        std::mem::take(&mut *self.free.lock()).into_iter().map(|one| one.result).collect()
    }
}

fn lost_thread() -> CallError {
    CallError::new(ErrorKind::Internal, "another part of the query has failed")
}
