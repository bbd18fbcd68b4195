//! One disk goes from its local directory to a bucket, and then to another prefix.

use std::process::Command;

use rustix::process::Signal;

use larch_tests::{lines_in, push_lines, start_larch, try_push_line};

use super::*;

const TENANTS: [&str; 2] = ["a", "b"];
const RULES: &str = "/loki/api/v1/rules/shop";
const GROUP: &str = "{name: checkout, rules: [{alert: NoLogs, expr: 'absent_over_time({app=\"a\"}[1m])'}]}";

/// Stops upload all rows, and later starts have no copy of them beside the log.
fn settings(storage: &str, storage_config: &str) -> String {
    format!(
        "
common: {{path_prefix: ./data, storage: {storage}}}
storage_config: {{{storage_config}}}
ingester: {{keep_handed_over: 1s, wal: {{flush_on_shutdown: true, disk_full_threshold: 0}}}}
compactor: {{retention_enabled: true}}
"
    )
}

fn command(folder: &Path, settings: &str) -> Command {
    with_config(binary("larch"), folder, settings)
}

fn call(larch: &ServerProcess, tenant: &str, method: &str, path: &str, body: &str) -> HttpResponse {
    larch.request(method, path, &[("x-scope-orgid", tenant)], body)
}

fn query(larch: &ServerProcess, tenant: &str) -> HttpResponse {
    let path = with_query("/loki/api/v1/query_range", [("query", r#"{app="a"}"#), ("direction", "forward")]);
    call(larch, tenant, "GET", &path, "")
}

#[track_caller]
fn check_lines(larch: &ServerProcess) {
    for (tenant, want) in [("a", &["first"][..]), ("b", &["first", "secret"])] {
        assert_eq!(lines_in(&query(larch, tenant)), want);
    }
}

/// Leaves a local store with rows, a rule and a delete request.
fn fill_local_store(folder: &Path) {
    let mut larch = start_larch(folder, &settings("null", ""));
    for tenant in TENANTS {
        push_lines(&larch, Some(tenant), ["first"]);
        push_lines(&larch, Some(tenant), ["secret"]);
    }
    assert_eq!(call(&larch, "a", "POST", RULES, GROUP).status, 202);
    assert_eq!(call(&larch, "a", "POST", "/flush/all", "").status, 204);
    let start = "2026-01-01T00:00:00Z";
    let end = now().to_string();
    let delete = [("query", r#"{app="a"} |= "secret""#), ("start", start), ("end", end.as_str())];
    let deleted = call(&larch, "a", "POST", &with_query("/loki/api/v1/delete", delete), "");
    assert_eq!(deleted.status, 204, "{deleted:?}");
    larch.signal(Signal::TERM);
    assert!(larch.wait().0.success());
}

#[test]
fn a_disk_takes_its_data_to_a_bucket() {
    let server = StoreServer::start();
    let folder = tempfile::tempdir().expect("a folder");
    let folder = folder.path();
    let in_bucket = settings(&server.settings(), "");
    fill_local_store(folder);
    // Without the log, the disk has no record of its store.
    std::fs::remove_dir_all(folder.join("data/wal")).expect("the log");

    server.set_mode(StoreMode::Refuses);
    let larch = ServerProcess::start(command(folder, &in_bucket));
    larch.get_until("/ready", |answer| {
        answer.status == 503 && answer.body.contains("its data is not found yet")
    });
    larch.kill();

    server.set_mode(StoreMode::Answers);
    let mut larch = ServerProcess::start(command(folder, &in_bucket));
    larch.wait_for_line("its directory may be deleted");
    larch.get_until("/ready", |answer| answer.status == 200);
    check_lines(&larch);
    assert!(call(&larch, "a", "GET", RULES, "").body.contains("NoLogs"));
    assert_eq!(call(&larch, "a", "DELETE", RULES, "").status, 202);
    larch.stop();

    let larch = start_larch(folder, &in_bucket);
    assert_eq!(call(&larch, "a", "GET", RULES, "").status, 404, "the rule stays deleted");
    larch.stop();
    std::fs::remove_dir_all(folder.join("data/chunks")).expect("the directory");
    let larch = start_larch(folder, &in_bucket);
    check_lines(&larch);
    larch.stop();
}

#[test]
fn pushes_are_kept_and_queries_fail_during_an_upload() {
    let server = StoreServer::start();
    let folder = tempfile::tempdir().expect("a folder");
    let folder = folder.path();
    fill_local_store(folder);
    let object = folder.join("data/chunks/a/deletes/log/0");
    let intact = std::fs::read(&object).expect("the log of delete requests");
    std::fs::write(&object, "damaged").expect("a file");

    let larch = ServerProcess::start(command(folder, &settings(&server.settings(), "")));
    larch.get_until("/ready", |answer| answer.status == 503 && answer.body.contains("is damaged"));
    // `/ready` does not show when the ingester has joined.
    larch.get_until("/ready", |_| try_push_line(&larch, Some("c"), "meanwhile").status == 204);
    let refused = query(&larch, "c");
    assert_eq!(refused.status, 503, "{refused:?}");

    std::fs::write(&object, intact).expect("a file");
    larch.get_until("/ready", |answer| answer.status == 200);
    let answer = query(&larch, "c");
    assert!(answer.body.contains("meanwhile"), "{answer:?}");
    check_lines(&larch);
    larch.kill();
}

#[test]
fn another_prefix_is_refused_until_the_named_command_has_run() {
    let server = StoreServer::start();
    let folder = tempfile::tempdir().expect("a folder");
    let folder = folder.path();
    let with_prefix = |prefix: &str| settings(&server.settings(), &format!("object_prefix: {prefix}"));
    let old = start_larch(folder, &with_prefix("old"));
    old.get_until("/ready", |_| folder.join("data/wal/store").is_file());
    push_lines(&old, Some("a"), ["first"]);
    old.stop();
    std::fs::write(folder.join("OLD.yaml"), with_prefix("old")).expect("a file");

    let mut refused = ServerProcess::start(command(folder, &with_prefix("new")));
    let refusal = refused.wait_for_line("the store has changed from s3://127.0.0.1:");
    assert!(!refused.wait().0.success());
    let words = refusal.split('`').nth(1).expect("a command");
    let moved = binary("larchctl").args(words.split(' ').skip(1)).current_dir(folder).output();
    let moved = moved.expect("larchctl starts");
    assert!(moved.status.success(), "{moved:?}");

    let new = start_larch(folder, &with_prefix("new"));
    assert!(query(&new, "a").body.contains("first"));
    new.stop();
}

#[test]
fn an_ingester_that_cannot_join_shows_the_error_of_the_bucket() {
    let server = StoreServer::start();
    let folder = tempfile::tempdir().expect("a folder");
    let folder = folder.path();
    let local = start_larch(folder, &settings("null", ""));
    local.get_until("/ready", |_| folder.join("data/wal/store-answered").is_file());
    local.stop();

    server.set_mode(StoreMode::Refuses);
    let larch = ServerProcess::start(command(folder, &settings(&server.settings(), "")));
    let unready = larch.get_until("/ready", |answer| answer.body.contains("its last try has failed"));
    assert!(unready.body.contains("ServiceUnavailable"), "{unready:?}");
    larch.kill();
}
