//! Keeps in-memory caches from changing the order in which tasks run.

use std::future::poll_fn;
use std::pin::pin;
use std::task::{Context, Poll, Waker};

/// Awaits a call to a `moka` cache, which gets the waker of the task only if it has to wait.
///
/// Every 300 ms of real time, a call also cleans up the cache and wakes its own task. No seed would replay that.
pub async fn cache_call<T>(call: impl Future<Output = T>) -> T {
    let mut call = pin!(call);
    poll_fn(|context| match call.as_mut().poll(&mut Context::from_waker(Waker::noop())) {
        Poll::Pending => call.as_mut().poll(context),
        ready @ Poll::Ready(_) => ready,
    })
    .await
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::sync::atomic::{AtomicBool, Ordering};
    use std::task::Wake;

    use moka::future::Cache;

    use super::*;

    #[derive(Default)]
    struct Woken(AtomicBool);

    impl Wake for Woken {
        fn wake(self: Arc<Self>) {
            self.0.store(true, Ordering::Relaxed);
        }
    }

    fn wakes(call: impl Future) -> bool {
        let woken = Arc::new(Woken::default());
        let waker = Waker::from(Arc::clone(&woken));
        assert!(pin!(call).poll(&mut Context::from_waker(&waker)).is_ready());
        woken.0.load(Ordering::Relaxed)
    }

    #[test]
    fn cleaning_up_does_not_wake_the_caller() {
        let cache: Cache<u8, u8> = Cache::new(1);
        assert!(wakes(cache.run_pending_tasks()));
        assert!(!wakes(cache_call(cache.run_pending_tasks())));
    }
}
