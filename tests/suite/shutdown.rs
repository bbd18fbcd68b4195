//! Stops an ingester in every supported way and checks where its rows are afterwards.

use larch_testkit::http::with_query;
use larch_testkit::process::ServerProcess;
use larch_tests::{lines_in, push_lines, start_larch, try_push_line};

const SETTINGS: &str = "
auth_enabled: false
common: {path_prefix: ./data, replication_factor: 1}
# However full the disk of the test is.
ingester: {wal: {disk_full_threshold: 0}}
";

fn lines(larch: &ServerProcess) -> Vec<String> {
    let path = with_query("/loki/api/v1/query_range", [("query", r#"{app="a"}"#)]);
    lines_in(&larch.get(&path))
}

/// Stops a process and starts it again, either with its disk or with the object store only.
fn check(end: impl FnOnce(ServerProcess), store_has_it: bool) {
    let folder = tempfile::tempdir().expect("a folder");
    let larch = start_larch(folder.path(), SETTINGS);
    push_lines(&larch, None, ["line"]);
    end(larch);
    if store_has_it {
        std::fs::remove_dir_all(folder.path().join("data/wal")).expect("remove the log");
    }
    let larch = start_larch(folder.path(), SETTINGS);
    assert_eq!(lines(&larch), ["line"]);
    assert_eq!(larch.get("/ingester/prepare_shutdown").body, "unset");
    larch.stop();
}

fn ask(larch: &ServerProcess, path: &str) {
    let answer = larch.request("POST", path, &[], "");
    assert_eq!(answer.status, 204, "{path}: {}", answer.body);
}

#[test]
fn a_shutdown_leaves_all_rows_in_the_store_and_ends_the_process() {
    let end = |mut larch: ServerProcess| {
        ask(&larch, "/ingester/shutdown");
        assert!(larch.wait().0.success());
    };
    check(end, true);
}

#[test]
fn a_shutdown_without_flush_leaves_rows_in_the_log() {
    let end = |mut larch: ServerProcess| {
        ask(&larch, "/ingester/shutdown?flush=false&delete_ring_tokens=true");
        assert!(larch.wait().0.success());
    };
    check(end, false);
}

#[test]
fn a_shutdown_may_leave_the_process() {
    let end = |larch: ServerProcess| {
        let refused = larch.request("POST", "/ingester/shutdown?terminate=perhaps", &[], "");
        assert_eq!(refused.status, 400, "{}", refused.body);
        ask(&larch, "/ingester/shutdown?terminate=false");
        let again = larch.request("GET", "/ingester/shutdown", &[], "");
        assert_eq!((again.status, &*again.body), (503, "Ingester is stopping or already stopped.\n"));
        assert_eq!(try_push_line(&larch, None, "too late").status, 503);
        let metric = |answer: &str| {
            let value = answer.lines().find(|line| line.starts_with("loki_ingester_chunks_stored_total{"));
            value.is_some_and(|line| line.ends_with(" 1"))
        };
        larch.get_until("/metrics", |answer| metric(&answer.body));
        larch.stop();
    };
    check(end, true);
}

#[test]
fn a_prepared_stop_leaves_all_rows_in_the_store() {
    let end = |larch: ServerProcess| {
        ask(&larch, "/ingester/prepare_shutdown");
        assert_eq!(larch.get("/ingester/prepare_shutdown").body, "set");
        let forgotten = larch.request("DELETE", "/ingester/prepare_shutdown", &[], "");
        assert_eq!(forgotten.status, 204);
        ask(&larch, "/ingester/prepare_shutdown");
        larch.stop();
    };
    check(end, true);
}
