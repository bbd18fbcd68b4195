//! Groups of rules that this ruler evaluates.

mod running;
mod saved;
mod status;

use std::fmt;

use larch_types::{RingKey, TenantId};

pub(crate) use running::{PreparedGroup, RunningGroup, Suspension};
pub(crate) use saved::{AlertStore, LastSave};
pub(crate) use status::{GroupStatus, Health, RuleStatus};

/// Identifies a group on all rulers.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct GroupId {
    pub(crate) tenant: TenantId,
    pub(crate) namespace: String,
    pub(crate) name: String,
}

impl GroupId {
    /// Decides which ruler owns the group.
    pub(crate) fn ring_key(&self) -> RingKey {
        // The last byte hardly changes the hash. Without the suffix, `group1` to `group9` would have the same owner.
        RingKey::of(&self.tenant, &format!("{}/{}/rules", self.namespace, self.name), None)
    }
}

impl fmt::Display for GroupId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}/{}", self.tenant, self.namespace, self.name)
    }
}
