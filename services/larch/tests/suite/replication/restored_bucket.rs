//! The bucket is lost, and a backup brings back an older state.

use std::time::Duration;

use super::cluster::Cluster;
use super::machine::Options;
use super::schedules::{B, C, MINUTE, P, READER, THREE, schedule, schedule_with};

const NEVER: Duration = Duration::from_hours(10_000_000);

impl Cluster {
    /// Uploads rows before and after a backup of the bucket, and restores that backup. It has no node registry.
    async fn lose_uploads(&mut self, has_restart: bool) {
        self.world.store.set_list_lag(Duration::ZERO);
        self.client.add_large_row(&self.world.env.random);
        let mut backup = self.world.store.contents();
        backup.retain(|(path, _)| !path.contains("nodes/"));
        // The second add of a day names the first one, which moves the segment inside it.
        for _ in 0..2 {
            self.write().await;
            self.flush().await;
            self.sleep(MINUTE).await;
        }
        if has_restart {
            for ingester in [P, B, C] {
                self.stop(ingester).await;
            }
        }
        self.world.store.restore(&backup);
        for ingester in [P, B, C] {
            self.boot(ingester).await;
        }
        self.restart_gateway(READER).await;
    }
}

#[test]
fn ingesters_upload_their_recent_segments_again() {
    for has_restart in [false, true] {
        let options = Options { stream_burst: 10 << 20, ..Options::default() };
        schedule_with(options, THREE, async |cluster| {
            cluster.lose_uploads(has_restart).await;
            cluster.sleep(MINUTE).await;
            cluster.read().await;
            cluster.sleep(60 * MINUTE).await;
            cluster.restart_gateway(READER).await;
            cluster.wait_until_ready().await;
            cluster.read().await;
            assert_eq!(cluster.registered().await.members().count(), THREE.len());
        });
    }
}

#[test]
fn files_stay_while_the_bucket_is_away() {
    // A deleted bucket answers that each object is missing, and refuses only writes.
    for is_deleted in [false, true] {
        schedule(THREE, async |cluster| {
            let store = &cluster.world.store;
            store.set_list_lag(Duration::ZERO);
            let backup = store.contents();
            cluster.write().await;
            cluster.flush().await;
            cluster.sleep(MINUTE).await;
            store.restore(&backup);
            if is_deleted {
                store.delay_puts(1000, NEVER)
            } else {
                store.refuse(1000)
            }
            cluster.sleep(120 * MINUTE).await;
            store.delay_puts(0, Duration::ZERO);
            store.refuse(0);
            cluster.sleep(10 * MINUTE).await;
            cluster.read().await;
        });
    }
}
