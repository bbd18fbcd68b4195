//! After a clean stop, a disk may go. After any other stop, nobody answers without it.

use std::time::Duration;

use larch_testkit::sim::{Trace, World, run_into};
use larch_testkit::soak;

use super::cluster::Cluster;
use super::machine::Options;
use super::schedules::{B, C, MINUTE, P, PrintOnPanic, READER, THREE, WRITER, schedule, schedule_with};

impl Cluster {
    async fn stop_all(&mut self) {
        for ingester in [P, B, C] {
            self.stop(ingester).await;
        }
    }

    async fn boot_all(&mut self) {
        for ingester in [P, B, C] {
            self.boot(ingester).await;
        }
    }

    /// Starts new machines, and leaves the old ones as they are.
    async fn install_again(&mut self) {
        for zone in THREE {
            let number = self.add_machine(zone);
            self.boot(number).await;
        }
    }

    async fn check_that_it_waits(&self) {
        self.sleep(60 * MINUTE).await;
        self.try_read().await.expect_err("rows may be on the old disks");
        let reason = self.running_ingesters().next().expect("an ingester").reason_not_to_be_ready();
        assert!(reason.contains("ingester-0") && reason.contains("--accept-loss"), "{reason}");
    }
}

#[test]
fn a_cluster_moves_to_new_disks_after_a_clean_stop() {
    for replication_factor in [1, 3] {
        schedule_with(Options { replication_factor, ..Options::default() }, THREE, async |cluster| {
            cluster.world.store.lag_new_objects(Duration::ZERO);
            cluster.write().await;
            cluster.read().await;
            cluster.stop_all().await;
            cluster.install_again().await;
            cluster.sleep(2 * MINUTE).await;
            cluster.read().await;
            cluster.write().await;
            cluster.read().await;
        });
    }
}

#[test]
fn a_new_ingester_restarts_before_it_has_joined() {
    schedule(THREE, async |cluster| {
        cluster.write().await;
        cluster.stop_all().await;
        cluster.install_again().await;
        cluster.sleep(MINUTE).await;
        cluster.kill(3).await;
        cluster.boot(3).await;
        cluster.sleep(30 * MINUTE).await;
        cluster.write().await;
        cluster.read().await;
    });
}

#[test]
fn only_one_disk_returns_after_a_clean_stop() {
    schedule(THREE, async |cluster| {
        cluster.write().await;
        cluster.stop_all().await;
        for ingester in [B, C] {
            cluster.ingesters[ingester].replace_disks(&cluster.world);
        }
        cluster.boot_all().await;
        cluster.sleep(30 * MINUTE).await;
        cluster.write().await;
        cluster.read().await;
    });
}

#[test]
fn a_restart_keeps_the_ids() {
    schedule(THREE, async |cluster| {
        let ids = |cluster: &Cluster| [P, B, C].map(|ingester| cluster.ingesters[ingester].node());
        let before = ids(cluster);
        cluster.write().await;
        cluster.stop_all().await;
        cluster.world.store.refuse(1000);
        cluster.boot_all().await;
        cluster.wait_until_ready().await;
        cluster.write().await;
        cluster.world.store.refuse(0);
        cluster.sleep(60 * MINUTE).await;
        assert_eq!(ids(cluster), before);
        cluster.read().await;
    });
}

#[test]
fn one_crash_among_clean_stops_needs_an_operator() {
    schedule(THREE, async |cluster| {
        cluster.write().await;
        cluster.kill(P).await;
        cluster.stop(B).await;
        cluster.stop(C).await;
        cluster.install_again().await;
        cluster.check_that_it_waits().await;
    });
}

#[test]
fn a_stop_ends_with_the_next_start() {
    for is_late in [false, true] {
        schedule(THREE, async |cluster| {
            // The objects of the stops then arrive after the nodes have revoked them.
            cluster.world.store.delay_puts(if is_late { 1000 } else { 0 }, Duration::from_mins(30));
            cluster.stop_all().await;
            cluster.world.store.delay_puts(0, Duration::ZERO);
            cluster.boot_all().await;
            cluster.wait_until_ready().await;
            cluster.write().await;
            for ingester in [P, B, C] {
                cluster.kill(ingester).await;
            }
            cluster.install_again().await;
            cluster.check_that_it_waits().await;
        });
    }
}

#[test]
fn a_disk_from_before_the_stop_revokes_it_too() {
    schedule_with(Options { replication_factor: 1, ..Options::default() }, THREE, async |cluster| {
        cluster.world.store.lag_new_objects(Duration::ZERO);
        let snapshot = cluster.ingesters[P].snapshot();
        cluster.stop(P).await;
        cluster.ingesters[P].restore(&cluster.world, &snapshot);
        cluster.boot(P).await;
        cluster.wait_until_ready().await;
        cluster.write().await;
        cluster.kill(P).await;
        cluster.sleep(5 * MINUTE).await;
        cluster.try_read().await.expect_err("its disk has rows");
    });
}

#[test]
fn ingesters_that_stop_for_good_need_no_operator() {
    for (replication_factor, minutes) in [(1, 2), (3, 13)] {
        schedule_with(Options { replication_factor, ..Options::default() }, THREE, async |cluster| {
            cluster.world.store.lag_new_objects(Duration::ZERO);
            cluster.write().await;
            cluster.stop(B).await;
            cluster.stop(C).await;
            cluster.sleep(minutes * MINUTE).await;
            cluster.read().await;
        });
    }
}

/// Old and new ingesters cannot reach each other. Each gateway reaches one side.
#[test]
fn old_ingesters_start_while_new_ones_end_them() {
    for seed in soak::seeds(6, 24) {
        // The first six seeds spread over all delays.
        let delay = Duration::from_millis(2000 + seed * 5 % 24 * 400);
        let trace = PrintOnPanic(Trace::default());
        run_into(&trace.0, seed, async |world: World| {
            let options = Options { replication_factor: [1, 3][seed as usize % 2], ..Options::default() };
            let mut cluster = Cluster::start(world, THREE, options).await;
            cluster.stop_all().await;
            cluster.world.store.set_latency(Duration::from_millis(200));
            cluster.install_again().await;
            for (old, new) in [(P, 3), (B, 4), (C, 5)] {
                cluster.disconnect(old, &[3, 4, 5]);
                cluster.disconnect(new, &[P, B, C]);
            }
            cluster.disconnect_gateway(WRITER, &[3, 4, 5]);
            cluster.disconnect_gateway(READER, &[P, B, C]);
            cluster.world.env.sleep(delay).await;
            cluster.boot_all().await;
            for _ in 0..20 {
                cluster.sleep(3).await;
                cluster.try_write().await;
                drop(cluster.try_read().await);
            }
            for (old, new) in [P, B, C].into_iter().flat_map(|old| [(old, 3), (old, 4), (old, 5)]) {
                let old = &cluster.ingesters[old].address;
                let new = &cluster.ingesters[new].address;
                let [writer, reader] = [WRITER, READER].map(|gateway| &cluster.gateways[gateway].address);
                for (from, to) in [(old, new), (new, old), (writer, new), (reader, old)] {
                    cluster.world.net.heal(from, to);
                }
            }
            cluster.sleep(5 * MINUTE).await;
            cluster.wait_until_ready().await;
            cluster.write().await;
            cluster.read().await;
            cluster.end().await;
        });
    }
}
