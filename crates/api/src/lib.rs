//! Formats of Loki's HTTP API: parameters, responses and errors. This is the only crate that knows Loki's JSON.
//!
//! It consists of pure functions that parse requests and write answers. It must not run queries, listen, or read a
//! clock.

mod answer;
mod fuzz;
mod request;
mod tail;
mod tenancy;

pub use answer::{
    DetectedField, DetectedLabel, ExplainedPiece, Explanation, LogRows, PathTaken, Pieces, Statistics,
    Volume, byte_text, detected_fields, detected_labels, detected_values, drilldown_limits, explains,
    format_answer, index_statistics, json_string, json_text, legacy_list, legacy_logs, logs, metric,
    name_list, patterns, sample_value, series, shards, volumes,
};
pub use fuzz::fuzz_requests;
pub use request::{
    Aggregation, Bounds, DetectedFieldsRequest, EncodingFlags, Form, InstantRequest, InvalidDuration,
    InvalidForm, InvalidNumber, ParamError, PatternsRequest, QueryTags, RangeRequest, SelectorRequest,
    SeriesRequest, ShardsRequest, VolumeRequest,
};
pub use tail::{
    DroppedEntry, InvalidTail, MAX_TAIL_FRAME_ENTRIES, TailRequest, TailShape, fuzz_tail_request,
};
pub use tenancy::{InvalidTenancy, ORG_ID, Tenancy, TenantError};

/// The version of Loki's API that Larch serves. Grafana enables features by it.
pub const INTERFACE_VERSION: &str = "3.7.0";
