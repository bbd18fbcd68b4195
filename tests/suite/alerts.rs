//! Rules from files run over pushed lines. Alerts reach an Alertmanager, and samples a remote-write target. A killed
//! process continues its alerts.

use std::path::Path;

use larch_testkit::http::with_query;
use larch_testkit::process::ServerProcess;
use larch_tests::{Cluster, ReceivedRequest, Receiver, node, now, push_rows, start_larch};
use larch_types::Timestamp;
use serde_json::{Value, json};

const RULES: &str = r#"
groups:
  - name: checkout
    interval: 1s
    rules:
      - record: checkout:errors
        expr: sum by (app) (count_over_time({app="checkout"} |= "error" [1h]))
        labels: {team: shop}
      - alert: CheckoutErrors
        expr: sum by (app) (count_over_time({app="checkout"} |= "error" [1h])) > 2
        for: 2s
        labels: {severity: page}
        annotations: {summary: '{{ $value }} errors in {{ $labels.app }}'}
      - alert: StillPending
        expr: sum(count_over_time({app="checkout"}[1h])) > 0
        for: 1h
"#;

fn start(folder: &Path, alertmanager: &Receiver, prometheus: &Receiver) -> ServerProcess {
    let settings = format!(
        "
auth_enabled: false
common: {{path_prefix: ./data, replication_factor: 1}}
# However full the disk of the test is.
ingester: {{wal: {{disk_full_threshold: 0}}}}
ruler:
  storage: {{type: local, local: {{directory: ./rules}}}}
  alertmanager_url: http://larch:secret@{}
  external_labels: {{cluster: test}}
  resend_delay: 1s
  wal: {{dir: ./ruler-wal}}
  remote_write: {{enabled: true, clients: {{main: {{url: 'http://{}/api/v1/write'}}}}}}
",
        alertmanager.address(),
        prometheus.address()
    );
    start_larch(folder, &settings)
}

/// All alerts of this name that an Alertmanager got.
fn alerts(requests: &[ReceivedRequest], name: &str) -> Vec<Value> {
    let mut alerts = Vec::new();
    for request in requests {
        let batch: Vec<Value> = serde_json::from_slice(&request.body).expect("a list of alerts");
        alerts.extend(batch.into_iter().filter(|alert| alert["labels"]["alertname"] == name));
    }
    alerts
}

fn pending_since(larch: &ServerProcess) -> Value {
    let answer = larch.get_until("/prometheus/api/v1/alerts", |answer| answer.body.contains("StillPending"));
    let body: Value = serde_json::from_str(&answer.body).expect("JSON");
    let alerts = body["data"]["alerts"].as_array().expect("a list");
    let alert = alerts.iter().find(|alert| alert["labels"]["alertname"] == "StillPending").expect("an alert");
    assert_eq!(alert["state"], "pending");
    alert["activeAt"].clone()
}

#[test]
fn alerts_and_samples_survive_a_crash() {
    let folder = tempfile::tempdir().expect("a folder");
    let rules = folder.path().join("rules/fake");
    std::fs::create_dir_all(&rules).expect("a folder for rules");
    std::fs::write(rules.join("checkout.yaml"), RULES).expect("a rule file");
    let alertmanager = Receiver::start();
    let prometheus = Receiver::start();
    // Samples must wait on disk.
    prometheus.set_status(503);

    let larch = start(folder.path(), &alertmanager, &prometheus);
    let rows = (0..3).map(|number| (now().nanos() + number, format!("error {number}")));
    push_rows(&larch, None, &json!({"app": "checkout"}), rows);

    let requests = alertmanager.wait_until(|requests| alerts(requests, "CheckoutErrors").len() >= 2);
    let head = requests[0].head.to_ascii_lowercase();
    assert!(head.starts_with("post /api/v2/alerts "), "{head}");
    assert!(head.contains("authorization: basic bgfyy2g6c2vjcmv0"), "{head}");
    let first = alerts(&requests, "CheckoutErrors").remove(0);
    assert_eq!(first["labels"]["cluster"], "test");
    assert_eq!(first["labels"]["severity"], "page");
    assert_eq!(first["annotations"]["summary"], "3 errors in checkout");
    let pending = pending_since(&larch);
    let refused = samples(&prometheus.wait_until(|requests| !requests.is_empty())[0]);
    larch.kill();

    let tries = prometheus.requests().len();
    prometheus.set_status(200);
    let before = alertmanager.requests().len();
    let larch = start(folder.path(), &alertmanager, &prometheus);
    let requests =
        alertmanager.wait_until(|requests| alerts(&requests[before..], "CheckoutErrors").len() >= 3);
    assert_uninterrupted(&alerts(&requests, "CheckoutErrors"));
    for wanted in [&refused[..], b"checkout:errors", b"ALERTS_FOR_STATE"] {
        let has_it =
            |request: &ReceivedRequest| samples(request).windows(wanted.len()).any(|part| part == wanted);
        prometheus.wait_until(|requests| requests[tries..].iter().any(has_it));
    }
    assert_eq!(pending_since(&larch), pending);
    assert!(alerts(&requests, "StillPending").is_empty());
    larch.stop();
}

