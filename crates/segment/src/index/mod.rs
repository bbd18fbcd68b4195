//! Index of a segment: its streams, their labels, and the chunks that contain their rows.
//!
//! It has four sections: symbols (label texts), stream ids, series (labels and chunks of each stream) and
//! postings (streams by label). Readers decode only the parts that a query touches.

mod builder;
mod postings;
mod reader;
mod selector;
mod series;
mod symbols;
mod walk;

pub(crate) use builder::{IndexBuilder, IndexSections, MAX_LABEL_BYTES};
pub use reader::Index;
pub(crate) use reader::IndexBytes;
pub use selector::{LabelTest, Selector};
pub use series::SeriesSpan;
pub use walk::StreamWalk;

#[cfg(test)]
mod tests;
