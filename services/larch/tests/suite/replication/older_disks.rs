//! Ingesters that return with less than they have acknowledged, although their files are intact.

use std::time::Duration;

use futures_util::future::join;

use super::cluster::Cluster;
use super::machine::Options;
use super::schedules::{ADOPTED, B, C, MINUTE, P, READER, THREE, WRITER, schedule, schedule_with};

impl Cluster {
    /// Pushes rows that only P and B get, waits, kills P, and puts its disks back to the time before the push.
    async fn lose_a_push(&mut self, seconds: u64) {
        self.write().await;
        self.sleep(MINUTE).await;
        let snapshot = self.ingesters[P].snapshot();
        self.disconnect_gateway(WRITER, &[C]);
        self.write().await;
        self.sleep(seconds).await;
        self.kill(P).await;
        self.world.net.heal_all();
        self.ingesters[P].restore(&self.world, &snapshot);
    }
}

#[test]
fn a_restored_snapshot_gets_a_new_id() {
    schedule(THREE, async |cluster| {
        let old = cluster.ingesters[P].node();
        cluster.lose_a_push(20).await;
        cluster.boot(P).await;
        cluster.read().await;
        cluster.wait_until_ready().await;
        assert_ne!(cluster.ingesters[P].node(), old);
        cluster.sleep(MINUTE).await;
        cluster.kill(B).await;
        cluster.read().await;
    });
}

#[test]
fn backups_adopt_the_last_push_before_a_crash() {
    schedule(THREE, async |cluster| {
        let old = cluster.ingesters[P].node();
        cluster.write().await;
        cluster.sleep(MINUTE).await;
        let snapshot = cluster.ingesters[P].snapshot();
        cluster.write().await;
        cluster.kill(P).await;
        cluster.ingesters[P].restore(&cluster.world, &snapshot);
        cluster.boot(P).await;
        cluster.wait_until_ready().await;
        assert!(cluster.ingesters[P].node() == old && cluster.metric(ADOPTED) > 0.0);
        cluster.read().await;
    });
}

#[test]
fn a_querier_reaches_the_only_witness_and_the_restored_node_does_not() {
    schedule(THREE, async |cluster| {
        cluster.lose_a_push(0).await;
        cluster.disconnect(P, &[B]);
        cluster.boot(P).await;
        cluster.sleep(30).await;
        cluster.read().await;
    });
}

#[test]
fn a_snapshot_is_noticed_without_zones_and_with_five_replicas() {
    for (zones, replication_factor) in [(&["", "", ""][..], 3), (&["a", "b", "c", "d", "e"], 5)] {
        schedule_with(Options { replication_factor, ..Options::default() }, zones, async |cluster| {
            let old = cluster.ingesters[P].node();
            cluster.lose_a_push(20).await;
            cluster.boot(P).await;
            cluster.wait_until_ready().await;
            assert_ne!(cluster.ingesters[P].node(), old);
            cluster.read().await;
        });
    }
}

#[test]
fn a_query_reaches_the_backups_before_they_adopt_and_the_primary_afterwards() {
    schedule(THREE, async |cluster| {
        let snapshot = cluster.ingesters[P].snapshot();
        cluster.write().await;
        // The query-frontend remembers the size of the query, so the next one starts with its read.
        cluster.read().await;
        cluster.kill(P).await;
        cluster.ingesters[P].restore(&cluster.world, &snapshot);
        cluster.disconnect_gateway(READER, &[P]);
        cluster.boot(P).await;
        cluster.sleep(2).await;
        let heal = async {
            cluster.world.env.sleep(Duration::from_millis(1500)).await;
            cluster.world.net.heal_all();
        };
        join(cluster.read(), heal).await;
    });
}

#[test]
fn a_damaged_last_record_loses_no_row() {
    for seconds in [0, 20] {
        schedule(THREE, async |cluster| {
            cluster.write().await;
            cluster.sleep(seconds).await;
            cluster.kill(P).await;
            cluster.ingesters[P].damage_last_record(0);
            cluster.boot(P).await;
            cluster.wait_until_ready().await;
            cluster.read().await;
        });
    }
}

#[test]
fn a_snapshot_is_noticed_while_the_other_copies_are_away() {
    schedule(THREE, async |cluster| {
        cluster.lose_a_push(MINUTE).await;
        cluster.kill(B).await;
        cluster.boot(P).await;
        cluster.sleep(MINUTE).await;
        assert!(cluster.try_read().await.is_err());
        cluster.boot(B).await;
        cluster.wait_until_ready().await;
        cluster.read().await;
    });
}

#[test]
fn a_snapshot_is_noticed_while_the_only_witness_is_down() {
    schedule(THREE, async |cluster| {
        cluster.kill(C).await;
        cluster.lose_a_push(20).await;
        cluster.kill(B).await;
        cluster.boot(C).await;
        cluster.boot(P).await;
        cluster.sleep(MINUTE).await;
        assert!(cluster.try_read().await.is_err());
        cluster.boot(B).await;
        cluster.wait_until_ready().await;
        cluster.read().await;
    });
}

#[test]
fn a_snapshot_is_noticed_after_all_have_restarted_twice() {
    schedule(THREE, async |cluster| {
        let old = cluster.ingesters[P].node();
        cluster.lose_a_push(20).await;
        cluster.kill(B).await;
        cluster.kill(C).await;
        // Alone, it writes records with higher positions than those that it has lost.
        cluster.boot(P).await;
        cluster.flush().await;
        cluster.sleep(MINUTE).await;
        cluster.kill(P).await;
        for ingester in [P, B, C] {
            cluster.boot(ingester).await;
        }
        cluster.wait_until_ready().await;
        cluster.read().await;
        assert_ne!(cluster.ingesters[P].node(), old);
    });
}

#[test]
fn a_restored_node_that_reaches_nobody_answers_no_query() {
    schedule(THREE, async |cluster| {
        cluster.lose_a_push(20).await;
        cluster.disconnect(P, &[B, C]);
        cluster.boot(P).await;
        cluster.sleep(MINUTE).await;
        cluster.read().await;
    });
}

#[test]
fn a_crash_costs_neither_an_id_nor_an_adoption() {
    for returning in [&[P, B, C][..], &[P, C]] {
        schedule(THREE, async |cluster| {
            let ids: Vec<_> = returning.iter().map(|ingester| cluster.ingesters[*ingester].node()).collect();
            cluster.write().await;
            cluster.sleep(MINUTE).await;
            for ingester in [P, B, C] {
                cluster.kill(ingester).await;
            }
            for ingester in returning {
                cluster.boot(*ingester).await;
            }
            cluster.wait_until_ready().await;
            assert_eq!(cluster.metric(ADOPTED), 0.0);
            assert!(returning.iter().map(|ingester| cluster.ingesters[*ingester].node()).eq(ids));
            cluster.write().await;
            cluster.read().await;
        });
    }
}
