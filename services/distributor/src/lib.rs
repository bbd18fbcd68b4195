//! Distributor: receives pushes, validates them, applies limits, and sends them to ingesters.
//!
//! All push formats are decoded to the same types and then treated alike. The distributor stores nothing. It
//! must never acknowledge a row before a quorum of ingesters has stored it.

mod activity;
mod attributes;
mod body;
mod check;
mod compiled_limits;
mod decode;
mod decompress;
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
mod proto_fields;
mod push_log;
mod pushed;
mod rate;
mod response;
mod role;
mod send;
mod service_name;
mod settings;
mod stamp;
mod stream_rates;
mod task;
mod usage;
mod workers;
mod write_policy;

#[cfg(test)]
mod tests;

pub use fuzz::{
    fuzz_bulk, fuzz_compressed, fuzz_json, fuzz_labels, fuzz_media_type, fuzz_otlp_grpc, fuzz_otlp_json,
    fuzz_otlp_protobuf, fuzz_plain_lines, fuzz_protobuf, fuzz_seq,
};
pub use role::{Config, role};
pub use settings::{
    DistributorSettings, InputSettings, OtlpSettings, RateStoreSettings, WriteFailureSettings,
};
