//! Deterministic simulation of a whole cluster in one thread: clock, randomness, disk, network and object
//! store.
//!
//! Tasks run on a current-thread runtime with a paused clock. When all of them wait, the clock jumps to the
//! next timer, so a simulated day takes seconds. All random decisions derive from one seed: a failed run can
//! be repeated exactly.
//!
//! ```text
//! let (result, trace) = sim::run(42, async |world: World| {
//!     world.store.lose_answers(100);                     // 10 % of the requests succeed but report an error
//!     world.env.sleep(Duration::from_secs(3600)).await;  // returns immediately
//!     world.wal_dir.power_cut();
//! });
//! ```

mod clock;
mod dir;
mod fuse;
mod net;
mod store;
mod trace;

use std::future::Future;
use std::sync::Arc;

use larch_runtime::{Compute, Env, Random};
use tokio::sync::Notify;

pub use clock::SimClock;
pub use dir::SimDir;
pub use fuse::Fuse;
pub use net::SimNet;
pub use store::SimStore;
pub use trace::Trace;

use trace::Tracer;

/// Simulated environment of a process.
#[derive(Clone)]
pub struct World {
    pub env: Env,
    /// The clock of `env`, for making it jump.
    pub clock: Arc<SimClock>,
    pub wal_dir: SimDir,
    pub store: SimStore,
    pub net: SimNet,
    /// Cuts the power of disk and store after a number of calls.
    pub fuse: Fuse,
    /// Notified when the store or a watched directory changes; see [`SimDir::watched_by`].
    pub changes: Arc<Notify>,
}

impl World {
    /// Environment of another machine, with its own wall clock.
    pub fn another_machine(&self) -> (Env, Arc<SimClock>) {
        let clock = Arc::new(SimClock::new());
        (Env { clock: Arc::clone(&clock) as Arc<_>, ..self.env.clone() }, clock)
    }
}

/// Address of the first node. Others use [`SimNet::seen_from`].
const FIRST_NODE: &str = "node-0:9095";

/// Runs a simulation. Returns its result and the trace of all log events.
pub fn run<F, T>(seed: u64, simulation: impl FnOnce(World) -> F) -> (T, Trace)
where
    F: Future<Output = T>,
{
    let trace = Trace::default();
    (run_into(&trace, seed, simulation), trace)
}

/// Like [`run`], with a trace that remains available if the simulation panics.
pub fn run_into<F, T>(trace: &Trace, seed: u64, simulation: impl FnOnce(World) -> F) -> T
where
    F: Future<Output = T>,
{
    let mut builder = tokio::runtime::Builder::new_current_thread();
    let runtime = builder.enable_time().start_paused(true).build().expect("build a runtime");
    runtime.block_on(async {
        let clock = Arc::new(SimClock::new());
        let env = Env {
            clock: Arc::clone(&clock) as Arc<_>,
            random: Arc::new(Random::from_seed(seed)),
            compute: Compute::InPlace,
        };
        let fuse = Fuse::default();
        let store = SimStore::new(env.clone()).with_fuse(&fuse);
        let world = World {
            wal_dir: SimDir::new(env.random.next_u64()).with_fuse(&fuse),
            changes: store.changes(),
            store,
            fuse,
            net: SimNet::new(env.clone(), FIRST_NODE.parse().expect("valid address")),
            clock: Arc::clone(&clock),
            env,
        };
        let _tracing = tracing::subscriber::set_default(Tracer::new(trace.clone(), clock));
        simulation(world).await
    })
}
