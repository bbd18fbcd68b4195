use chitchat::transport::ChannelTransport;
use larch_testkit::sim::run;
use larch_types::{Address, NodeId};

use super::*;
use crate::{MemberState, ProcessInfo, ServiceKind};

const INTERVAL: Duration = Duration::from_secs(1);

struct Peer {
    members: Members,
    gossip: Gossip,
    scope: Scope,
}

/// Starts a process with one ingester. The first process is the seed of all others.
async fn peer(env: &Env, net: &ChannelTransport, number: u8) -> Peer {
    let socket = |number: u8| SocketAddr::from(([10, 0, 0, number], 7946));
    let options = GossipOptions {
        listen: socket(number),
        advertise: socket(number),
        seeds: vec![socket(0).to_string()],
        interval: INTERVAL,
        heartbeat_timeout: Duration::from_secs(60),
        cluster: "test".to_owned(),
        load: || 0,
    };
    let members = Members::of_process(ProcessInfo { zone: "a".to_owned(), ..ProcessInfo::default() });
    let address: Address = format!("10.0.0.{number}:9095").parse().unwrap();
    members.join(ServiceKind::Ingester, NodeId::from_u128(number.into()), address);
    let gossip = Gossip::over(Some(Arc::new(net.clone())), options, members.clone(), env.clone());
    let scope = Scope::default();
    gossip.start(&scope).await.unwrap();
    Peer { members, gossip, scope }
}

impl Peer {
    /// Waits until the view holds this number of ingesters in a state.
    async fn wait_for(&self, state: MemberState, count: usize) {
        let mut views = self.members.watch();
        let reached = views.wait_for(|view| {
            view.of(ServiceKind::Ingester).filter(|member| member.state == state).count() == count
        });
        let waited = tokio::time::timeout(Duration::from_secs(300), reached).await.map(|view| view.is_ok());
        assert!(waited.is_ok(), "not {count} {state:?}: {:?}", self.members.view());
    }
}

#[test]
fn fifty_processes_find_each_other() {
    run(1, async |world| {
        let net = ChannelTransport::default();
        let mut peers = Vec::new();
        for number in 0..50 {
            peers.push(peer(&world.env, &net, number).await);
        }
        for peer in &peers {
            // A process sees its own services as active from the start.
            peer.wait_for(MemberState::Joining, 49).await;
        }
        peers.iter().for_each(|peer| peer.gossip.announce());
        for peer in &peers {
            peer.wait_for(MemberState::Active, 50).await;
            assert_eq!(peer.members.view(), peers[0].members.view());
        }

        // One stops in order, another crashes.
        let leaving = peers.pop().unwrap();
        leaving.gossip.stop(StopPhase::Withdraw).await;
        for peer in &peers {
            assert_eq!(peer.members.view().active(ServiceKind::Ingester).count(), 49);
        }
        leaving.gossip.stop(StopPhase::Leave).await;
        leaving.scope.close(Duration::from_secs(5)).await.unwrap();
        let crashed = peers.pop().unwrap();
        crashed.scope.close(Duration::from_secs(5)).await.unwrap();
        for peer in &peers {
            peer.wait_for(MemberState::Unhealthy, 1).await;
            assert_eq!(peer.members.view().of(ServiceKind::Ingester).count(), 49);
        }
    });
}
