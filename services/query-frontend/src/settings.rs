//! Settings of the query-frontend: `query_range`, `frontend` and `query_scheduler`. The queue is part of the
//! frontend, so there is no separate scheduler.

mod frontend;
mod query_range;
mod scheduler;

pub use frontend::FrontendSettings;
pub use query_range::{QueryRangeSettings, ResultsCacheSettings};
pub use scheduler::QuerySchedulerSettings;

/// Configuration blocks of this role.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Config {
    pub frontend: FrontendSettings,
    pub query_range: QueryRangeSettings,
    pub scheduler: QuerySchedulerSettings,
}

#[cfg(test)]
mod tests;
