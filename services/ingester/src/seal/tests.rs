use larch_proto::WalPosition;
use larch_testkit::sim::{World, run};

use super::*;
use crate::record::PushOrigin;
use crate::testing::push;

/// One tenant, and a sealer that runs only while the test waits.
struct Fixture {
    sealer: Sealer,
    tenant: Arc<Tenant>,
    pushes: u64,
}

impl Fixture {
    fn new(world: &World, settings: SealingSettings) -> Self {
        let env = world.env.clone();
        let tenants = Arc::new(Tenants::default());
        let tenant = tenants.find_or_create(&"acme".parse().unwrap());
        let node = env.new_node_id();
        let metrics = SealMetrics::new(&Registry::default());
        Self { sealer: Sealer::new(env, node, tenants, settings, metrics), tenant, pushes: 0 }
    }

    /// Pushes rows of 512 bytes.
    fn push(&mut self, kib: usize, streams: usize) {
        self.pushes += 1;
        let line = "the ".repeat(128);
        let labels: Vec<String> = (0..streams).map(|number| format!("{{pod=\"{number}\"}}")).collect();
        let row = |row: usize| {
            (labels[row % streams].as_str(), (self.pushes << 20) as i64 + row as i64, line.as_str())
        };
        let request = push(self.pushes.into(), &(0..2 * kib).map(row).collect::<Vec<_>>());
        let now = self.sealer.env.clock.monotonic();
        self.tenant.apply(&request, &PushOrigin::Local, WalPosition(self.pushes), now).unwrap();
        self.sealer.note_push(&self.tenant.id, &self.sealer.tenants.update_memory(&self.tenant));
    }

    async fn is_sealed_after(&self, millis: u64) -> bool {
        tokio::time::timeout(Duration::from_millis(millis), self.sealer.run()).await.unwrap_err();
        self.tenant.rows.stats().plain.rows == 0
    }

    async fn is_sealed_by_query(&self) -> bool {
        self.sealer.note_query(&self.tenant);
        self.is_sealed_after(1).await
    }
}

#[test]
fn rows_are_sealed_at_their_age_and_take_less_memory() {
    run(1, |world| async move {
        let mut fixture = Fixture::new(&world, SealingSettings::default());
        fixture.push(300, 4);
        let before = fixture.tenant.rows.stats();
        assert!(!fixture.is_sealed_after(59_000).await);
        assert!(fixture.is_sealed_after(2000).await);
        let after = fixture.tenant.rows.stats();
        assert!(fixture.sealer.tenants.row_bytes() < before.memory_bytes / 10);
        assert_eq!((after.rows, after.raw_bytes, after.since), (before.rows, before.raw_bytes, before.since));
        assert_eq!(after.oldest_unflushed, Some(WalPosition(1)), "the log still has the only durable copy");
    });
}

#[test]
fn a_query_seals_rows_only_where_it_pays() {
    for (kib, streams, cpu_share, want) in
        [(300, 4, 0.5, true), (200, 4, 0.5, false), (300, 600, 0.5, false), (300, 4, 0.0, false)]
    {
        run(1, |world| async move {
            let mut fixture =
                Fixture::new(&world, SealingSettings { cpu_share, ..SealingSettings::default() });
            fixture.push(kib, streams);
            assert_eq!(fixture.is_sealed_by_query().await, want, "{kib} KiB of {streams} streams");
        });
    }
}

#[test]
fn a_fast_tenant_is_sealed_when_its_pushes_pause() {
    run(1, |world| async move {
        let mut fixture = Fixture::new(&world, SealingSettings::default());
        fixture.sealer.note_query(&fixture.tenant);
        for _ in 0..5 {
            fixture.push(4096, 4);
            assert!(!fixture.is_sealed_after(200).await);
        }
        assert!(fixture.is_sealed_after(400).await);
    });
}

#[test]
fn a_busy_tenant_is_sealed_only_after_a_recent_query() {
    for (minutes, want) in [(14, true), (15, false)] {
        run(1, |world| async move {
            let mut fixture = Fixture::new(&world, SealingSettings::default());
            fixture.sealer.note_query(&fixture.tenant);
            world.env.sleep(Duration::from_mins(minutes)).await;
            fixture.push(4096, 4);
            assert!(!fixture.is_sealed_after(450).await);
            fixture.push(4096, 4);
            assert_eq!(fixture.is_sealed_after(450).await, want);
        });
    }
}

#[test]
fn small_parts_are_merged() {
    run(1, |world| async move {
        let mut fixture = Fixture::new(&world, SealingSettings::default());
        for parts in [1, 2, 3, 1, 2, 3, 4, 2, 3, 4, 5, 3, 4, 5, 6, 1] {
            fixture.push(300, 4);
            assert!(fixture.is_sealed_by_query().await);
            assert_eq!(fixture.tenant.rows.view().locations.len(), parts);
        }
        assert_eq!(fixture.tenant.rows.stats().rows, 16 * 600);
    });
}

#[test]
fn a_flush_overtakes_a_seal() {
    run(1, |world| async move {
        let mut fixture = Fixture::new(&world, SealingSettings::default());
        fixture.push(1, 1);
        let inputs = fixture.tenant.rows.begin_seal().unwrap();
        fixture.push(2, 1);
        fixture.tenant.rows.freeze();
        fixture.push(4, 1);
        let provenance = Provenance::fresh(world.env.new_segment_id(), fixture.sealer.node);
        fixture.tenant.rows.finish_seal(&inputs, inputs.seal(provenance).unwrap());
        assert_eq!(fixture.tenant.rows.oldest_frozen().unwrap().rows.usage().rows, 6);
        assert_eq!(fixture.tenant.rows.stats().rows, 14);
    });
}
