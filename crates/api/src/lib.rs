//! Formats of Loki's HTTP API: parameters, responses and errors. `larch-routes` declares them.
//!
//! It consists of pure functions that parse requests and write answers. It must not run queries, listen, or read a
//! clock.
//!
//! ```
//! use larch_api::{Form, RangeRequest, name_list};
//! use larch_types::{Span, Timestamp};
//!
//! let now = Timestamp::from_secs(1_790_000_000);
//! let form = Form::parse(b"", "query=%7Bapp%3D%22shop%22%7D&since=15m")?;
//! let request = RangeRequest::read(&form, now)?;
//! assert_eq!(request.query, r#"{app="shop"}"#);
//! assert_eq!(request.bounds.length(), Span::from_mins(15));
//!
//! let error = RangeRequest::read(&Form::parse(b"", "limit=0")?, now).unwrap_err();
//! assert_eq!(error.to_string(), "limit must be a positive value");
//!
//! // A body is written part by part, as fast as the client reads it.
//! let body: Vec<u8> = name_list(vec!["app".to_owned()]).flatten().collect();
//! assert_eq!(body, b"{\"status\":\"success\",\"data\":[\"app\"]}\n");
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod answer;
mod authority;
mod cursor;
mod fuzz;
mod policy;
mod request;
mod tail;
mod tenancy;

pub use answer::{
    ExplainedPiece, JsonBody, LogRows, PageRow, RowContext, Statistics, Volume, byte_text, explains,
    index_statistics, legacy_list, legacy_logs, logs, metric, name_list, patterns, row_context, row_page,
    series, shards, sql_table, volumes,
};
pub use authority::{Authority, Denial, OpenAuthority, SharedAuthority};
pub use fuzz::fuzz_requests;
pub use policy::{ALERT_HISTORY, INTERNAL_LABELS, hide_alert_history, hide_limits};
pub use request::{
    Aggregation, Bounds, ContextRequest, DetectedFieldsRequest, EncodingFlags, Form, InstantRequest,
    InvalidDuration, InvalidForm, InvalidNumber, ParamError, PatternsRequest, QueryTags, RangeRequest,
    RowsRequest, SelectorRequest, SeriesRequest, SqlRequest, VolumeRequest,
};
pub use tail::{
    DroppedEntry, InvalidTail, MAX_TAIL_FRAME_ENTRIES, TailRequest, TailShape, fuzz_tail_request,
};
pub use tenancy::{
    InvalidTenancy, ORG_ID, ReadAccess, Tenancy, TenantAccess, TenantError, name_tenant_from_url,
};

/// The version of Loki's API that Larch serves. Grafana enables features by it.
pub const INTERFACE_VERSION: &str = "3.7.0";
