//! Responses of the read endpoints. Large ones are written directly and in parts, and tests check that they fit
//! their declared types. Some clients read the JSON in one pass and rely on the order of its keys.

mod body;
mod declared;
mod explain;
mod label_text;
mod lists;
mod logs;
mod numbers;
mod rows;
mod samples;
mod sql;
mod statistics;
mod strings;

#[cfg(test)]
pub(crate) mod tests;

pub(crate) use label_text::object;
pub(crate) use numbers::whole as number;
pub(crate) use strings::{Escaping, string, string_array};

pub use body::JsonBody;
pub use explain::{ExplainedPiece, explains};
pub use lists::{Volume, index_statistics, legacy_list, name_list, patterns, series, shards, volumes};
pub use logs::{LogRows, legacy_logs, logs};
pub use numbers::byte_text;
pub use rows::{PageRow, RowContext, row_context, row_page};
pub use samples::metric;
pub use sql::sql_table;
pub use statistics::Statistics;
