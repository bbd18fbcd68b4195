//! Distributed traces, with optional export of spans over OTLP.
//!
//! Every request has a trace id, even if spans are not exported. It appears in log lines and is passed on in
//! calls to other processes. Without an endpoint, no OpenTelemetry code runs.

mod collector;
mod context;
mod export;
mod ids;
mod layer;
mod queue;
#[cfg(test)]
mod tests;

pub use collector::InvalidEndpoint;
pub use context::{join_trace, outgoing_trace};
pub use export::ExportTask;
pub use ids::RandomIds;
pub use layer::TraceOptions;
pub(crate) use layer::{span_layer, start};
pub(crate) use queue::SpanQueue;
