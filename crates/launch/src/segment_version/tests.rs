use std::sync::Arc;

use larch_membership::MemberState::{Active, Unhealthy};
use larch_membership::ServiceKind::{Ingester, Querier};
use larch_membership::{Member, MemberState, ProcessInfo};
use larch_proto::NodeReport;
use larch_ring::NodeInfo;
use larch_segment::FormatVersion::{V1, V2};
use larch_store::{Backing, NodeRecord, StoreOptions};
use larch_telemetry::Registry;
use larch_testkit::sim::{World, run};
use larch_types::NodeId;

use super::*;

fn store(world: &World) -> Store {
    let backing = Backing::other(Arc::new(world.store.clone()));
    Store::new(backing, StoreOptions::default(), world.env.clone(), &Registry::default())
}

/// Registers ingesters, numbered from 1.
async fn register(world: &World, ingesters: u128) {
    let registry = NodeRegistry::new(store(world), world.env.clone());
    for node in (1..=ingesters).map(NodeId::from_u128) {
        let mut report = NodeReport::default();
        report.roster.add(node, RosterState::Registered, &NodeInfo::default());
        registry.write(NodeRecord::Registered(node), report).await.unwrap();
    }
}

fn member(kind: ServiceKind, node: u128, state: MemberState, segment_version: u16) -> Member {
    let process = Arc::new(ProcessInfo { segment_version, ..ProcessInfo::default() });
    Member { kind, node: NodeId::from_u128(node), address: "a:1".parse().unwrap(), state, process }
}

async fn start(world: &World, scope: &Scope, has_seeds: bool, members: Vec<Member>) -> VersionGate {
    let gate = VersionGate {
        env: world.env.clone(),
        store: store(world),
        members: Members::default(),
        has_seeds,
        gossip_interval: Duration::from_secs(1),
        version: WriteVersion::new(V1),
        gauge: Registry::default().gauge(WRITE_VERSION).with([]),
    };
    gate.members.set_others(members);
    gate.start(scope).await.unwrap();
    gate
}

async fn version_after(gate: &VersionGate, seconds: u64) -> FormatVersion {
    gate.env.sleep(Duration::from_secs(seconds)).await;
    gate.version.get()
}

#[test]
fn the_newest_format_waits_for_all_members() {
    let new = |node| member(Ingester, node, Active, 2);
    // Seeds, registered ingesters, members, and the versions after five seconds and after an hour.
    for (name, has_seeds, ingesters, members, want) in [
        ("a new cluster", true, 0, vec![], [V2, V2]),
        ("a single process", false, 1, vec![new(1)], [V2, V2]),
        ("a single process that has grown", false, 2, vec![new(1)], [V1, V1]),
        ("all are upgraded", true, 2, vec![new(1), new(2)], [V1, V2]),
        ("no gossip yet", true, 2, vec![], [V1, V1]),
        ("an old querier", true, 1, vec![new(1), member(Querier, 7, Active, 0)], [V1, V1]),
        ("a silent old querier", true, 1, vec![new(1), member(Querier, 7, Unhealthy, 0)], [V1, V1]),
        ("a silent ingester", true, 2, vec![new(1), member(Ingester, 2, Unhealthy, 2)], [V1, V1]),
    ] {
        run(1, async move |world| {
            register(&world, ingesters).await;
            let scope = Scope::default();
            let gate = start(&world, &scope, has_seeds, members.clone()).await;
            assert_eq!([version_after(&gate, 5).await, version_after(&gate, 3600).await], want, "{name}");
        });
    }
}

#[test]
fn an_old_member_that_restarts_begins_the_wait_again() {
    run(1, async |world| {
        register(&world, 1).await;
        let scope = Scope::default();
        let new = member(Ingester, 1, Active, 2);
        let gate = start(&world, &scope, true, vec![new.clone()]).await;
        assert_eq!(version_after(&gate, 40).await, V1);
        gate.members.set_others(vec![new.clone(), member(Querier, 7, Active, 0)]);
        assert_eq!(version_after(&gate, 5).await, V1);
        gate.members.set_others(vec![new]);
        assert_eq!(version_after(&gate, 40).await, V1);
        assert_eq!(version_after(&gate, 40).await, V2);
        assert_eq!(gate.gauge.get(), 2);

        let restarted = start(&world, &scope, true, Vec::new()).await;
        assert_eq!(version_after(&restarted, 5).await, V2, "the note is enough");
    });
}
