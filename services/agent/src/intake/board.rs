//! State of all targets, for `/targets`, `/service-discovery` and `/ready`.

use std::collections::BTreeMap;
use std::sync::Arc;

use larch_types::Labels;
use parking_lot::Mutex;

use super::LabelMap;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, serde::Serialize)]
pub(crate) enum TargetKind {
    /// A pattern of paths. Each file that it matches is a target of its own.
    Pattern,
    File,
    Docker,
    /// A watch that turns objects of Kubernetes into lines.
    Events,
    Journal,
    Syslog,
    Push,
    Otlp,
    Stdin,
    /// A mechanism that finds targets, such as the watch of Kubernetes.
    Discovery,
    Dropped,
}

#[derive(Debug, Clone)]
pub(crate) struct TargetState {
    pub(crate) job: Arc<str>,
    pub(crate) kind: TargetKind,
    /// A path, container or address.
    pub(crate) name: String,
    /// Whether it reads or listens. The agent is ready if one target is.
    pub(crate) is_ready: bool,
    pub(crate) discovered: LabelMap,
    pub(crate) labels: Labels,
    /// For example `position`.
    pub(crate) details: BTreeMap<&'static str, String>,
    /// The present problem with its cure, or the reason for dropping the target.
    pub(crate) error: Option<String>,
}

/// All targets. Clones share them.
#[derive(Debug, Clone, Default)]
pub(crate) struct Board(Arc<Mutex<Rows>>);

#[derive(Debug, Default)]
struct Rows {
    next: u64,
    states: BTreeMap<u64, TargetState>,
}

/// One row of the board. Dropping it removes the row.
#[derive(Debug)]
pub(crate) struct Target {
    board: Board,
    id: u64,
}

impl Board {
    pub(crate) fn add(&self, job: &Arc<str>, kind: TargetKind, name: &str) -> Target {
        let state = TargetState {
            job: Arc::clone(job),
            kind,
            name: name.to_owned(),
            is_ready: false,
            discovered: LabelMap::new(),
            labels: Labels::default(),
            details: BTreeMap::new(),
            error: None,
        };
        let mut rows = self.0.lock();
        let id = rows.next;
        rows.next += 1;
        rows.states.insert(id, state);
        Target { board: self.clone(), id }
    }

    /// Sorted by job, kind and name.
    pub(crate) fn states(&self) -> Vec<TargetState> {
        let mut states: Vec<TargetState> = self.0.lock().states.values().cloned().collect();
        states.sort_by(|a, b| (&a.job, a.kind, &a.name).cmp(&(&b.job, b.kind, &b.name)));
        states
    }

    pub(crate) fn ready_targets(&self) -> usize {
        self.0.lock().states.values().filter(|state| state.is_ready).count()
    }
}

impl Target {
    pub(crate) fn update(&self, change: impl FnOnce(&mut TargetState)) {
        if let Some(state) = self.board.0.lock().states.get_mut(&self.id) {
            change(state);
        }
    }
}

impl Drop for Target {
    fn drop(&mut self) {
        self.board.0.lock().states.remove(&self.id);
    }
}
