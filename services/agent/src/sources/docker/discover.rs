//! Lists the containers of a daemon, and starts a follower for each that has new lines.
//!
//! Stopped containers are listed too: they may have run between two lists, or while the agent was down.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use larch_pipeline::Stream;
use larch_types::Timestamp;
use parking_lot::Mutex;
use tokio::time::{Instant, timeout};

use super::api::{Api, ApiError};
use super::container::{Container, Network};
use super::events::{Events, Newcomer};
use super::follow::Follower;
use super::settings::DockerSettings;
use crate::intake::{Job, LabelMap, Stopped, Target, TargetKind};
use crate::sources::lines::{errors, report};

/// Pause before a failed list is repeated, if `refresh_interval` is longer.
const RETRY: Duration = Duration::from_secs(5);
/// Least time between two lists, for hosts that start many containers at once.
const MIN_INTERVAL: Duration = Duration::from_millis(100);
/// The collector removes cursors that nobody asks for within days, and a container can be quiet for longer.
const KEEP_CURSORS: Duration = Duration::from_hours(1);

/// Ids of the containers that one of the `docker_sd_configs` of a job reads, so that no other does.
pub(super) type Claims = Arc<Mutex<BTreeSet<String>>>;

/// The labels for stdout and stderr.
type StreamPair = [Option<Arc<Stream>>; 2];

struct Known {
    target: Arc<Target>,
    /// The follower holds a clone while it runs.
    activity: Arc<()>,
    /// The status for which the last follower started.
    status: String,
}

pub(super) struct Lister {
    settings: DockerSettings,
    job: Job,
    api: Arc<Api>,
    claims: Claims,
    events: Arc<Events>,
    known: BTreeMap<String, Known>,
    /// Rows of the containers that a rule drops, by id.
    dropped: BTreeMap<String, Target>,
}

impl Lister {
    pub(super) fn spawn(settings: &DockerSettings, api: Api, claims: &Claims, job: &Job) {
        let api = Arc::new(api);
        let lister = Self {
            settings: settings.clone(),
            job: job.clone(),
            events: Events::spawn(settings, &api, job),
            api,
            claims: Arc::clone(claims),
            known: BTreeMap::new(),
            dropped: BTreeMap::new(),
        };
        job.spawn("docker list", lister.run());
    }

    async fn run(mut self) -> Result<(), Stopped> {
        let target = self.job.target(TargetKind::Discovery, self.api.host());
        let first_start = self.first_start().await?;
        let mut kept = Instant::now();
        loop {
            let mut pause = self.settings.refresh_interval.to_std();
            // If one of these is not in a later list, it is gone.
            let started = self.events.started();
            match self.list().await {
                Ok((containers, networks)) => {
                    self.remove_missing(&containers).await?;
                    self.update_all(&containers, &networks, started, first_start);
                    report(&target, None);
                }
                Err(error) => {
                    errors(&self.job, "docker", "discovery").inc();
                    report(&target, Some(error.to_string()));
                    pause = pause.min(RETRY);
                }
            }
            if kept.elapsed() >= KEEP_CURSORS {
                kept = Instant::now();
                self.first_start().await?;
                for id in self.known.keys() {
                    self.job.feed(id).cursor().await?;
                }
            }
            self.job.env.sleep(MIN_INTERVAL).await;
            drop(timeout(pause.saturating_sub(MIN_INTERVAL), self.events.wake.notified()).await);
        }
    }

    /// When this job first ran on this machine.
    async fn first_start(&self) -> Result<Timestamp, Stopped> {
        let feed = self.job.feed("docker-first-start");
        if let Some(nanos) = feed.cursor().await?.and_then(|text| text.parse().ok()) {
            return Ok(Timestamp::from_nanos(nanos));
        }
        let now = self.job.env.clock.now();
        feed.store(Vec::new(), Some(now.nanos().to_string())).await?;
        Ok(now)
    }

    async fn list(&self) -> Result<(Vec<Container>, Vec<Network>), ApiError> {
        let containers = self.api.get(&self.settings.list_path(None)).await?;
        let networks = match self.api.get("/networks").await {
            // Proxies in front of the socket often allow only containers.
            Err(ApiError::Forbidden | ApiError::NotFound) => Vec::new(),
            other => other?,
        };
        Ok((containers, networks))
    }

