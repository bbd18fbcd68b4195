//! Encoding of facts: written facts are read unchanged, and damaged ones are refused.

use std::path::PathBuf;

use proptest::prelude::*;

use super::*;
use crate::catalog::testing::{entry, fact, partition};
use larch_testkit::fuzz::mutations;

fn add() -> (Fact, Vec<u8>) {
    let small = SegmentEntry { object_bytes: 1000, footer_offset: 10, ..entry(1, 0) };
    let large = entry(2, 0);
    let embedded = Bytes::from(vec![7; 1000]);
    let given = [(small, Some(embedded)), (large, None)];
    let (bytes, entries) = encode_add(FactId::from_u128(11), partition(), &given, &[]);
    (fact(11, FactBody::Add { entries, earlier: Vec::new() }), bytes)
}

fn swap() -> Fact {
    let embedded_in = Some(FactId::from_u128(11));
    let inputs = vec![
        Input { id: SegmentId::from_u128(1), embedded_in },
        Input { id: SegmentId::from_u128(2), embedded_in: None },
    ];
    fact(12, FactBody::Swap { outputs: vec![entry(3, 0)], inputs })
}

fn snap() -> Fact {
    let mut sets = CatalogSets::default();
    sets.apply(&add().0);
    sets.apply(&swap());
    fact(13, FactBody::Snap { sets, folds: [add().0.name(), swap().name()].into(), missing: BTreeSet::new() })
}

#[test]
fn facts_come_back() {
    let (add, bytes) = add();
    assert_eq!(Fact::decode(add.name(), &bytes), Ok(add.clone()));
    for fact in [swap(), snap()] {
        assert_eq!(Fact::decode(fact.name(), &fact.encode()), Ok(fact.clone()));
    }
    let FactBody::Add { entries, .. } = add.body else { panic!("an add") };
    let place = entries[0].embedded.unwrap();
    assert_eq!(place.add_id, 11);
    assert_eq!(bytes[place.offset as usize..], [7; 1000]);
    assert_eq!(entries[1].embedded, None);
}

#[test]
fn ids_of_other_facts_come_back() {
    let ids = [FactId::from_u128(3), FactId::from_u128(4)];
    let add = fact(11, FactBody::Add { entries: vec![entry(1, 0)], earlier: ids.to_vec() });
    let sets = CatalogSets::default();
    let folds = [swap().name()].into();
    let snap = fact(13, FactBody::Snap { sets, folds, missing: ids.into() });
    for fact in [add, snap] {
        assert_eq!(Fact::decode(fact.name(), &fact.encode()), Ok(fact.clone()));
    }
    let (bytes, entries) = encode_add(
        FactId::from_u128(11),
        partition(),
        &[(entry(1, 0), Some(Bytes::from(vec![7; 5000])))],
        &ids,
    );
    let name = FactName { kind: FactKind::Add, id: FactId::from_u128(11) };
    assert_eq!(
        Fact::decode(name, &bytes).unwrap().body,
        FactBody::Add { entries: entries.clone(), earlier: ids.into() }
    );
    assert_eq!(bytes[entries[0].embedded.unwrap().offset as usize..], [7; 5000]);
}

#[test]
fn truncations_and_flipped_bits_are_noticed() {
    for (fact, bytes) in [(swap(), swap().encode()), (snap(), snap().encode()), add()] {
        let own = fact.encode().len();
        for length in 0..bytes.len() {
            assert!(
                Fact::decode(fact.name(), &bytes[..length]).is_err(),
                "{length} bytes of {}",
                bytes.len()
            );
        }
        for bit in 0..own * 8 {
            let mut flipped = bytes.clone();
            flipped[bit / 8] ^= 1 << (bit % 8);
            assert!(Fact::decode(fact.name(), &flipped).is_err(), "bit {bit}");
        }
    }
}

