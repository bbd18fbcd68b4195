use larch_membership::{Member, MemberState, ProcessInfo};
use larch_proto::NodeReport;
use larch_ring::NodeInfo;
use larch_store::{Backing, NodeRecord, StoreOptions};
use larch_testkit::sim::{World, run};
use larch_testkit::soak;
use larch_types::NodeId;

use super::*;

const INGESTER: NodeId = NodeId::from_u128(1);

fn store(world: &World) -> Store {
    let backing = Backing::other(Arc::new(world.store.clone()));
    Store::new(backing, StoreOptions::default(), world.env.clone(), &Registry::default())
}

async fn start(world: &World, scope: &Scope, current: &str, previous: &str) -> Secrets {
    start_from(SharedSettings::default(), world, scope, current, previous).await
}

async fn start_from(
    mut settings: SharedSettings,
    world: &World,
    scope: &Scope,
    current: &str,
    previous: &str,
) -> Secrets {
    settings.memberlist.join_members = vec!["seed".to_owned()];
    settings.memberlist.cluster_secret = Secret::new(current);
    settings.memberlist.previous_cluster_secret = Secret::new(previous);
    let secrets = Secrets {
        env: world.env.clone(),
        store: store(world),
        members: Members::default(),
        settings: Arc::new(settings),
        open: Registry::default().gauge(OPEN).with([]),
        problem: Arc::default(),
    };
    secrets.start(scope).await.unwrap();
    secrets
}

fn keys(secrets: &Secrets) -> Vec<String> {
    let keys = secrets.members.keyring().get().keys;
    keys.iter().map(|key| key.secret().reveal().to_owned()).collect()
}

fn is_open(secrets: &Secrets) -> bool {
    secrets.members.keyring().get().allows_plain_gossip
}

async fn add_ingester(world: &World) {
    let mut report = NodeReport::default();
    report.roster.add(INGESTER, RosterState::Registered, &NodeInfo::default());
    let registry = NodeRegistry::new(store(world), world.env.clone());
    registry.write(NodeRecord::Registered(INGESTER), report).await.unwrap();
}

fn ingester(is_keyless: bool) -> Member {
    let process = Arc::new(ProcessInfo { is_keyless, ..ProcessInfo::default() });
    let address = "a:1".parse().unwrap();
    Member { kind: ServiceKind::Ingester, node: INGESTER, address, state: MemberState::Active, process }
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
                assert_eq!((keys(secrets).len(), is_open(secrets)), (1, false), "seed {seed}");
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
        add_ingester(&world).await;
        assert!(!is_open(&start(&world, &scope, "", "").await), "the emptied bucket is closed again");

        store(&world).write_note(Note::Secret, "chosen").await.unwrap();
        first.members.keyring().report_unknown_key();
        world.env.sleep(MIN_PAUSE * 2).await;
        assert_eq!(keys(&first)[0], "chosen");
    });
}

#[test]
fn an_old_cluster_is_open_until_all_members_have_keys() {
    run(1, async |world| {
        add_ingester(&world).await;
        let scope = Scope::default();
        let secrets = start(&world, &scope, "", "").await;
        for (others, is_open_then) in [
            (vec![], true),
            (vec![ingester(true)], true),
            (vec![ingester(false)], false),
            (vec![ingester(true)], false),
        ] {
            secrets.members.set_others(others);
            world.env.sleep(Duration::from_mins(2)).await;
            assert_eq!(is_open(&secrets), is_open_then);
            assert_eq!(is_open(&start(&world, &scope, "", "").await), is_open_then);
        }
    });
}

#[test]
fn recorded_gossip_does_not_reopen_a_cluster() {
    for secret in ["", "configured"] {
        run(1, async |world| {
            add_ingester(&world).await;
            let scope = Scope::default();
            let allows_plain_calls = async |is_keyless| {
                let secrets = start(&world, &scope, secret, "").await;
                secrets.members.set_others(vec![ingester(is_keyless)]);
                world.env.sleep(Duration::from_mins(1)).await;
                secrets.members.keyring().get().allows_plain_calls()
            };
            assert!(allows_plain_calls(true).await, "an upgrade is going on");
            assert!(!allows_plain_calls(false).await);
            assert!(!allows_plain_calls(true).await);
        });
    }
}

#[test]
fn settings_choose_the_keys() {
    for (current, previous, want, is_open_then) in [
        ("new", "", &["new"][..], false),
        ("new", "old", &["new", "old"], false),
        ("new", "bucket", &["new", "stored"], false),
        ("", "old", &["old", "stored"], false),
        ("new", "none", &["new"], true),
    ] {
        run(1, async |world| {
            add_ingester(&world).await;
            store(&world).write_note(Note::Secret, "stored").await.unwrap();
            let scope = Scope::default();
            let secrets = start(&world, &scope, current, previous).await;
            world.env.sleep(MIN_PAUSE).await;
            assert_eq!(keys(&secrets), want);
            assert_eq!((is_open(&secrets), secrets.open.get()), (is_open_then, i64::from(is_open_then)));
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
        assert!(secrets.unready().unwrap().contains(".nodes/closed") && !is_open(&secrets));
        world.store.refuse(0);
        world.env.sleep(Duration::from_secs(10)).await;
        assert_eq!(secrets.unready(), None);
    });
}

#[test]
fn an_old_cluster_is_never_open_with_access_control() {
    run(1, async |world| {
        add_ingester(&world).await;
        let scope = Scope::default();
        let settings = SharedSettings { has_access: true, ..SharedSettings::default() };
        let secrets = start_from(settings, &world, &scope, "configured", "bucket").await;
        secrets.members.set_others(vec![ingester(true)]);
        world.env.sleep(Duration::from_mins(2)).await;
        let keys = secrets.members.keyring().get();
        assert!(keys.is_closed && !keys.allows_plain_calls() && !keys.allows_plain_gossip);
    });
}
