//! An object store that takes requests and never answers.

use std::time::Duration;

use larch_testkit::sim::{Trace, World, run_into};

use super::client::STREAMS;
use super::cluster::Cluster;
use super::machine::{Machine, Options};
use super::schedules::PrintOnPanic;

fn simulate(steps: impl AsyncFn(&mut Cluster)) {
    let trace = PrintOnPanic(Trace::default());
    run_into(&trace.0, 0, async |world: World| {
        let mut cluster = Cluster::start(world, &["a", "b", "c"], Options::default()).await;
        assert!(cluster.client.push(cluster.gateway(0), 0, STREAMS).await);
        steps(&mut cluster).await;
        cluster.end().await;
    });
}

/// The number of rows or the error, and the time until the answer.
async fn query(cluster: &Cluster) -> (Result<u64, String>, Duration) {
    let clock = &cluster.world.env.clock;
    let started = clock.monotonic();
    let rows = cluster.client.query(cluster.gateway(0), 0, 0).await;
    (rows.map(|rows| rows.len() as u64), clock.monotonic().since(started))
}

#[test]
fn rows_in_memory_stay_readable_until_the_views_are_too_old() {
    simulate(async |cluster| {
        // The views of the first query are almost five minutes old afterwards.
        for _ in 0..28 {
            assert_eq!(query(cluster).await.0, Ok(STREAMS));
            cluster.sleep(10).await;
        }
        cluster.world.store.set_hanging(true);
        let clock = &cluster.world.env.clock;
        let since = clock.monotonic();
        while clock.monotonic().since(since) < Duration::from_secs(255) {
            let (rows, took) = query(cluster).await;
            assert_eq!(rows, Ok(STREAMS), "after {:?}", clock.monotonic().since(since));
            assert!(took < Duration::from_secs(5), "{took:?}");
            cluster.sleep(3).await;
        }
        cluster.sleep(60).await;
        let error = query(cluster).await.0.expect_err("the views are too old");
        assert!(error.contains("for the object store"), "{error}");
    });
}

#[test]
fn a_timeout_names_the_store_that_a_query_of_segments_waited_for() {
    simulate(async |cluster| {
        assert_eq!(query(cluster).await.0, Ok(STREAMS));
        cluster.flush().await;
        cluster.sleep(10).await;
        cluster.world.store.set_hanging(true);
        let error = query(cluster).await.0.expect_err("the segments are in no cache");
        assert!(error.starts_with("request timed out: waited "), "{error}");
        assert!(error.contains("index gateway") && error.ends_with("for the object store"), "{error}");
    });
}

#[test]
fn an_ingester_that_missed_a_delete_request_shows_no_deleted_row() {
    simulate(async |cluster| {
        assert_eq!(query(cluster).await.0, Ok(STREAMS));
        // The compactor does not know the first ingester, as if gossip had given up on it.
        let mut compactor = Machine::new(&cluster.world, "compactor", "", |_| vec![larch_compactor::role()]);
        compactor.start(&cluster.world, cluster.options).await;
        let readers = cluster.ingesters[1..].iter().chain(&cluster.gateways);
        let members = readers.flat_map(|machine| machine.process().host.members.own());
        compactor.process().host.members.set_others(members.collect());
        for row in 0..STREAMS / 2 {
            cluster.client.delete(&compactor.process().http, 0, row).await;
        }
        compactor.kill().await;
        cluster.world.store.set_hanging(true);
        for _ in 0..3 {
            assert_eq!(query(cluster).await.0, Ok(STREAMS / 2));
            cluster.sleep(15).await;
        }
    });
}
