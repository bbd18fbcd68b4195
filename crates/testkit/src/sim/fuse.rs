//! Simulates a power cut at the n-th access to disk or store.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use tokio::sync::Notify;

/// Counts disk writes and store requests, and fails all from a chosen one on. Clones share the count.
#[derive(Debug, Clone, Default)]
pub struct Fuse(Arc<CallCount>);

#[derive(Debug)]
struct CallCount {
    calls: AtomicU64,
    blows_at: AtomicU64,
    blown: Notify,
}

impl Default for CallCount {
    fn default() -> Self {
        Self { calls: AtomicU64::new(0), blows_at: AtomicU64::new(u64::MAX), blown: Notify::new() }
    }
}

#[derive(Debug, thiserror::Error)]
#[error("simulated: the power is off")]
pub(super) struct PowerIsOff;

impl Fuse {
    /// Lets the next `calls` calls succeed and all later ones fail.
    pub fn blow_after(&self, calls: u64) {
        self.0.calls.store(0, Ordering::Relaxed);
        self.0.blows_at.store(calls, Ordering::Relaxed);
    }

    /// Lets all calls succeed.
    pub fn reset(&self) {
        self.blow_after(u64::MAX);
    }

    /// Number of calls since the fuse was set.
    pub fn calls(&self) -> u64 {
        self.0.calls.load(Ordering::Relaxed)
    }

    /// Waits until a call has failed.
    pub async fn blown(&self) {
        self.0.blown.notified().await;
    }

    pub(super) fn call(&self) -> Result<(), PowerIsOff> {
        if self.0.calls.fetch_add(1, Ordering::Relaxed) < self.0.blows_at.load(Ordering::Relaxed) {
            return Ok(());
        }
        self.0.blown.notify_one();
        Err(PowerIsOff)
    }
}
