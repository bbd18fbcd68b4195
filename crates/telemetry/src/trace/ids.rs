//! Generates trace and span ids from the random source of the process.

use std::fmt;
use std::sync::Arc;

use opentelemetry::trace::{SpanId, TraceId};
use opentelemetry_sdk::trace::IdGenerator;

/// Random source for trace and span ids.
pub type RandomIds = Arc<dyn Fn() -> u128 + Send + Sync>;

pub(crate) struct SpanIds(pub(crate) RandomIds);

impl IdGenerator for SpanIds {
    /// OpenTelemetry treats 0 as "no id".
    fn new_trace_id(&self) -> TraceId {
        TraceId::from((self.0)().max(1))
    }

    fn new_span_id(&self) -> SpanId {
        SpanId::from(((self.0)() as u64).max(1))
    }
}

impl fmt::Debug for SpanIds {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SpanIds")
    }
}
