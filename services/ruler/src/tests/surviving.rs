//! Alerts survive restarts, failures and changes of their owner.

use std::collections::BTreeSet;
use std::time::Duration;

use larch_testkit::sim::SimDir;

use super::harness::with_cluster;
use crate::role::Config;

/// Cannot be divided, so that its text is the query.
const QUERY: &str = r#"quantile_over_time(0.5, {a="b"} | unwrap x [1m]) by (series)"#;

fn group(name: &str, alert: &str, hold: &str) -> String {
    format!("{{name: {name}, rules: [{{alert: {alert}, for: {hold}, expr: '{QUERY}'}}]}}")
}

fn query() -> String {
    larch_logql::parse(QUERY).unwrap().to_string()
}

#[test]
fn a_killed_ruler_continues_its_alerts() {
    with_cluster(async |cluster| {
        let ruler = cluster.start("ruler:1", Config::default()).await;
        cluster.frontend.set(QUERY, "web=5 db=1");
        cluster.frontend.set(&query(), "web=5 db=1");
        ruler.send("POST", "/loki/api/v1/rules/n", &group("g", "Slow", "10m")).await;
        cluster.wait(5).await;
        let before = ruler.alerts().await;
        assert_eq!(before.len(), 2);
        assert!(before[0].starts_with("Slow/db pending "), "{before:?}");
        ruler.kill(&cluster).await;

        cluster.wait(3).await;
        let ruler = cluster.start("ruler:1", Config::default()).await;
        cluster.wait(1).await;
        assert_eq!(ruler.alerts().await, before, "still pending since the same time");
        cluster.wait(3).await;
        let firing: Vec<String> = before.iter().map(|alert| alert.replace("pending", "firing")).collect();
        assert_eq!(ruler.alerts().await, firing, "`for` includes the time before the restart");
        ruler.kill(&cluster).await;

        let ruler = cluster.start("ruler:1", Config::default()).await;
        cluster.frontend.set_down(true);
        cluster.wait(5).await;
        assert_eq!(ruler.alerts().await, firing, "a failed query resolves nothing");
        let rules = ruler.get("/prometheus/api/v1/rules").await.json();
        let rule = &rules["data"]["groups"][0]["rules"][0];
        assert_eq!((rule["health"].as_str(), rule["lastError"].as_str()), (Some("err"), Some("broken")));
        cluster.frontend.set_down(false);
        cluster.frontend.set(QUERY, "db=1");
        cluster.wait(2).await;
        assert_eq!(ruler.alerts().await, firing[..1]);
        ruler.stop().await;
    });
}

#[test]
fn crashes_during_a_slow_query_disable_its_group_but_clean_stops_do_not() {
    for is_crash in [true, false] {
        with_cluster(async |cluster| {
            let mut disk = SimDir::new(0);
            for start in 0..4 {
                let ruler = cluster.start_on("ruler:1", Config::default(), disk.clone()).await;
                if start == 0 {
                    for name in ["hangs", "fast"] {
                        let rule = format!("{{alert: A, expr: 'rate({{a=`{name}`}}[1m])'}}");
                        let body = format!("{{name: {name}, interval: 1s, rules: [{rule}]}}");
                        assert_eq!(ruler.send("POST", "/loki/api/v1/rules/n", &body).await.status, 202);
                    }
                }
                cluster.world.env.sleep(Duration::from_secs(10)).await;
                let asked = cluster.frontend.take_asked();
                let has_run = |name: &str| asked.iter().any(|(query, _)| query.contains(name));
                let is_disabled = is_crash && start == 3;
                assert_eq!((has_run("hangs"), has_run("fast")), (!is_disabled, true), "start {start}");
                let rules = ruler.get("/prometheus/api/v1/rules").await.text;
                assert_eq!(rules.contains("running during 3 crashes"), is_disabled, "{rules}");
                let at_crash = disk.snapshot();
                ruler.stop().await;
                disk = if is_crash { at_crash } else { disk.snapshot() };
            }
        });
    }
}

