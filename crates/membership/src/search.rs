//! Resolves the names of seeds in every round while a new process is alone.
//!
//! `chitchat` resolves them at its start and then once a minute. On a new Kubernetes installation, the name has no
//! addresses for the first seconds, so all processes would be ready but alone for that minute.

use std::net::SocketAddr;
use std::time::Duration;

use larch_runtime::Env;
use larch_types::Monotonic;
use parking_lot::Mutex;

/// After this time, `chitchat` resolves the names again.
const DURATION: Duration = Duration::from_secs(60);

/// Seeds to contact in one round. One that answers is enough.
const CONTACTS: usize = 3;

#[derive(Default)]
pub(crate) struct SeedSearch(Mutex<Progress>);

#[derive(Default)]
struct Progress {
    has_peers: bool,
    found: Vec<SocketAddr>,
    last_miss: Option<Monotonic>,
}

impl SeedSearch {
    pub(crate) async fn run<F>(&self, env: &Env, interval: Duration, resolve: impl Fn() -> F)
    where
        F: Future<Output = Vec<SocketAddr>>,
    {
        let start = env.clock.monotonic();
        while !self.0.lock().has_peers && env.clock.monotonic().since(start) < DURATION {
            let mut found = resolve().await;
            if found.is_empty() {
                self.miss(env.clock.monotonic());
            }
            found.sort_by_cached_key(|_| env.random.next_u64());
            found.truncate(CONTACTS);
            self.0.lock().found = found;
            env.sleep(interval).await;
        }
    }

    /// Ends the search, because another process has answered.
    pub(crate) fn finish(&self) {
        self.0.lock().has_peers = true;
    }

    pub(crate) fn take_found(&self) -> Vec<SocketAddr> {
        std::mem::take(&mut self.0.lock().found)
    }

    /// Notes that no seed could be contacted in this round.
    pub(crate) fn miss(&self, now: Monotonic) {
        self.0.lock().last_miss = Some(now);
    }

    pub(crate) fn last_miss(&self) -> Option<Monotonic> {
        self.0.lock().last_miss
    }
}

/// Ignores errors, because `chitchat` logs those of its own lookups.
pub(crate) async fn resolve(seeds: &[String]) -> Vec<SocketAddr> {
    let mut addresses = Vec::new();
    for seed in seeds {
        if let Ok(found) = tokio::net::lookup_host(seed.as_str()).await {
            addresses.extend(found);
        }
    }
    addresses
}

#[cfg(test)]
mod tests {
    use larch_testkit::sim::run;

    use super::*;

    #[test]
    fn searches_until_a_peer_answers_or_a_minute_ends() {
        // Second at which the name resolves, then: second of the last miss, end of the search, addresses.
        for (resolves_at, want) in [(0, (None, 1, 1)), (7, (Some(6), 8, 1)), (600, (Some(59), 60, 0))] {
            run(1, async |world| {
                let env = &world.env;
                let search = SeedSearch::default();
                let start = env.clock.monotonic();
                let second = |time: Monotonic| time.since(start).as_secs();
                let resolve = || async {
                    if second(env.clock.monotonic()) < resolves_at {
                        return Vec::new();
                    }
                    search.finish();
                    vec![SocketAddr::from(([10, 0, 0, 1], 7946))]
                };
                search.run(env, Duration::from_secs(1), resolve).await;
                let end = second(env.clock.monotonic());
                assert_eq!((search.last_miss().map(second), end, search.take_found().len()), want);
            });
        }
    }
}