/// The history of an alert has its name, so it contains the word that the rule searches for.
#[test]
fn only_selectors_that_name_the_history_match_it() {
    let folder = tempfile::tempdir().expect("a folder");
    let alertmanager = Receiver::start();
    let ruler = format!(
        "alert_history: true, resend_delay: 1s, alertmanager_url: 'http://{}'",
        alertmanager.address()
    );
    let larch = start_firing(folder.path(), &ruler);
    let panics = r#"sum(count_over_time({service_name=~".+"} |~ "(?i)panic" [1h]))"#;
    let changes = r#"sum(count_over_time({service_name="alert-history"} |= "Panic" [1h]))"#;
    let annotations =
        json!({"value": "{{ $value }}", "queried": format!("{{{{ query `{panics}` | first | value }}}}")});
    let rules = json!([
        {"alert": "Panic", "expr": panics, "annotations": annotations},
        {"alert": "Changed", "expr": format!("{panics} and {changes}"), "annotations": annotations},
    ]);
    let group = json!({"name": "panics", "interval": "1s", "rules": rules});
    assert_eq!(larch.request("POST", "/loki/api/v1/rules/n", &[], &group.to_string()).status, 202);
    push_rows(&larch, None, &json!({"app": "checkout"}), [(now().nanos(), "panic: out of crates")]);

    let before = alertmanager.wait_until(|requests| !alerts(requests, "Changed").is_empty()).len();
    let requests = alertmanager.wait_until(|requests| alerts(&requests[before..], "Panic").len() >= 2);
    for alert in [alerts(&requests, "Panic"), alerts(&requests, "Changed")].concat() {
        assert_eq!(alert["annotations"], json!({"value": "1", "queried": "1"}), "{alert}");
    }
    let all_streams =
        with_query("/loki/api/v1/query_range", [("query", r#"{service_name=~".+"} |= "Panic""#)]);
    assert!(larch.get(&all_streams).body.contains("alert-history"), "people still see the history");
}

/// A ruler is killed, comes back, and then the other one stops. The groups move each time.
#[test]
fn two_rulers_exchange_groups() {
    let alertmanager = Receiver::start();
    let settings = format!(
        "auth_enabled: false\nruler: {{poll_interval: 1s, resend_delay: 1s, \
         alertmanager_url: 'http://{}'}}",
        alertmanager.address()
    );
    let flags = ["-common.ring.heartbeat-period=1s", "-common.ring.heartbeat-timeout=4s"];
    let mut cluster =
        Cluster::start_with(&[node("one", "larch", "a"), node("two", "larch", "a")], &settings, &flags);
    let names: Vec<String> = (0..20).map(|number| format!("Alert{number}")).collect();
    for name in &names {
        let group =
            format!("{{name: {name}, interval: 1s, rules: [{{alert: {name}, expr: vector(1), for: 1s}}]}}");
        assert_eq!(cluster.node("one").request("POST", "/loki/api/v1/rules/n", &[], &group).status, 202);
    }
    let all_are_sent = || {
        let before = alertmanager.requests().len();
        alertmanager
            .wait_until(|requests| names.iter().all(|name| alerts(&requests[before..], name).len() >= 2))
    };
    all_are_sent();
    cluster.kill("two");
    all_are_sent();
    cluster.launch("two");
    cluster.node("two").get_until("/metrics", |answer| answer.body.contains("notifications_sent_total{"));
    cluster.stop("one");
    let requests = all_are_sent();
    for name in &names {
        assert_uninterrupted(&alerts(&requests, name));
    }
}

/// All machines have one file, and only one machine has the other.
#[test]
fn a_cluster_evaluates_each_group_of_its_files_once() {
    let alertmanager = Receiver::start();
    let settings = format!(
        "auth_enabled: false\nruler: {{storage: {{type: local, local: {{directory: ./rules}}}}, \
         poll_interval: 500ms, alertmanager_url: 'http://{}'}}",
        alertmanager.address()
    );
    let nodes = [node("one", "larch", "a"), node("two", "larch", "b"), node("three", "larch", "c")];
    let cluster = Cluster::start(&nodes, &settings);
    let mut names = Vec::new();
    for (file, machines) in [("Everywhere", &["one", "two", "three"][..]), ("Here", &["three"])] {
        let mut text = "groups:\n".to_owned();
        for name in (0..10).map(|number| format!("{file}{number}")) {
            text +=
                &format!("- {{name: {name}, interval: 1s, rules: [{{alert: {name}, expr: vector(1)}}]}}\n");
            names.push(name);
        }
        for machine in machines {
            let folder = cluster.folder().join(machine).join("rules/fake");
            std::fs::create_dir_all(&folder).expect("a folder for rules");
            std::fs::write(folder.join(file), &text).expect("a rule file");
        }
    }
    // The page lists a group once for each ruler that evaluates it.
    cluster.node("one").get_json_until("/prometheus/api/v1/rules", |page| {
        let groups = page["data"]["groups"].as_array().into_iter().flatten();
        groups.map(|group| group["name"].as_str()).eq(names.iter().map(|name| Some(name.as_str())))
    });
    alertmanager.wait_until(|requests| names.iter().all(|name| !alerts(requests, name).is_empty()));
}

/// Starts a server whose only rule always fires. `ruler` has further keys of that block.
fn start_firing(folder: &Path, ruler: &str) -> ServerProcess {
    let settings = format!(
        "auth_enabled: false\ncommon: {{path_prefix: ./data, replication_factor: 1}}\nruler: {{{ruler}}}"
    );
    let larch = start_larch(folder, &settings);
    let group = "{name: g, interval: 1s, rules: [{alert: A, expr: vector(1)}]}";
    assert_eq!(larch.request("POST", "/loki/api/v1/rules/n", &[], group).status, 202);
    larch
}

/// The keys of `ruler` for one remote-write target.
fn remote_write(client: &str) -> String {
    format!("remote_write: {{enabled: true, clients: {{main: {{{client}}}}}}}")
}

/// Waits for the first request, and returns it with its head in lower case.
fn first_request(receiver: &Receiver) -> ReceivedRequest {
    let request = receiver.wait_until(|requests| !requests.is_empty()).remove(0);
    ReceivedRequest { head: request.head.to_ascii_lowercase(), ..request }
}

#[test]
fn samples_and_alerts_follow_a_redirect_without_their_credentials() {
    let write = |old| remote_write(&format!("url: 'http://me:secret@{old}/old', headers: {{X-Key: secret}}"));
    let notify = |old| format!("alertmanager_url: 'http://me:secret@{old}'");
    for (status, is_samples) in [(307, true), (308, false)] {
        let folder = tempfile::tempdir().expect("a folder");
        let new = Receiver::start();
        let old = Receiver::redirecting(status, &format!("http://{}/new", new.address()));
        let ruler = if is_samples { write(old.address()) } else { notify(old.address()) };
        let _larch = start_firing(folder.path(), &ruler);
        let before = first_request(&old);
        let after = first_request(&new);
        assert!(before.head.contains("authorization: basic "), "{}", before.head);
        assert!(after.head.starts_with("post /new ") && after.head.contains("x-scope-orgid: fake"));
        assert!(!after.head.contains("authorization") && !after.head.contains("secret"), "{}", after.head);
        assert_eq!(before.body, after.body);
    }
}

#[test]
fn samples_wait_while_a_redirect_cannot_be_followed() {
    let elsewhere = Receiver::start();
    let foreign = Receiver::start();
    foreign.set_status(401);
    let to = |receiver: &Receiver| format!("http://{}/", receiver.address());
    for (status, location, follows) in [
        (307, to(&elsewhere), false),
        (302, to(&elsewhere), true),
        (307, to(&foreign), true),
        (307, "/loop".into(), true),
    ] {
        let folder = tempfile::tempdir().expect("a folder");
        let target = Receiver::redirecting(status, &location);
        let client =
            format!("url: 'http://me:secret@{}/write', follow_redirects: {follows}", target.address());
        let _larch = start_firing(folder.path(), &remote_write(&client));
        let first = first_request(&target);
        let is_retry = |request: &ReceivedRequest| {
            request.head.starts_with("POST /write ") && request.body == first.body
        };
        let requests = target.wait_until(|requests| requests[1..].iter().any(is_retry));
        assert!(requests.iter().all(|request| request.head.contains("authorization")), "{requests:?}");
    }
    assert!(elsewhere.requests().is_empty());
}

#[test]
fn samples_go_through_the_proxy() {
    // In a tunnel, the proxy does not see the credentials of the target.
    for (scheme, start, is_plain) in [
        ("http", "post http://metrics.invalid/write ", true),
        ("https", "connect metrics.invalid:443 ", false),
    ] {
        let folder = tempfile::tempdir().expect("a folder");
        let proxy = Receiver::start();
        let client = format!(
            "url: '{scheme}://me:secret@metrics.invalid/write', proxy_url: 'http://larch:secret@{}', \
             tls_config: {{insecure_skip_verify: true}}",
            proxy.address()
        );
        let _larch = start_firing(folder.path(), &remote_write(&client));
        let head = first_request(&proxy).head;
        assert!(head.starts_with(start), "{head}");
        assert!(head.contains("\nproxy-authorization: basic bgfyy2g6c2vjcmv0"), "{head}");
        assert_eq!(head.contains("\nauthorization: "), is_plain, "{head}");
    }
}

#[test]
fn the_log_of_samples_and_named_targets_have_metrics() {
    let folder = tempfile::tempdir().expect("a folder");
    let prometheus = Receiver::start();
    let client = format!("url: 'http://{}/write', name: mimir", prometheus.address());
    let larch = start_firing(folder.path(), &remote_write(&client));
    first_request(&prometheus);
    larch.get_until("/metrics", |answer| {
        let is_counted = |line: &str| {
            line.strip_prefix("larch_ruler_wal_records_total ").is_some_and(|count| count != "0")
        };
        answer.body.lines().any(is_counted) && answer.body.contains("remote_name=\"mimir\"")
    });
}

/// The alert is not due again for an hour, so only a retry can deliver it.
#[test]
fn a_refused_notification_is_sent_again() {
    let folder = tempfile::tempdir().expect("a folder");
    let alertmanager = Receiver::start();
    alertmanager.set_status(503);
    let ruler = format!("resend_delay: 1h, alertmanager_url: 'http://{}'", alertmanager.address());
    let _larch = start_firing(folder.path(), &ruler);
    let refused = alertmanager.wait_until(|requests| !requests.is_empty()).remove(0);
    alertmanager.set_status(200);
    alertmanager.wait_until(|requests| {
        requests.iter().any(|again| again.status == 200 && again.body == refused.body)
    });
}

/// Checks the notifications of one alert. A resolved one ends at its evaluation and would not fire with the same start
/// again. An end that repeats means that two rulers evaluated the same time.
#[track_caller]
fn assert_uninterrupted(notifications: &[Value]) {
    let end = |alert: &Value| alert["endsAt"].as_str().expect("a time").parse::<Timestamp>().expect("a time");
    for pair in notifications.windows(2) {
        assert_eq!(pair[0]["startsAt"], pair[1]["startsAt"], "the alert started anew");
        assert!(end(&pair[0]) < end(&pair[1]), "{pair:#?}");
    }
}

/// The uncompressed body of a remote write.
fn samples(request: &ReceivedRequest) -> Vec<u8> {
    snap::raw::Decoder::new().decompress_vec(&request.body).expect("snappy")
}
