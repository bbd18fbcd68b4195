//! The responses of the routes.

use std::sync::Arc;

use axum::Extension;
use larch_api::{Authority, Denial, SharedAuthority};
use larch_proto::AccessPolicy;
use larch_role::{QueryCost, QueryName, UsageItem};
use larch_testkit::sim::{self, World};
use larch_types::TenantId;
use serde_json::{Value, json};

use super::process::{DAY, MINUTE, TestProcess, stored};
use crate::UsageSettings;

/// Fills two days through two processes. The returned one has counts that are stored, and others that are not.
async fn with_two_days(world: &World) -> TestProcess {
    let first = TestProcess::start(world);
    let second = TestProcess::start(world);
    let query = |process: &TestProcess, tenant: &str, text: &str, bytes| {
        let name = QueryName { text: text.into(), key: "ann".into() };
        let cost = QueryCost { bytes, runs: 1, millis: 250 };
        process.meter.add_query(world.env.clock.now(), &tenant.parse().unwrap(), name, cost);
    };
    first.add("shop", stored("cart", "ci"), 100);
    first.add("shop", UsageItem::Labelled { label: "team".into(), value: "pay".into() }, 100);
    first.add("bank", stored("vault", "ci"), 7);
    query(&first, "shop", "often", 30);
    query(&first, "bank", "secret", 1000);
    world.env.sleep(DAY).await;
    first.stop().await;
    let reason = "rate_limited".to_owned();
    second.add("shop", UsageItem::Dropped { service: "web".into(), key: "ci".into(), reason }, 20);
    world.env.sleep(MINUTE).await;
    second.add("shop", UsageItem::Scanned { service: "cart".into(), key: "ann".into() }, 70);
    query(&second, "shop", "often", 30);
    query(&second, "shop", "once", 40);
    second
}

fn lines(rows: &Value, members: &[&str]) -> Vec<String> {
    let line = |row: &Value| Vec::from_iter(members.iter().map(|name| row[name].to_string())).join(" ");
    rows.as_array().unwrap().iter().map(|row| line(row).replace('"', "")).collect()
}

#[test]
fn sums_by_each_column() {
    sim::run(1, |world: World| async move {
        let process = with_two_days(&world).await;
        let total = json!({
            "pushedBytes": 120, "pushedLines": 2, "droppedBytes": 20, "droppedLines": 1, "storedBytes": 100,
            "storedLines": 1, "scannedBytes": 70, "queries": 1, "dropped": {"rate_limited": {"bytes": 20, "lines": 1}},
        });
        let want =
            json!({"from": "2026-01-01", "to": "2026-01-02", "total": total, "rows": [], "warnings": []});
        assert_eq!(process.json("/larch/api/v1/usage").await, want);
        assert_eq!(process.json("/larch/api/v1/usage?tenant=bank").await, want, "only the header counts");
        assert_eq!(process.json("/cluster/usage?tenant=shop").await, want);
        for (target, columns, want) in [
            ("/larch/api/v1/usage?by=day", &["day"][..], &["2026-01-01 100 0", "2026-01-02 20 70"][..]),
            ("/larch/api/v1/usage?by=day&to=2026-01-01", &["day"], &["2026-01-01 100 0"]),
            ("/larch/api/v1/usage?by=key&from=2026-01-02", &["key"], &["ann 0 70", "ci 20 0"]),
            ("/larch/api/v1/usage?by=service", &["service"], &["cart 100 70", "web 20 0"]),
            ("/larch/api/v1/usage?by=label", &["label", "value"], &["team pay 100 0"]),
            (
                "/cluster/usage?by=key,tenant",
                &["tenant", "key"],
                &["bank ci 7 0", "shop ann 0 70", "shop ci 120 0"],
            ),
        ] {
            let members = [columns, &["pushedBytes", "scannedBytes"]].concat();
            assert_eq!(lines(&process.json(target).await["rows"], &members), want, "{target}");
        }
    });
}

#[test]
fn ranks_queries_by_the_sum_of_their_runs() {
    sim::run(1, |world: World| async move {
        let process = with_two_days(&world).await;
        for (target, want) in [
            ("/larch/api/v1/usage/queries", ["shop often ann 2 60 0.5", "shop once ann 1 40 0.25"]),
            ("/cluster/usage/queries?limit=2", ["bank secret ann 1 1000 0.25", "shop often ann 2 60 0.5"]),
        ] {
            let members = ["tenant", "query", "key", "runs", "scannedBytes", "seconds"];
            assert_eq!(lines(&process.json(target).await["queries"], &members), want);
        }
    });
}

