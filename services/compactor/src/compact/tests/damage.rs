//! Damaged objects are found and named, and do not stop the work on others.

use futures_util::future::{Either, select};
use larch_store::FactName;

use super::*;
use crate::metrics::VerifyMetrics;
use crate::verify::{Verifier, VerifyOptions};

const DAMAGED: &str = "larch_compactor_damaged_objects";
const VERIFIED: &str = "larch_compactor_verified_bytes_total";

impl Compactor {
    /// Announces segments of one row on a past day. Returns all live segments of that day.
    async fn fill_day(&self, days_ago: i64, segments: i64) -> Vec<SegmentEntry> {
        let day = self.context.env.clock.now().minus(Span::from_days(days_ago)).day();
        for number in 0..segments {
            self.announce(&[(0, day.start().nanos() + number, "line".to_owned())]).await.unwrap();
        }
        self.live(Partition::Day(day)).await
    }

    async fn live(&self, partition: Partition) -> Vec<SegmentEntry> {
        let view = self.context.catalog.view(&tenant(), partition, Duration::ZERO).await.unwrap();
        view.segments().cloned().collect()
    }

    /// Flips a bit. A second call repairs the object.
    async fn flip(&self, key: &Key, offset: u64) {
        let mut bytes = self.context.store.get(key, 1 << 20).await.unwrap().to_vec();
        bytes[offset as usize] ^= 1;
        self.context.store.put(key, bytes.into()).await.unwrap();
    }

    async fn first_fact(&self, partition: Partition) -> Key {
        let listed = list_partition(&self.context.store, &tenant(), partition).await.unwrap();
        let name: FactName = *listed.facts.keys().next().unwrap();
        Key::fact(&tenant(), partition, name)
    }

    /// Verifies in the background while the test runs.
    async fn verify_during(&self, bytes_per_second: u64, test: impl Future<Output = ()>) {
        let metrics = VerifyMetrics::new(&self.registry);
        let options = VerifyOptions { bytes_per_second, interval: 12 * HOUR, metrics };
        let verifier = Box::pin(Verifier::new(self.context.clone(), options).run());
        assert!(matches!(select(verifier, Box::pin(test)).await, Either::Right(_)));
    }
}

#[test]
fn verification_reports_damage_until_it_is_repaired() {
    run(1, async |world: World| {
        let one = compactor(&world, true, &Members::default());
        let entries = one.fill_day(1, 8).await;
        let fact = one.first_fact(one.fill_day(2, 1).await[0].partition).await;
        let mut separate = entries.iter().filter(|entry| entry.embedded.is_none());
        let missing = separate.next().unwrap();
        let embedded =
            SegmentPlace::of(&tenant(), entries.iter().find(|entry| entry.embedded.is_some()).unwrap());
        let test = async {
            world.env.sleep(HOUR).await;
            assert_eq!(one.metric(DAMAGED), 0);
            assert!(one.metric("larch_compactor_last_complete_verification_timestamp_seconds") > 0);
            one.context.store.delete(&SegmentPlace::of(&tenant(), missing).key).await.unwrap();
            one.flip(&embedded.key, embedded.offset + 20).await;
            one.flip(&fact, 20).await;
            world.env.sleep(12 * HOUR).await;
            assert_eq!(one.metric(DAMAGED), 3);
            world.store.refuse(1000);
            world.env.sleep(HOUR).await;
            assert_eq!(one.metric(DAMAGED), 3, "an outage repairs nothing");
            world.store.refuse(0);
            one.flip(&embedded.key, embedded.offset + 20).await;
            one.flip(&fact, 20).await;
            let dropped = std::slice::from_ref(missing);
            crate::compact::run::remove(&one.context, &tenant(), missing.partition, dropped).await.unwrap();
            world.env.sleep(HOUR / 4).await;
            assert_eq!(one.metric(DAMAGED), 0);
        };
        one.verify_during(2 << 20, test).await;
    });
}

#[test]
fn verification_reports_objects_that_the_disk_cannot_read() {
    run(1, async |world: World| {
        let one = compactor(&world, true, &Members::default());
        let entries = one.fill_day(1, 8).await;
        let segment =
            SegmentPlace::of(&tenant(), entries.iter().find(|entry| entry.embedded.is_none()).unwrap());
        let fact = one.first_fact(one.fill_day(2, 1).await[0].partition).await;
        world.store.set_unreadable(&[segment.key.as_str(), fact.as_str()]);
        let test = async {
            world.env.sleep(HOUR).await;
            assert_eq!(one.metric(DAMAGED), 2);
            world.store.set_unreadable(&[]);
            world.env.sleep(HOUR / 4).await;
            assert_eq!(one.metric(DAMAGED), 0);
        };
        one.verify_during(2 << 20, test).await;
    });
}

/// A request counts as 256 KiB. The listings and 20 facts therefore take 26 minutes, and each segment one more.
#[test]
fn verification_keeps_its_rate() {
    run(1, async |world: World| {
        let one = compactor(&world, true, &Members::default());
        let all: u64 = one.fill_day(1, 20).await.iter().map(|entry| entry.object_bytes).sum();
        let test = async {
            world.env.sleep(HOUR * 2 / 3).await;
            assert!(
                (all / 4..all * 3 / 4).contains(&one.metric(VERIFIED)),
                "{} of {all}",
                one.metric(VERIFIED)
            );
            world.env.sleep(11 * HOUR).await;
            assert_eq!(one.metric(VERIFIED), all, "one pass in twelve hours");
        };
        one.verify_during((256 << 10) / 60, test).await;
    });
}

