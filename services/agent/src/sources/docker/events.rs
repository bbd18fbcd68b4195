//! Follows the events of a daemon, and opens the log of a new container while it starts.
//!
//! `docker run --rm` may remove a container within milliseconds. Even a request that follows the event `start` at once is
//! often too late, because it waits for a lock that the container's exit holds. One that is made during the start is next
//! in line for that lock, and its response has all lines. No event marks that moment, so requests are repeated until then.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::join3;
use http_body_util::BodyExt;
use larch_client::percent_encode;
use larch_http::Body;
use parking_lot::Mutex;
use serde::Deserialize;
use serde_json::json;
use tokio::sync::{Notify, watch};
use tokio::time::{Instant, timeout, timeout_at};

use super::api::{Api, ApiError};
use super::container::{Container, Inspection};
use super::follow::{END_TIME, OpenLog, logs_path, report_removed};
use super::settings::DockerSettings;
use crate::intake::Job;

/// Pause before the events are asked for again.
const RETRY: Duration = Duration::from_secs(5);
/// `docker run` starts its container within seconds. One that starts later is found by a list.
const START_TIME: Duration = Duration::from_mins(1);
/// It begins to start it within milliseconds, and a start takes more than this pause.
const POLL_PAUSE: Duration = Duration::from_millis(20);
const POLL_TIME: Duration = Duration::from_secs(2);
/// Longer than a start. Podman only answers with the first line, which may never come.
const OPEN_TIME: Duration = Duration::from_secs(10);
/// Each has a task and a connection. Further containers wait for a list.
const MAX_NEWCOMERS: usize = 256;
/// An event has the labels of its container.
const MAX_EVENT_BYTES: usize = 1 << 20;

/// A container that has just started.
pub(super) struct Newcomer {
    /// As it was before its start. `None` if the filters left it out.
    pub(super) container: Option<Container>,
    pub(super) log: Option<OpenLog>,
}

