//! Turns discovered labels into the files to read.

use std::collections::BTreeSet;
use std::sync::Arc;

use larch_types::Labels;

use super::{Job, LabelMap, Request, Stopped, Target, TargetKind, stream_labels};

/// Everything that one mechanism knows at present.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Discovered {
    /// Labels before relabelling. A `__path__` among them is the default, and names the files of a dropped target.
    pub(crate) targets: Vec<LabelMap>,
    /// Patterns of files whose labels may come later. They are opened at once, but not read until a target names them.
    pub(crate) held: Vec<String>,
}

/// Files and their labels.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct FileTarget {
    pub(crate) pattern: String,
    pub(crate) exclude: Option<String>,
    pub(crate) labels: Labels,
}

/// The result of relabelling a [`Discovered`].
#[derive(Debug, Clone, Default)]
pub(crate) struct FileTargets {
    pub(crate) job: Arc<str>,
    pub(crate) discovery: String,
    pub(crate) targets: Vec<FileTarget>,
    /// Patterns of the targets that a rule dropped.
    pub(crate) dropped: Vec<String>,
    pub(crate) held: Vec<String>,
}

/// Publishes the targets of one mechanism.
pub(crate) struct Discovery {
    job: Job,
    name: String,
    rows: Vec<Target>,
}

impl Discovery {
    pub(super) fn new(job: Job, name: &str) -> Self {
        Self { job, name: name.to_owned(), rows: Vec::new() }
    }

    /// Replaces the earlier targets. The files of a removed target drain with their labels. Those of a target that a
    /// rule now drops stop at once.
    pub(crate) async fn publish(&mut self, discovered: Discovered) -> Result<(), Stopped> {
        let job = Arc::clone(&self.job.name);
        let discovery = self.name.clone();
        let mut files = FileTargets { job, discovery, held: discovered.held, ..FileTargets::default() };
        let mut rows = Vec::new();
        let mut seen = BTreeSet::new();
        for labels in discovered.targets {
            let row = match self.resolve(labels.clone()) {
                Ok(target) if !seen.insert(target.clone()) => continue,
                Ok(target) => {
                    let row = self.job.target(TargetKind::Pattern, &target.pattern);
                    row.update(|state| state.labels = target.labels.clone());
                    // A rule has chosen other paths, so the files at the default one must not stay held.
                    files
                        .dropped
                        .extend(labels.get("__path__").filter(|path| **path != target.pattern).cloned());
                    files.targets.push(target);
                    row
                }
                Err(reason) => {
                    let path = labels.get("__path__");
                    files.dropped.extend(path.cloned());
                    let row = self.job.target(TargetKind::Dropped, path.map_or("", String::as_str));
                    row.update(|state| state.error = Some(reason));
                    row
                }
            };
            row.update(|state| state.discovered = labels);
            rows.push(row);
        }
        self.rows = rows;
        self.job.requests.send(Request::Files(files)).await.map_err(|_| Stopped)
    }

    /// Returns the target, or the reason for dropping it.
    fn resolve(&self, discovered: LabelMap) -> Result<FileTarget, String> {
        let relabelled = self.job.relabeling.try_apply(discovered);
        let mut labels = relabelled.map_err(|rule| format!("dropped by relabel_configs.{rule}"))?;
        if let Some(host) = labels.get("__host__").filter(|host| **host != *self.job.hostname) {
            return Err(format!("belongs to the host {host}, and this is {}", self.job.hostname));
        }
        let pattern = labels.remove("__path__").ok_or("no path for target: set the label __path__")?;
        Ok(FileTarget { pattern, exclude: labels.remove("__path_exclude__"), labels: stream_labels(labels) })
    }
}
