//! Makes the answer of each kind of query from selected rows.

pub(crate) mod fields;
pub(crate) mod logs;
pub(crate) mod metric;
pub(crate) mod patterns;
pub(crate) mod table;
