//! Starts a disk with one store after another, in the simulator.

use std::collections::BTreeMap;

use larch_store::{Backing, Deletes, DocumentKind, Key, NewDelete, copy_marks};
use larch_testkit::sim::{SimStore, World, run};
use larch_types::{TenantId, Timestamp};

use super::*;

const LOCAL: &str = "/data/chunks";
const OTHER_DIRECTORY: &str = "/big/chunks";
/// The only store that the fuse of the world affects.
const BUCKET: &str = "s3://logs";
const OTHER_BUCKET: &str = "s3://other";

struct Site {
    world: World,
    stores: BTreeMap<&'static str, SimStore>,
}

struct Started {
    check: StoreCheck,
    scope: Scope,
    result: Result<(), String>,
}

fn tenant() -> TenantId {
    "t".parse().unwrap()
}

fn document(kind: DocumentKind) -> Key {
    Key::document(&tenant(), kind, &["shop", "checkout"]).unwrap()
}

impl Site {
    fn new(world: World) -> Self {
        let mut stores = BTreeMap::from([(BUCKET, world.store.clone())]);
        for location in [LOCAL, OTHER_DIRECTORY, OTHER_BUCKET] {
            stores.insert(location, SimStore::new(world.env.clone()));
        }
        Self { world, stores }
    }

    fn store(&self, location: &str) -> Store {
        let backing = Backing::other(Arc::new(self.stores[location].clone()));
        Store::new(backing, StoreOptions::default(), self.world.env.clone(), &Registry::default())
    }

    fn deletes(&self, location: &str) -> Deletes {
        Deletes::new(self.store(location), self.world.env.clone())
    }

    /// Stores a rule, the state of an alert and a delete request.
    async fn fill(&self, location: &str) {
        for kind in [DocumentKind::Rules, DocumentKind::Alerts] {
            self.store(location).put(&document(kind), location.to_owned().into()).await.unwrap();
        }
        let query = r#"{app="a"}"#.to_owned();
        let time = Timestamp::from_secs(1);
        let request = NewDelete { query, start: Timestamp::EPOCH, end: time, created: time };
        self.deletes(location)
            .create(&tenant(), self.world.env.new_delete_request_id(), request)
            .await
            .unwrap();
    }

    async fn start(&self, location: &str, abandoned: &str) -> Started {
        let locals = [LOCAL, OTHER_DIRECTORY].map(|directory| (directory, self.store(directory)));
        let open_local = move |wanted: &str| {
            Ok(locals.iter().find(|(directory, _)| *directory == wanted).map(|(_, store)| store.clone()))
        };
        let target = Target {
            env: self.world.env.clone(),
            location: location.to_owned(),
            held: self.store(location),
            store: self.store(location),
            abandoned: abandoned.to_owned(),
            config_file: Some("larch.yaml".to_owned()),
            open_local: Arc::new(open_local),
        };
        let dir: Arc<dyn Dir> = Arc::new(self.world.wal_dir.clone());
        let open_dir: OpenDir = Arc::new(move |_: &Path| Ok(Arc::clone(&dir)));
        let data_directory = "wal".to_owned();
        let default_directories = vec![LOCAL.to_owned()];
        let check = StoreCheck { target, open_dir, data_directory, default_directories };
        let scope = Scope::default();
        let result = check.start(&scope).await.map_err(|error| error.to_string());
        Started { check, scope, result }
    }

    /// Runs a process for a minute and cuts its power. The error is its refusal, or the text of `/ready`.
    async fn run(&self, location: &str, abandoned: &str) -> Result<(), String> {
        let started = self.start(location, abandoned).await;
        self.world.env.sleep(Duration::from_mins(1)).await;
        started.scope.close(Duration::from_secs(1)).await.unwrap();
        self.world.wal_dir.power_cut();
        started.result.and(started.check.unready().map_or(Ok(()), Err))
    }
}

