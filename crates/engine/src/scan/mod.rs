//! Finds the rows of a chunk that a query reads: their streams, times and pages, without hidden rows and copies.

pub(crate) mod chunk_rows;
pub(crate) mod column_set;
pub(crate) mod dedup;
pub(crate) mod error;
pub(crate) mod hidden;
pub(crate) mod metadata;
pub(crate) mod overlap;
pub(crate) mod rebuilt;
pub(crate) mod row_lists;
pub(crate) mod span;
pub(crate) mod stored_rows;
pub(crate) mod streams;
pub(crate) mod ties;
