//! Writes the log to a simulated disk and store, tampers with it, and verifies it.

use arc_swap::ArcSwap;
use larch_runtime::{Env, Random};
use larch_store::{
    Backing, CopyDirection, CopyTotals, Folder, Key, Store, StoreOptions, copy_audit_log, list,
};
use larch_testkit::sim::{SimStore, World, run};
use larch_types::{ByteSize, Span};

use super::directory::Slot;
use super::*;
use crate::file::{AccessFile, first_file};

struct Process {
    env: Env,
    journal: Arc<Journal>,
    uploader: Arc<Uploader>,
    scope: Scope,
}

/// The objects below `.access/audit`, by name, as lines.
type Objects = Vec<(String, Vec<String>)>;

fn access_file(seed: u64) -> AccessFile {
    AccessFile::parse("access.yaml", &first_file(&Random::from_seed(seed)).text).unwrap()
}

fn client(env: &Env, store: &SimStore) -> Store {
    Store::new(
        Backing::other(Arc::new(store.clone())),
        StoreOptions::default(),
        env.clone(),
        &Registry::default(),
    )
}

impl Process {
    fn start(world: &World) -> Self {
        Self::start_with(world, &Arc::new(ArcSwap::from_pointee(access_file(1))))
    }

    /// Uploads only when told.
    fn start_with(world: &World, file: &CurrentFile) -> Self {
        let env = &world.env;
        let scope = Scope::default();
        let spool = Spool::new(env, file, "larch-0", Slot::lock(Arc::new(world.wal_dir.clone())).unwrap());
        let journal = Arc::new(Journal::new(env, &Registry::default(), spool, ByteSize::mib(1), None));
        let uploader = Arc::new(Uploader::new(env, client(env, &world.store), file, &journal, Vec::new()));
        spawn(&scope, "write", Arc::clone(&journal).run());
        Self { env: env.clone(), journal, uploader, scope }
    }

    fn record(&self) -> Record {
        Record { note: Some("by ada".to_owned()), ..Record::of_event("request", self.env.clock.now()) }
    }

    async fn write(&self, rank: Rank) -> Result<(), String> {
        self.journal.add_synced(&self.record(), rank).await
    }

    /// Uploads a file of three records.
    async fn upload_file(&self) {
        for _ in 0..3 {
            self.write(Rank::Change).await.unwrap();
        }
        self.uploader.upload_all().await.unwrap();
    }

    async fn crash(self, world: &World) {
        self.scope.close(Duration::from_secs(1)).await.unwrap();
        drop(self);
        world.wal_dir.power_cut();
    }

    async fn verify(&self) -> AuditReport {
        verify(&self.uploader.store).await
    }
}

async fn verify(store: &Store) -> AuditReport {
    Box::pin(AuditVerifier::with_secrets(&access_file(1).secrets).verify(store)).await.unwrap()
}

async fn objects(store: &Store) -> Objects {
    let mut objects = Vec::new();
    for object in list(store, &Folder::access(&["audit"])).await.unwrap() {
        let bytes = store.get(&key(&object.name), 1 << 20).await.unwrap();
        objects.push((object.name, String::from_utf8_lossy(&bytes).lines().map(str::to_owned).collect()));
    }
    objects
}

fn key(name: &str) -> Key {
    Key::access(&["audit"].into_iter().chain(name.split('/')).collect::<Vec<_>>())
}

/// Each finding as `problem file:line`, where the file is the number of its first record.
fn places(report: &AuditReport) -> String {
    let place = |finding: &AuditFinding| {
        let file =
            finding.object.rsplit_once('-').map_or("checkpoint", |(_, first)| first.trim_start_matches('0'));
        format!("{} {file}:{}", finding.problem, finding.line.unwrap_or(0))
    };
    report.findings.iter().map(place).collect::<Vec<_>>().join(", ")
}

