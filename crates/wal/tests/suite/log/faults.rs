//! Failing, full, read-only and deleted disks.

use std::time::Duration;

use larch_testkit::sim::{SimDir, World, run};
use larch_types::ErrorKind;
use larch_wal::{AppendError, Dir, FileName, FullReason, LogSettings, Position, Step, SyncMode};

use super::support::{Records, TestLog, files, read, small_files, start};

/// Committed records, in order.
#[derive(Default)]
struct ExpectedRecords(Records);

impl ExpectedRecords {
    async fn append(&mut self, log: &mut TestLog, record: &[u8]) {
        self.0.push((log.append(record).await.unwrap().0, record.to_vec()));
    }

    /// The log contains exactly these records and no damage.
    fn check(&self, dir: &SimDir) {
        let (found, replayed) = read(dir);
        assert_eq!(found, self.0);
        assert_eq!((replayed.corruptions, replayed.torn_bytes), (0, 0));
    }
}

async fn a_minute(world: &World) {
    world.env.sleep(Duration::from_secs(60)).await;
}

fn anything() -> LogSettings {
    LogSettings { full_threshold: 0.0, ..LogSettings::default() }
}

#[test]
fn a_failed_sync_ends_the_file_and_rejects_the_batch() {
    run(1, async |world| {
        let mut log = start(world.wal_dir.clone(), anything(), &world.env);
        let mut expected = ExpectedRecords::default();
        expected.append(&mut log, b"a").await;
        world.wal_dir.fail_syncs(1);
        for record in [b"b", b"c"] {
            log.enqueue(record).unwrap();
        }
        for (_, outcome) in log.committed.next().await.unwrap() {
            let error = outcome.unwrap_err();
            assert!(matches!(error, AppendError::Failed { step: Step::Sync, .. }));
            assert_eq!(
                (error.kind(), error.to_string()),
                (ErrorKind::Unavailable, "sync the write-ahead log".into())
            );
        }
        expected.append(&mut log, b"d").await;
        assert_eq!(expected.0[1].0, 4, "numbers of refused records are not used again");
        assert_eq!(log.log.files().len(), 2);
        log.close().await;
        expected.check(&world.wal_dir);
        world.wal_dir.power_cut();
        expected.check(&world.wal_dir);
    });
}

#[test]
fn rejected_records_are_excluded_before_the_next_write() {
    run(1, async |world| {
        let mut log = start(world.wal_dir.clone(), anything(), &world.env);
        let mut expected = ExpectedRecords::default();
        expected.append(&mut log, b"a").await;
        // Fails the sync of the record, and that of the next file, whose header would record the valid end.
        world.wal_dir.fail_syncs(2);
        log.append(b"b").await.unwrap_err();
        a_minute(&world).await;
        log.close().await;
        expected.check(&world.wal_dir);
    });
}

#[test]
fn every_step_may_fail_any_number_of_times() {
    for failures in 0..12 {
        run(1, async |world| {
            let settings = LogSettings { file_bytes: 150, ..anything() };
            let mut log = start(world.wal_dir.clone(), settings, &world.env);
            let mut expected = ExpectedRecords::default();
            let mut refused = 0;
            world.wal_dir.fail_syncs(failures);
            for record in 0..40_u8 {
                match log.append(&[record; 50]).await {
                    Ok(position) => expected.0.push((position.0, vec![record; 50])),
                    Err(_) => refused += 1,
                }
            }
            assert!(expected.0.len() > 20 && (refused > 0) == (failures > 0));
            log.close().await;
            expected.check(&world.wal_dir);
        });
    }
}

#[test]
fn a_full_disk_loses_nothing_and_recovers() {
    for room in 0..150 {
        run(1, async |world| {
            let dir = world.wal_dir.clone();
            let mut log = start(dir.clone(), anything(), &world.env);
            let mut expected = ExpectedRecords::default();
            expected.append(&mut log, b"a").await;
            let used: u64 = files(&dir).iter().map(|(_, bytes)| bytes.len() as u64).sum();
            dir.set_capacity(used + room);
            for _ in 0..3 {
                let error = log.append(&[0; 200]).await.unwrap_err();
                assert_eq!(error.kind(), ErrorKind::TooMany);
            }
            assert!(log.metric("loki_ingester_wal_disk_full_failures_total") >= 3.0);
            expected.check_as_is(&dir);
            dir.set_capacity(1 << 20);
            expected.append(&mut log, b"b").await;
            log.close().await;
            expected.check(&dir);
        });
    }
}