    async fn remove_missing(&mut self, containers: &[Container]) -> Result<(), Stopped> {
        let listed: BTreeSet<&String> = containers.iter().map(|container| &container.id).collect();
        self.dropped.retain(|id, _| listed.contains(id));
        let is_missing = |id: &String, known: &mut Known| !listed.contains(id) && !known.is_active();
        let missing: Vec<String> = self.known.extract_if(.., is_missing).map(|(id, _)| id).collect();
        for id in missing {
            self.claims.lock().remove(&id);
            // A container that only a filter hides keeps its cursor.
            let inspection = self.api.get::<serde::de::IgnoredAny>(&format!("/containers/{id}/json")).await;
            if matches!(inspection, Err(ApiError::NotFound)) {
                self.job.feed(&id).forget().await?;
            }
        }
        Ok(())
    }

    fn update_all(
        &mut self,
        listed: &[Container],
        networks: &[Network],
        started: BTreeSet<String>,
        first_start: Timestamp,
    ) {
        for id in started {
            let Some(mut newcomer) = self.events.take(&id) else { continue };
            let created = newcomer.container.take();
            if let Some(container) = listed.iter().find(|container| container.id == id).or(created.as_ref()) {
                self.update(container, networks, first_start, Some(newcomer));
            }
        }
        for container in listed {
            if !self.events.is_newcomer(&container.id) {
                self.update(container, networks, first_start, None);
            }
        }
    }

    fn update(
        &mut self,
        container: &Container,
        networks: &[Network],
        first_start: Timestamp,
        newcomer: Option<Newcomer>,
    ) {
        let id = &container.id;
        match self.known.get(id) {
            Some(known) if known.is_active() => return,
            // The status of a stopped container changes if it runs again, and ever more rarely as it ages.
            Some(known)
                if !container.is_running() && known.status == container.status && newcomer.is_none() =>
            {
                return;
            }
            None if self.claims.lock().contains(id) => return,
            _ => {}
        }
        // A stopped container has no ports or addresses, so the rule that dropped it may no longer match.
        if !container.is_running() && self.dropped.contains_key(id) {
            return;
        }
        let Some((discovered, streams)) = self.select(container, networks) else { return };
        self.dropped.remove(id);
        if !self.known.contains_key(id) && !self.claims.lock().insert(id.clone()) {
            return;
        }
        let target = Arc::new(self.job.target(TargetKind::Docker, container.name().trim_start_matches('/')));
        target.update(|state| {
            state.discovered = discovered;
            state.labels =
                streams.iter().flatten().next().map(|own| own.labels().clone()).unwrap_or_default();
            state.details.insert("id", id.clone());
        });
        let known = Known { target, activity: Arc::new(()), status: container.status.clone() };
        let follower = Follower {
            job: self.job.clone(),
            api: Arc::clone(&self.api),
            id: id.clone(),
            feed: self.job.feed(id),
            target: Arc::clone(&known.target),
            streams,
            first_start,
            is_expected: newcomer.is_some() || container.is_running() || !self.known.contains_key(id),
        };
        let log = newcomer.and_then(|newcomer| newcomer.log);
        let activity = Arc::clone(&known.activity);
        let events = Arc::clone(&self.events);
        self.known.insert(id.clone(), known);
        self.job.spawn("docker container", async move {
            if follower.run(log).await.is_ok() {
                drop(activity);
                // The container may have started again since the follower's last look.
                events.wake.notify_one();
            }
        });
    }

    /// Returns the first target that the rules keep. A container is read once, however many ports it has.
    fn select(&mut self, container: &Container, networks: &[Network]) -> Option<(LabelMap, StreamPair)> {
        let mut targets = container.targets(networks, &self.settings);
        for discovered in &targets {
            let streams = ["stdout", "stderr"].map(|stream| {
                let mut labels = discovered.clone();
                labels.insert("__meta_docker_container_log_stream".to_owned(), stream.to_owned());
                self.job.relabel(labels).map(Stream::new)
            });
            if streams.iter().any(Option::is_some) {
                return Some((discovered.clone(), streams));
            }
        }
        let row = self.job.target(TargetKind::Dropped, container.name().trim_start_matches('/'));
        row.update(|state| {
            state.discovered = targets.pop().unwrap_or_default();
            state.error = Some("dropped by relabel_configs".to_owned());
        });
        self.dropped.insert(container.id.clone(), row);
        None
    }
}

impl Known {
    fn is_active(&self) -> bool {
        Arc::strong_count(&self.activity) > 1
    }
}
