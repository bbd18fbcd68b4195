//! Peers that have just failed to answer. Calls avoid them, so that only the first one waits.

use std::collections::BTreeMap;
use std::time::Duration;

use larch_runtime::Env;
use larch_types::{Monotonic, NodeId};
use parking_lot::Mutex;

pub(crate) struct SuspectPeers {
    env: Env,
    /// How long a peer stays a suspect.
    period: Duration,
    /// The time of each suspect's failure.
    failures: Mutex<BTreeMap<NodeId, Monotonic>>,
}

impl SuspectPeers {
    pub(crate) fn new(env: Env, period: Duration) -> Self {
        Self { env, period, failures: Mutex::default() }
    }

    pub(crate) fn add(&self, node: NodeId) {
        self.failures.lock().insert(node, self.env.clock.monotonic());
    }

    pub(crate) fn contains(&self, node: NodeId) -> bool {
        let mut failures = self.failures.lock();
        failures.retain(|_, since| self.env.clock.monotonic().since(*since) < self.period);
        failures.contains_key(&node)
    }
}
