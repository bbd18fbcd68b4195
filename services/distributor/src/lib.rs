//! Distributor: receives pushes, validates them, applies limits, and sends them to ingesters.
//!
//! All push formats are decoded to the same types and then treated alike. The distributor stores nothing. It
//! must never acknowledge a row before a quorum of ingesters has stored it.

mod activity;
mod body;
mod check;
mod compiled_limits;
mod decode;
mod distributor;
mod error;
mod failures;
mod fuzz;
mod grpc;
mod head;
mod http;
mod import;
mod inflight;
mod ingest_rules;
mod inputs;
mod label_cache;
mod label_rules;
mod labels;
mod media_type;
mod metrics;
mod module;
mod otlp_answer;
mod outcome;
mod oversize;
mod push_log;
mod rate;
mod response;
mod role;
mod send;
mod settings;
mod stamp;
mod stream_rates;
mod task;
mod usage;
mod workers;
mod write_policy;

#[cfg(test)]
mod tests;

pub use fuzz::{fuzz_bulk, fuzz_labels, fuzz_media_type, fuzz_plain_lines, fuzz_seq};
use larch_decode::{attributes, decompress, proto_fields, pushed, service_name};
pub use role::{Config, role};
pub use settings::{
    DistributorSettings, InputSettings, OtlpSettings, RateStoreSettings, WriteFailureSettings,
};