#[test]
fn refuses_what_is_not_what_its_name_says() {
    let bytes = swap().encode();
    for name in [snap().name(), FactName { id: FactId::from_u128(1), ..swap().name() }] {
        assert_eq!(Fact::decode(name, &bytes), Err(DecodeError::Name(swap().name().to_string())));
    }
    for version in [1, 3] {
        let mut other = bytes.clone();
        other[8] = version;
        assert_eq!(Fact::decode(swap().name(), &other), Err(DecodeError::Checksum));
        let end = other.len() - size_of::<u64>();
        let checksum = xxhash_rust::xxh3::xxh3_64(&other[..end]);
        other[end..].copy_from_slice(&checksum.to_le_bytes());
        assert_eq!(Fact::decode(swap().name(), &other), Err(DecodeError::Version(version.into())));
    }
    assert_eq!(Fact::decode(swap().name(), b"something else, of some length"), Err(DecodeError::Magic));
}

#[test]
fn refuses_entries_that_cannot_be() {
    let good = entry(1, 0);
    for (bad, why) in [
        (
            SegmentEntry { last: good.first, first: good.last, ..good.clone() },
            "a segment ends before it begins",
        ),
        (SegmentEntry { footer_offset: 4500, ..good.clone() }, "a footer is not inside its segment"),
        (SegmentEntry { footer_offset: u64::MAX, ..good.clone() }, "a footer is not inside its segment"),
        (
            SegmentEntry { first: Timestamp::from_nanos(good.first.nanos() - 1), ..good.clone() },
            "a segment has rows of another day",
        ),
        (
            SegmentEntry { embedded: Some(EmbeddedLocation { add_id: 11, offset: 1 << 20 }), ..good.clone() },
            "a segment is not inside the fact that embeds it",
        ),
        (
            SegmentEntry {
                label_summaries: vec![LabelSummary {
                    name: "a".into(),
                    values: vec!["b".into(), "a".into()],
                }],
                ..good.clone()
            },
            "the values of a label are not sorted",
        ),
    ] {
        let fact = fact(11, FactBody::Add { entries: vec![good.clone(), bad], earlier: Vec::new() });
        assert_eq!(Fact::decode(fact.name(), &fact.encode()), Err(DecodeError::Invalid(why)));
    }
}

#[test]
fn no_bytes_break_the_reader() {
    let swap = swap().encode();
    let snap = snap().encode();
    let (_, add) = add();
    mutations(&[&swap, &snap, &add[..400], b""], fuzz_fact);
}

proptest! {
    #[test]
    fn any_entry_comes_back(
        ids in prop::collection::vec(any::<u128>(), 0..5),
        numbers in any::<[u32; 4]>(),
        wide in any::<bool>(),
        values in prop::collection::btree_set("\\PC{0,20}", 0..5),
    ) {
        let [rows, raw, offset, footer] = numbers;
        let partition = if wide { Partition::Wide } else { partition() };
        let entries: Vec<SegmentEntry> = ids
            .into_iter()
            .map(|id| SegmentEntry {
                partition,
                rows: rows.into(),
                raw_bytes: raw.into(),
                footer_offset: offset.into(),
                footer_bytes: footer,
                object_bytes: u64::from(offset) + u64::from(footer),
                label_summaries: vec![LabelSummary { name: "n".into(), values: values.iter().cloned().collect() }],
                ..entry(id, 0)
            })
            .collect();
        let fact = Fact { id: FactId::from_u128(1), partition, body: FactBody::Add { entries, earlier: Vec::new() } };
        prop_assert_eq!(Fact::decode(fact.name(), &fact.encode()), Ok(fact));
    }
}

/// Other bytes need a new version of the format. Delete the files then, and this test writes them again.
#[test]
fn sample_files_are_read() {
    let folder = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("testdata/catalog");
    let (add, add_bytes) = add();
    let mut created = Vec::new();
    for (fact, bytes) in [(add, add_bytes), (swap(), swap().encode()), (snap(), snap().encode())] {
        let path = folder.join(fact.name().to_string());
        if !path.try_exists().unwrap() {
            std::fs::create_dir_all(&folder).unwrap();
            std::fs::write(&path, &bytes).unwrap();
            created.push(path.clone());
        }
        let kept = std::fs::read(&path).unwrap();
        assert_eq!(Fact::decode(fact.name(), &kept), Ok(fact.clone()), "{}", path.display());
        assert!(kept == bytes, "{} is written otherwise now", path.display());
    }
    assert!(created.is_empty(), "{created:?} were missing and have been created: commit them");
}
