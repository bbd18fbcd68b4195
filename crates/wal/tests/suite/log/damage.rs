//! Damage at every byte of a small log, and random damage. Replay must not panic, must return no record that was not
//! written, and must return all intact records under their numbers.

use std::sync::Arc;

use larch_runtime::{Env, Random};
use larch_telemetry::{Format, Registry};
use larch_testkit::fuzz::mutation_count;
use larch_testkit::sim::run;
use larch_wal::{LogMetrics, LogSettings, Recovery, ReplayStats, fuzz_replay};

use super::support::{Records, directory, files, read, replay, small_files, start};

type Files = Vec<(String, Vec<u8>)>;

const HEADER: usize = 48;
const FRAME: usize = 40;

/// Three log files, the synced end and the node. One of the records is a copy of a log file.
fn small_log() -> (Files, Records) {
    let (written, _) = run(7, async |world| {
        let settings = LogSettings { file_bytes: 400, ..small_files() };
        let mut log = start(world.wal_dir.clone(), settings, &world.env);
        let mut written = Records::new();
        let mut poser = files(&world.wal_dir)[0].1.clone();
        for number in 0..9_u8 {
            let record = match number {
                4 => std::mem::take(&mut poser),
                number => vec![number; usize::from(number) * 7],
            };
            written.push((log.append(&record).await.unwrap().0, record));
            if number == 3 {
                poser = files(&world.wal_dir)[0].1.clone();
            }
        }
        log.close().await;
        let mut files = files(&world.wal_dir);
        files.swap(3, 4);
        (files, written)
    });
    let names: Vec<&str> = written.0.iter().map(|(name, _)| &name[name.len() - 4..]).collect();
    assert_eq!(names, [".wal", ".wal", ".wal", "nced", "node"]);
    written
}

const LAST_LOG_FILE: usize = 2;

/// Without a synced end, a truncated log looks like one that a crash has torn.
fn without_synced_end(files: &Files) -> Files {
    files.iter().filter(|(name, _)| name != "synced").cloned().collect()
}

/// File index and byte range of each record.
fn frames(files: &Files, records: &Records) -> Vec<(usize, std::ops::Range<usize>)> {
    let mut frames = Vec::new();
    let mut file = 0;
    let mut at = HEADER;
    for (_, record) in records {
        if at == files[file].1.len() {
            file += 1;
            at = HEADER;
        }
        let end = at + FRAME + record.len();
        assert!(end <= files[file].1.len());
        frames.push((file, at..end));
        at = end;
    }
    frames
}

#[test]
fn a_flip_of_every_byte() {
    let (whole, records) = small_log();
    let frames = frames(&whole, &records);
    let mut mask = 1_u8;
    for file in 0..=LAST_LOG_FILE {
        for at in 0..whole[file].1.len() {
            let mut flipped = whole.clone();
            flipped[file].1[at] ^= mask;
            mask = mask.rotate_left(1);
            let hit = frames.iter().position(|(of, bytes)| *of == file && bytes.contains(&at));
            let mut expected = records.clone();
            let mut damaged = HEADER;
            if let Some(hit) = hit {
                expected.remove(hit);
                damaged = frames[hit].1.len();
            }
            let is_last = hit == Some(records.len() - 1);
            for (flipped, torn) in [(without_synced_end(&flipped), is_last), (flipped, false)] {
                let (found, replayed) = read(&directory(&flipped));
                assert_eq!(found, expected, "byte {at} of file {file}");
                let bytes = [replayed.corrupt_bytes, replayed.torn_bytes].map(|bytes| bytes as usize);
                let counts = (replayed.corruptions, bytes);
                assert_eq!(counts, if torn { (0, [0, damaged]) } else { (1, [damaged, 0]) });
            }
        }
    }
}

#[test]
fn a_truncation_at_every_byte() {
    let (whole, records) = small_log();
    let frames = frames(&whole, &records);
    for file in 0..=LAST_LOG_FILE {
        for at in 0..whole[file].1.len() {
            let mut truncated = whole.clone();
            truncated[file].1.truncate(at);
            let mut expected = records.clone();
            let mut index = 0;
            expected.retain(|_| {
                let (of, bytes) = &frames[index];
                index += 1;
                *of != file || bytes.end <= at
            });
            let ends = at <= HEADER || frames.iter().any(|(of, bytes)| *of == file && bytes.end == at);
            for (truncated, is_known) in
                [(without_synced_end(&truncated), file < LAST_LOG_FILE), (truncated, true)]
            {
                let (found, replayed) = read(&directory(&truncated));
                assert_eq!(found, expected, "file {file} truncated to {at} bytes");
                let is_torn = replayed.torn_bytes > 0;
                match is_known {
                    false => assert_eq!((replayed.corruptions, is_torn), (0, !ends)),
                    // The rest of the header counts separately.
                    true if at < HEADER => assert!(replayed.corruptions > 0 && !is_torn),
                    true => {
                        assert_eq!(
                            (replayed.corruptions, is_torn),
                            (1, false),
                            "file {file} truncated to {at}"
                        )
                    }
                }
            }
        }
    }
}