#[test]
fn pending_alerts_start_again_after_a_long_outage() {
    with_cluster(async |cluster| {
        let ruler = cluster.start("ruler:1", Config::default()).await;
        cluster.frontend.set(QUERY, "web=5");
        ruler.send("POST", "/loki/api/v1/rules/n", &group("g", "Slow", "10m")).await;
        cluster.wait(5).await;
        let before = ruler.alerts().await;
        ruler.kill(&cluster).await;
        cluster.wait(90).await;
        let ruler = cluster.start("ruler:1", Config::default()).await;
        cluster.wait(2).await;
        let after = ruler.alerts().await;
        assert_eq!(after.len(), 1);
        assert!(after[0].contains("pending") && after != before, "{after:?}");
        ruler.stop().await;
    });
}

#[test]
fn rulers_share_groups_and_hand_them_over() {
    with_cluster(async |cluster| {
        let mut config = Config::default();
        config.ruler.enable_sharding = true;
        let first = cluster.start("ruler:1", config.clone()).await;
        cluster.frontend.set(QUERY, "web=5");
        for number in 0..20 {
            let body = group(&format!("g{number}"), &format!("Slow{number:02}"), "3m");
            assert_eq!(first.send("POST", "/loki/api/v1/rules/n", &body).await.status, 202);
        }
        cluster.wait(5).await;
        let firing = first.alerts().await;
        assert_eq!(firing.iter().filter(|alert| alert.contains(" firing ")).count(), 20, "{firing:?}");

        cluster.frontend.take_asked();
        let second = cluster.start("ruler:2", config).await;
        cluster.wait(5).await;
        assert_eq!(first.alerts().await, firing, "merged over both rulers");
        assert_eq!(second.alerts().await, firing);
        first.stop().await;
        cluster.wait(5).await;
        assert_eq!(second.alerts().await, firing, "the other one has taken over");

        // The groups have different times, so each time belongs to one evaluation.
        let times: Vec<i64> = cluster.frontend.take_asked().iter().map(|(_, time)| time.nanos()).collect();
        let distinct: BTreeSet<i64> = times.iter().copied().collect();
        assert_eq!(times.len(), distinct.len(), "no group was evaluated twice for the same time");
        assert!(times.len() >= 20 * 9, "only {} evaluations in 10 minutes", times.len());
        second.stop().await;
    });
}

