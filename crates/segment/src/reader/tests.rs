//! Damaged segments are refused, and the error names the damaged section.

use larch_types::{Labels, Timestamp};

use super::*;
use crate::set::OrdinalSet;
use crate::testing::{OwnedRow, Rng, build, labels, read};
use crate::{ChunkDirectory, Decoder, Effort, RowFinder, verify};

/// A small set of rows that produces every kind of section and page.
fn rows() -> Vec<(Labels, OwnedRow)> {
    let mut rows = Vec::new();
    for index in 0..100_u32 {
        let line = format!("level=info id={index:x} user=u{}", index * 7919 % 100);
        let mut row = OwnedRow::new(i64::from(index / 2) * 1000, line);
        row.stamp = (u128::from(index), index);
        row.metadata = vec![("trace".into(), format!("{:016x}", index * 77)), ("k".into(), "v".into())];
        row.level = (index % 3 == 0).then(|| "info".to_owned());
        let pod = if index < 90 { "1" } else { "2" };
        rows.push((labels(&[("app", "a"), ("pod", pod)]), row));
    }
    rows
}

fn corrupt_section(result: Result<Segment, OpenError>) -> Option<Section> {
    match result {
        Ok(_) => None,
        Err(OpenError::Corrupt(corrupt)) => Some(corrupt.section),
        Err(other) => panic!("{other}"),
    }
}

#[test]
fn truncations_are_detected() {
    let object = build(&rows(), Effort::Fresh);
    for len in 0..object.len() {
        assert_eq!(corrupt_section(verify(&object.slice(..len))), Some(Section::Trailer), "{len}");
        let front_gone = object.slice(len + 1..);
        assert!(corrupt_section(verify(&front_gone)).is_some(), "without the first {len}");
    }
}

#[test]
fn bit_flips_are_detected_in_their_section() {
    let object = build(&rows(), Effort::Fresh);
    let segment = verify(&object).unwrap();
    for at in 0..object.len() {
        let mut bytes = object.to_vec();
        bytes[at] ^= 1 << (at % 8);
        let found = corrupt_section(verify(&bytes.into())).unwrap_or_else(|| panic!("flip at {at}"));
        assert_eq!(Some(found), section_at(&segment, at as u64).or(Some(found)), "flip at {at}");
    }
}

/// Section that a byte belongs to, if there is exactly one.
fn section_at(segment: &Segment, at: u64) -> Option<Section> {
    for page in segment.chunks.iter().flat_map(|chunk| &chunk.pages) {
        if (page.offset..page.offset + page.len).contains(&at) {
            return Some(page.column.section());
        }
    }
    let names = [
        (section::DIRECTORY, Section::Directory),
        (section::SYMBOLS, Section::Symbols),
        (section::STREAM_IDS, Section::StreamIds),
        (section::SERIES, Section::Series),
        (section::POSTINGS, Section::Postings),
        (section::HISTOGRAMS, Section::Histograms),
        (section::FILTER, Section::Filter),
        (section::FILTER_PAGES, Section::FilterPages),
    ];
    for entry in &segment.footer.sections {
        if (entry.offset..entry.offset + entry.len).contains(&at) {
            return names.iter().find(|(code, _)| *code == entry.code).map(|(_, name)| *name);
        }
    }
    (at < HEADER.len() as u64).then_some(Section::Header)
}

#[test]
fn a_short_tail_needs_one_more_read() {
    let object = build(&rows(), Effort::Fresh);
    let len = object.len() as u64;
    let short = object.slice(object.len() - 50..);
    let from = match Segment::open(&short, len) {
        Err(OpenError::Short { from }) => from,
        other => panic!("{other:?}"),
    };
    let segment = Segment::open(&object.slice(from as usize..), len).unwrap();
    assert_eq!(segment.tail_offset(), from);
    assert!(Segment::open(&object, len - 1).is_err());
}

