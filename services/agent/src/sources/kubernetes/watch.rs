//! Watches the pods of this node, and publishes their files.
//!
//! A file whose pod is unknown is held: open, but unread. So a rule that drops the pod is never bypassed, and the
//! lines survive even if the kubelet deletes the file before the API answers.

use std::collections::{BTreeMap, VecDeque};
use std::fmt::Debug;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::{BoxStream, poll_fn};
use kube::runtime::WatchStreamExt;
use kube::runtime::watcher::{self, Event};
use kube::{Api, Resource};
use serde::de::DeserializeOwned;
use tokio::time::{Instant, timeout};
use tracing::{Dispatch, dispatcher, warn};

use super::pod::{MAX_POD_BYTES, Pod};
use crate::intake::{Discovered, Job, LabelMap, Stopped, TargetKind};
use crate::sources::lines::{errors, report};

/// The kubelet removes the files of a deleted pod within about two minutes. Until then they must not count as unknown.
const KEEP_DELETED: Duration = Duration::from_mins(5);
/// Five times the pods that a node runs at once by default.
const MAX_DELETED: usize = 550;
/// How often deleted pods are checked for their age while nothing happens.
const TICK: Duration = Duration::from_secs(30);
/// Objects in a page of a list, and in a chunk of changes. A page is in memory twice, each object can have 1.5 MB, and the chart
/// allows 256 MiB.
const OBJECTS_AT_ONCE: u32 = 25;

/// One watch, of one namespace or of all.
pub(super) struct Watch {
    pub(super) name: String,
    pub(super) api: Api<Pod>,
    pub(super) config: watcher::Config,
    pub(super) log_directory: String,
    /// Matches the files of all pods that the watch could report.
    pub(super) held: String,
    /// If so, the watch never reports some of these pods. Their files are held only while it fails.
    pub(super) has_selectors: bool,
    /// If so, it must at least find the agent's own pod.
    pub(super) sees_whole_node: bool,
}

/// Targets by the uid of their pod.
#[derive(Default)]
struct Pods {
    present: BTreeMap<String, Vec<LabelMap>>,
    /// Collects a new list, which replaces `present` when it is complete.
    listed: BTreeMap<String, Vec<LabelMap>>,
    deleted: VecDeque<(Instant, String, Vec<LabelMap>)>,
}

impl Watch {
    pub(super) async fn run(self, job: Job) -> Result<(), Stopped> {
        let target = job.target(TargetKind::Discovery, &self.name);
        let mut discovery = job.discovery(&self.name);
        let mut events = watch_in_chunks(self.api.clone(), self.config.clone());
        let mut pods = Pods::default();
        let mut published = None;
        let mut is_current = false;
        loop {
            let held = Vec::from_iter((!self.has_selectors || !is_current).then(|| self.held.clone()));
            let discovered = Discovered { targets: pods.targets(), held };
            if published.as_ref() != Some(&discovered) {
                discovery.publish(discovered.clone()).await?;
                published = Some(discovered);
            }
            for event in timeout(TICK, events.next()).await.ok().flatten().unwrap_or_default() {
                is_current = matches!(event, Ok(Event::InitDone | Event::Apply(_) | Event::Delete(_)));
                match event {
                    Ok(event) => pods.apply(event, |pod| self.targets_of(pod, &job)),
                    // Watches expire routinely, and a new list follows.
                    Err(watcher::Error::WatchError(status)) if status.code == 410 => {}
                    Err(error) => {
                        errors(&job, "kubernetes", "discovery").inc();
                        report(
                            &target,
                            Some(describe(&error, "pods", "the files of new pods wait until it answers")),
                        );
                    }
                }
            }
            if is_current {
                let name = &job.hostname;
                let problem = || format!("no pod runs on a node named {name}: set HOSTNAME to spec.nodeName");
                report(&target, (self.sees_whole_node && pods.present.is_empty()).then(problem));
                target.update(|state| _ = state.details.insert("pods", pods.present.len().to_string()));
            }
        }
    }

    /// A pod without targets is like an unknown one: its files are held, and count as lost when they are deleted.
    fn targets_of(&self, pod: &Pod, job: &Job) -> Vec<LabelMap> {
        pod.targets(&self.log_directory, &job.relabeling).unwrap_or_else(|| {
            errors(job, "kubernetes", "pod_too_large").inc();
            warn!(
                job = &*job.name,
                namespace = pod.metadata.namespace.as_deref(),
                pod = pod.metadata.name.as_deref(),
                "the pod is not read, because the labels of its targets exceed {} KiB: let relabel_configs read fewer \
                 labels, annotations or ports",
                MAX_POD_BYTES >> 10
            );
            Vec::new()
        })
    }
}

impl Pods {
    fn apply(&mut self, event: Event<Pod>, targets_of: impl Fn(&Pod) -> Vec<LabelMap>) {
        let entry = |pod: Pod| (pod.metadata.uid.clone().unwrap_or_default(), targets_of(&pod));
        match event {
            Event::Init => self.listed.clear(),
            Event::InitApply(pod) => self.listed.extend([entry(pod)]),
            Event::InitDone => {
                for (uid, targets) in std::mem::replace(&mut self.present, std::mem::take(&mut self.listed)) {
                    self.deleted.push_back((Instant::now(), uid, targets));
                }
            }
            Event::Apply(pod) => self.present.extend([entry(pod)]),
            Event::Delete(pod) => {
                let (uid, targets) = entry(pod);
                // A last state can lack the address, and must not change the labels of the last lines.
                let targets = self.present.remove(&uid).unwrap_or(targets);
                self.deleted.push_back((Instant::now(), uid, targets));
            }
        }
        // A pod also comes back if it matches a selector again.
        self.deleted.retain(|(_, uid, _)| !self.present.contains_key(uid));
    }

    fn targets(&mut self) -> Vec<LabelMap> {
        self.deleted.retain(|(since, _, _)| since.elapsed() < KEEP_DELETED);
        self.deleted.drain(..self.deleted.len().saturating_sub(MAX_DELETED));
        let deleted = self.deleted.iter().map(|(_, _, targets)| targets);
        self.present.values().chain(deleted).flatten().cloned().collect()
    }
}

/// Lists and then watches for ever. A chunk has the changes that have already arrived.
pub(super) fn watch_in_chunks<K>(
    api: Api<K>,
    config: watcher::Config,
) -> BoxStream<'static, Vec<watcher::Result<Event<K>>>>
where
    K: Resource + Clone + Debug + DeserializeOwned + Send + 'static,
{
    let mut changes = watcher::watcher(api, config.page_size(OBJECTS_AT_ONCE)).default_backoff().boxed();
    // The client would log a whole answer that it cannot read, with the environment of each pod. Callers report the errors.
    let silent = poll_fn(move |context| {
        dispatcher::with_default(&Dispatch::none(), || changes.poll_next_unpin(context))
    });
    silent.ready_chunks(OBJECTS_AT_ONCE as usize).boxed()
}

/// Explains the failure of a watch of `resource`, such as `pods`.
pub(super) fn describe(error: &watcher::Error, resource: &str, consequence: &str) -> String {
    use watcher::Error::{InitialListFailed, WatchStartFailed};
    match error {
        InitialListFailed(kube::Error::Api(status)) | WatchStartFailed(kube::Error::Api(status))
            if matches!(status.code, 401 | 403) =>
        {
            format!("{}: allow the agent's service account to list and watch {resource}", status.message)
        }
        _ => format!("the Kubernetes API fails ({error}): {consequence}"),
    }
}
