//! Two processes with one simulated store.

use futures_util::FutureExt;
use larch_store::{Backing, StoreOptions};
use larch_telemetry::Registry;
use larch_testkit::sim::{self, World};
use larch_testkit::soak;
use larch_types::ByteSize;

use super::*;
use crate::budget::Budgets;
use crate::grant::{AccessRole, GrantText};

fn store(world: &World) -> Store {
    let backing = Backing::other(Arc::new(world.store.clone()));
    Store::new(backing, StoreOptions::default(), world.env.clone(), &Registry::default())
}

fn process(world: &World) -> StoredCredentials {
    StoredCredentials::new(world.env.clone(), store(world))
}

async fn create(world: &World, process: &StoredCredentials) -> Stored {
    let grant = GrantText { roles: vec![AccessRole::Monitor], ..GrantText::default() };
    let key = KeyRecord { grants: vec![grant], ..KeyRecord::draw(&world.env.random).1 }.compile().unwrap();
    process.create(&key).await.unwrap();
    Stored::Key(key.id)
}

/// The status of a request.
async fn request(process: &StoredCredentials, credential: Stored, is_push: bool) -> u16 {
    if let Err(denial) = process.load(credential).await {
        return denial.kind.http();
    }
    if matches!(credential, Stored::Key(id) if process.key(id).is_none()) {
        return 401;
    }
    process.verify(credential, is_push).map_or_else(|denial| denial.kind.http(), |()| 200)
}

/// Runs a test while the process refreshes its credentials.
async fn beside_refresh(process: &StoredCredentials, test: impl Future<Output = ()>) {
    futures_util::future::select(Box::pin(test), Box::pin(process.refresh_forever())).await;
}

#[test]
fn a_revocation_takes_less_than_30_seconds() {
    for seed in soak::seeds(12, 600) {
        sim::run(seed, |world: World| async move {
            let admin = process(&world);
            let other = process(&world);
            let env = &world.env;
            world.store.set_list_lag(Duration::from_hours(1));
            world.store.set_latency(Duration::from_millis(env.random.below(900)));
            let login = Stored::Login(CredentialId(seed));
            let credential = if seed % 2 == 0 { create(&world, &admin).await } else { login };
            let is_tail = seed % 3 == 0;
            let test = async {
                assert_eq!(request(&other, credential, false).await, 200, "a new key works at once");
                // A tail keeps its credential in use, and other callers pause.
                for _ in 0..env.random.below(300) {
                    env.sleep(Duration::from_secs(1)).await;
                    assert!(!is_tail || other.verify(credential, false).is_ok());
                }
                admin.revoke(credential).await.unwrap();
                env.sleep(Duration::from_secs(25)).await;
                if is_tail {
                    assert!(other.verify(credential, false).is_err());
                }
                assert_eq!(request(&other, credential, true).await, 401);
            };
            beside_refresh(&other, test).await;
        });
    }
}

#[test]
fn an_outage_is_never_a_401() {
    for hangs in [false, true] {
        sim::run(1, |world: World| async move {
            let process = process(&world);
            let env = &world.env;
            let known = create(&world, &process).await;
            let unknown = create(&world, &process).await;
            let set_outage = |is_down: bool| {
                world.store.set_hanging(is_down && hangs);
                world.store.refuse(if is_down && !hangs { 1000 } else { 0 });
            };
            let test = async {
                assert_eq!(request(&process, known, false).await, 200);
                set_outage(true);
                for minute in 1..20 {
                    env.sleep(Duration::from_secs(56)).await;
                    let begun = env.clock.monotonic();
                    assert_eq!(request(&process, known, true).await, 200);
                    let status = request(&process, known, false).await;
                    assert_eq!(env.clock.monotonic(), begun, "a key in use does not wait for the store");
                    assert_eq!(status, if minute <= 5 { 200 } else { 503 }, "minute {minute}");
                    assert_eq!(request(&process, unknown, true).await, 503);
                }
                set_outage(false);
                env.sleep(Duration::from_secs(20)).await;
                assert_eq!(request(&process, known, false).await, 200);
                assert_eq!(request(&process, unknown, false).await, 200);
            };
            beside_refresh(&process, test).await;
        });
    }
}

#[test]
fn guesses_are_limited_and_lock_nobody_out() {
    sim::run(1, |world: World| async move {
        let process = process(&world);
        let key = create(&world, &process).await;
        let before = world.fuse.calls();
        for guess in 0..5_000 {
            let status = request(&process, Stored::Key(CredentialId(guess)), false).await;
            assert_eq!(status, if guess < u64::from(MAX_GUESSES) { 401 } else { 429 });
        }
        assert_eq!(world.fuse.calls() - before, u64::from(MAX_GUESSES));
        process.renew_guesses().await;
        // These strangers hang up.
        for guess in 0..5_000 {
            request(&process, Stored::Key(CredentialId(guess)), false).now_or_never();
        }
        assert_eq!(request(&process, key, false).await, 200);
    });
}

#[test]
fn a_damaged_record_is_no_401() {
    sim::run(1, |world: World| async move {
        let process = process(&world);
        let key = create(&world, &process).await;
        store(&world).put(&record_key(key.id()), Bytes::from_static(b"{")).await.unwrap();
        assert_eq!(request(&process, key, true).await, 503);
    });
}

#[test]
fn processes_share_a_daily_budget() {
    sim::run(1, |world: World| async move {
        let [first, second] = [(); 2].map(|()| Budgets::new(world.env.clone(), store(&world)));
        let id = CredentialId(1);
        let limit = ByteSize::bytes(100);
        assert!(first.account(id).await.charge(60, limit).is_ok());
        assert!(second.account(id).await.charge(30, limit).is_ok());
        assert!(second.account(CredentialId(2)).await.charge(90, limit).is_ok());
        first.save().await;
        world.env.sleep(Duration::from_secs(10)).await;
        assert_eq!(second.account(id).await.scanned(), 90);
        assert!(second.account(id).await.charge(10, limit).is_err());

        world.env.sleep(Duration::from_hours(24)).await;
        assert_eq!(second.account(id).await.scanned(), 0);
    });
}

#[test]
fn a_store_that_has_vanished_is_no_401() {
    sim::run(1, |world: World| async move {
        let process = process(&world);
        let known = create(&world, &process).await;
        let unknown = create(&world, &process).await;
        assert_eq!(request(&process, known, true).await, 200);
        assert_eq!(request(&process, Stored::Key(CredentialId(1)), true).await, 401);
        for key in [known, unknown] {
            store(&world).delete(&record_key(key.id())).await.unwrap();
        }
        assert_eq!(request(&process, unknown, true).await, 503);
    });
}
