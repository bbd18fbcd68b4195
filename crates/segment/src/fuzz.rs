//! Fuzzing entry point for all code that decodes untrusted bytes.

use std::sync::Arc;

use bytes::Bytes;

use crate::column::blobs::Pages;
use crate::column::lines::{StoredLines, put_lines};
use crate::column::search;
use crate::column::stored::{OpenColumn, Picks, StoredColumn};
use crate::compress::{Decoder, Encoder};
use crate::error::{Corrupt, ReadError, Section};
use crate::filter::Filter;
use crate::footer::Footer;
use crate::format::{Column, MAX_CHUNK_ROWS, read_directory};
use crate::histogram::Histograms;
use crate::index::{Index, IndexBytes, LabelTest, Selector};
use crate::metadata_names::MetadataNames;
use crate::page::values::ValuesPage;
use crate::page::{optional, runs, shapes, stamps, times};
use crate::reader::directory::ChunkDirectory;
use crate::reader::verify::verify;
use crate::texts::{Substring, Texts};
use crate::wire::{put_bytes, put_varint};

/// Decodes the bytes as a whole segment. Checksums reject nearly all random input, so it also decodes them
/// as each kind of page and section. Must never panic, nor use more memory than the format allows for input
/// of this length.
pub fn fuzz_reader(data: &[u8]) {
    let object = Bytes::copy_from_slice(data);
    // Most input is rejected. The only requirement is that nothing panics.
    drop(verify(&object));
    let Some((first, body)) = data.split_first() else { return };
    let rows = (usize::from(*first) * 2).min(MAX_CHUNK_ROWS);
    let _refused = read_as_page(&object.slice(1..), rows);
    let _refused = read_as_head(&object.slice(1..), rows);
    let _refused = read_as_footer(body);
    let _refused = read_as_index(&object.slice(1..));
    let _refused = read_as_filter(&object.slice(1..));
    let _refused = read_as_histograms(&object.slice(1..));
    drop(MetadataNames::new(body, rows));
}

/// Inputs for [`fuzz_reader`] from a segment in `testdata`: the whole, and each of its pages and sections.
pub fn segment_examples(object: &[u8]) -> Vec<Vec<u8>> {
    let mut all = vec![object.to_vec()];
    let parts = verify(&Bytes::copy_from_slice(object)).map(|segment| segment.parts());
    for part in parts.unwrap_or_default() {
        // The first byte sets the row count, here that of the largest chunk.
        all.push([&[101], &object[part.start as usize..part.end as usize]].concat());
    }
    all
}

fn read_as_page(page: &Bytes, rows: usize) -> Result<(), ReadError> {
    let mut decoder = Decoder::new();
    drop(times::decode(page, rows));
    drop(runs::decode(page, rows, &mut decoder));
    if let Ok(stamps) = stamps::decode(page, rows, &mut decoder) {
        stamps.get(rows / 2);
    }
    if let Ok(levels) = optional::decode(page, rows, &mut decoder) {
        for row in 0..rows {
            levels.get(row);
        }
    }
    if let Ok(shapes) = shapes::decode(page, rows, &mut decoder) {
        for row in 0..rows {
            shapes.of_row(row);
        }
    }
    let values = ValuesPage::open(page, rows, Section::Metadata, &mut decoder)?;
    assert!(values.values(Picks { indexes: None, times: &[] }, &mut decoder)?.len() == rows);
    Ok(())
}

/// Small columns are wholly in the head, so random input reaches all codecs without passing zstd.
pub(crate) fn read_as_head(head: &Bytes, rows: usize) -> Result<(), ReadError> {
    let decoder = &mut Decoder::new();
    let mut page = Vec::new();
    put_bytes(&mut page, &stored_blob(head));
    page.extend_from_slice(head);
    let page = Bytes::from(page);
    let needle = Substring::any_case(b"a1");
    if let Ok(lines) = StoredLines::open(&page, rows, |_| Ok(Some(page.clone())), &Arc::default(), decoder) {
        drop(search::rows_with(&lines, &needle, &[], head.len(), decoder));
        drop(lines.rebuild(Picks { indexes: None, times: &[] }, decoder));
    }
    let pages = Pages::new(head.to_vec(), head.clone(), Some(head.clone()), Section::Lines);
    let column = StoredColumn::open(&pages, rows)?;
    drop(search::values_with(
        OpenColumn { column: &column, pages: &pages },
        &needle,
        &[],
        head.len(),
        decoder,
    ));
    drop(column.floats(Picks { indexes: None, times: &[] }, &pages, decoder));
    for indexes in [Some(&[rows as u32 / 2][..rows.min(1)]), None] {
        let values = column.values(Picks { indexes, times: &[] }, &pages, decoder)?;
        (0..indexes.map_or(rows, <[u32]>::len)).for_each(|value| _ = values.get(value));
    }
    Ok(())
}

/// A blob that is not compressed.
fn stored_blob(data: &[u8]) -> Vec<u8> {
    let mut blob = Vec::new();
    put_varint(&mut blob, data.len() as u64);
    blob.push(0);
    blob.extend_from_slice(data);
    blob
}

/// Stores the lines of the input as columns. They must come back unchanged, and a search must find the right rows. The first
/// line is also the needle. Each line is used several times with other digits, so that short input reaches all codecs.
pub fn fuzz_lines(data: &[u8]) {
    const COPIES: u8 = 20;
    let mut lines = Texts::with_capacity(0, 0);
    for copy in 0..COPIES {
        let shift =
            |byte: &u8| if matches!(byte, b'1'..=b'9') { b'1' + (byte - b'1' + copy) % 9 } else { *byte };
        for line in data.split(|byte| *byte == b'\n') {
            lines.push(&line.iter().map(shift).collect::<Vec<u8>>());
        }
    }
    assert!(check_lines(&lines, &[lines.get(0)]).is_ok());
}

