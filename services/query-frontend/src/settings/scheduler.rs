//! `query_scheduler`: the queue, for configurations with a separate scheduler.

use larch_types::{InvalidSetting, Section, Span, ensure};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct QuerySchedulerSettings {
    /// How long a disconnected querier keeps its place among the queriers of a tenant.
    pub querier_forget_delay: Span,
}

impl Section for QuerySchedulerSettings {
    fn check(&self) -> Result<(), InvalidSetting> {
        ensure(!self.querier_forget_delay.is_negative(), "querier_forget_delay", "must not be negative")
    }
}