#[test]
fn a_damaged_segment_is_named_and_stops_nothing_else() {
    run(1, async |world: World| {
        let mut one = compactor(&world, false, &Members::default());
        let expired = one.fill_day(20, 2).await;
        let damaged = one.fill_day(3, 4).await;
        let intact = one.fill_day(2, 3).await;
        for entry in [&expired[0], &damaged[0]] {
            let place = SegmentPlace::of(&tenant(), entry);
            one.flip(&place.key, place.offset + 20).await;
        }
        let hidden = Arc::default();
        let merged =
            crate::compact::run::replace(&one.context, &tenant(), damaged[0].partition, &damaged, &hidden)
                .await;
        let text = merged.unwrap_err().to_string();
        let key = SegmentPlace::of(&tenant(), &damaged[0]).key;
        assert!(text.ends_with(&format!("; run `larchctl repair {key}`")), "{text}");
        one.compact().await;
        for (day, segments) in [(&expired, 0), (&damaged, 2), (&intact, 1)] {
            assert_eq!(one.live(day[0].partition).await.len(), segments, "{}", day[0].partition);
        }
    });
}

#[test]
fn objects_of_other_versions_are_named_and_kept() {
    run(1, async |world: World| {
        let writer = compactor(&world, true, &Members::default());
        let with_segment = writer.fill_day(3, 4).await;
        let with_fact = writer.fill_day(2, 4).await;
        let place = SegmentPlace::of(&tenant(), &with_segment[0]);
        // The version is 36 bytes before the end of a segment, and 8 bytes after the start of a fact.
        let end = (place.offset + place.bytes) as usize;
        let mut bytes = writer.context.store.get(&place.key, 1 << 20).await.unwrap().to_vec();
        let footer_len = u32::from_le_bytes(*bytes[end - 40..].first_chunk().unwrap()) as usize;
        raise_version(&mut bytes, end - 36, end - 40 - footer_len..end - 16);
        writer.context.store.put(&place.key, bytes.into()).await.unwrap();
        let fact = writer.first_fact(with_fact[0].partition).await;
        let mut bytes = writer.context.store.get(&fact, 1 << 20).await.unwrap().to_vec();
        // An embedded segment may follow the checksum.
        let is_checksum =
            |at: &usize| bytes[*at..].starts_with(&xxhash_rust::xxh3::xxh3_64(&bytes[..*at]).to_le_bytes());
        let checksum_at = (0..bytes.len()).find(is_checksum).unwrap();
        raise_version(&mut bytes, 8, 0..checksum_at);
        writer.context.store.put(&fact, bytes.into()).await.unwrap();

        let mut one = compactor(&world, true, &Members::default());
        let day = with_segment[0].partition;
        let policy = Arc::default();
        let merged = crate::compact::run::replace(&one.context, &tenant(), day, &with_segment, &policy).await;
        let view = one.context.catalog.view(&tenant(), with_fact[0].partition, Duration::ZERO).await;
        for text in [merged.unwrap_err().to_string(), view.map(drop).unwrap_err().to_string()] {
            let end = ": use the build of Larch that wrote it";
            assert!(text.contains(", but this program reads only version ") && text.ends_with(end), "{text}");
        }
        for _ in 0..4 {
            one.compact().await;
            one.sweep().await;
            world.env.sleep(24 * HOUR).await;
        }
        assert!(one.live(day).await.contains(&with_segment[0]));
        let mut keys = vec![place.key, fact];
        keys.extend(with_fact.iter().map(|entry| SegmentPlace::of(&tenant(), entry).key));
        for key in keys {
            one.context.store.get(&key, 1 << 20).await.unwrap();
        }
    });
}

/// Also renews the checksum, which follows the bytes that it covers.
fn raise_version(bytes: &mut [u8], at: usize, covered: std::ops::Range<usize>) {
    bytes[at] += 1;
    let checksum = xxhash_rust::xxh3::xxh3_64(&bytes[covered.clone()]);
    bytes[covered.end..][..8].copy_from_slice(&checksum.to_le_bytes());
}

/// Merging the wrong rows would remove the last trace of the right ones.
#[test]
fn an_object_with_another_segment_is_not_merged() {
    run(1, async |world: World| {
        let mut one = compactor(&world, true, &Members::default());
        let entries = one.fill_day(2, 12).await;
        let separate: Vec<&SegmentEntry> = entries.iter().filter(|entry| entry.embedded.is_none()).collect();
        let mut pairs = separate.iter().flat_map(|one| separate.iter().map(move |other| (*one, *other)));
        let is_alike = |(one, other): &(&SegmentEntry, &SegmentEntry)| {
            one.id != other.id && one.object_bytes == other.object_bytes
        };
        let (wanted, found) = pairs.find(is_alike).unwrap();
        let bytes = one.context.store.get(&SegmentPlace::of(&tenant(), found).key, 1 << 20).await.unwrap();
        one.context.store.put(&SegmentPlace::of(&tenant(), wanted).key, bytes).await.unwrap();
        one.compact().await;
        assert!(one.live(wanted.partition).await.contains(wanted));
    });
}

#[test]
fn a_damaged_catalog_does_not_keep_other_days_from_making_room() {
    run(1, async |world: World| {
        let writer = compactor(&world, true, &Members::default());
        let damaged = writer.fill_day(3, 1).await;
        let old = writer.fill_day(2, 1).await;
        writer.flip(&writer.first_fact(damaged[0].partition).await, 20).await;
        let mut one = compactor(&world, true, &Members::default());
        one.compact =
            CompactJob::new(CompactContext { max_stored_bytes: ByteSize::bytes(1), ..one.context.clone() });
        one.compact().await;
        assert_eq!(one.live(old[0].partition).await, []);
    });
}
