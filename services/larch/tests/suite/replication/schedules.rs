//! Orders of events that lose rows or block pushes in simpler protocols.
//!
//! Every push has streams for every primary, so each ingester plays all roles. Listings of the store lag as much as
//! they may, so planners see no recent upload by themselves.

use std::time::Duration;

use axum::Router;
use larch_ring::RosterState;
use larch_testkit::sim::{Trace, World, run_into};
use larch_testkit::soak;

use super::client::{STREAMS, TOTALS, post, push_lines};
use super::cluster::Cluster;
use super::machine::Options;

/// The first ingesters of the zones a, b and c.
pub(crate) const P: usize = 0;
pub(crate) const B: usize = 1;
pub(crate) const C: usize = 2;

pub(crate) const THREE: &[&str] = &["a", "b", "c"];
pub(crate) const FIVE: &[&str] = &["a", "b", "c", "a", "b"];

/// Gateways.
pub(crate) const WRITER: usize = 0;
pub(crate) const READER: usize = 1;

pub(crate) const MINUTE: u64 = 60;
const HOUR: u64 = 3600;

pub(crate) const ADOPTED: &str = "larch_ingester_adopted_rows_total";
const UNSETTLED: &str = "larch_ingester_unsettled_bytes";

pub(crate) fn schedule(zones: &[&'static str], steps: impl AsyncFn(&mut Cluster)) {
    schedule_with(Options::default(), zones, steps);
}

pub(crate) fn schedule_with(options: Options, zones: &[&'static str], steps: impl AsyncFn(&mut Cluster)) {
    for seed in soak::seeds(1, 2) {
        let trace = PrintOnPanic(Trace::default());
        run_into(&trace.0, seed, async |world: World| {
            let mut cluster = Cluster::start(world, zones, options).await;
            cluster.world.store.lag_new_objects(Duration::from_mins(20));
            cluster.read().await;
            steps(&mut cluster).await;
            cluster.end().await;
        });
    }
}

/// Prints the log of a simulation that fails.
pub(crate) struct PrintOnPanic(pub(crate) Trace);

impl Drop for PrintOnPanic {
    #[expect(clippy::print_stdout, reason = "the test harness shows it with the failure")]
    fn drop(&mut self) {
        if std::thread::panicking() {
            println!("{}", self.0.lines().join("\n"));
        }
    }
}

impl Cluster {
    pub(crate) fn gateway(&self, number: usize) -> &Router {
        &self.gateways[number].process().http
    }

    pub(crate) async fn try_write(&self) -> bool {
        self.client.push(self.gateway(WRITER), 0, STREAMS).await
    }

    pub(crate) async fn write(&self) {
        assert!(self.try_write().await, "the push is refused");
    }

    /// The query may fail, but must not miss a row.
    pub(crate) async fn try_read(&self) -> Result<u64, String> {
        self.client.query(self.gateway(READER), 0, 0).await.map(|rows| rows.len() as u64)
    }

    pub(crate) async fn read(&self) {
        let rows = self.try_read().await.expect("the query succeeds");
        assert_eq!(self.client.total(self.gateway(READER), 0, TOTALS[0]).await, Ok(rows));
    }

    /// Pushes rows that this ingester never gets.
    pub(crate) async fn write_without(&self, ingester: usize) {
        self.disconnect_gateway(WRITER, &[ingester]);
        self.write().await;
        self.sleep(10).await;
        self.world.net.heal(&self.gateways[WRITER].address, &self.ingesters[ingester].address);
    }

    pub(crate) fn disconnect_gateway(&self, gateway: usize, from: &[usize]) {
        for other in from {
            self.world.net.cut(&self.gateways[gateway].address, &self.ingesters[*other].address);
        }
    }

    pub(crate) fn disconnect(&self, ingester: usize, from: &[usize]) {
        for other in from {
            self.world.net.cut(&self.ingesters[ingester].address, &self.ingesters[*other].address);
        }
    }
}

#[test]
fn a_healthy_cluster_stores_each_row_once() {
    schedule(FIVE, async |cluster| {
        for ingester in 0..FIVE.len() {
            cluster.write().await;
            cluster.sleep(10).await;
            assert!(cluster.metric(UNSETTLED) > 0.0);
            cluster.stop(ingester).await;
            cluster.write().await;
            cluster.read().await;
            assert_eq!(cluster.metric(ADOPTED), 0.0, "a restart needs no adoption");
            cluster.boot(ingester).await;
            cluster.wait_until_ready().await;
        }
        cluster.sleep(5 * HOUR).await;
        assert_eq!(cluster.stored_rows().await, 10 * STREAMS);
        assert_eq!(cluster.metric(UNSETTLED), 0.0);
    });
}

#[test]
fn a_small_tenant_has_one_primary() {
    schedule_with(Options { shard_size: 0, ..Options::default() }, FIVE, async |cluster| {
        cluster.write().await;
        cluster.sleep(10).await;
        let count = |name| cluster.ingesters.iter().filter(|machine| machine.metric(name) > 0.0).count();
        assert_eq!((count("loki_ingester_memory_chunks"), count(UNSETTLED)), (1, 2));
    });
}

#[test]
fn only_the_first_push_waits_for_a_silent_primary() {
    schedule(THREE, async |cluster| {
        cluster.disconnect_gateway(WRITER, &[P]);
        for limit in [2000, 20, 20] {
            tokio::time::timeout(Duration::from_millis(limit), cluster.write()).await.expect("a fast push");
            cluster.read().await;
            cluster.sleep(10).await;
        }
        let underreplicated = cluster.gateways[WRITER].metric("larch_distributor_underreplicated_rows_total");
        assert_eq!(underreplicated, 3.0 * STREAMS as f64);
    });
}

#[test]
fn a_query_does_not_share_an_earlier_run() {
    schedule(THREE, async |cluster| {
        // The first query has asked the ingesters, and waits for the catalog.
        cluster.sleep(10 * MINUTE).await;
        cluster.world.store.set_latency(Duration::from_millis(500));
        let late = async |second| {
            cluster.sleep(second).await;
            cluster.write().await;
            cluster.try_read().await.expect("the query succeeds")
        };
        futures_util::future::join_all((0..8).map(late)).await;
    });
}

#[test]
fn a_primary_dies_right_after_its_upload() {
    schedule(THREE, async |cluster| {
        cluster.write_without(C).await;
        cluster.flush().await;
        cluster.sleep(10).await;
        cluster.kill(P).await;
        cluster.kill(B).await;
        cluster.boot(B).await;
        cluster.read().await;
        assert_eq!(cluster.metric(ADOPTED), 0.0);
    });
}

#[test]
fn a_backup_crashes_after_its_primary_has_left() {
    schedule(THREE, async |cluster| {
        cluster.write_without(C).await;
        cluster.leave(P).await;
        cluster.sleep(MINUTE).await;
        cluster.kill(B).await;
        cluster.read().await;
    });
}

#[test]
fn a_node_joins_an_empty_zone_during_a_partition() {
    schedule(THREE, async |cluster| {
        cluster.leave(P).await;
        cluster.read().await;
        let new = cluster.add_machine("a");
        cluster.disconnect(C, &[new, B]);
        cluster.disconnect_gateway(WRITER, &[C]);
        cluster.disconnect_gateway(READER, &[new, B]);
        cluster.boot(new).await;
        cluster.sleep(2 * MINUTE).await;
        assert!(!cluster.try_write().await);
        cluster.read().await;
        cluster.world.net.heal_all();
        cluster.wait_until_ready().await;
        cluster.write_without(C).await;
        cluster.read().await;
    });
}

#[test]
fn a_new_node_meets_a_fenced_one() {
    schedule(THREE, async |cluster| {
        let new = cluster.add_machine("b");
        cluster.disconnect(P, &[B, C, new]);
        cluster.disconnect_gateway(READER, &[P]);
        cluster.sleep(12 * MINUTE).await;
        cluster.boot(new).await;
        cluster.wait_until_ready().await;
        cluster.disconnect_gateway(WRITER, &[B, C]);
        cluster.sleep(2 * MINUTE).await;
        assert!(!cluster.try_write().await, "only a fenced node and the new one are left");
        cluster.read().await;
    });
}

#[test]
fn a_node_restarts_with_a_damaged_log() {
    for disk in 0..2 {
        schedule(THREE, async |cluster| {
            cluster.write_without(C).await;
            cluster.kill(P).await;
            cluster.ingesters[P].damage_log(disk);
            cluster.kill(B).await;
            cluster.boot(P).await;
            cluster.sleep(MINUTE).await;
            assert!(cluster.try_read().await.is_err());
            cluster.boot(B).await;
            cluster.wait_until_ready().await;
            cluster.sleep(MINUTE).await;
            cluster.kill(B).await;
            cluster.read().await;
        });
    }
}

#[test]
fn a_backup_moves_into_the_zone_of_its_primary() {
    schedule(THREE, async |cluster| {
        cluster.write_without(C).await;
        cluster.kill(B).await;
        cluster.ingesters[B].zone = "a";
        cluster.boot(B).await;
        cluster.wait_until_ready().await;
        cluster.write().await;
        cluster.kill(P).await;
        cluster.kill(B).await;
        cluster.read().await;
    });
}

#[test]
fn a_primary_settles_only_one_of_two_attempts() {
    schedule(THREE, async |cluster| {
        cluster.disconnect_gateway(WRITER, &[B]);
        // Between the first attempts and the second ones, which replace B.
        let flush = async {
            cluster.world.env.sleep(Duration::from_millis(1450)).await;
            cluster.flush().await;
        };
        futures_util::future::join(cluster.write(), flush).await;
        cluster.sleep(10).await;
        for ingester in [P, C] {
            cluster.kill(ingester).await;
            cluster.read().await;
            cluster.boot(ingester).await;
        }
    });
}

#[test]
fn a_primary_forgets_its_attempts_and_then_loses_its_disk() {
    schedule(THREE, async |cluster| {
        cluster.write().await;
        cluster.world.store.refuse(1000);
        post(&cluster.ingesters[P], "/flush").await;
        cluster.sleep(MINUTE).await;
        cluster.kill(P).await;
        cluster.boot(P).await;
        cluster.sleep(5 * HOUR).await;
        cluster.kill(P).await;
        cluster.world.store.refuse(0);
        cluster.read().await;
    });
}

#[test]
fn a_primary_returns_with_an_empty_disk() {
    schedule(THREE, async |cluster| {
        cluster.write().await;
        cluster.kill(P).await;
        cluster.ingesters[P].replace_disks(&cluster.world);
        cluster.boot(P).await;
        cluster.sleep(5 * MINUTE).await;
        cluster.read().await;
    });
}

#[test]
fn copies_that_nobody_settles_are_adopted() {
    schedule(THREE, async |cluster| {
        cluster.write().await;
        cluster.disconnect(P, &[B]);
        cluster.sleep(5 * HOUR).await;
        assert!(cluster.metric(ADOPTED) > 0.0);
        assert_eq!(cluster.metric(UNSETTLED), 0.0);
        cluster.read().await;
    });
}

#[test]
fn only_the_reader_misses_a_primary() {
    schedule(THREE, async |cluster| {
        cluster.disconnect_gateway(READER, &[P]);
        for _ in 0..3 {
            cluster.write().await;
            cluster.read().await;
        }
        assert!(cluster.metric(ADOPTED) > 0.0);
    });
}

#[test]
fn a_volume_returns_after_its_node_is_gone() {
    for replication_factor in [1, 3] {
        schedule_with(Options { replication_factor, ..Options::default() }, THREE, async |cluster| {
            cluster.write().await;
            let old = cluster.ingesters[P].node().expect("an id");
            cluster.kill(P).await;
            assert_eq!(cluster.try_read().await.is_ok(), replication_factor > 1);
            cluster.write().await;
            cluster.sleep(12 * MINUTE).await;
            assert!(cluster.metric("loki_ingester_autoforget_unhealthy_ingesters_total") > 0.0);
            cluster.client.query(cluster.gateway(READER), 1, 0).await.expect("queries work without the node");
            cluster.boot(P).await;
            cluster.wait_until_ready().await;
            assert_ne!(cluster.ingesters[P].node(), Some(old));
            cluster.read().await;
            cluster.sleep(HOUR).await;
            assert!(cluster.registered().await.has_reached(old, RosterState::Purged));
            cluster.read().await;
        });
    }
}

#[test]
fn a_fenced_node_returns_to_a_cluster_of_three() {
    schedule(THREE, async |cluster| {
        cluster.write().await;
        // Keeps the node from being removed.
        cluster.world.store.refuse(1000);
        cluster.kill(P).await;
        cluster.sleep(12 * MINUTE).await;
        cluster.boot(P).await;
        for _ in 0..10 {
            cluster.write().await;
            cluster.sleep(1).await;
        }
        cluster.world.store.refuse(0);
        cluster.wait_until_ready().await;
        cluster.kill(B).await;
        cluster.write().await;
        cluster.read().await;
    });
}

#[test]
fn refused_pushes_do_not_stay_on_backups() {
    schedule(THREE, async |cluster| {
        cluster.write().await;
        let random = &cluster.world.env.random;
        for row in 0..600 {
            let line = (0..cluster.options.stream_burst as usize / 8)
                .map(|_| format!("{:x}", random.next_u64()))
                .collect();
            assert_eq!(push_lines(cluster.gateway(WRITER), 0, vec![(row, line)]).await, 429);
            cluster.sleep(10).await;
        }
        assert!(cluster.metric(UNSETTLED) < 100e3);
        assert!(cluster.metric("larch_ingester_backup_log_bytes") < 4e6, "of 12 MB that were written");
        // The copies of the first push have moved several times.
        for ingester in [P, B, C] {
            cluster.kill(ingester).await;
        }
        cluster.boot(B).await;
        cluster.boot(C).await;
        cluster.read().await;
    });
}

#[test]
fn an_answer_breaks_off() {
    schedule(THREE, async |cluster| {
        cluster.write().await;
        cluster.world.net.break_reads(&cluster.ingesters[P].address);
        cluster.read().await;
    });
}

#[test]
fn two_zones_fail() {
    schedule(FIVE, async |cluster| {
        cluster.write_without(C).await;
        cluster.kill(P).await;
        cluster.kill(3).await;
        cluster.write().await;
        cluster.read().await;
        cluster.kill(B).await;
        cluster.sleep(HOUR).await;
        cluster.restart_gateway(READER).await;
        cluster.sleep(10).await;
        assert!(cluster.try_read().await.is_err(), "nothing is forgotten");
        assert_eq!(cluster.ingesters[C].metric("larch_ring_lost_nodes"), 3.0);
        cluster.boot(B).await;
        cluster.sleep(10).await;
        cluster.read().await;
    });
}

#[test]
fn a_querier_starts_before_the_end_of_a_node_is_listed() {
    schedule(FIVE, async |cluster| {
        cluster.write().await;
        cluster.leave(P).await;
        // After 30 minutes, `ended` replaces `gone`. The `born` objects of the others still name P.
        cluster.sleep(35 * MINUTE).await;
        cluster.kill(C).await;
        cluster.restart_gateway(READER).await;
        cluster.sleep(10).await;
        cluster.read().await;
    });
}

#[test]
fn all_nodes_crash_while_the_store_is_away() {
    schedule(THREE, async |cluster| {
        cluster.write().await;
        cluster.world.store.refuse(1000);
        for ingester in [P, B, C] {
            cluster.kill(ingester).await;
        }
        for ingester in [P, B, C] {
            cluster.boot(ingester).await;
        }
        for _ in 0..6 {
            cluster.write().await;
            cluster.sleep(10 * MINUTE).await;
        }
        cluster.world.store.refuse(0);
        cluster.read().await;
        cluster.flush().await;
        cluster.sleep(MINUTE).await;
        assert_eq!(cluster.metric(UNSETTLED), 0.0, "the replay has restored the attempts");
    });
}

#[test]
fn a_cluster_changes_its_replication_factor() {
    schedule_with(Options { replication_factor: 1, ..Options::default() }, THREE, async |cluster| {
        cluster.options.replication_factor = 3;
        cluster.write().await;
        cluster.restart_gateway(WRITER).await;
        for ingester in [P, B, C] {
            cluster.stop(ingester).await;
            cluster.boot(ingester).await;
            cluster.wait_until_ready().await;
            cluster.write().await;
        }
        cluster.kill(P).await;
        cluster.read().await;
    });
}
