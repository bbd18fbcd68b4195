//! Makes a process unready while it is cut off from its cluster, so that load balancers avoid it.
//!
//! One sign of life from another zone is enough, in any state. So readiness never depends on the readiness of others,
//! and neither the loss of one zone nor that of the object store affects the survivors.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use larch_membership::{Member, ServiceKind};
use larch_ring::Roster;
use larch_role::Host;
use larch_rpc::CallContext;

/// Silence after which the process is cut off: ten heartbeats by default.
const MAX_SILENCE: Duration = Duration::from_secs(10);

/// The first process of a cluster must become ready alone: an orchestrator may wait for that before it starts the next
/// one, or before it lists the process as a seed.
const FIRST_CONTACT: Duration = Duration::from_mins(1);

const CHECK_EVERY: Duration = Duration::from_secs(1);

/// A process calls ingesters once it has had no heartbeat for this long, and waits this long for them.
const PROBE_TIME: Duration = Duration::from_secs(3);

pub(crate) struct Isolation {
    host: Host,
    is_cut_off: AtomicBool,
}

impl Isolation {
    pub(crate) fn new(host: &Host) -> Self {
        Self { host: host.clone(), is_cut_off: AtomicBool::new(false) }
    }

    pub(crate) fn unready(&self) -> Option<String> {
        self.is_cut_off.load(Ordering::Relaxed).then(|| {
            let others = match self.own_zone() {
                "" => "no other process".to_owned(),
                zone => format!("no process outside zone {zone}"),
            };
            format!(
                "Cut off from the cluster: {others} answers. Check that the others run, the network, and \
                 memberlist.join_members"
            )
        })
    }

    pub(crate) async fn watch(&self) {
        let env = &self.host.env;
        let mut deadline = env.clock.monotonic().plus(FIRST_CONTACT);
        loop {
            env.sleep(CHECK_EVERY).await;
            let has_contact = self.has_contact().await;
            let now = env.clock.monotonic();
            if has_contact {
                deadline = now.plus(MAX_SILENCE - PROBE_TIME);
            }
            self.is_cut_off.store(now >= deadline, Ordering::Relaxed);
        }
    }

    async fn has_contact(&self) -> bool {
        let Host { env, members, settings, transport, .. } = &self.host;
        let view = members.view();
        let now = env.clock.monotonic();
        let max_age = PROBE_TIME.max(settings.memberlist.gossip_interval.to_std() * 3);
        let is_heard = |member: &Member| {
            members.heartbeat(&member.address).is_some_and(|heartbeat| now.since(heartbeat.at) < max_age)
        };
        for kind in ServiceKind::ALL {
            if view.alive(kind).any(|member| self.counts(member) && is_heard(member)) {
                return true;
            }
        }
        // Pushes still work if only gossip is blocked.
        let mut calls = FuturesUnordered::new();
        for member in view.of(ServiceKind::Ingester).filter(|member| self.counts(member)) {
            let replica = transport.replica(&member.address);
            let context = CallContext::background(env.random.next_u128(), PROBE_TIME);
            calls.push(async move { replica.exchange(context, Roster::default()).await });
        }
        while let Some(answer) = calls.next().await {
            if answer.is_ok() {
                return true;
            }
        }
        false
    }

    /// Whether a sign of life from this member shows that the process is of use.
    fn counts(&self, member: &Member) -> bool {
        let settings = &self.host.settings;
        let takes_pushes_alone =
            settings.common.replication_factor == 1 && member.kind == ServiceKind::Ingester;
        let is_in_own_zone = match self.own_zone() {
            "" => member.address == self.host.here,
            zone => member.process.zone == zone,
        };
        takes_pushes_alone || !is_in_own_zone
    }

    /// Empty if pushes need no second zone.
    fn own_zone(&self) -> &str {
        let settings = &self.host.settings;
        if settings.common.replication_factor > 1 {
            settings.zone_of(self.host.members.own_process())
        } else {
            ""
        }
    }
}
