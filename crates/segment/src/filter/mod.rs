//! Filter that tells which chunks can contain a search text, so that others are neither fetched nor decoded.
//!
//! It has no false negatives, for any substring: a chunk that it rules out does not contain the text. It can
//! have false positives.
//!
//! For each chunk it stores the length of the longest words by character class (digits, hex letters, others),
//! and in one map for the segment the hashes of words, of parts of long words, of letter triples, of
//! IPv4 and email addresses and of metadata. A search text is split into words, and each must fit both:
//!
//! ```text
//! needle   user=alice0042 failed
//! pieces   user   alice0042   failed
//!          part   whole word  part      ("part": the word of the line may go on there)
//! lookups  alice0042 in the map; for "failed" its rarest letter triples
//! ```

mod builder;
mod day_index;
mod day_writer;
mod decode;
mod map;
mod needle;
mod reader;
mod words;

pub(crate) use builder::{ChunkWords, DecodedFilter, FilterBuilder};
pub use day_index::DayIndex;
pub use day_writer::{DayIndexPart, DayIndexSources, DayIndexWriter};
pub use needle::is_indexed;
pub use reader::{Filter, Probe};

#[cfg(test)]
mod day_tests;
#[cfg(test)]
mod tests;
