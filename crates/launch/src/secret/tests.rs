use larch_store::{Backing, StoreOptions};
use larch_telemetry::Registry;
use larch_testkit::sim::{World, run};
use larch_testkit::soak;

use super::*;

fn store(world: &World) -> Store {
    let backing = Backing::other(Arc::new(world.store.clone()));
    Store::new(backing, StoreOptions::default(), world.env.clone(), &Registry::default())
}

async fn start(world: &World, scope: &Scope, current: &str, previous: &str) -> Secrets {
    let mut settings = SharedSettings::default();
    settings.memberlist.join_members = vec!["seed".to_owned()];
    settings.memberlist.cluster_secret = Secret::new(current);
    settings.memberlist.previous_cluster_secret = Secret::new(previous);
    let secrets = Secrets {
        env: world.env.clone(),
        store: store(world),
        members: Members::default(),
        settings: Arc::new(settings),
        problem: Arc::default(),
    };
    secrets.start(scope).await.unwrap();
    secrets
}

fn keys(secrets: &Secrets) -> Vec<String> {
    let keys = secrets.members.keyring().keys();
    keys.iter().map(|key| key.secret().reveal().to_owned()).collect()
}

#[test]
fn processes_that_start_together_agree_on_one_secret() {
    for seed in soak::seeds(10, 300) {
        run(seed, async |world| {
            world.store.set_latency(Duration::from_millis(50));
            world.store.refuse(100);
            world.store.lose_answers(100);
            world.store.delay_puts(300, Duration::from_secs(20));
            world.store.set_list_lag(Duration::from_mins(20));
            let scope = Scope::default();
            let all = futures_util::future::join_all((0..5).map(|_| start(&world, &scope, "", ""))).await;
            world.env.sleep(Duration::from_mins(10)).await;
            for secrets in &all {
                assert_eq!(keys(secrets).len(), 1, "seed {seed}");
                assert_eq!(keys(secrets), keys(&all[0]), "seed {seed}");
            }
        });
    }
}

#[test]
fn a_process_notices_soon_that_its_secret_was_overwritten() {
    run(1, async |world| {
        let scope = Scope::default();
        let secrets = start(&world, &scope, "", "").await;
        world.env.sleep(Duration::from_millis(1500)).await;
        store(&world).write_note(Note::Secret, "later").await.unwrap();
        world.env.sleep(Duration::from_secs(2)).await;
        assert_eq!(keys(&secrets)[0], "later");
    });
}

#[test]
fn a_deleted_secret_is_replaced_while_all_processes_share_a_key() {
    run(1, async |world| {
        let scope = Scope::default();
        let first = start(&world, &scope, "", "").await;
        world.env.sleep(Duration::from_secs(40)).await;
        let second = start(&world, &scope, "", "").await;
        let old = keys(&first);
        world.store.restore(&[]);
        for _ in 0..330 {
            world.env.sleep(Duration::from_secs(1)).await;
            assert!(keys(&first).iter().any(|key| keys(&second).contains(key)));
        }
        assert!(keys(&first) == keys(&second) && keys(&first).len() == 1 && keys(&first) != old);

        store(&world).write_note(Note::Secret, "chosen").await.unwrap();
        first.members.keyring().report_unknown_key();
        world.env.sleep(MIN_PAUSE * 2).await;
        assert_eq!(keys(&first)[0], "chosen");
    });
}

#[test]
fn settings_choose_the_keys() {
    for (current, previous, want) in [
        ("new", "", &["new"][..]),
        ("new", "old", &["new", "old"]),
        ("new", "bucket", &["new", "stored"]),
        ("", "old", &["old", "stored"]),
    ] {
        run(1, async |world| {
            store(&world).write_note(Note::Secret, "stored").await.unwrap();
            let scope = Scope::default();
            let secrets = start(&world, &scope, current, previous).await;
            world.env.sleep(MIN_PAUSE).await;
            assert_eq!(keys(&secrets), want);
        });
    }
}

#[test]
fn a_process_without_the_secret_says_why_it_waits() {
    run(1, async |world| {
        world.store.refuse(1000);
        let scope = Scope::default();
        let secrets = start(&world, &scope, "", "").await;
        world.env.sleep(Duration::from_mins(2)).await;
        assert!(secrets.unready().unwrap().contains(".nodes/secret"));
        world.store.refuse(0);
        world.env.sleep(Duration::from_secs(10)).await;
        assert_eq!(secrets.unready(), None);
    });
}