impl ExpectedRecords {
    /// The same, while the log is running.
    fn check_as_is(&self, dir: &SimDir) {
        let copy = super::support::directory(&files(dir));
        let (found, _) = read(&copy);
        assert_eq!(found, self.0);
    }
}

#[test]
fn a_read_only_disk() {
    run(1, async |world| {
        let dir = world.wal_dir.clone();
        let mut log = start(dir.clone(), anything(), &world.env);
        let mut expected = ExpectedRecords::default();
        expected.append(&mut log, b"a").await;
        dir.set_read_only(true);
        for step in [Step::Write, Step::Begin] {
            let error = log.append(b"b").await.unwrap_err();
            assert!(matches!(error, AppendError::Failed { step: failed, .. } if failed == step));
            assert_eq!(error.kind(), ErrorKind::Unavailable);
        }
        a_minute(&world).await;
        dir.set_read_only(false);
        expected.append(&mut log, b"c").await;
        log.close().await;
        expected.check(&dir);
    });
}

#[test]
fn a_deleted_log_rejects_rows() {
    run(1, async |world| {
        let mut log = start(world.wal_dir.clone(), small_files(), &world.env);
        let last = log.append(b"a").await.unwrap();
        world.wal_dir.delete_all();
        let error = log.append(b"b").await.unwrap_err();
        assert_eq!(error.kind(), ErrorKind::Unavailable);
        assert!(error.to_string().contains("was deleted or moved while the process is running"), "{error}");
        assert!(matches!(log.append(b"c").await, Err(AppendError::Deleted)));
        assert_eq!(log.metric("larch_wal_deleted"), 1.0);
        // Needed to flush the rows that are in memory.
        for _ in 0..10 {
            assert!(log.append_reserved(&[0; 500]).await.unwrap() > last);
        }
        a_minute(&world).await;
        let names = world.wal_dir.list().unwrap();
        let is_log = |name: &FileName| name.as_str().ends_with(".wal");
        assert!(!names.iter().any(is_log), "a new log would hide that the old one is gone: {names:?}");
        log.close().await;
    });
}

#[test]
fn an_idle_log_notices_that_its_files_are_deleted() {
    run(1, async |world| {
        let mut log = start(world.wal_dir.clone(), small_files(), &world.env);
        log.append(b"a").await.unwrap();
        a_minute(&world).await;
        assert!(!log.log.is_deleted());
        world.wal_dir.delete_all();
        world.env.sleep(Duration::from_secs(6)).await;
        assert!(log.log.is_deleted());
        log.close().await;
    });
}

/// The first record after a start creates a file. It would be durable, but the files before it are gone.
#[test]
fn a_log_that_is_deleted_after_replay_rejects_rows() {
    run(1, async |world| {
        let mut log = start(world.wal_dir.clone(), small_files(), &world.env);
        log.append(b"a").await.unwrap();
        log.close().await;
        let mut log = start(world.wal_dir.clone(), small_files(), &world.env);
        world.wal_dir.delete_all();
        assert!(matches!(log.append(b"b").await, Err(AppendError::Deleted)));
        log.close().await;
    });
}

#[test]
fn only_reserved_records_are_accepted_above_the_threshold() {
    run(1, async |world| {
        let dir = world.wal_dir.clone();
        let mut log = start(dir.clone(), LogSettings::default(), &world.env);
        log.append(&[0; 4000]).await.unwrap();
        a_minute(&world).await;
        dir.set_capacity(4500);
        a_minute(&world).await;
        assert_eq!(log.log.full(), None, "nothing was written since");
        log.append(b"accepted until the free space is read").await.unwrap();
        world.env.sleep(Duration::from_secs(1)).await;
        let error = log.append(b"x").await.unwrap_err();
        assert_eq!(error.kind(), ErrorKind::TooMany);
        assert_eq!(
            error.to_string(),
            "the disk of the write-ahead log is 93 % full, and the limit is 85 %: retry after space is freed"
        );
        assert_eq!(log.log.full(), Some(FullReason::Disk { used_percent: 93, limit_percent: 85 }));
        assert!(log.metric("loki_ingester_wal_disk_usage_percent") > 0.93);
        log.append_reserved(b"flush").await.unwrap();
        dir.set_capacity(9000);
        world.env.sleep(Duration::from_millis(1100)).await;
        log.append(b"x").await.unwrap();
    });
}

