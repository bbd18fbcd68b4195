//! Runs the operators of a plan on the columns of a chunk.
//!
//! A [`frame::Frame`] has the selected rows, and knows where each of them has its line and its labels. Parsers mostly just
//! change that knowledge. Values are decoded when a filter or a collector asks for them, and only for the rows that are left.
//!
//! The other rows of the chunk may be hidden from the caller. They share dictionaries and skeletons with the selected ones,
//! so regexes, parsers and templates run only on what selected rows use.

mod filter;
pub(crate) mod frame;
pub(crate) mod groups;
pub(crate) mod label_needles;
mod line_filter;
pub(crate) mod marked;
mod outputs;
mod parser;
pub(crate) mod selector;
mod source;
mod stage;
mod start;

pub(crate) use source::Halt;