#[test]
fn unknown_sections_are_skipped_or_refused() {
    let object = build(&rows(), Effort::Fresh);
    for (is_required, version) in [(false, 1), (true, 1), (true, 2)] {
        let changed = with_footer(&object, |footer| {
            let entry = SectionEntry { code: 99, version, is_required, ..footer.sections[2] };
            footer.sections.push(entry);
        });
        match Segment::open(&changed, changed.len() as u64) {
            Ok(_) => assert!(!is_required),
            Err(error) => {
                assert!(is_required);
                assert_eq!(error, OpenError::UnknownSection { section: 99 });
            }
        }
    }
    let new_filter = with_footer(&object, |footer| {
        footer.sections.iter_mut().filter(|entry| !entry.is_required).for_each(|entry| entry.version = 9);
    });
    let segment = Segment::open(&new_filter, new_filter.len() as u64).unwrap();
    assert!(segment.filter().is_none());
    assert_eq!(read(&new_filter), read(&object));
}

#[test]
fn other_versions_are_refused() {
    for version in [2, 4] {
        let mut bytes = build(&rows(), Effort::Fresh).to_vec();
        let at = bytes.len() - crate::format::TRAILER_LEN + 4;
        bytes[at] = version;
        assert!(!verify(&bytes.clone().into()).unwrap_err().is_other_format());
        let footer_len = u32::from_le_bytes(*bytes[at - 4..].first_chunk().unwrap()) as usize;
        let checksum = xxhash_rust::xxh3::xxh3_64(&bytes[at - 4 - footer_len..at + 20]);
        bytes[at + 20..at + 28].copy_from_slice(&checksum.to_le_bytes());
        let error = verify(&bytes.into()).unwrap_err();
        let message = format!(
            "the segment has format version {version}, but this program reads only version 3: use the build of Larch \
             that wrote it"
        );
        assert_eq!(error.to_string(), message);
        assert!(error.is_other_format());
    }
}

/// The object with a changed footer and a matching checksum.
fn with_footer(object: &Bytes, change: impl FnOnce(&mut Footer)) -> Bytes {
    let trailer = Trailer::decode(object, object.len() as u64).unwrap();
    let start = trailer.footer_offset as usize;
    let mut footer =
        Footer::decode(&object[start..start + trailer.footer_len], trailer.footer_offset).unwrap();
    change(&mut footer);
    let mut bytes = object[..start].to_vec();
    bytes.extend(footer.encode(trailer.tail, start as u64));
    bytes.into()
}

/// A mistake of the writer, so all checksums match.
#[test]
fn wrong_lengths_are_detected() {
    let object = build(&rows(), Effort::Fresh);
    let segment = verify(&object).unwrap();
    let page = segment.chunks[0].pages.iter().find(|page| page.column == Column::Lengths).unwrap();
    let mut bytes = object.to_vec();
    let range = page.offset as usize..(page.offset + page.len) as usize;
    // The least length follows the codec.
    bytes[range.start + 1] += 1;
    let checksum = xxh3_64(&bytes[range]);
    let at = bytes.windows(8).position(|found| found == page.checksum.to_le_bytes()).unwrap();
    bytes[at..at + 8].copy_from_slice(&checksum.to_le_bytes());
    let bytes = Bytes::from(bytes);
    let changed = with_footer(&bytes, |footer| {
        let entry = footer.sections.iter_mut().find(|entry| entry.code == section::DIRECTORY).unwrap();
        entry.checksum = xxh3_64(&bytes[entry.offset as usize..(entry.offset + entry.len) as usize]);
    });
    crate::verify_checksums(&changed).unwrap();
    assert_eq!(corrupt_section(verify(&changed)), Some(Section::Lengths));
}