#[test]
fn changes_of_alerts_are_log_lines() {
    with_cluster(async |cluster| {
        let mut config = Config::default();
        config.ruler.alert_history = true;
        let ruler = cluster.start("ruler:1", config).await;
        cluster.frontend.set(QUERY, "web=5");
        ruler.send("POST", "/loki/api/v1/rules/n", &group("g", "Slow", "1m")).await;
        cluster.wait(4).await;
        cluster.frontend.set(QUERY, "");
        cluster.wait(2).await;
        let pushed = cluster.frontend.pushed.lock().clone();
        assert_eq!(pushed.len(), 3, "{pushed:?}");
        assert!(pushed[0].contains(r#"{rule_group="g", rule_namespace="n", service_name="alert-history"}"#));
        for (push, change) in pushed.iter().zip([
            r#""from":"inactive","to":"pending""#,
            r#""from":"pending","to":"firing""#,
            r#""from":"firing","to":"inactive""#,
        ]) {
            assert!(push.contains(change), "{push}");
        }
        ruler.stop().await;
    });
}

/// The next owner starts from the saved alerts, and records the same changes.
#[test]
fn an_evaluation_that_is_handed_over_leaves_no_history() {
    with_cluster(async |cluster| {
        let mut config = Config::default();
        config.ruler.enable_sharding = true;
        config.ruler.alert_history = true;
        let first = cluster.start("ruler:1", config.clone()).await;
        cluster.frontend.set("vector(1)", "web=1");
        for number in 0..10 {
            let rules = "{alert: A, expr: vector(1)}, {alert: B, expr: 'rate({a=`hangs`}[1m])'}";
            let body = format!("{{name: g{number}, interval: 1s, rules: [{rules}]}}");
            first.send("POST", "/loki/api/v1/rules/n", &body).await;
        }
        cluster.world.env.sleep(Duration::from_secs(6)).await;
        assert_eq!(first.alerts().await.len(), 10);
        let second = cluster.start("ruler:2", config).await;
        cluster.world.env.sleep(Duration::from_secs(6)).await;
        assert_eq!(cluster.frontend.pushed.lock().len(), 0);
        first.stop().await;
        second.stop().await;
    });
}

/// One of the two rulers has no group of the tenant. It must not need a client to tell it of the tenant.
#[test]
fn an_idle_ruler_takes_over_at_once() {
    for (posts, stops) in [(0, 0), (0, 1), (1, 0), (1, 1)] {
        with_cluster(async |cluster| {
            let mut config = Config::default();
            config.ruler.enable_sharding = true;
            let mut rulers =
                vec![cluster.start("ruler:1", config.clone()).await, cluster.start("ruler:2", config).await];
            cluster.wait(1).await;
            rulers[posts].send("POST", "/loki/api/v1/rules/n", &group("g", "Slow", "1m")).await;
            cluster.wait(2).await;
            assert_eq!(cluster.frontend.take_asked().len(), 2, "the owner learns of the group");
            rulers.remove(stops).stop().await;
            cluster.wait(2).await;
            assert_eq!(cluster.frontend.take_asked().len(), 2, "the evaluations go on");
            rulers.remove(0).stop().await;
        });
    }
}

/// Something that happens before the next evaluation.
enum Event {
    /// The result of the query changes.
    Series(&'static str),
    /// The rule gets this `for` and `keep_firing_for`.
    Edit(&'static str, &'static str),
    /// The ruler is killed and starts again.
    Restart,
    StoreDown,
    StoreUp,
}

/// Runs one evaluation per step, and compares the alerts after it.
fn check(name: &str, steps: &[(&[Event], &str)]) {
    with_cluster(async |cluster| {
        let mut ruler = cluster.start("ruler:1", Config::default()).await;
        for (minute, (events, wanted)) in steps.iter().enumerate() {
            for event in *events {
                match event {
                    Event::Series(samples) => cluster.frontend.set(QUERY, samples),
                    Event::Edit(hold, keep) => {
                        let body = group("g", "A", &format!("{hold}, keep_firing_for: {keep}"));
                        assert_eq!(ruler.send("POST", "/loki/api/v1/rules/n", &body).await.status, 202);
                    }
                    Event::Restart => {
                        ruler.kill(&cluster).await;
                        ruler = cluster.start("ruler:1", Config::default()).await;
                    }
                    Event::StoreDown => cluster.world.store.refuse(1000),
                    Event::StoreUp => cluster.world.store.refuse(0),
                }
                cluster.world.env.sleep(Duration::from_millis(100)).await;
            }
            cluster.wait(1).await;
            let alerts = ruler.alerts().await;
            let states: Vec<&str> = alerts.iter().map(|alert| alert.split(' ').nth(1).unwrap()).collect();
            assert_eq!(states.join(" "), *wanted, "{name}, minute {minute}");
        }
        ruler.stop().await;
    });
}

#[test]
fn transitions_with_restarts_and_edits() {
    use Event::{Edit, Restart, Series, StoreDown, StoreUp};
    check(
        "both durations go on after restarts",
        &[
            (&[Edit("2m", "2m"), Series("a=1")], "pending"),
            (&[Restart], "pending"),
            (&[Restart], "firing"),
            (&[Restart, Series("")], "firing"),
            (&[Restart], "firing"),
            (&[Restart], ""),
            (&[Restart, Series("a=1")], "pending"),
        ],
    );
    check(
        "an edit right after a restart keeps the alerts",
        &[(&[Edit("1m", "0s"), Series("a=1")], "pending"), (&[Restart, Edit("1m", "1m")], "firing")],
    );
    check(
        "an alert that vanishes with an edit does not come back",
        &[
            (&[Edit("2m", "0s"), Series("a=1")], "pending"),
            (&[Edit("2m", "1m"), Series("")], ""),
            (&[Restart, Series("a=1")], "pending"),
        ],
    );
    check(
        "a restart during an outage of the store forgets nothing",
        &[
            (&[Edit("3m", "0s"), Series("a=1")], "pending"),
            (&[Restart, StoreDown], ""),
            (&[], ""),
            (&[], ""),
            (&[], ""),
            (&[StoreUp], "firing"),
        ],
    );
}
