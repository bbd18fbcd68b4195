//! Encodes the rows of a chunk as pages.

use xxhash_rust::xxh3::xxh3_64;

use crate::batch::{Batch, has_metadata, read_extras};
use crate::column::lines::put_lines;
use crate::compress::Encoder;
use crate::filter::ChunkWords;
use crate::format::Column;
use crate::page::shapes::ShapesBuilder;
use crate::page::stamps::Stamps;
use crate::page::{lengths, optional, runs, shapes, stamps, times, values};

/// Encoded page without its offset.
pub(super) struct Page {
    pub(super) column: Column,
    pub(super) bytes: Vec<u8>,
    pub(super) checksum: u64,
}

/// Context for encoding a chunk.
pub(super) struct ChunkEncoder<'a> {
    pub(super) encoder: &'a mut Encoder,
    pub(super) words: ChunkWords<'a>,
}

/// Encodes all columns. `batch` must be sorted by stream and time. Also returns the metadata names of its
/// rows.
pub(super) fn encode(batch: &Batch, with: ChunkEncoder<'_>) -> (Vec<Page>, Vec<Box<str>>) {
    let ChunkEncoder { encoder, mut words } = with;
    let line_lengths: Vec<u32> = (0..batch.len()).map(|row| batch.line(row).len() as u32).collect();
    let mut pages = vec![
        page(Column::Lengths, lengths::encode(&line_lengths)),
        page(Column::Times, times::encode(batch.times())),
        page(Column::Streams, runs::encode(&batch.runs(), encoder)),
    ];
    let stamps = Stamps::new((0..batch.len()).map(|row| batch.stamp(row)));
    if !stamps.is_empty() {
        pages.push(page(Column::Stamps, stamps::encode(&stamps, encoder)));
    }
    let mut names = Vec::new();
    if batch.has_extras() {
        names = put_extras(batch, encoder, &mut words, &mut pages);
    }
    let of_lines = put_lines(batch.lines(), batch.times(), encoder, &mut |text| words.add_line(text));
    pages.extend(of_lines.into_iter().map(|(column, bytes)| page(column, bytes)));
    words.add_decoded(batch.lines());
    words.finish();
    (pages, names)
}

fn page(column: Column, mut bytes: Vec<u8>) -> Page {
    // Compression reserves the raw size, and pages wait for the rest of their group.
    bytes.shrink_to_fit();
    let checksum = xxh3_64(&bytes);
    Page { column, bytes, checksum }
}

/// Encodes derived levels and metadata, if there are any. Returns the metadata names.
fn put_extras(
    batch: &Batch,
    encoder: &mut Encoder,
    words: &mut ChunkWords<'_>,
    pages: &mut Vec<Page>,
) -> Vec<Box<str>> {
    let mut builder = ShapesBuilder::default();
    let mut levels = Vec::with_capacity(batch.len());
    let mut metadata = Vec::new();
    let has_any = (0..batch.len()).any(|row| has_metadata(batch.extras(row)));
    for row in 0..batch.len() {
        levels.push(read_extras(batch.extras(row), &mut metadata));
        metadata.iter().for_each(|(name, value)| words.add_metadata(name, value));
        if has_any {
            builder.push(&metadata, batch.times()[row]);
        }
    }
    if levels.iter().any(Option::is_some) {
        pages.push(page(Column::Levels, optional::encode(&levels, encoder)));
    }
    let (all_shapes, columns, rest) = builder.finish();
    if all_shapes.names.is_empty() {
        return Vec::new();
    }
    pages.push(page(Column::Shapes, shapes::encode(&all_shapes, encoder)));
    for (number, column) in columns.iter().enumerate() {
        pages.push(page(Column::Metadata(number as u32), values::encode(column, encoder)));
    }
    if all_shapes.has_rest {
        pages.push(page(Column::MetadataRest, values::encode(&rest, encoder)));
    }
    all_shapes.names
}
