//! Decodes the pushes of Loki's API and of OTLP, for the distributor and for the receivers of the agent.
//!
//! Decoders only check the syntax, within a bound on memory. They must never apply a tenant's limits: the distributor
//! checks these afterwards, in the same way for all formats.

mod allowance;
pub mod attributes;
pub mod decompress;
mod error;
mod fuzz;
mod grpc_frame;
mod json;
mod labels;
mod memory;
mod message;
mod otlp;
pub mod proto_fields;
mod protobuf;
pub mod pushed;
mod seeds;
pub mod service_name;
#[cfg(test)]
mod testing;
#[cfg(any(test, feature = "wire"))]
pub mod wire;

pub use allowance::Allowance;
pub use error::DecodeError;
pub use fuzz::{
    fuzz_compressed, fuzz_json, fuzz_otlp_grpc, fuzz_otlp_json, fuzz_otlp_protobuf, fuzz_protobuf,
};
pub use grpc_frame::{read_frame, write_frame};
pub use json::{Dialect, read_json};
pub use labels::{InvalidLabelText, MAX_LABELS, parse_labels};
pub use memory::{HeldMemory, InflightLimitReached, Unmetered};
pub use otlp::{
    EntryGroup, GroupedStream, INVALID_ATTRIBUTE, Mapping, ResourceLogs, grouped_streams_of, partial_success,
    read_otlp_json, read_otlp_protobuf, streams_of,
};
pub use protobuf::read_protobuf;
pub use seeds::Key;
