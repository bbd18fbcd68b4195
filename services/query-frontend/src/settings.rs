//! Settings of the query-frontend: `query_range`, `frontend`, `query_scheduler` and `sql`. The queue is part of the
//! frontend, so there is no separate scheduler.

mod frontend;
mod query_range;
mod scheduler;
mod sql;

pub use frontend::FrontendSettings;
pub use query_range::{QueryRangeSettings, ResultsCacheSettings};
pub use scheduler::QuerySchedulerSettings;
pub use sql::SqlSettings;

/// Configuration blocks of this role.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Config {
    pub frontend: FrontendSettings,
    pub query_range: QueryRangeSettings,
    pub scheduler: QuerySchedulerSettings,
    pub sql: SqlSettings,
}

#[cfg(test)]
mod tests;
