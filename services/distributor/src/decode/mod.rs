//! Decodes pushes, with one decoder per format. Those that the agent needs too are in `larch-decode`.
//!
//! Decoders only check the syntax. The tenant's limits are checked afterwards, in the same way for all
//! formats.

mod records;

pub(crate) use larch_decode::{
    Allowance, DecodeError, Dialect, Mapping, ResourceLogs, read_frame, read_json, read_otlp_json,
    read_otlp_protobuf, read_protobuf, streams_of,
};
pub(crate) use records::{
    BulkAction, Decoded, InvalidRecord, LabelField, MAX_FIELDS, RecordContext, RecordFormat, RecordOptions,
    read_records, separate_repetitions,
};