#[test]
fn a_missing_file_is_damage() {
    let (whole, records) = small_log();
    let frames = frames(&whole, &records);
    for file in 0..=LAST_LOG_FILE {
        let mut rest = whole.clone();
        rest.remove(file);
        let mut expected = records.clone();
        let mut index = 0;
        expected.retain(|_| {
            index += 1;
            frames[index - 1].0 != file
        });
        let (found, replayed) = read(&directory(&rest));
        assert_eq!(found, expected);
        // The first file may have been released.
        assert_eq!(replayed.corruptions, u64::from(file > 0), "without file {file}");
    }
}

#[test]
fn files_under_each_others_names_give_nothing() {
    let (mut whole, records) = small_log();
    let first = std::mem::take(&mut whole[0].1);
    whole[0].1 = std::mem::replace(&mut whole[1].1, first);
    let (found, replayed) = read(&directory(&whole));
    assert!(found.len() < records.len() && found.iter().all(|record| records.contains(record)));
    assert!(replayed.corruptions >= 2);
}

#[test]
fn a_torn_end_is_no_damage_once_the_log_has_gone_on() {
    let (mut whole, records) = small_log();
    let length = whole[LAST_LOG_FILE].1.len();
    whole[LAST_LOG_FILE].1.truncate(length - 3);
    let dir = directory(&whole);
    run(1, async move |world| {
        let mut log = start(dir.clone(), small_files(), &world.env);
        log.append(b"more").await.unwrap();
        log.close().await;
        let (found, replayed) = read(&dir);
        assert_eq!(found[..records.len() - 1], records[..records.len() - 1]);
        assert_eq!(found.last().unwrap().1, b"more");
        assert_eq!((replayed.corruptions, replayed.torn_bytes), (0, 0));
    });
}

#[test]
fn damage_is_counted_once_however_often_the_log_is_read() {
    let (mut whole, _) = small_log();
    whole[0].1[HEADER + 5] ^= 1;
    let length = whole[LAST_LOG_FILE].1.len();
    whole[LAST_LOG_FILE].1.truncate(length / 2);
    let env = Env::system();
    let registry = Registry::default();
    let metrics = LogMetrics::new(&registry, &env);
    let mut recovery =
        Recovery::open(Arc::new(directory(&whole)), LogSettings::default(), &env, &metrics).unwrap();
    for _ in 0..3 {
        assert_eq!(replay(&mut recovery).1.corruptions, 2);
    }
    let text = registry.encode(Format::Prometheus);
    for kind in ["record", "missing"] {
        let line = format!("loki_ingester_wal_corruptions_total{{type=\"{kind}\"}} 1\n");
        assert!(text.contains(&line), "{text}");
    }
}

/// Numbers of the missing file must not be reused, because other records may refer to them.
#[test]
fn numbers_go_on_behind_a_newest_file_that_is_missing() {
    let (mut whole, _) = small_log();
    let first: u64 = whole[LAST_LOG_FILE].0.strip_suffix(".wal").unwrap().parse().unwrap();
    whole.remove(LAST_LOG_FILE);
    run(1, async move |world| {
        let mut log = start(directory(&whole), small_files(), &world.env);
        assert_eq!(log.append(b"x").await.unwrap().0, first + (1 << 20));
        log.close().await;
    });
}

/// Applies a random mutation.
fn mutate(data: &mut Vec<u8>, random: &Random) {
    let below = |bound: usize| random.below(bound as u64) as usize;
    let at = below(data.len() + 1);
    let end = at + below(data.len() + 1 - at);
    match below(7) {
        0 => data.insert(at, below(256) as u8),
        1 => data.truncate(at),
        2 if at < data.len() => data[at] ^= 1 << below(8),
        3 => drop(data.drain(at..end)),
        4 => data[at..end].fill(0),
        5 => {
            let copy = data[at..end].to_vec();
            let to = below(data.len() + 1);
            data.splice(to..to, copy);
        }
        _ => data.extend_from_within(at..end),
    }
    data.truncate(8192);
}

#[test]
fn mutated_files_give_only_written_records() {
    let (whole, records) = small_log();
    let random = Random::from_seed(0x6c61_7263_6821);
    let env = Env::system();
    let metrics = LogMetrics::new(&Registry::default(), &env);
    let mut returned = 0;
    for round in 0..mutation_count() {
        let mut damaged = whole.clone();
        for _ in 0..=random.below(3) {
            let file = random.below(whole.len() as u64 - 1) as usize;
            mutate(&mut damaged[file].1, &random);
            fuzz_replay(&damaged[file].1);
        }
        let dir = Arc::new(directory(&damaged));
        let mut recovery = Recovery::open(dir, LogSettings::default(), &env, &metrics).unwrap();
        let mut last = 0;
        let replayed: Result<ReplayStats, larch_wal::ReplayError<std::fmt::Error>> =
            recovery.replay(|position, record| {
                assert!(position.0 > last, "round {round}");
                last = position.0;
                let written = records.iter().any(|(number, bytes)| *number == last && bytes == record);
                assert!(written, "round {round}: record {last} was never written");
                returned += 1;
                Ok(())
            });
        assert!(replayed.unwrap().records <= records.len() as u64);
    }
    assert!(returned > mutation_count() * 4, "most records are out of the way of most damage: {returned}");
}
