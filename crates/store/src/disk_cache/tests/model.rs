//! Compares random operations with a map.

use std::collections::BTreeSet;
use std::time::Duration;

use larch_testkit::sim::SimDir;
use larch_wal::Dir;
use proptest::prelude::*;

use super::super::index::on_disk;
use super::super::state::Bounds;
use super::{Admission, Id, SMALL, TestCache, files};

#[derive(Debug, Clone)]
enum Step {
    Offer(Id, bool),
    Drain,
    Read(Id),
    Forget(Id),
    Stop,
    PowerCut,
    LowerBounds(bool),
}

fn id() -> impl Strategy<Value = Id> {
    // Some ranges are larger than a slab.
    let length = prop_oneof![20 => 1..3000_u64, 1 => 16_000..17_000_u64];
    (1..3_u8, 1..4_u8, 0..6_u64, length).prop_map(|(tenant, segment, place, length)| {
        // The same offset almost always has the same length.
        Id::new(tenant, segment, place * 20_000, if length < 2500 { 100 + place * 500 } else { length })
    })
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        12 => (id(), any::<bool>()).prop_map(|(id, at_once)| Step::Offer(id, at_once)),
        6 => Just(Step::Drain),
        12 => id().prop_map(Step::Read),
        2 => id().prop_map(Step::Forget),
        1 => Just(Step::Stop),
        1 => Just(Step::PowerCut),
        1 => any::<bool>().prop_map(Step::LowerBounds),
    ]
}

struct Model {
    dir: SimDir,
    cache: TestCache,
    bounds: Bounds,
    /// Forgotten and not added again.
    forgotten: BTreeSet<Id>,
    /// Written, and nothing was evicted since.
    certain: BTreeSet<Id>,
    offered_at_once: BTreeSet<Id>,
    evictions: u64,
}

impl Model {
    async fn new() -> Self {
        let dir = SimDir::new(1);
        let cache = TestCache::open(SMALL, &dir).await;
        let (forgotten, certain, offered_at_once) = Default::default();
        Self { dir, cache, bounds: SMALL, forgotten, certain, offered_at_once, evictions: 0 }
    }

    async fn restart(&mut self, cache: TestCache) {
        // A stop writes the queue, which may evict. The next cache does not count that.
        cache.scope.close(Duration::from_secs(5)).await.unwrap();
        if cache.metric("evictions_total") > self.evictions {
            self.certain.clear();
            self.offered_at_once.clear();
        }
        drop(cache);
        self.cache = TestCache::open(self.bounds, &self.dir).await;
        self.evictions = 0;
        if self.cache.metric("evictions_total") > 0 {
            self.certain.clear();
        }
    }

    async fn step(mut self, step: &Step) -> Self {
        match *step {
            Step::Offer(id, at_once) => {
                self.forgotten.remove(&id);
                self.cache.offer(id, if at_once { Admission::AtOnce } else { Admission::SecondTime });
                if at_once && id.length < 16_000 {
                    self.offered_at_once.insert(id);
                }
            }
            Step::Drain => {
                self.cache.drain().await;
                self.certain.append(&mut self.offered_at_once);
            }
            Step::Read(id) => {
                let is_there = self.cache.has(id).await;
                assert!(!(is_there && self.forgotten.contains(&id)), "{id:?} was forgotten");
                let evicted = self.cache.metric("evictions_total");
                if evicted > self.evictions {
                    self.evictions = evicted;
                    self.certain.clear();
                    self.offered_at_once.clear();
                }
                assert!(is_there || !self.certain.contains(&id), "{id:?} is lost");
            }
            Step::Forget(id) => {
                self.cache.forget(id);
                self.forgotten.insert(id);
                self.certain.remove(&id);
                self.offered_at_once.remove(&id);
            }
            Step::Stop => {
                let cache = self.cache;
                let next = TestCache::open(SMALL, &SimDir::new(2)).await;
                self.cache = next;
                self.restart(cache).await;
                // The queue was written.
                self.certain.append(&mut self.offered_at_once);
                let evicted = self.cache.metric("evictions_total");
                if evicted > 0 {
                    self.certain.clear();
                }
            }
            Step::PowerCut => {
                // Keeps file names but tears files. Without this, the power failure would remove everything.
                self.dir.sync().unwrap();
                self.dir.power_cut();
                let cache = self.cache;
                let next = TestCache::open(SMALL, &SimDir::new(2)).await;
                self.cache = next;
                self.restart(cache).await;
                self.certain.clear();
                self.offered_at_once.clear();
                // Removals that were not synced can be lost.
                self.forgotten.clear();
            }
            Step::LowerBounds(lower) => {
                self.bounds.bytes = if lower { 100 << 10 } else { SMALL.bytes };
                self.bounds.entries = if lower { 20 } else { SMALL.entries };
            }
        }
        self.check_bounds();
        self
    }

    fn check_bounds(&self) {
        let shared = self.cache.disk.opened.get().unwrap();
        let state = shared.state.lock();
        let bounds = &shared.bounds;
        assert!(state.index.entries() <= bounds.entries);
        let on_disk: u64 = files(&self.dir).values().map(|bytes| on_disk(bytes.len() as u64)).sum();
        // The active file has no table yet, so it is smaller than its accounted size.
        assert!(on_disk <= state.index.bytes() && state.index.bytes() <= bounds.bytes, "{on_disk}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(16))]

    #[test]
    fn reads_are_right_and_bounds_are_kept(steps in prop::collection::vec(step(), 1..150)) {
        let mut runtime = tokio::runtime::Builder::new_current_thread();
        let runtime = runtime.enable_time().start_paused(true).build().unwrap();
        runtime.block_on(async {
            let mut model = Model::new().await;
            for step in &steps {
                model = model.step(step).await;
            }
        });
    }
}
