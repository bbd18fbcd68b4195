//! Disk space, memory and requests with many tenants and streams, while the object store is away.

use larch_testkit::sim::{World, run};
use larch_testkit::soak;
use larch_wal::Dir;

use super::client::push_tiny_streams;
use super::cluster::Cluster;
use super::machine::Options;
use super::schedules::ADOPTED;

/// Streams of each tenant, with one row each.
const STREAMS: u64 = 100;

/// Budgets of the whole cluster, with all copies.
const BYTES_PER_STREAM: u64 = 2048;
/// After the outage.
const REQUESTS_PER_TENANT: u64 = 10;
/// During the outage, for any number of tenants: each of three ingesters runs 32 uploads (`concurrent_flushes`), and
/// each of these tries less than once a second.
const REQUESTS_PER_SECOND: u64 = 3 * 32;

/// The pushes of this many tenants are still in the log of a primary that restarts after their flush.
const FEW_TENANTS: u64 = 200;

const OUTAGE_MINUTES: u64 = 10;
const RECOVERY_MINUTES: u64 = 10;

/// `cargo xtask soak` has 10,000 tenants and a million streams.
#[test]
fn many_tenants_stay_in_budget_through_an_outage_with_restarts() {
    let tenants = soak::size(FEW_TENANTS, 10_000);
    run(0, async |world: World| {
        let options = Options { shard_size: 1, seal_bytes: 256 << 10, ..Options::default() };
        let mut cluster = Cluster::start(world, &["a", "b", "c"], options).await;
        for tenant in 0..tenants {
            assert_eq!(
                push_tiny_streams(cluster.gateway(0), &format!("tenant-{tenant}"), STREAMS).await,
                204
            );
        }
        let at_start = cluster.world.fuse.calls();
        let mut adopted = 0;
        cluster.world.store.refuse(1000);
        for minute in 0..OUTAGE_MINUTES {
            assert_bytes_in_budget(&cluster, tenants);
            if minute % 4 == 0 {
                let ingester = minute as usize / 4;
                // The counter starts again with the process.
                adopted += cluster.ingesters[ingester].metric(ADOPTED) as u64;
                cluster.kill(ingester).await;
                cluster.boot(ingester).await;
                cluster.flush().await;
            }
            cluster.sleep(60).await;
        }
        let at_return = cluster.world.fuse.calls();
        cluster.world.store.refuse(0);
        cluster.flush().await;
        cluster.sleep(RECOVERY_MINUTES * 60).await;

        assert_bytes_in_budget(&cluster, tenants);
        let in_outage = at_return - at_start;
        let in_recovery = cluster.world.fuse.calls() - at_return;
        assert!(in_outage <= REQUESTS_PER_SECOND * OUTAGE_MINUTES * 60, "{in_outage} requests in the outage");
        assert!(in_recovery <= REQUESTS_PER_TENANT * tenants, "{in_recovery} requests after the outage");
        // A primary that restarts knows only the attempts in its log. Its backups adopt the others, even if they are flushed.
        adopted += cluster.metric(ADOPTED) as u64;
        assert!(tenants > FEW_TENANTS || adopted == 0, "{adopted} rows are adopted");
        assert_eq!(count_stored_rows(&cluster, tenants).await, tenants * STREAMS + adopted);
        // A primary that restarts after a flush settles nothing. Its backups adopt within twice `max_chunk_age`.
        cluster.sleep(5 * 3600).await;
        count_stored_rows(&cluster, tenants).await;
        assert_bytes_in_budget(&cluster, tenants);
        assert_eq!(cluster.metric("larch_ingester_unsettled_bytes") as u64, 0);
        cluster.end().await;
    });
}

/// Panics unless the store has the rows of each tenant, at most once from each replica. No compactor removes the copies.
async fn count_stored_rows(cluster: &Cluster, tenants: u64) -> u64 {
    let stored = cluster.stored_rows_by_tenant().await;
    assert_eq!(stored.len() as u64, tenants);
    assert_eq!(stored.iter().find(|rows| !(STREAMS..=3 * STREAMS).contains(*rows)), None);
    stored.iter().sum()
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
