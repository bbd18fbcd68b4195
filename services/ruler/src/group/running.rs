//! A group that this ruler evaluates.

use std::time::Duration;

use larch_logql::Memory;
use larch_rules::{GroupProgram, RuleGroup, Schedule};
use larch_runtime::Scope;
use larch_types::Timestamp;
use parking_lot::Mutex;
use tracing::warn;

use super::{GroupId, GroupStatus};

/// A cancelled evaluation only completes the saving of its alerts, which has a timeout of 5 s.
const STOP_BUDGET: Duration = Duration::from_secs(15);

/// A group with the results of checking it.
#[derive(Debug)]
pub(crate) struct PreparedGroup {
    pub(crate) program: GroupProgram,
    /// Identifies this version of the group after a crash.
    pub(crate) fingerprint: u64,
    /// Pays for the program, in each budget that it counts against.
    pub(crate) memory: Vec<Memory>,
    pub(crate) disabled: Option<Suspension>,
}

/// Why and until when a group is disabled. It is shown, but not evaluated.
#[derive(Debug)]
pub(crate) struct Suspension {
    pub(crate) reason: String,
    /// The next load after this time prepares the group again.
    pub(crate) until: Timestamp,
    pub(crate) lacks_memory: bool,
}

#[derive(Debug)]
pub(crate) struct RunningGroup {
    pub(crate) id: GroupId,
    /// Value of the label `rule_group`.
    label: String,
    pub(crate) program: GroupProgram,
    pub(crate) fingerprint: u64,
    memory: Mutex<Vec<Memory>>,
    pub(crate) disabled: Option<Suspension>,
    pub(crate) schedule: Schedule,
    pub(crate) status: Mutex<GroupStatus>,
    /// The scope of its task.
    pub(crate) scope: Scope,
}

impl RunningGroup {
    /// Without `has_label`, the metrics of all groups of a tenant share their series.
    pub(crate) fn new(
        id: GroupId,
        prepared: PreparedGroup,
        schedule: Schedule,
        has_label: bool,
        scope: Scope,
    ) -> Self {
        let PreparedGroup { program, fingerprint, memory, disabled } = prepared;
        let label = if has_label { format!("{};{}", id.namespace, id.name) } else { String::new() };
        let status = Mutex::new(GroupStatus::unknown(&program));
        Self {
            id,
            label,
            program,
            fingerprint,
            memory: Mutex::new(memory),
            disabled,
            schedule,
            status,
            scope,
        }
    }

    /// Values of the labels `user` and `rule_group`.
    pub(crate) fn metric_labels(&self) -> [&str; 2] {
        [self.id.tenant.as_str(), &self.label]
    }

    pub(crate) fn group(&self) -> &RuleGroup {
        &self.program.group
    }

    /// Cancels the running evaluation, waits for its end, and leaves the memory to other groups.
    pub(crate) async fn stop(&self) {
        if let Err(late) = self.scope.close(STOP_BUDGET).await {
            warn!(group = %self.id, %late, "stopped an evaluation");
        }
        self.memory.lock().clear();
    }
}
