//! Watches the events of a cluster, and stores each version of an event as a line.
//!
//! The source keeps no state. Each start lists all events that Kubernetes still has, and the server merges the repeats.

use std::fmt::Debug;

use futures_util::StreamExt;
use k8s_openapi::NamespaceResourceScope;
use kube::runtime::watcher;
use kube::{Api, Client, Resource};
use larch_types::Span;
use serde::de::DeserializeOwned;

use super::event::Event;
use super::event_line::{line, timestamp};
use super::pod::Pod;
use super::settings::{EventSettings, each_or_all};
use super::watch::{describe, watch_in_chunks};
use crate::intake::{Entry, Job, Stopped, TargetKind};
use crate::sources::lines::{MAX_LINE_BYTES, Streams, errors, report, set, to_line};

/// A pod's status can name a kill for months. Kubernetes keeps its own events for an hour.
const MAX_KILL_AGE: Span = Span::from_hours(1);

/// One watch, of one namespace or of all.
struct EventWatch {
    settings: EventSettings,
    client: Client,
    namespace: Option<String>,
    job: Job,
}

pub(in crate::sources) async fn start_events(settings: &EventSettings, job: &Job) -> Result<(), String> {
    let client = settings.client().await.map_err(|error| format!("kubernetes_events: {error}"))?;
    for namespace in each_or_all(&settings.namespaces) {
        let watch = || EventWatch {
            settings: settings.clone(),
            client: client.clone(),
            namespace: namespace.cloned(),
            job: job.clone(),
        };
        job.spawn("event watch", watch().run(|event: Event| vec![event]));
        if settings.oom_kills {
            let env = job.env.clone();
            let recent_kills = move |pod: Pod| {
                let oldest = env.clock.now().minus(MAX_KILL_AGE);
                let mut kills = pod.oom_kills();
                kills.retain(|kill| timestamp(kill).is_some_and(|time| time >= oldest));
                kills
            };
            job.spawn("kill watch", watch().run(recent_kills));
        }
    }
    Ok(())
}

impl EventWatch {
    async fn run<K>(self, events_of: impl Fn(K) -> Vec<Event> + Send) -> Result<(), Stopped>
    where
        K: Resource<DynamicType = (), Scope = NamespaceResourceScope>,
        K: Clone + Debug + DeserializeOwned + Send + 'static,
    {
        let resource = K::plural(&()).into_owned();
        let (name, api) = match &self.namespace {
            Some(namespace) => {
                (format!("{resource}/{namespace}"), Api::namespaced(self.client.clone(), namespace))
            }
            None => (resource.clone(), Api::<K>::all(self.client.clone())),
        };
        let target = self.job.target(TargetKind::Events, &name);
        let feed = self.job.feed(&name);
        let mut changes = watch_in_chunks(api, watcher::Config::default());
        let mut streams = Streams::default();
        while let Some(chunk) = changes.next().await {
            let mut events = Vec::new();
            for change in chunk {
                match change {
                    Ok(watcher::Event::InitApply(object) | watcher::Event::Apply(object)) => {
                        report(&target, None);
                        events.extend(events_of(object));
                    }
                    Ok(watcher::Event::InitDone) => report(&target, None),
                    Ok(watcher::Event::Init | watcher::Event::Delete(_)) => {}
                    // Watches expire routinely, and a new list follows.
                    Err(watcher::Error::WatchError(status)) if status.code == 410 => {}
                    Err(error) => {
                        errors(&self.job, "kubernetes", "events").inc();
                        let consequence = "events that expire before it answers are lost";
                        report(&target, Some(describe(&error, &resource, consequence)));
                    }
                }
            }
            let entries = Vec::from_iter(events.iter().filter_map(|event| self.entry(event, &mut streams)));
            if !entries.is_empty() {
                feed.store_repeatable(entries).await?;
            }
        }
        Ok(())
    }

    /// `None` if a rule drops the event.
    fn entry(&self, event: &Event, streams: &mut Streams) -> Option<Entry> {
        let mut labels = self.settings.labels.clone();
        for (name, value) in [
            ("namespace", &event.metadata.namespace),
            ("__meta_kubernetes_event_type", &event.type_),
            ("__meta_kubernetes_event_reason", &event.reason),
            ("__meta_kubernetes_event_kind", &event.involved_object.kind),
        ] {
            set(&mut labels, name, value.as_deref().unwrap_or_default());
        }
        let stream = streams.get(self.job.relabel(labels)?);
        let line = line(event, self.settings.log_format);
        if line.len() > MAX_LINE_BYTES {
            errors(&self.job, "kubernetes", "line_too_long").inc();
        }
        Some(Entry {
            stream,
            timestamp: timestamp(event),
            line: to_line(line.as_bytes()),
            metadata: Vec::new(),
            shared_metadata: None,
        })
    }
}
