//! Disk space, memory and requests with many tenants and streams, while the object store is away.

use larch_testkit::sim::{World, run};
use larch_wal::Dir;

use super::client::push_tiny_streams;
use super::cluster::Cluster;
use super::histories::number_of;
use super::machine::Options;

/// Streams of each tenant, with one row each.
const STREAMS: u64 = 100;

/// Budgets of the whole cluster, with all copies.
const BYTES_PER_STREAM: u64 = 2048;
const REQUESTS_PER_TENANT: u64 = 20;
const REQUESTS_PER_SECOND: u64 = 50;

const OUTAGE_MINUTES: u64 = 10;
const RECOVERY_MINUTES: u64 = 10;

/// `cargo xtask soak` has 10,000 tenants and a million streams.
#[test]
fn many_tenants_stay_in_budget_through_an_outage_with_restarts() {
    let tenants = number_of("LARCH_SOAK_HISTORIES").unwrap_or(200).min(10_000);
    run(0, async |world: World| {
        let options = Options { shard_size: 1, seal_bytes: 256 << 10, ..Options::default() };
        let mut cluster = Cluster::start(world, &["a", "b", "c"], options).await;
        for tenant in 0..tenants {
            assert_eq!(
                push_tiny_streams(cluster.gateway(0), &format!("tenant-{tenant}"), STREAMS).await,
                204
            );
        }
        let requests_before = cluster.world.fuse.calls();
        cluster.world.store.refuse(1000);
        for minute in 0..OUTAGE_MINUTES {
            assert_bytes_in_budget(&cluster, tenants);
            if minute % 4 == 0 {
                cluster.kill(minute as usize / 4).await;
                cluster.boot(minute as usize / 4).await;
                cluster.flush().await;
            }
            cluster.sleep(60).await;
        }
        cluster.world.store.refuse(0);
        cluster.flush().await;
        cluster.sleep(RECOVERY_MINUTES * 60).await;

        assert_bytes_in_budget(&cluster, tenants);
        let requests = cluster.world.fuse.calls() - requests_before;
        let budget = REQUESTS_PER_TENANT * tenants + REQUESTS_PER_SECOND * OUTAGE_MINUTES * 60;
        assert!(requests <= budget, "{requests} requests");
        assert_eq!(cluster.stored_rows().await, tenants * STREAMS);
        // A primary that restarts after a flush settles nothing. Its backups adopt within twice `max_chunk_age`.
        cluster.sleep(5 * 3600).await;
        assert_bytes_in_budget(&cluster, tenants);
        assert_eq!(cluster.metric("larch_ingester_unsettled_bytes") as u64, 0);
        cluster.end().await;
    });
}

fn assert_bytes_in_budget(cluster: &Cluster, tenants: u64) {
    let memory = cluster.metric("larch_ingester_memory_bytes") as u64;
    let mut disk = 0;
    for dir in cluster.ingesters.iter().flat_map(|machine| &machine.disks) {
        let space = dir.space().expect("a size");
        disk += space.total - space.available;
    }
    assert!(
        memory.max(disk) <= BYTES_PER_STREAM * STREAMS * tenants,
        "{memory} bytes in memory and {disk} on disk"
    );
}