#[test]
fn the_texts_of_queries_can_stay_out_of_the_store() {
    for keep_queries in [true, false] {
        sim::run(1, |world: World| async move {
            let settings = UsageSettings { keep_queries, ..UsageSettings::default() };
            let process = TestProcess::with_settings(&world.env, &world.store, &settings);
            let name = QueryName { text: "ann@example.com".into(), key: String::new() };
            process.meter.add_query(
                world.env.clock.now(),
                &"shop".parse().unwrap(),
                name,
                QueryCost::default(),
            );
            process.add("shop", UsageItem::Scanned { service: "cart".into(), key: String::new() }, 70);
            process.stop().await;
            let (_, object) = world.store.contents().into_iter().next().unwrap();
            let text = String::from_utf8(zstd::decode_all(&object[..]).unwrap()).unwrap();
            assert_eq!((text.contains("cart"), text.contains("ann@")), (true, keep_queries), "{text}");
        });
    }
}

#[test]
fn warns_of_days_that_have_expired() {
    sim::run(1, |world: World| async move {
        let process = TestProcess::start(&world);
        let kept = process.json("/larch/api/v1/usage?from=2024-11-27&to=2024-11-30").await;
        assert_eq!(kept["warnings"], json!([]));
        let partly = process.json("/larch/api/v1/usage?from=2024-11-26&to=2024-11-30").await;
        assert!(partly["warnings"].to_string().contains("before 2024-11-27"), "{partly}");
    });
}

#[test]
fn warns_a_tenant_that_has_found_no_room() {
    sim::run(1, |world: World| async move {
        let writer = TestProcess::start(&world);
        let reader = TestProcess::start(&world);
        for tenant in 0..50_000 {
            writer.add(&tenant.to_string(), stored("cart", ""), 1);
        }
        writer.push(1);
        writer.add("bank", stored("vault", ""), 1);
        world.env.sleep(MINUTE).await;
        // The writer answers from its memory, and the reader from the store.
        for process in [writer, reader] {
            let report = process.json("/larch/api/v1/usage?by=service").await;
            assert_eq!(report["rows"], json!([]));
            assert!(report["warnings"].to_string().contains("too many tenants"), "{report}");
        }
    });
}

#[test]
fn names_the_wrong_parameter() {
    sim::run(1, |world: World| async move {
        let process = TestProcess::start(&world);
        for (parameters, want) in [
            ("?from=yesterday", "from must be a day such as 2026-01-31"),
            ("?to=2026-02-30", "to must be a day"),
            ("?to=20260701", "to must be a day"),
            ("?from=2026-08-01", "from (2026-08-01) is after to (2026-01-01)"),
            ("?from=2024-11-27", "at most 400 days"),
            ("?from=0000-01-01&to=9999-12-31", "at most 400 days"),
            ("?by=pod", "not \"pod\""),
            ("?by=label,key", "cannot name both"),
            ("/queries?limit=0", "limit must be from 1 to 100"),
            ("?tenant=a/b", "tenant"),
        ] {
            let (status, text) = process.get(&format!("/cluster/usage{parameters}")).await;
            assert!(status == 400 && text.contains(want), "{parameters}: {status} {text}");
        }
    });
}

#[test]
fn a_caller_with_selectors_learns_nothing() {
    struct Restricted;
    impl Authority for Restricted {
        fn policy(&self, _: &TenantId) -> Result<AccessPolicy, Denial> {
            Ok(AccessPolicy::AnyOf(Vec::new()))
        }
        fn recheck(&self) -> Result<(), Denial> {
            Ok(())
        }
        fn charge(&self, _: u64) -> Result<(), Denial> {
            Ok(())
        }
    }
    sim::run(1, |world: World| async move {
        let mut process = with_two_days(&world).await;
        process.router = process.router.layer(Extension(Arc::new(Restricted) as SharedAuthority));
        for target in ["/larch/api/v1/usage", "/larch/api/v1/usage/queries"] {
            assert_eq!(process.get(target).await.0, 403, "{target}");
        }
    });
}
