//! Ingesters store the segment format that their process has chosen.

use std::collections::BTreeSet;
use std::time::Duration;

use larch_segment::FormatVersion::{V1, V2};
use larch_store::Catalog;
use larch_telemetry::Registry;

use super::cluster::Cluster;
use super::schedules::{MINUTE, READER, THREE, schedule};

async fn stored_versions(cluster: &Cluster) -> Vec<u16> {
    let store = cluster.gateways[READER].process().host.store.clone();
    let catalog = Catalog::new(store, cluster.world.env.clone(), &Registry::default());
    let mut versions = BTreeSet::new();
    for tenant in catalog.tenants().await.expect("tenants") {
        for partition in catalog.partitions(&tenant).await.expect("partitions") {
            let view = catalog.view(&tenant, partition, Duration::ZERO).await.expect("a view");
            versions.extend(view.segments().map(|entry| entry.format_version));
        }
    }
    versions.into_iter().collect()
}

#[test]
fn flushes_follow_the_write_version() {
    schedule(THREE, async |cluster| {
        cluster.world.store.lag_new_objects(Duration::ZERO);
        for (version, stored) in [(V1, &[1][..]), (V2, &[1, 2][..])] {
            for machine in cluster.running_ingesters() {
                machine.process().host.write_version.set(version);
            }
            cluster.write().await;
            // The query seals the rows, so the flush reads the newest format.
            cluster.read().await;
            cluster.sleep(MINUTE).await;
            cluster.flush().await;
            cluster.sleep(MINUTE).await;
            assert_eq!(stored_versions(cluster).await, stored);
            cluster.read().await;
        }
    });
}
