//! Suspends tasks, as SIGSTOP suspends a process. The simulator runs many processes in one, so it cannot use a signal.

use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::task::{Poll, Waker};

use parking_lot::Mutex;

/// A switch that clones share. During a pause, it holds the tasks that wanted to run.
#[derive(Debug, Clone, Default)]
pub struct Pause(Arc<Mutex<Option<Vec<Waker>>>>);

impl Pause {
    pub fn begin(&self) {
        self.0.lock().get_or_insert_default();
    }

    pub fn end(&self) {
        let waiting = self.0.lock().take();
        waiting.into_iter().flatten().for_each(Waker::wake);
    }

    pub fn is_on(&self) -> bool {
        self.0.lock().is_some()
    }

    /// Runs a future, except during pauses. Its timers expire all the same.
    pub async fn run<T>(self, future: impl Future<Output = T>) -> T {
        let mut future = pin!(future);
        poll_fn(|context| {
            if let Some(waiting) = &mut *self.0.lock() {
                waiting.push(context.waker().clone());
                return Poll::Pending;
            }
            future.as_mut().poll(context)
        })
        .await
    }
}