#[test]
fn each_kind_of_tampering_is_found_at_its_place() {
    type Tamper = fn(&mut Objects);
    // Three files of three records, then the checkpoint.
    let cases: [(&str, Tamper); 15] = [
        ("", |_| {}),
        ("changed 4:2", |log| log[1].1[1] = log[1].1[1].replace("ada", "bob")),
        ("changed 7:3", |log| log[2].1[2] = log[2].1[2].replace("ada", "bob")),
        ("changed 4:2", |log| log[1].1.insert(1, r#"{"event":"request"}"#.to_owned())),
        ("inserted 4:3", |log| {
            let copy = log[0].1[1].clone();
            log[1].1.insert(2, copy);
        }),
        ("reordered 4:3", |log| log[1].1.swap(1, 2)),
        ("missing 4:2", |log| drop(log[1].1.remove(1))),
        ("missing 1:1", |log| drop(log[0].1.remove(0))),
        ("missing 7:1", |log| drop(log[1].1.pop())),
        ("missing 4:0", |log| drop(log.remove(1))),
        ("missing 1:0", |log| drop(log.remove(0))),
        ("cut 7:0", |log| drop(log[2].1.pop())),
        ("cut 7:0", |log| drop(log.drain(..3))),
        ("missing checkpoint:0", |log| log.truncate(2)),
        ("changed checkpoint:0", |log| {
            log[2].1.pop();
            log[3].1[0] = log[3].1[0].replace(r#""last":9"#, r#""last":8"#);
        }),
    ];
    for (index, (found, tamper)) in cases.into_iter().enumerate() {
        run(1, async |world| {
            let process = Process::start(&world);
            for _ in 0..3 {
                process.upload_file().await;
            }
            let mut log = objects(&process.uploader.store).await;
            let forged = client(&world.env, &SimStore::new(world.env.clone()));
            tamper(&mut log);
            for (name, lines) in log {
                forged.put(&key(&name), lines.join("\n").into()).await.unwrap();
            }
            assert_eq!(places(&verify(&forged).await), found, "case {index}");
        });
    }
}

#[test]
fn synced_records_survive_a_crash_at_any_step_of_the_upload() {
    for calls in 0..20 {
        run(calls, async |world| {
            let first = Process::start(&world);
            first.write(Rank::Change).await.unwrap();
            world.fuse.blow_after(calls);
            drop(first.uploader.upload_all().await);
            world.fuse.reset();
            first.write(Rank::Change).await.unwrap();
            // This one is not synced, so the crash may tear it.
            first.write(Rank::Read).await.unwrap();
            assert_eq!(places(&first.verify().await), "", "after {calls} calls");
            first.crash(&world).await;

            let second = Process::start(&world);
            second.journal.add_last().await.unwrap();
            second.uploader.upload_all().await.unwrap();
            let report = second.verify().await;
            // A failed sync begins a further chain.
            assert_eq!((places(&report).as_str(), report.chains - report.open_chains.len() as u64), ("", 1));
            assert!(report.records >= 3, "after {calls} calls");
        });
    }
}

#[test]
fn a_failed_sync_refuses_the_change_and_does_not_look_like_tampering() {
    run(1, async |world| {
        let process = Process::start(&world);
        process.write(Rank::Change).await.unwrap();
        world.wal_dir.fail_syncs(1);
        assert!(process.write(Rank::Change).await.unwrap_err().contains("access.audit.directory"));
        process.upload_file().await;
        let report = process.verify().await;
        assert_eq!((places(&report).as_str(), report.chains, report.dropped), ("", 2, 1));
    });
}

#[test]
fn a_file_that_is_deleted_from_the_disk_is_missing() {
    run(1, async |world| {
        let process = Process::start(&world);
        process.write(Rank::Change).await.unwrap();
        world.wal_dir.delete_all();
        process.upload_file().await;
        assert_eq!(places(&process.verify().await), "missing 1:0");
    });
}

#[test]
fn a_full_disk_drops_reads_first_and_the_chain_counts_them() {
    run(1, async |world| {
        let process = Process::start(&world);
        let mut written = 0;
        for rank in [Rank::Read, Rank::Change] {
            let before = written;
            while process.write(rank).await.is_ok() {
                written += 1;
            }
            assert!(written > before + 100, "{rank:?}");
        }
        process.write(Rank::Admin).await.unwrap();
        process.journal.add(&process.record(), Rank::Read);
        process.write(Rank::Admin).await.unwrap();
        process.uploader.upload_all().await.unwrap();
        process.upload_file().await;
        let report = process.verify().await;
        assert_eq!((places(&report).as_str(), report.dropped), ("", 3));
    });
}

#[test]
fn a_chain_continues_with_a_new_secret() {
    run(1, async |world| {
        let file = Arc::new(ArcSwap::from_pointee(access_file(2)));
        let process = Process::start_with(&world, &file);
        process.upload_file().await;
        file.store(Arc::new(access_file(1)));
        process.upload_file().await;
        assert_eq!(places(&process.verify().await), "changed 1:1");

        let mut both = access_file(1).secrets;
        both.previous.push(access_file(2).secrets.current);
        let report =
            Box::pin(AuditVerifier::with_secrets(&both).verify(&process.uploader.store)).await.unwrap();
        assert_eq!((places(&report).as_str(), report.records), ("", 6));
    });
}

#[test]
fn retention_is_no_tampering_and_hides_none() {
    run(1, async |world| {
        let ended = Process::start(&world);
        ended.upload_file().await;
        ended.crash(&world).await;
        let process = Process::start(&world);
        let store = &process.uploader.store;
        let backup = client(&world.env, &SimStore::new(world.env.clone()));
        let journal = Arc::clone(&process.journal);
        let uploader = Arc::clone(&process.uploader);
        spawn(
            &process.scope,
            "sweep",
            retention::run(world.env.clone(), journal, uploader, Span::from_days(2)),
        );
        let mut totals = CopyTotals::default();
        for day in 0..5 {
            process.upload_file().await;
            if day == 0 {
                copy_audit_log((store, &backup), CopyDirection::Archive, &mut totals).await.unwrap();
            }
            world.env.sleep(Duration::from_hours(24)).await;
        }
        process.upload_file().await;
        let report = process.verify().await;
        let log = objects(store).await;
        assert_eq!((places(&report).as_str(), report.chains), ("", 1));
        assert_eq!(log.iter().filter(|(name, _)| name.starts_with("checkpoints")).count(), 1);
        assert!(log[0].0 >= report.kept_from.unwrap());

        // An old backup brings back deleted days, and leaves the newer checkpoint.
        copy_audit_log((&backup, store), CopyDirection::Restore, &mut totals).await.unwrap();
        assert_eq!(places(&process.verify().await), "");
        for (name, _) in [&log[0], &log[log.len() - 2]] {
            store.delete(&key(name)).await.unwrap();
        }
        let problems: Vec<&str> =
            process.verify().await.findings.iter().map(|finding| finding.problem).collect();
        assert_eq!(problems, ["missing", "cut"]);
    });
}
