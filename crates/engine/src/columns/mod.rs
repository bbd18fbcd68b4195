//! The column path: evaluates rows by the columns of their fields, metadata and levels, without rebuilding lines.
//!
//! 1. The parsers read each skeleton once, to learn which slots hold the needed labels ([`reading`]).
//! 2. Filters run once for each entry of these columns. That sorts the values into classes ([`source`]).
//! 3. Rows with the same classes form a combination ([`combinations`]).
//! 4. The reference pipeline runs on one example of each combination ([`outcomes`]).
//!
//! Steps 1 and 2 leave out the skeletons and entries that only other rows of the chunk have ([`selected`]).
//!
//! Rows that cause an error, or whose skeleton does not tell what a parser finds, are left to the row path.

pub(crate) mod combinations;
pub(crate) mod filter;
pub(crate) mod outcomes;
pub(crate) mod reading;
pub(crate) mod selected;
mod source;
