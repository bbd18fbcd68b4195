//! Interface between the sources and the collector.
//!
//! A source gets a [`Job`]. It either names files through a [`Discovery`], or hands over lines through a [`Feed`].
//! It reports its state through [`Target`]. Sources know nothing of the ledger, the stages or the clients.

mod board;
mod discovery;
mod feed;

use std::collections::BTreeMap;
use std::sync::Arc;

use larch_relabel::Relabeling;
use larch_runtime::{Env, Scope};
use larch_telemetry::Registry;
use larch_types::Labels;
use tokio::sync::mpsc;

pub(crate) use board::{Board, Target, TargetKind, TargetState};
pub(crate) use discovery::{Discovered, Discovery, FileTarget, FileTargets};
pub(crate) use feed::{Entry, Feed, FeedKey, FeedRequest, Stopped};

/// Labels before relabelling, including those that start with `__`.
pub(crate) type LabelMap = BTreeMap<String, String>;

/// Label that selects the tenant of a line. It is never sent.
pub(crate) const TENANT_LABEL: &str = "__tenant_id__";

/// One entry of `scrape_configs`, as its sources see it. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Job {
    pub(crate) name: Arc<str>,
    pub(crate) env: Env,
    /// Closed on a reload and at the end.
    pub(crate) scope: Scope,
    /// Outlives reloads, so sources must not register callbacks.
    pub(crate) registry: Registry,
    /// `$HOSTNAME`, or the name of the machine. In Kubernetes it is the name of the node.
    pub(crate) hostname: Arc<str>,
    pub(crate) relabeling: Arc<Relabeling>,
    pub(crate) board: Board,
    pub(crate) requests: mpsc::Sender<Request>,
}

/// Message from a source to the collector.
pub(crate) enum Request {
    Files(FileTargets),
    Feed(FeedKey, FeedRequest),
}

impl Job {
    /// Applies `relabel_configs`, and keeps the labels of the stream. `None` means that a rule dropped the target.
    pub(crate) fn relabel(&self, discovered: LabelMap) -> Option<Labels> {
        self.relabeling.apply(discovered).map(stream_labels)
    }

    /// Starts a task that is dropped when the job stops.
    pub(crate) fn spawn<T>(&self, name: &'static str, task: impl Future<Output = T> + Send + 'static) {
        let scope = self.scope.clone();
        let task = Box::pin(task);
        self.scope.spawn(name, async move { drop(scope.until_cancelled(task).await) });
    }

    /// Adds a row to `/targets`. It disappears when the result is dropped.
    pub(crate) fn target(&self, kind: TargetKind, name: &str) -> Target {
        self.board.add(&self.name, kind, name)
    }

    /// Creates the handle of one mechanism that finds files. The name must be unique in the job.
    pub(crate) fn discovery(&self, name: &str) -> Discovery {
        Discovery::new(self.clone(), name)
    }

    /// Creates the handle of one sequence of lines. The name must be unique in the job, and survive restarts.
    pub(crate) fn feed(&self, name: &str) -> Feed {
        Feed::new(FeedKey { job: Arc::clone(&self.name), name: name.to_owned() }, self.requests.clone())
    }
}

/// Removes the labels that start with `__`, except for the tenant.
pub(crate) fn stream_labels(mut labels: LabelMap) -> Labels {
    labels.retain(|name, _| name == TENANT_LABEL || !(name.is_empty() || name.starts_with("__")));
    // The names of a map are unique.
    Labels::from_pairs(labels).unwrap_or_default()
}