#[test]
fn a_local_store_is_uploaded_once_whenever_the_process_dies() {
    for has_record in [true, false] {
        for calls in 0.. {
            let (was_cut, _) = run(calls, async |world| {
                let site = Site::new(world);
                if has_record {
                    site.run(LOCAL, "").await.unwrap();
                    site.fill(BUCKET).await;
                }
                site.fill(LOCAL).await;
                site.world.fuse.blow_after(calls);
                let was_ready = site.run(BUCKET, "").await.is_ok();
                let was_cut = site.world.fuse.calls() > calls;
                site.world.fuse.reset();
                if !was_ready {
                    site.run(BUCKET, "").await.unwrap();
                }
                let bucket = site.store(BUCKET);
                let rule = document(DocumentKind::Rules);
                assert_eq!(bucket.get(&rule, 100).await.unwrap(), LOCAL, "after {calls} calls");
                assert_eq!(bucket.get(&document(DocumentKind::Alerts), 100).await.unwrap(), LOCAL);
                let requests = site.deletes(BUCKET).of(&tenant(), Duration::ZERO).await.unwrap().len();
                assert_eq!(requests, 1 + usize::from(has_record));

                bucket.delete(&rule).await.unwrap();
                site.run(BUCKET, "").await.unwrap();
                site.world.wal_dir.remove(&record::NAME.parse().unwrap()).unwrap();
                site.run(BUCKET, "").await.unwrap();
                assert!(bucket.head(&rule).await.unwrap_err().is_missing(), "after {calls} calls");
                was_cut
            });
            if !was_cut {
                assert!(calls > 10);
                break;
            }
        }
    }
}

#[test]
fn a_leftover_directory_neither_changes_nor_blocks_a_store_in_use() {
    for location in [BUCKET, OTHER_DIRECTORY] {
        run(1, async |world| {
            let site = Site::new(world);
            site.fill(LOCAL).await;
            let other = Key::document(&"u".parse().unwrap(), DocumentKind::Rules, &["a", "b"]).unwrap();
            site.store(LOCAL).put(&other, "old".into()).await.unwrap();
            site.fill(location).await;
            site.run(location, "").await.unwrap();
            let store = site.store(location);
            assert_eq!(store.get(&document(DocumentKind::Rules), 100).await.unwrap(), location);
            assert!(store.head(&other).await.unwrap_err().is_missing());
        });
    }
}

#[test]
fn a_leftover_directory_that_is_abandoned_or_cannot_be_opened_blocks_no_start() {
    run(1, async |world| {
        let site = Site::new(world);
        let mut check = site.start(BUCKET, "").await.check;
        check.target.open_local = Arc::new(|_: &str| Err("read-only file system".to_owned()));
        assert!(check.previous(None).is_none());
        check.target.abandoned = LOCAL.to_owned();
        check.target.open_local =
            Arc::new(|_: &str| -> Result<Option<Store>, String> { panic!("it is opened") });
        assert!(check.previous(None).is_none());
    });
}

#[test]
fn a_disk_adds_what_it_wrote_after_the_upload_of_another() {
    run(1, async |world| {
        let site = Site::new(world);
        site.run(LOCAL, "").await.unwrap();
        // Another disk has uploaded the directory, and the rules were deleted in the bucket since.
        copy_marks(&site.store(LOCAL), &site.store(BUCKET)).await.unwrap();
        Mark::Uploaded.put(&site.store(LOCAL)).await.unwrap();
        site.fill(LOCAL).await;

        site.run(BUCKET, "").await.unwrap();
        assert_eq!(site.deletes(BUCKET).of(&tenant(), Duration::ZERO).await.unwrap().len(), 1);
        for kind in [DocumentKind::Rules, DocumentKind::Alerts] {
            assert!(site.store(BUCKET).head(&document(kind)).await.unwrap_err().is_missing());
        }
    });
}

