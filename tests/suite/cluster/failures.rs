//! Processes are killed or frozen while queries run. Clients get all answers, because others take over.

use larch_tests::{Cluster, node};
use rustix::process::Signal;

use super::load::Load;

#[test]
fn queriers_and_frontends_may_die_during_queries() {
    let mut cluster = Cluster::start(
        &[
            node("entry", "larch-distributor", "a"),
            node("ingester", "larch-ingester", "a"),
            node("gateway", "larch-index-gateway", "a"),
            node("querier-1", "larch-querier", "a"),
            node("querier-2", "larch-querier", "b"),
            node("frontend-1", "larch-query-frontend", "a"),
            node("frontend-2", "larch-query-frontend", "b"),
        ],
        "",
    );
    // The distributor forwards all queries, so that no client is connected to a process that dies.
    let load = Load::new(vec![cluster.node("entry").address()]);
    load.during(|| {
        for name in ["querier-1", "frontend-1", "querier-2", "frontend-2"] {
            load.wait_for_queries(20);
            cluster.kill(name);
            load.wait_for_queries(20);
            cluster.launch(name);
            cluster.wait_until_complete();
        }
        // Its connections stay open, as those of a machine that has vanished.
        cluster.node("frontend-1").signal(Signal::STOP);
        load.wait_for_queries(20);
    });
}