/// Panics unless the lines are rebuilt and searched rightly.
pub(crate) fn check_lines(lines: &Texts, needles: &[&[u8]]) -> Result<StoredLines, ReadError> {
    let times: Vec<i64> =
        (0..lines.len() as i64).map(|row| 1_790_812_800_000_000_000 + row * 1_234_567_891).collect();
    let decoder = &mut Decoder::new();
    let pages = put_lines(lines.view(), &times, &mut Encoder::new(1), &mut |_| {});
    let page_of = |column| {
        let page = pages.iter().find(|(own, _)| *own == column);
        page.map(|(_, bytes)| Bytes::copy_from_slice(bytes)).unwrap_or_default()
    };
    let head = page_of(Column::Head);
    let stored =
        StoredLines::open(&head, lines.len(), |column| Ok(Some(page_of(column))), &Arc::default(), decoder)?;
    assert!(stored.rebuild(Picks { indexes: None, times: &times }, decoder)? == *lines);
    for needle in needles.iter().flat_map(|text| [Substring::new(text), Substring::any_case(text)]) {
        let rows = lines.view().rows_with(&needle.finder, needle.ignores_case);
        let found = search::rows_with(&stored, &needle, &times, lines.bytes.len() << 4, decoder)?;
        assert!(found.is_none_or(|found| found == rows), "{needle:?}");
        let times: Vec<i64> = rows.iter().map(|row| times[*row as usize]).collect();
        let picked = stored.rebuild(Picks { indexes: Some(&rows), times: &times }, decoder)?;
        assert!(picked.iter().eq(rows.iter().map(|row| lines.get(*row as usize))));
    }
    Ok(stored)
}

fn read_as_footer(bytes: &[u8]) -> Result<(), Corrupt> {
    let shared = Bytes::copy_from_slice(bytes);
    for entry in read_directory(&shared, u32::MAX, u64::MAX).unwrap_or_default() {
        assert!(ChunkDirectory::decode(&entry.encoded, u64::MAX) == Ok(ChunkDirectory::of(&entry)));
    }
    drop(ChunkDirectory::decode(&shared, u64::MAX));
    let footer = Footer::decode(bytes, u64::MAX)?;
    let again = footer.encode(0, 0);
    assert!(Footer::decode(&again[..again.len() - crate::format::TRAILER_LEN], u64::MAX)? == footer);
    Ok(())
}

fn read_as_index(bytes: &Bytes) -> Result<(), Corrupt> {
    let quarter = bytes.len() / 4;
    let parts = IndexBytes {
        symbols: bytes.slice(..quarter),
        series: bytes.slice(quarter..2 * quarter),
        postings: bytes.slice(2 * quarter..3 * quarter),
        stream_ids: bytes.slice(3 * quarter..),
    };
    let index = Index::new(&parts, 100)?;
    let anything = |_: &str| true;
    for test in [LabelTest::Is("a"), LabelTest::IsNot("a"), LabelTest::Passes(&anything)] {
        drop(index.select(&[Selector { name: "a", test }]));
    }
    index.verify()
}

fn read_as_filter(bytes: &Bytes) -> Result<(), Corrupt> {
    let filter = Filter::new(bytes, 0, bytes.len() as u64)?;
    let probe = filter.substring(b"00112233445566778899aabbccddeeff");
    let pages: Vec<Bytes> =
        probe.ranges().map(|range| bytes.slice(range.start as usize..range.end as usize)).collect();
    probe.chunks_of_unchecked(&pages)?;
    Ok(())
}

fn read_as_histograms(bytes: &Bytes) -> Result<(), Corrupt> {
    let histograms = Histograms::new(bytes.clone());
    let counts = histograms.of(&crate::set::OrdinalSet::all(4))?;
    for (_, minutes) in &counts.streams {
        assert!(minutes.iter().all(|minute| minute.rows() == 0 || !minute.levels.is_empty()));
        let mut of_levels = minutes.iter().flat_map(|minute| &minute.levels);
        assert!(of_levels.all(|count| (count.level as usize) < counts.levels.len()));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use larch_testkit::fuzz::mutation_count;

    use super::*;
    use crate::Effort;
    use crate::testing::{Rng, build, golden_rows};

    fn corpus() -> Vec<Vec<u8>> {
        let mut all = vec![Vec::new()];
        for effort in [Effort::Fresh, Effort::Merged] {
            all.extend(segment_examples(&build(&golden_rows(), effort)));
        }
        all
    }

    #[test]
    fn mutated_segments_never_panic() {
        let corpus = corpus();
        for seed in &corpus {
            fuzz_reader(seed);
        }
        let mut rng = Rng::new(2026);
        for _ in 0..mutation_count() {
            let mut bytes = corpus[rng.below(corpus.len())].clone();
            for _ in 0..1 + rng.below(4) {
                let at = rng.below(bytes.len());
                match rng.below(5) {
                    _ if bytes.is_empty() => bytes.push(rng.next() as u8),
                    0 => bytes[at] = rng.next() as u8,
                    1 => bytes[at] ^= 1 << rng.below(8),
                    2 => bytes.insert(at, rng.next() as u8),
                    3 => bytes.truncate(at),
                    _ => {
                        bytes.remove(at);
                    }
                }
            }
            fuzz_reader(&bytes);
        }
    }
}
