//! Parameters of the read endpoints. They are checked in Loki's order, because the answer names only the first
//! mistake.

mod error;
mod flags;
mod form;
mod metadata;
mod query;
mod rows;
mod sql;
mod tags;
mod values;

pub(crate) use form::decode_escapes;
pub(crate) use query::{limit, number_or, timestamp_or};

pub use error::ParamError;
pub use flags::EncodingFlags;
pub use form::{Form, InvalidForm};
pub use metadata::{
    Aggregation, DetectedFieldsRequest, PatternsRequest, SelectorRequest, SeriesRequest, VolumeRequest,
};
pub use query::{Bounds, InstantRequest, RangeRequest};
pub use rows::{ContextRequest, RowsRequest};
pub use sql::SqlRequest;
pub use tags::QueryTags;
pub use values::{InvalidDuration, InvalidNumber};