pub(super) struct Events {
    api: Arc<Api>,
    settings: DockerSettings,
    job: Job,
    /// Asks for a list before its time.
    pub(super) wake: Notify,
    /// By id, from their creation until the lister takes them. `None` until they have started.
    newcomers: Mutex<BTreeMap<String, Option<Newcomer>>>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Event {
    action: String,
    actor: Actor,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Actor {
    #[serde(rename = "ID")]
    id: String,
}

impl Events {
    pub(super) fn spawn(settings: &DockerSettings, api: &Arc<Api>, job: &Job) -> Arc<Self> {
        let events = Arc::new(Self {
            api: Arc::clone(api),
            settings: settings.clone(),
            job: job.clone(),
            wake: Notify::new(),
            newcomers: Mutex::default(),
        });
        job.spawn("docker events", Arc::clone(&events).run());
        events
    }

    /// The ids of the newcomers that can be taken.
    pub(super) fn started(&self) -> BTreeSet<String> {
        let newcomers = self.newcomers.lock();
        newcomers.iter().filter(|(_, newcomer)| newcomer.is_some()).map(|(id, _)| id.clone()).collect()
    }

    pub(super) fn take(&self, id: &str) -> Option<Newcomer> {
        self.newcomers.lock().remove(id)?
    }

    pub(super) fn is_newcomer(&self, id: &str) -> bool {
        self.newcomers.lock().contains_key(id)
    }

    /// Lists find all containers that still exist, so failures are not reported here.
    async fn run(self: Arc<Self>) {
        let filters = json!({"type": ["container"], "event": ["create", "start", "destroy"]});
        let path = format!("/events?filters={}", percent_encode(&filters.to_string()));
        loop {
            if let Ok(body) = self.api.open(&path).await {
                self.wake.notify_one();
                self.read(body).await;
            }
            self.job.env.sleep(RETRY).await;
        }
    }

    /// Each line is an event.
    async fn read(self: &Arc<Self>, mut body: Body) {
        let mut starts = BTreeMap::new();
        let mut text = Vec::new();
        while let Some(Ok(frame)) = body.frame().await {
            text.extend_from_slice(&frame.into_data().unwrap_or_default());
            let end = memchr::memrchr(b'\n', &text).map_or(0, |at| at + 1);
            for line in text[..end].split_inclusive(|byte| *byte == b'\n') {
                self.handle(serde_json::from_slice(line).unwrap_or_default(), &mut starts);
            }
            text.drain(..end);
            if text.len() > MAX_EVENT_BYTES {
                text.clear();
            }
        }
    }

    /// `starts` tells the task of each created container that it has started.
    fn handle(self: &Arc<Self>, event: Event, starts: &mut BTreeMap<String, watch::Sender<bool>>) {
        let id = event.actor.id;
        if event.action == "create" {
            let mut newcomers = self.newcomers.lock();
            if newcomers.len() < MAX_NEWCOMERS && !newcomers.contains_key(&id) {
                newcomers.insert(id.clone(), None);
                let (start, started) = watch::channel(false);
                starts.retain(|_, start| !start.is_closed());
                starts.insert(id.clone(), start);
                self.job.spawn("docker newcomer", Arc::clone(self).meet(id, started));
            }
            return;
        }
        // The task wakes the lister when it ends. A list at this moment would only delay the daemon's answer to it.
        let start = starts.remove(&id).filter(|_| event.action == "start");
        if start.is_none_or(|start| start.send(true).is_err()) {
            self.wake.notify_one();
        }
    }

    /// Describes a container while it is created, and opens its log when it starts.
    async fn meet(self: Arc<Self>, id: String, mut started: watch::Receiver<bool>) {
        let list_path = self.settings.list_path(Some(&id));
        let list = self.api.get::<Vec<Container>>(&list_path);
        // This answer may wait for the start too, so polls begin without it.
        let may_be_removed = AtomicBool::new(true);
        let inspect = async {
            let inspection = self.api.get::<Inspection>(&format!("/containers/{id}/json")).await;
            may_be_removed
                .store(inspection.as_ref().is_ok_and(Inspection::is_removed_at_exit), Ordering::Relaxed);
            inspection
        };
        let deadline = Instant::now() + START_TIME;
        let open = self.open_log(&id, &mut started, &may_be_removed, deadline);
        let (listed, inspection, opened) = join3(list, inspect, open).await;
        let has_started = opened.is_some() || has_started_by(deadline, &mut started).await == Some(true);
        let container = listed.unwrap_or_default().into_iter().find(|container| container.id == id);
        if !has_started {
            self.newcomers.lock().remove(&id);
        } else if container.is_none() && matches!(inspection, Err(ApiError::NotFound)) {
            // No rule can tell whether its lines were wanted.
            report_removed(&self.job, &id);
            self.newcomers.lock().remove(&id);
        } else {
            let has_terminal = inspection.ok().map(|inspection| inspection.config.tty);
            let log = opened.zip(has_terminal).map(|((first, body), has_terminal)| OpenLog {
                first,
                body,
                has_terminal,
            });
            self.newcomers.lock().insert(id, Some(Newcomer { container, log }));
        }
        self.wake.notify_one();
    }

    /// Returns the first bytes of a response that follows the container, and the rest.
    async fn open_log(
        &self,
        id: &str,
        started: &mut watch::Receiver<bool>,
        may_be_removed: &AtomicBool,
        deadline: Instant,
    ) -> Option<(Bytes, Body)> {
        let polls_end = Instant::now() + POLL_TIME;
        loop {
            let mut has_started = has_started_by(Instant::now() + POLL_PAUSE, started).await?;
            if Instant::now() >= polls_end || !may_be_removed.load(Ordering::Relaxed) {
                has_started = has_started_by(deadline, started).await.filter(|has_started| *has_started)?;
            }
            let mut body = timeout(OPEN_TIME, self.api.open(&logs_path(id, true, 0))).await.ok()?.ok()?;
            match timeout(END_TIME, body.frame()).await {
                Ok(Some(Ok(frame))) => return Some((frame.into_data().unwrap_or_default(), body)),
                Err(_) => return Some((Bytes::new(), body)),
                Ok(_) if has_started => return None,
                Ok(_) => {}
            }
        }
    }
}

/// `None` if the container was removed without a start, or the events have ended.
async fn has_started_by(deadline: Instant, started: &mut watch::Receiver<bool>) -> Option<bool> {
    match timeout_at(deadline, started.wait_for(|has_started| *has_started)).await {
        Ok(outcome) => outcome.is_ok().then_some(true),
        Err(_) => Some(false),
    }
}
