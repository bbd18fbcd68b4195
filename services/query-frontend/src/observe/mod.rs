//! Metrics, and one log line for each query.

mod metrics;
mod record;

pub(crate) use metrics::Metrics;
pub(crate) use record::{Client, QueryObserver, QueryParams, QueryRecord, QueryType, fnv1};
