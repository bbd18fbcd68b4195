//! Clock, randomness and threads in one argument, which a simulator can replace.

use std::sync::Arc;
use std::time::Duration;

use larch_types::{DeleteRequestId, FactId, NodeId, SegmentId};
use tokio::task::JoinError;

use crate::clock::{Clock, SystemClock};
use crate::random::Random;

/// Access to the outside world: clock, randomness and threads. Tasks are spawned through a [`crate::Scope`], and
/// timers are tokio's. Cheap to clone.
#[derive(Debug, Clone)]
pub struct Env {
    pub clock: Arc<dyn Clock>,
    pub random: Arc<Random>,
    pub compute: Compute,
}

/// Where blocking work runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Compute {
    /// On threads for blocking work.
    Threads,
    /// On the calling thread. A simulation is only reproducible with one thread.
    InPlace,
}

impl Env {
    /// The system's clock and randomness.
    pub fn system() -> Self {
        let clock = Arc::new(SystemClock::new());
        let random = Arc::new(Random::from_system());
        Self { clock, random, compute: Compute::Threads }
    }

    /// Runs blocking work. Fails if the work panics, or if the process stops before it begins.
    ///
    /// # Cancel safety
    /// Work that has begun runs to its end.
    pub async fn compute<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, JoinError> {
        match self.compute {
            Compute::Threads => tokio::task::spawn_blocking(work).await,
            Compute::InPlace => Ok(work()),
        }
    }

    /// # Cancel safety
    /// Dropping the future ends the wait.
    pub async fn sleep(&self, time: Duration) {
        tokio::time::sleep(time).await;
    }

    pub fn new_node_id(&self) -> NodeId {
        NodeId::new(self.unix_millis(), self.random.next_u128())
    }

    pub fn new_segment_id(&self) -> SegmentId {
        SegmentId::new(self.unix_millis(), self.random.next_u128())
    }

    pub fn new_fact_id(&self) -> FactId {
        FactId::new(self.unix_millis(), self.random.next_u128())
    }

    pub fn new_delete_request_id(&self) -> DeleteRequestId {
        DeleteRequestId::new(self.unix_millis(), self.random.next_u128())
    }

    fn unix_millis(&self) -> u64 {
        u64::try_from(self.clock.now().millis()).unwrap_or(0)
    }
}
