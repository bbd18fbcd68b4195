//! Decodes pushes, with one decoder per format.
//!
//! Decoders only check the syntax. The tenant's limits are checked afterwards, in the same way for all
//! formats.

mod allowance;
mod grpc_frame;
mod json;
mod message;
pub(crate) mod otlp;
mod protobuf;
mod records;
mod seeds;

pub(crate) use allowance::Allowance;
use allowance::MAX_COPIED_BYTES;
pub(crate) use grpc_frame::read_frame;
pub(crate) use json::{Dialect, read_json};
pub(crate) use otlp::{Mapping, ResourceLogs, read_otlp_json, read_otlp_protobuf, streams_of};
pub(crate) use protobuf::read_protobuf;
pub(crate) use records::{
    BulkAction, Decoded, InvalidRecord, LabelField, MAX_FIELDS, RecordContext, RecordFormat, RecordOptions,
    read_records, separate_repetitions,
};

/// Limit for text that is generated while decoding: names of nested attributes, which repeat their parents'
/// names, and labels of streams, which repeat those of the resource.
const MAX_GENERATED_BYTES: usize = 64 << 20;

/// Size limit for an error message, which can contain parts of the body.
const MAX_TEXT_BYTES: usize = 512;

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum DecodeError {
    /// Position and reason, from the decoder.
    #[error("{0}")]
    Invalid(String),
    #[error("more than {max} streams, entries and pairs of metadata")]
    TooMany { max: u32 },
    #[error("labels and names of nested attributes exceed {MAX_GENERATED_BYTES} bytes")]
    TooLong,
    #[error("labels and metadata exceed {MAX_COPIED_BYTES} bytes when they are copied to their entries")]
    TooManyCopies,
    #[error("the limit for the memory of concurrent pushes is reached")]
    InflightLimitReached,
}

impl DecodeError {
    fn invalid(text: impl Into<String>) -> Self {
        let mut text: String = text.into();
        text.truncate(text.floor_char_boundary(MAX_TEXT_BYTES));
        Self::Invalid(text)
    }
}