#[test]
fn a_full_disk_is_detected_before_the_first_record() {
    run(1, async |world| {
        let dir = world.wal_dir.clone();
        let mut log = start(dir.clone(), LogSettings::default(), &world.env);
        log.append(&[0; 1000]).await.unwrap();
        log.close().await;
        dir.set_capacity(1200);
        let mut log = start(dir, LogSettings::default(), &world.env);
        a_minute(&world).await;
        assert!(matches!(log.append(b"x").await, Err(AppendError::Full(_))));
    });
}

#[test]
fn a_budget_is_kept_and_given_back() {
    run(1, async |world| {
        let settings = LogSettings { budget_bytes: 10_000, ..LogSettings::default() };
        let mut log = start(world.wal_dir.clone(), settings, &world.env);
        for _ in 0..5 {
            let mut last = Position::START;
            let error = loop {
                match log.append(&[0; 300]).await {
                    Ok(position) => last = position,
                    Err(error) => break error,
                }
            };
            assert!(
                matches!(error, AppendError::Full(FullReason::Budget { used: 8000..=8500, limit: 8500 })),
                "{error}"
            );
            assert_eq!(error.kind(), ErrorKind::TooMany);
            let flush = log.append_reserved(&[1; 100]).await.unwrap();
            log.log.release(last);
            a_minute(&world).await;
            assert!(log.log.used_bytes() < 2000, "{:?}", log.log.files());
            log.log.release(flush);
        }
        loop {
            match log.append_reserved(&[0; 300]).await {
                Ok(_) => {}
                Err(AppendError::Full(FullReason::Budget { limit: 10_000, .. })) => break,
                Err(other) => panic!("{other}"),
            }
        }
    });
}

#[test]
fn one_large_file_gives_its_room_back_too() {
    run(1, async |world| {
        // One record takes most of the budget, in the only file.
        let settings = LogSettings { budget_bytes: 10_000, ..LogSettings::default() };
        let mut log = start(world.wal_dir.clone(), settings, &world.env);
        for _ in 0..3 {
            let position = log.append(&[0; 6000]).await.unwrap();
            assert!(log.append(&[0; 6000]).await.is_err());
            log.log.release(position.next());
            a_minute(&world).await;
            assert_eq!(log.log.used_bytes(), 48, "{:?}", log.log.files());
        }
    });
}

/// Modes that acknowledge records before they are synced.
const UNSYNCED: [SyncMode; 2] = [SyncMode::Never, SyncMode::Interval(Duration::from_secs(3600))];

fn unsynced(sync: SyncMode) -> LogSettings {
    LogSettings { sync, full_threshold: 0.0, ..small_files() }
}

/// Other copies of the data are deleted because of reserved records.
#[test]
fn reserved_records_are_synced_in_all_modes() {
    for (seed, sync) in (0..20).flat_map(|seed| UNSYNCED.map(|sync| (seed, sync))) {
        run(seed, async |world| {
            let mut log = start(world.wal_dir.clone(), unsynced(sync), &world.env);
            let mut expected = ExpectedRecords::default();
            expected.append(&mut log, b"a push").await;
            expected.0.push((log.append_reserved(b"flush").await.unwrap().0, b"flush".to_vec()));
            log.append(b"may be lost").await.unwrap();
            world.wal_dir.power_cut();
            let (mut found, _) = read(&world.wal_dir);
            found.truncate(2);
            assert_eq!(found, expected.0);
        });
    }
}

