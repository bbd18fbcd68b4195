//! Follows the events of a daemon, and opens the log of a new container as soon as it starts.
//!
//! `docker run --rm` may remove a container within milliseconds, long before a list is answered. A response that is open
//! by then still has all lines.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join3;
use http_body_util::BodyExt;
use hyper::body::Incoming;
use larch_client::percent_encode;
use parking_lot::Mutex;
use serde::Deserialize;
use serde_json::json;
use tokio::sync::{Notify, oneshot};
use tokio::time::timeout;

use super::api::{Api, ApiError};
use super::container::{Container, Inspection};
use super::follow::{OpenLog, logs_path, report_removed};
use super::settings::DockerSettings;
use crate::intake::Job;

/// Pause before the events are asked for again.
const RETRY: Duration = Duration::from_secs(5);
/// `docker run` starts its container within seconds. One that starts later is found by a list.
const START_TIME: Duration = Duration::from_mins(1);
/// Podman answers with the first line, which may never come.
const OPEN_TIME: Duration = Duration::from_secs(5);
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
    async fn read(self: &Arc<Self>, mut body: Incoming) {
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
    fn handle(self: &Arc<Self>, event: Event, starts: &mut BTreeMap<String, oneshot::Sender<()>>) {
        let id = event.actor.id;
        if event.action == "create" {
            let mut newcomers = self.newcomers.lock();
            if newcomers.len() < MAX_NEWCOMERS && !newcomers.contains_key(&id) {
                newcomers.insert(id.clone(), None);
                let (start, started) = oneshot::channel();
                starts.retain(|_, start| !start.is_closed());
                starts.insert(id.clone(), start);
                self.job.spawn("docker newcomer", Arc::clone(self).meet(id, started));
            }
            return;
        }
        // The task wakes the lister when it ends. A list at this moment would only delay the daemon's answer to it.
        let start = starts.remove(&id).filter(|_| event.action == "start");
        if start.is_none_or(|start| start.send(()).is_err()) {
            self.wake.notify_one();
        }
    }

    /// Describes a container while it is created, and opens its log when it starts.
    async fn meet(self: Arc<Self>, id: String, started: oneshot::Receiver<()>) {
        let list_path = self.settings.list_path(Some(&id));
        let inspection_path = format!("/containers/{id}/json");
        let open = async {
            timeout(START_TIME, started).await.ok()?.ok()?;
            let body = timeout(OPEN_TIME, self.api.open(&logs_path(&id, true, 0))).await;
            Some(body.ok().and_then(Result::ok))
        };
        let list = self.api.get::<Vec<Container>>(&list_path);
        let inspect = self.api.get::<Inspection>(&inspection_path);
        let (listed, inspection, opened) = join3(list, inspect, open).await;
        let container = listed.unwrap_or_default().into_iter().find(|container| container.id == id);
        match opened {
            // No rule can tell whether its lines were wanted.
            Some(_) if container.is_none() && matches!(inspection, Err(ApiError::NotFound)) => {
                report_removed(&self.job, &id);
                self.newcomers.lock().remove(&id);
            }
            Some(body) => {
                let has_terminal = inspection.ok().map(|inspection| inspection.config.tty);
                let log = body.zip(has_terminal).map(|(body, has_terminal)| OpenLog { body, has_terminal });
                self.newcomers.lock().insert(id.clone(), Some(Newcomer { container, log }));
            }
            None => drop(self.newcomers.lock().remove(&id)),
        }
        self.wake.notify_one();
    }
}
