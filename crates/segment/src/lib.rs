//! Segment file format: in-memory arena, writer and reader, with their pages, filters and index.
//!
//! A segment holds log rows of many streams of one tenant. Rows arrive in an [`Arena`], a [`SegmentWriter`]
//! encodes them, and a [`Segment`] reads them back. `docs/formats/segment.md` specifies the bytes.
//!
//! This crate does no I/O, reads no clock and names no runtime: bytes in, bytes out. Input bytes are
//! untrusted. Damage is reported as a [`Corrupt`] error that names the section, never as a panic.
//!
//! ```
//! use larch_segment::{Columns, Decoder, Effort, Provenance, Row, Segment, SegmentWriter};
//! use larch_types::{NodeId, SegmentId, Timestamp};
//!
//! let provenance = Provenance::fresh(SegmentId::from_u128(1), NodeId::from_u128(1));
//! let mut writer = SegmentWriter::new(provenance, Effort::Fresh);
//! writer.start_stream(&r#"{app="shop"}"#.parse()?)?;
//! for (second, line) in [(1, "GET /cart took 17ms"), (2, "payment failed")] {
//!     let timestamp = Timestamp::from_secs(second);
//!     writer.push(&Row { timestamp, line: line.as_bytes(), metadata: &[], level: None }, None)?;
//! }
//! let object = bytes::Bytes::from(writer.finish().bytes);
//!
//! let segment = Segment::open(&object, object.len() as u64)?;
//! let chunk = segment.chunk_of(&object, 0, Columns { lines: true, ..Columns::default() })?;
//! assert_eq!(chunk.lines(&mut Decoder::new())?.get(1), b"payment failed");
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod batch;
mod column;
mod compress;
mod error;
mod filter;
mod footer;
mod format;
mod fuzz;
mod hash_index;
mod histogram;
mod index;
mod line_bytes;
mod memory;
mod metadata_names;
mod notation;
mod once;
mod pack;
mod page;
mod reader;
mod row;
mod scan;
mod set;
mod split;
mod streams;
mod tally;
#[cfg(test)]
mod testing;
mod texts;
mod wire;
mod writer;

pub use column::byte_set::ByteSet;
pub use column::facts::KeyPresence;
pub use column::templates::Skeleton;
pub use compress::Decoder;
pub use error::{Corrupt, OpenError, ReadError, Section};
pub use filter::{DayIndex, DayIndexPart, DayIndexSources, DayIndexWriter, Filter, Probe, is_indexed};
pub use footer::{Provenance, Totals};
pub use format::{Column, LinePages, PageRef, VERSION as FORMAT_VERSION};
pub use fuzz::{fuzz_lines, fuzz_reader, segment_examples};
pub use histogram::{Histograms, LevelCount, MinuteCount, StreamCounts};
pub use index::{Index, LabelTest, Selector, SeriesSpan, StreamWalk};
pub use memory::arena::{Arena, FrozenArena};
pub use memory::budget::{ArenaBudget, ArenaLimits, ArenaUsage, PushError, ROW_OVERHEAD};
pub use memory::parts::{RowPart, RowParts, SealedRows};
pub use memory::push::{ApplyOutcome, PushPart};
pub use memory::snapshot::Snapshot;
pub use metadata_names::MetadataNames;
pub use page::optional::OptionalTexts;
pub use page::runs::StreamRun;
pub use page::stamps::{RowStamp, Stamps};
pub use reader::chunk::{Chunk, ChunkInfo};
pub use reader::directory::ChunkDirectory;
pub use reader::fields::{Fields, Occurrence, SkeletonOffset};
pub use reader::inspect::{Inspection, SectionSize, inspect};
pub use reader::metadata::MetadataColumns;
pub use reader::placement::{RowFinder, SpanPlace};
pub use reader::presence::Presence;
pub use reader::verify::{damaged_chunks, verify, verify_checksums};
pub use reader::{Columns, Segment, TAIL_GUESS_BYTES};
pub use row::{MAX_LABELS_BYTES, MAX_LINE_BYTES, MAX_METADATA_BYTES, Row, RowError, RowIdentity};
pub use set::OrdinalSet;
pub use split::SkeletonKind;
pub use streams::StreamRank;
pub use tally::{RowTally, select_disjoint};
pub use texts::{Lines, PickedLines, Substring, Texts, Values};
pub use writer::{
    BuilderStream, BuiltSegment, CopySource, Effort, SegmentBuilder, SegmentWriter, WriteError,
    full_chunk_bytes,
};
