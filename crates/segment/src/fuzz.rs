//! Fuzzing entry point for all code that decodes untrusted bytes.

use bytes::Bytes;

use crate::compress::Decoder;
use crate::error::{Corrupt, Section};
use crate::filter::{Filter, FilterVersion};
use crate::footer::Footer;
use crate::format::{MAX_READ_ROWS, read_directory};
use crate::histogram::Histograms;
use crate::index::{Index, IndexBytes, LabelTest, Selector};
use crate::metadata_names::MetadataNames;
use crate::page::{lines, optional, runs, shapes, stamps, text, times};
use crate::reader::directory::ChunkDirectory;
use crate::reader::verify::verify;

/// Decodes the bytes as a whole segment. Checksums reject nearly all random input, so it also decodes them
/// as each kind of page and section. Must never panic, nor use more memory than the format allows for input
/// of this length.
pub fn fuzz_reader(data: &[u8]) {
    let object = Bytes::copy_from_slice(data);
    // Most input is rejected. The only requirement is that nothing panics.
    drop(verify(&object));
    let Some((first, body)) = data.split_first() else { return };
    let rows = (usize::from(*first) * 2).min(MAX_READ_ROWS);
    let _refused = read_as_page(body, rows);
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

fn read_as_page(page: &[u8], rows: usize) -> Result<(), Corrupt> {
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
    if let Ok(texts) = text::decode(page, rows, Section::Metadata, &mut decoder) {
        for value in 0..rows {
            texts.get(value);
        }
    }
    let lines = lines::decode(&Bytes::copy_from_slice(page), rows, &mut decoder)?;
    if let Some(found) = lines.templates().and_then(|page_templates| page_templates.rows_with_any_case(b"s"))
    {
        assert!(found.len() <= rows);
    }
    let lines = lines.view(&mut decoder)?;
    let finder = memchr::memmem::Finder::new(b"a");
    let found = lines.rows_with(&finder);
    let picked = lines.pick(&found);
    (0..found.len()).for_each(|number| assert!(finder.find(picked.get(number)).is_some()));
    assert!(lines.iter().count() == rows && found == lines.rows_with(&finder));
    Ok(())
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
    let id = larch_types::SegmentId::from_u128(1);
    let filter = Filter::new(bytes, FilterVersion::V2, id, 0, bytes.len() as u64)?;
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
        for _ in 0..20_000 {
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