/// Applies if the file is full, and also if the disk is full.
#[test]
fn a_closed_file_is_synced_in_all_modes() {
    for (seed, sync) in (0..20).flat_map(|seed| UNSYNCED.map(|sync| (seed, sync))) {
        run(seed, async |world| {
            let dir = world.wal_dir.clone();
            let mut log = start(dir.clone(), unsynced(sync), &world.env);
            let mut expected = ExpectedRecords::default();
            for _ in 0..3 {
                expected.append(&mut log, &[1; 700]).await;
            }
            let space = dir.space().unwrap();
            dir.set_capacity(space.total - space.available + 10);
            log.append(&[2; 100]).await.unwrap_err();
            dir.power_cut();
            assert_eq!(read(&dir).0, expected.0);
        });
    }
}

/// Syncs do not wait for a slow owner.
#[test]
fn maintenance_runs_while_outcomes_wait() {
    for seed in 0..20 {
        run(seed, async |world| {
            let settings = LogSettings { sync: SyncMode::Interval(Duration::from_secs(1)), ..anything() };
            let mut log = start(world.wal_dir.clone(), settings, &world.env);
            for record in 0..5 {
                log.enqueue(&[record; 50]).unwrap();
                world.env.sleep(Duration::from_millis(1)).await;
            }
            let written = files(&world.wal_dir);
            world.env.sleep(Duration::from_secs(2)).await;
            world.wal_dir.power_cut();
            assert_eq!(files(&world.wal_dir), written);
        });
    }
}

/// A newer record makes the old ones unnecessary. It must be durable before they are deleted.
#[test]
fn the_newest_file_is_synced_before_old_ones_are_removed() {
    for sync in [SyncMode::Interval(Duration::from_secs(3600)), SyncMode::Never] {
        run(1, async |world| {
            let settings = LogSettings { sync, ..small_files() };
            let mut log = start(world.wal_dir.clone(), settings, &world.env);
            log.append(&[0; 700]).await.unwrap();
            let copy = log.append(&[0; 700]).await.unwrap();
            log.log.release(copy);
            world.env.sleep(Duration::from_secs(1)).await;
            assert_eq!(log.log.files().len(), 1, "the first has gone");
            world.wal_dir.power_cut();
            let (found, _) = read(&world.wal_dir);
            assert_eq!(found.iter().map(|(position, _)| *position).collect::<Vec<_>>(), [copy.0], "{sync:?}");
        });
    }
}

#[test]
fn a_rotated_file_is_removed_with_its_records() {
    run(1, async |world| {
        let mut log = start(world.wal_dir.clone(), LogSettings::default(), &world.env);
        log.log.rotate();
        a_minute(&world).await;
        assert_eq!(log.log.files().len(), 1, "there is nothing in it");
        let last = log.append(&[0; 5000]).await.unwrap();
        log.log.rotate();
        log.log.release(last.next());
        a_minute(&world).await;
        assert_eq!(log.log.used_bytes(), 48);
        assert_eq!(log.append(b"x").await.unwrap(), last.next());
        log.close().await;
        // The newest file can be one of an earlier process.
        let log = start(world.wal_dir.clone(), LogSettings::default(), &world.env);
        log.log.rotate();
        a_minute(&world).await;
        assert_eq!(log.log.files().len(), 2);
        log.close().await;
    });
}

#[test]
fn released_files_are_removed_except_the_newest() {
    run(1, async |world| {
        let dir = world.wal_dir.clone();
        let mut log = start(dir.clone(), small_files(), &world.env);
        let mut positions = Vec::new();
        for _ in 0..10 {
            positions.push(log.append(&[0; 700]).await.unwrap());
        }
        let count = || dir.list().unwrap().iter().filter(|name| name.as_str().ends_with(".wal")).count();
        log.log.release(positions[4]);
        a_minute(&world).await;
        assert_eq!(count(), 6, "the one with position 5 is needed");
        world.wal_dir.fail_syncs(1);
        log.log.release(positions[9].next());
        a_minute(&world).await;
        assert_eq!(count(), 1, "removal is tried again, and the newest file stays");
        assert_eq!(log.append(b"x").await.unwrap(), positions[9].next());
        log.close().await;
        assert_eq!(read(&dir).1.corruptions, 0);
    });
}