/// Wrong totals, offsets and lengths under a valid checksum.
#[test]
fn inconsistent_footers_are_refused() {
    let object = build(&rows(), Effort::Fresh);
    let mut rng = Rng::new(1);
    for round in 0..2000 {
        let changed = with_footer(&object, |footer| {
            let value = rng.next() >> rng.below(64);
            match round % 6 {
                0 => footer.totals.streams = value as u32,
                1 => footer.totals.chunks = value as u32,
                2 => footer.totals.rows = value,
                3 => footer.sections[rng.below(8)].offset = value,
                4 => footer.sections[rng.below(8)].len = value,
                _ => footer.sections.truncate(rng.below(8)),
            }
        });
        match verify(&changed) {
            Err(error) => assert_eq!(error.kind(), larch_types::ErrorKind::Corrupt),
            Ok(_) => assert_eq!(read(&changed), read(&object), "round {round}"),
        }
    }
}

#[test]
fn chunks_can_be_read_from_their_directory_entries() {
    let object = build(&rows(), Effort::Fresh);
    let segment = verify(&object).unwrap();
    let mut finder = RowFinder::new(&segment);
    let mut decoder = Decoder::new();
    for number in 0..segment.chunks.len() as u32 {
        let directory =
            ChunkDirectory::decode(&segment.directory(number).encoded(), object.len() as u64).unwrap();
        assert_eq!(directory.info(), ChunkInfo::of_entry(&segment.chunks[number as usize]));
        let pages = directory.pages(Columns::ALL);
        assert_eq!(pages, segment.pages(number, Columns::ALL));
        let bytes = |page: &PageRef| object.slice(page.range.start as usize..page.range.end as usize);
        let chunk = directory.chunk(pages.iter().map(|page| (page.clone(), bytes(page))).collect());
        let runs = chunk.streams(&mut decoder).unwrap();
        let streams: Vec<u32> = runs.iter().map(|run| run.stream).collect();
        let rows = finder.rows(number, &streams).unwrap();
        let want: Vec<_> = runs.iter().map(|run| run.start..run.start + run.rows).collect();
        assert_eq!(rows, want);
        assert_eq!(finder.rows(number, &streams[1..]).unwrap(), want[1..]);
    }
    assert!(ChunkDirectory::decode(&segment.directory(0).encoded(), 100).is_err(), "pages past the end");
}

/// Streams reported as present have rows in the range, and all others are absent or undecided.
#[test]
fn presence_matches_the_rows() {
    let mut rows = Vec::new();
    for index in 0..1000_i64 {
        let labels = labels(&[("app", "a"), ("pod", &(index % 40).to_string())]);
        rows.push((
            labels,
            OwnedRow::new(index * index % 97, format!("line {index} {}", "x".repeat(40_000))),
        ));
    }
    let segment = verify(&build(&rows, Effort::Fresh)).unwrap();
    assert!(segment.chunks().len() > 3);
    let index = segment.index();
    let mut odd = OrdinalSet::none(index.streams());
    (0..index.streams()).filter(|stream| stream % 2 == 1).for_each(|stream| odd.insert(stream));
    let mut decided = 0;
    let mut undecided = 0;
    for streams in [OrdinalSet::all(index.streams()), odd] {
        for (start, length) in [(0, 200), (0, 97), (1, 30), (50, 1), (96, 1), (97, 5), (40, 0)] {
            let at = Timestamp::from_nanos;
            let found = segment.presence(&streams, at(start), at(start + length)).unwrap();
            let is_in = |row: &OwnedRow| (start..start + length).contains(&row.time);
            for stream in streams.iter() {
                let of_stream = index.labels(stream).unwrap();
                let has_rows = rows.iter().any(|(labels, row)| *labels == of_stream && is_in(row));
                let is_undecided = found.undecided.values().any(|streams| streams.contains(&stream));
                let is_present = found.with_rows.contains(stream);
                assert!(
                    has_rows == is_present || (is_undecided && !is_present),
                    "{stream} in {start} {length}"
                );
                decided += usize::from(is_present);
                undecided += usize::from(is_undecided && !is_present);
            }
            assert!(found.with_rows.iter().all(|stream| streams.contains(stream)));
        }
    }
    assert!(decided > 0 && undecided > 0);
}
