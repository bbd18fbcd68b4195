//! Decides when a cluster starts to write the newest segment format.
//!
//! A process of a cluster writes the oldest format until it finds the note `segment-version` in the bucket. Any writer
//! of segments leaves that note once, for a minute without a break,
//!
//! - all members that gossip lists, even unhealthy ones, have announced that they read the newest format, and
//! - all registered ingesters have been alive. Otherwise the process may be cut off, or may not have heard of the others.
//!
//! A new cluster and a single process need not wait. The step is final, because stored segments then have the new format.

use std::time::Duration;

use futures_util::future::BoxFuture;
use larch_membership::{Members, ServiceKind};
use larch_ring::{Roster, RosterState};
use larch_role::Host;
use larch_runtime::{Env, Module, Scope, StartError};
use larch_segment::FormatVersion;
use larch_settings::SharedSettings;
use larch_store::{NodeRegistry, Note, RegistryError, Store, WriteVersion};
use larch_telemetry::{Gauge, Spec, Throttle};
use larch_types::{Monotonic, with_causes};
use tracing::info;

/// Roles that store segments.
const WRITERS: [ServiceKind; 2] = [ServiceKind::Ingester, ServiceKind::Compactor];

/// Rounds of gossip without an old member, a minute by default. Gossip does not list a process that has stopped in order,
/// so this must cover its restart.
const ROUNDS_TO_SWITCH: u32 = 60;

/// Gossip shows the ingesters that have registered since the last listing.
const MAX_ROSTER_AGE: Duration = Duration::from_mins(1);

/// An upgrade can pause for days.
const LOG_EVERY: Duration = Duration::from_mins(10);

const WRITE_VERSION: Spec<0> = Spec {
    name: "larch_segment_write_version",
    help: "Format version of the segments that this ingester or compactor writes.",
    labels: [],
};

/// The format that a process writes before it has read the bucket.
pub(crate) fn first_write_version(settings: &SharedSettings) -> WriteVersion {
    if settings.has_cluster() { WriteVersion::new(FormatVersion::V1) } else { WriteVersion::default() }
}

/// Module that raises the [`WriteVersion`] of its process. It never delays the start.
#[derive(Clone)]
pub(crate) struct VersionGate {
    env: Env,
    store: Store,
    members: Members,
    has_seeds: bool,
    gossip_interval: Duration,
    version: WriteVersion,
    gauge: Gauge,
}

/// The result of one check.
enum Verdict {
    Switch,
    /// No member stands in the way, but not for long enough.
    Wait,
    /// Has the reason for the log.
    Blocked(String),
}

impl VersionGate {
    /// `None` if the process writes no segments, or writes the newest format from its start.
    pub(crate) fn new(host: &Host, roles: &[&str]) -> Option<Self> {
        if !WRITERS.iter().any(|kind| roles.contains(&kind.role())) {
            return None;
        }
        let version = host.write_version.clone();
        let gauge = host.metrics.gauge(WRITE_VERSION).with([]);
        gauge.set(version.get().number().into());
        (version.get() < FormatVersion::NEWEST).then(|| Self {
            env: host.env.clone(),
            store: host.store.clone(),
            members: host.members.clone(),
            has_seeds: host.settings.has_seeds(),
            gossip_interval: host.settings.memberlist.gossip_interval.to_std(),
            version,
            gauge,
        })
    }

    async fn run(&self) {
        let registry = NodeRegistry::new(self.store.clone(), self.env.clone());
        let throttle = Throttle::new(1, LOG_EVERY);
        let newest = FormatVersion::NEWEST.number();
        let started = self.env.clock.monotonic();
        let mut last_blocked = started;
        loop {
            let checked = self.check(&registry, last_blocked).await;
            match checked.unwrap_or_else(|error| Verdict::Blocked(with_causes(&error))) {
                Verdict::Switch => break,
                Verdict::Wait => {}
                Verdict::Blocked(reason) => {
                    last_blocked = self.env.clock.monotonic();
                    // At first, every ingester seems to be missing.
                    if last_blocked.since(started) >= self.wait() && throttle.admit(last_blocked).is_some() {
                        info!("segments are not written in version {newest} yet: {reason}");
                    }
                }
            }
            self.env.sleep(self.gossip_interval).await;
        }
        self.version.set(FormatVersion::NEWEST);
        self.gauge.set(newest.into());
        info!("segments are written in version {newest}");
    }

    /// Writes the note if its time has come.
    async fn check(
        &self,
        registry: &NodeRegistry,
        last_blocked: Monotonic,
    ) -> Result<Verdict, RegistryError> {
        let newest = FormatVersion::NEWEST.number();
        let note = self.store.read_note(Note::SegmentVersion).await?;
        if note.and_then(|text| text.parse::<u16>().ok()).is_some_and(|noted| noted >= newest) {
            return Ok(Verdict::Switch);
        }
        registry.refresh(MAX_ROSTER_AGE).await?;
        let registered = registry.view();
        if let Some(reason) = self.find_obstacle(&registered.roster) {
            return Ok(Verdict::Blocked(reason));
        }
        let is_new_cluster = registered.roster.entries().count() == 0;
        let is_single = !self.has_seeds && registered.roster.members().count() <= 1;
        if !is_new_cluster && !is_single && self.env.clock.monotonic().since(last_blocked) < self.wait() {
            return Ok(Verdict::Wait);
        }
        self.store.write_note(Note::SegmentVersion, &newest.to_string()).await?;
        Ok(Verdict::Switch)
    }

    /// Describes a member that may not read the newest format.
    fn find_obstacle(&self, roster: &Roster) -> Option<String> {
        let view = self.members.view();
        if let Some(old) = view.unable_to_read(FormatVersion::NEWEST.number()) {
            return Some(format!("{} at {} cannot read it; upgrade it", old.process.name, old.address));
        }
        for (node, entry) in roster.entries() {
            let is_alive = view.alive(ServiceKind::Ingester).any(|member| member.node == node);
            if entry.state == RosterState::Registered && !is_alive {
                return Some(format!(
                    "the ingester {} ({node}) is missing; start or forget it",
                    entry.info.name
                ));
            }
        }
        None
    }

    fn wait(&self) -> Duration {
        self.gossip_interval * ROUNDS_TO_SWITCH
    }
}

impl Module for VersionGate {
    fn name(&self) -> &'static str {
        "segment-version"
    }

    fn start<'a>(&'a self, scope: &'a Scope) -> BoxFuture<'a, Result<(), StartError>> {
        let gate = self.clone();
        let stop = scope.clone();
        scope.spawn("choose the segment format", async move {
            stop.until_cancelled(Box::pin(gate.run())).await;
        });
        Box::pin(async { Ok(()) })
    }
}

#[cfg(test)]
mod tests;
