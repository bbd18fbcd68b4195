//! Metrics, and one log line for each query.

mod metrics;
mod record;
mod usage;

pub(crate) use metrics::Metrics;
pub(crate) use record::{Client, QueryObserver, QueryParams, QueryRecord, QueryType, fnv1};
pub(crate) use usage::QueryUsage;
