//! Query-frontend: serves the query API. It checks each query, splits it into pieces, queues the pieces
//! fairly among tenants, and merges the results. SQL statements are finished by its `larch-sql` processes.
//!
//! It must never read rows or call an ingester. Queriers pull the pieces from the queue and read the rows.

mod check;
mod compute;
mod detect;
mod engines;
mod error;
mod frontend;
mod http;
mod join;
mod limits;
mod observe;
mod plan;
mod queue;
mod role;
mod run;
mod settings;
mod sizes;
mod split;
mod tenants;

#[cfg(test)]
mod tests;

pub use role::{role, with_config};
pub use settings::{
    Config, FrontendSettings, QueryRangeSettings, QuerySchedulerSettings, ResultsCacheSettings, SqlSettings,
};
