//! Peers that stop answering without closing their connections.

use std::time::Duration;

use futures_util::future::join_all;

use super::client::SEARCHES;
use super::cluster::Cluster;
use super::machine::Options;
use super::schedules::{MINUTE, P, READER, THREE, WRITER, schedule_with};

impl Cluster {
    /// Runs parallel queries of both tenants every few seconds. Each must succeed within the limit.
    async fn read_for(&self, seconds: u64, limit: Duration) {
        for _ in 0..seconds / 5 {
            let query = async |number: usize| {
                let answer = self.client.query(self.gateway(READER), number % 2, number % SEARCHES.len());
                tokio::time::timeout(limit, answer).await.expect("a quick answer").expect("a query succeeds")
            };
            join_all((0..8).map(query)).await;
            self.sleep(5).await;
        }
    }
}

#[test]
fn queries_avoid_a_querier_and_a_planner_that_are_silent() {
    for is_frozen in [false, true] {
        schedule_with(Options { shares_work: true, ..Options::default() }, THREE, async |cluster| {
            cluster.write().await;
            if is_frozen {
                cluster.gateways[WRITER].pause.begin();
            } else {
                cluster.world.net.vanish(&cluster.gateways[WRITER].address);
                cluster.gateways[WRITER].kill().await;
                cluster.vanish(P).await;
            }
            cluster.read_for(10, Duration::from_secs(15)).await;
            cluster.read_for(2 * MINUTE, Duration::from_secs(4)).await;
        });
    }
}
