//! A day index never rules out a segment with a match, and rules out most of the others.

use bytes::Bytes;
use larch_types::{NodeId, SegmentId};
use proptest::prelude::*;

use super::tests::line;
use crate::testing::{OwnedRow, Rng, labels};
use crate::{DayIndex, DayIndexSources, Effort, Probe, Provenance, Segment, SegmentBuilder};

struct IndexedDay {
    head: Vec<u8>,
    index: DayIndex,
    parts: Vec<Bytes>,
    /// The rows of segment n, whose id is n.
    rows: Vec<Vec<OwnedRow>>,
}

/// Builds one segment for each number of rows.
fn build(rng: &mut Rng, sizes: &[usize], part_entries: usize) -> IndexedDay {
    let mut sources = DayIndexSources::default();
    let mut objects = Vec::new();
    let mut rows = Vec::new();
    for (number, size) in sizes.iter().enumerate() {
        let mut builder = SegmentBuilder::new();
        let mut of_segment = Vec::new();
        let name = format!("label{number}");
        let stream = builder.stream(&labels(&[(name.as_str(), "x")])).unwrap();
        for time in 0..*size {
            let mut row = OwnedRow::new(time as i64, line(rng));
            row.metadata.push(("trace".to_owned(), rng.next().to_string()));
            row.with(|row, _| builder.push(stream, row, None)).unwrap();
            of_segment.push(row);
        }
        let provenance = Provenance::fresh(SegmentId::from_u128(number as u128), NodeId::from_u128(1));
        let object: Bytes = builder.finish(provenance, Effort::Fresh).unwrap().bytes.into();
        let segment = Segment::open(&object, object.len() as u64).unwrap();
        sources.add(segment.provenance().id, segment.filter(), &segment.index().label_names().unwrap());
        objects.push(object);
        rows.push(of_segment);
    }
    let writer = sources.into_writer(part_entries);
    let mut parts = Vec::new();
    let mut directories = Vec::new();
    for number in 0..writer.parts() {
        let mut fetched = Vec::new();
        for (id, range) in writer.ranges(number) {
            fetched.push(objects[id.as_u128() as usize].slice(range.start as usize..range.end as usize));
        }
        let part = writer.part(number, &fetched).unwrap();
        parts.push(Bytes::from(part.bytes));
        directories.push(part.directory);
    }
    let head = writer.head(SegmentId::from_u128(99), &directories);
    IndexedDay { index: DayIndex::open(&head).unwrap(), head, parts, rows }
}

impl IndexedDay {
    /// The ids of the listed segments that the probe keeps.
    fn kept(&self, probe: &Probe) -> Vec<usize> {
        let mut pages = Vec::new();
        for page in probe.ranges() {
            let (part, range) = self.index.locate(&page);
            pages.push(self.parts[part].slice(range.start as usize..range.end as usize));
        }
        let found = probe.chunks(&pages).unwrap();
        found.iter().map(|number| self.index.segments()[number as usize].as_u128() as usize).collect()
    }

    fn metadata(&self, row: &OwnedRow) -> Probe {
        let all = crate::OrdinalSet::all(self.index.segments().len() as u32);
        self.index.filter().metadata("trace", &row.metadata[0].1, all)
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(4))]

    #[test]
    fn no_segment_with_a_match_is_ruled_out(
        seed in any::<u64>(),
        sizes in prop::collection::vec(prop::sample::select(vec![1_usize, 30, 700, 6000]), 1..8),
        part_entries in prop::sample::select(vec![1_usize, 10_000, 1 << 24]),
    ) {
        let mut rng = Rng::new(seed);
        let day = build(&mut rng, &sizes, part_entries);
        prop_assert_eq!(day.index.segments().len() + day.index.left_out().len(), sizes.len());
        let filter = day.index.filter();
        for (number, id) in day.index.segments().iter().enumerate() {
            let id = id.as_u128() as usize;
            let name = format!("label{id}");
            prop_assert!(day.index.with_label(&name).contains(number as u32));
            for _ in 0..100 {
                let row = &day.rows[id][rng.below(sizes[id])];
                let start = rng.below(row.line.len() + 1);
                let needle = &row.line[start..start + rng.below(row.line.len() - start + 1)];
                let mut probes = vec![filter.substring(needle), filter.substring(&row.line), day.metadata(row)];
                probes.extend(filter.substring_without_case(&needle.to_ascii_uppercase()));
                if row.line.is_ascii() && !row.line.contains(&b'\\') {
                    probes.push(filter.field(&row.line));
                }
                for probe in &probes {
                    prop_assert!(day.kept(probe).contains(&id), "{:?}", String::from_utf8_lossy(needle));
                }
            }
        }
    }
}

#[test]
fn ids_rule_out_most_other_segments() {
    let day = build(&mut Rng::new(1), &[700; 20], 10_000);
    assert!(day.parts.len() > 1 && day.index.left_out().is_empty());
    let kept: usize = day.rows[3].iter().map(|row| day.kept(&day.metadata(row)).len()).sum();
    assert!((700..770).contains(&kept), "{kept}");
    assert!(day.index.with_label("trace").is_empty());
}

#[test]
fn damaged_heads_are_refused() {
    let day = build(&mut Rng::new(1), &[30, 1, 30], 1);
    for at in 0..day.head.len() {
        let mut damaged = day.head.clone();
        damaged[at] ^= 2;
        assert!(DayIndex::open(&damaged).is_err() && DayIndex::open(&day.head[..at]).is_err(), "byte {at}");
    }
}
