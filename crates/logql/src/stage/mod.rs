//! Executes the stages of a pipeline on rows.
//!
//! A stage is built once and runs on many rows. It changes the row and returns whether the row stays. A stage
//! never fails: errors are recorded on the row, in the labels `__error__` and `__error_details__`.

mod decolorize;
mod drop;
mod error;
mod fuzz;
mod hints;
mod ip;
mod json;
mod json_fields;
mod json_paths;
mod keep;
mod label_filter;
mod label_format;
mod labels;
mod line_filter;
mod line_format;
mod logfmt;
mod logfmt_keys;
mod logfmt_reader;
mod name;
mod partial;
mod path;
mod pattern;
mod pipeline;
mod regexp;
mod row;
mod scan;
mod text;
mod unpack;
mod unwrap;

pub use decolorize::Decolorize;
pub use drop::{DropLabels, LabelTarget};
pub use error::{ErrorName, InvalidPath, StageError};
pub use fuzz::fuzz_stages;
pub use hints::Hints;
pub use ip::IpPattern;
pub use json::Json;
pub use json_fields::json_fields;
pub use json_paths::JsonPaths;
pub use keep::KeepLabels;
pub use label_filter::{LabelFilter, Quantity};
pub use label_format::LabelFormat;
pub use labels::{Category, LabelRef, LabelState, RowLabels};
pub use line_filter::LineFilter;
pub use line_format::LineFormat;
pub use logfmt::{Logfmt, LogfmtFlags};
pub use logfmt_keys::LogfmtKeys;
pub use logfmt_reader::for_each_logfmt_pair;
pub use partial::PartialRow;
pub use path::JsonPath;
pub use pattern::Pattern;
pub use pipeline::{CompiledStage, Pipeline};
pub use regexp::Regexp;
pub use row::Row;
pub use scan::{JsonFault, Members, Value as JsonValue, ValueKind};
pub use text::{push_readable, push_unescaped, unescape_json};
pub use unpack::Unpack;
pub use unwrap::{ConversionError, Unwrap};

pub(crate) use logfmt_reader::LogfmtReader;
pub(crate) use regexp::labels_of;

#[cfg(test)]
mod tests;