#[test]
fn nothing_is_read_from_the_bucket_while_the_upload_waits_for_a_repair() {
    run(1, async |world| {
        let site = Site::new(world);
        site.fill(LOCAL).await;
        let local = site.store(LOCAL);
        let log = Key::document(&tenant(), DocumentKind::Deletes, &["log", "0"]).unwrap();
        let intact = local.get(&log, 1000).await.unwrap();
        local.put(&log, "damaged".into()).await.unwrap();
        let started = site.start(BUCKET, "").await;
        let refused = started.check.target.held.probe().await.unwrap_err().to_string();
        assert!(refused.contains("uploading the local store /data/chunks to s3://logs"), "{refused}");
        site.world.env.sleep(Duration::from_secs(1)).await;
        let before = site.world.env.clock.monotonic();
        started.check.target.held.probe().await.unwrap_err();
        assert!(site.world.env.clock.monotonic().since(before) < Duration::from_secs(1));
        let reason = started.check.unready().unwrap();
        assert!(reason.contains("t/deletes/log/0 is damaged: run `larchctl repair"), "{reason}");

        local.put(&log, intact).await.unwrap();
        site.world.env.sleep(Duration::from_secs(30)).await;
        assert_eq!(started.check.unready(), None);
        started.check.target.held.probe().await.unwrap();
    });
}

#[test]
fn other_changes_are_refused_until_the_data_is_moved_or_abandoned() {
    for (old, new, source) in
        [(BUCKET, OTHER_BUCKET, "OLD.yaml"), (BUCKET, LOCAL, "OLD.yaml"), (LOCAL, OTHER_DIRECTORY, LOCAL)]
    {
        for is_moved in [true, false] {
            run(1, async |world| {
                let site = Site::new(world);
                site.run(old, "").await.unwrap();
                site.fill(old).await;
                let refusal = site.start(new, "/another").await.result.unwrap_err();
                assert!(refusal.contains(&format!("`larchctl restore -config.file=larch.yaml {source}`")));
                assert!(
                    refusal.ends_with(&format!("set storage_config.abandoned_store to {old}")),
                    "{refusal}"
                );
                site.run(old, "").await.unwrap();

                if is_moved {
                    copy_marks(&site.store(old), &site.store(new)).await.unwrap();
                }
                site.run(new, if is_moved { "" } else { old }).await.unwrap();
                site.run(new, "").await.unwrap();
                site.fill(new).await;
                if new != LOCAL {
                    assert!(site.run(old, "").await.is_err(), "{old} has fallen behind");
                }
            });
        }
    }
}

#[test]
fn an_outage_blocks_no_start() {
    run(1, async |world| {
        let site = Site::new(world);
        site.run(BUCKET, "").await.unwrap();
        site.stores[OTHER_BUCKET].restore(&site.stores[BUCKET].contents());
        site.stores.values().for_each(|store| store.set_hanging(true));
        let before = site.world.env.clock.monotonic();
        let started = site.start(BUCKET, "").await;
        assert_eq!((started.result, started.check.unready()), (Ok(()), None));
        assert_eq!(site.world.env.clock.monotonic(), before);
        started.scope.close(Duration::from_secs(1)).await.unwrap();

        let started = site.start(OTHER_BUCKET, "").await;
        assert_eq!(started.result, Ok(()));
        assert!(started.check.unready().unwrap().contains("the store has changed from s3://logs"));
        site.stores[OTHER_BUCKET].set_hanging(false);
        site.world.env.sleep(Duration::from_secs(1)).await;
        assert_eq!(started.check.unready(), None);
    });
}

#[test]
fn keys_and_the_audit_log_follow_a_local_store_with_or_without_tenants() {
    let objects: [&[&str]; 4] =
        [&["keys", "1"], &["revoked", "1"], &["audit", "20260101", "a-1"], &["audit", "checkpoints", "a"]];
    for (has_tenants, next) in [(true, BUCKET), (false, BUCKET), (false, OTHER_DIRECTORY)] {
        run(1, async |world| {
            let site = Site::new(world);
            site.run(LOCAL, "").await.unwrap();
            if has_tenants {
                site.fill(LOCAL).await;
            }
            for parts in objects {
                site.store(LOCAL).put(&Key::access(parts), "local".into()).await.unwrap();
            }
            let revoked_there = Key::access(&["revoked", "2"]);
            site.store(next).put(&revoked_there, "next".into()).await.unwrap();
            site.run(next, "").await.unwrap();
            for parts in objects {
                assert_eq!(site.store(next).get(&Key::access(parts), 100).await.unwrap(), "local");
            }
            site.store(next).head(&revoked_there).await.unwrap();
        });
    }
}
