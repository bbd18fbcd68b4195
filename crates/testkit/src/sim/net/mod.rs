//! Simulated network with latency, lost responses, partitions and machines that vanish.

mod connection;
mod services;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use larch_rpc::LocalTransport;
use larch_runtime::{Env, Pause, Scope};
use larch_types::Address;
use parking_lot::Mutex;

/// Network as seen from one node. All nodes share the services and faults, but partitions depend on the pair
/// of nodes.
#[derive(Clone)]
pub struct SimNet {
    env: Env,
    from: Address,
    services: LocalTransport,
    faults: Arc<Mutex<Faults>>,
}

#[derive(Default)]
struct Faults {
    latency: Duration,
    lost_answers_per_mille: u64,
    /// Pairs of a caller and an address that it cannot reach.
    cut: BTreeSet<(Address, Address)>,
    /// Machines that drop all packets.
    vanished: BTreeSet<Address>,
    /// The tasks that serve the open streams of each process.
    streams: BTreeMap<Address, Scope>,
    /// Ingesters whose rows never arrive.
    broken_reads: BTreeSet<Address>,
    pauses: BTreeMap<Address, Pause>,
}

impl SimNet {
    pub fn new(env: Env, from: Address) -> Self {
        let faults = Faults { latency: Duration::from_millis(1), ..Faults::default() };
        Self { env, from, services: LocalTransport::new(), faults: Arc::new(Mutex::new(faults)) }
    }

    /// The same network, seen from another node.
    pub fn seen_from(&self, node: Address) -> Self {
        Self { from: node, ..self.clone() }
    }

    /// Registry of the services of all nodes.
    pub fn services(&self) -> &LocalTransport {
        &self.services
    }

    /// Sets the latency. Each call takes between one and two times as long.
    pub fn set_latency(&self, latency: Duration) {
        self.faults.lock().latency = latency;
    }

    /// Makes this many of 1000 calls succeed on the server but fail for the caller.
    pub fn lose_answers(&self, per_mille: u64) {
        self.faults.lock().lost_answers_per_mille = per_mille;
    }

    /// Partitions two nodes: calls between them get no response.
    pub fn cut(&self, one: &Address, other: &Address) {
        self.cut_one_way(one, other);
        self.cut_one_way(other, one);
    }

    /// Like [`SimNet::cut`], but calls in the other direction still work.
    pub fn cut_one_way(&self, from: &Address, to: &Address) {
        self.faults.lock().cut.insert((from.clone(), to.clone()));
    }

    pub fn is_cut(&self, from: &Address, to: &Address) -> bool {
        let faults = self.faults.lock();
        let has_vanished = faults.vanished.contains(from) || faults.vanished.contains(to);
        (has_vanished && from != to) || faults.cut.contains(&(from.clone(), to.clone()))
    }

    /// Drops all packets from and to a machine, so that nobody sees its connections close.
    pub fn vanish(&self, address: &Address) {
        self.faults.lock().vanished.insert(address.clone());
    }

    /// Removes the services of a process that has ended, and breaks the streams that it served.
    pub fn end_process(&self, address: &Address) {
        self.services.remove(address);
        self.faults.lock().streams.remove(address).inspect(|scope| scope.cancel());
    }

    /// Makes reads of an ingester fail after their head.
    pub fn break_reads(&self, address: &Address) {
        self.faults.lock().broken_reads.insert(address.clone());
    }

    /// The switch that suspends calls to this address.
    pub fn pause(&self, address: &Address) -> Pause {
        self.faults.lock().pauses.entry(address.clone()).or_default().clone()
    }

    /// Ends all partitions and broken reads.
    pub fn heal_all(&self) {
        let mut faults = self.faults.lock();
        faults.cut.clear();
        faults.vanished.clear();
        faults.broken_reads.clear();
    }

    pub fn heal(&self, one: &Address, other: &Address) {
        self.faults.lock().cut.retain(|(from, to)| (from, to) != (one, other) && (to, from) != (one, other));
    }
}

#[cfg(test)]
mod tests {
    use larch_rpc::{CallContext, Deadline, Transport};
    use larch_types::{ErrorKind, RequestId, TraceContext};
    use tokio::time::Instant;

    use super::*;
    use crate::sim::{World, run};

    fn address(text: &str) -> Address {
        text.parse().unwrap()
    }

    fn context() -> CallContext {
        CallContext {
            request: "r".parse::<RequestId>().unwrap(),
            trace: TraceContext::new(1, 1, 0).unwrap(),
            deadline: Deadline::after(Duration::from_secs(3)),
        }
    }

    /// Calls an address without an ingester, so that the error comes from the network. Returns its kind and
    /// the time taken.
    async fn ask(net: &SimNet, to: &Address) -> (ErrorKind, u64) {
        let begun = Instant::now();
        let error = net.ingester(to).state(context()).await.unwrap_err();
        (error.kind(), begun.elapsed().as_secs())
    }

    #[test]
    fn partitions_separate_pairs_of_nodes() {
        run(1, async |world: World| {
            let a = address("a:1");
            let b = address("b:1");
            let c = address("c:1");
            let net = world.net.seen_from(a.clone());
            net.cut(&b, &a);
            assert_eq!(ask(&net, &b).await, (ErrorKind::Timeout, 3));
            assert_eq!(
                ask(&net, &c).await,
                (ErrorKind::Unavailable, 0),
                "refused at once, as no service runs there"
            );
            assert_eq!(ask(&net.seen_from(c), &b).await.0, ErrorKind::Unavailable);
            net.heal(&a, &b);
            assert_eq!(ask(&net, &b).await.0, ErrorKind::Unavailable);
        });
    }
}
