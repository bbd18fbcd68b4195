//! Lost data is reported: a deleted log, a truncated log, a deleted object of the catalog, and a corrupt segment.

use std::fs;
use std::path::{Path, PathBuf};

use larch_testkit::http::{HttpResponse, with_query};
use larch_testkit::process::ServerProcess;
use larch_tests::{binary, lines_in, now, push_lines, push_streams, start_larch, try_push_line};
use larch_types::Span;
use serde_json::{Value, json};

const SETTINGS: &str = "
auth_enabled: false
common: {path_prefix: ./data, replication_factor: 1}
ingester:
  flush_check_period: 1s
  keep_handed_over: 1s
  # The disk of the test may be full.
  wal: {disk_full_threshold: 0}
";

fn start(folder: &Path) -> ServerProcess {
    start_with(folder, "")
}

fn start_with(folder: &Path, more_settings: &str) -> ServerProcess {
    start_larch(folder, &format!("{SETTINGS}{more_settings}"))
}

/// Lines and warnings of a query over everything.
fn query(larch: &ServerProcess) -> (Vec<String>, Vec<String>) {
    let answer = larch.get(&with_query("/loki/api/v1/query_range", [("query", r#"{app="a"}"#)]));
    let mut lines = lines_in(&answer);
    lines.sort();
    let body: Value = serde_json::from_str(&answer.body).expect("JSON");
    let text = |value: &Value| value.as_str().expect("a text").to_owned();
    let warnings = body["warnings"].as_array().map(|all| all.iter().map(text).collect()).unwrap_or_default();
    (lines, warnings)
}

fn metric(larch: &ServerProcess, name: &str) -> f64 {
    let body = larch.get("/metrics").body;
    let line = body.lines().find(|line| line.starts_with(name)).expect("the metric");
    line.rsplit(' ').next().expect("a value").parse().expect("a number")
}

fn files(folder: &Path, part_of_name: &str) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for entry in fs::read_dir(folder).expect("a folder") {
        let path = entry.expect("an entry").path();
        if path.is_dir() {
            found.extend(files(&path, part_of_name));
        } else if path.to_string_lossy().contains(part_of_name) {
            found.push(path);
        }
    }
    found.sort();
    found
}

#[test]
fn a_deleted_log_rejects_pushes_and_saves_what_is_in_memory() {
    let folder = tempfile::tempdir().expect("a folder");
    let larch = start(folder.path());
    push_lines(&larch, None, ["before"]);
    fs::remove_dir_all(folder.path().join("data/wal")).expect("remove the log");
    let refused = try_push_line(&larch, None, "after");
    assert_eq!(refused.status, 503, "{refused:?}");
    assert!(refused.body.contains("restart the process"), "{refused:?}");
    let unready = larch.get("/ready");
    assert!(unready.status == 503 && unready.body.contains("was deleted or moved"), "{unready:?}");
    let is_zero =
        |answer: &HttpResponse, name: &str| answer.body.lines().any(|line| line == format!("{name} 0"));
    larch.get_until("/metrics", |answer| {
        is_zero(answer, "loki_ingester_memory_chunks") && is_zero(answer, "loki_ingester_flush_queue_length")
    });
    larch.kill();
    let larch = start(folder.path());
    assert_eq!(query(&larch).0, ["before"]);
    push_lines(&larch, None, ["again"]);
}

#[test]
fn a_truncated_log_is_reported() {
    let folder = tempfile::tempdir().expect("a folder");
    let larch = start(folder.path());
    let lines: Vec<String> = (0..10).map(|number| format!("line {number}")).collect();
    for line in &lines {
        push_lines(&larch, None, [line]);
    }
    larch.kill();
    let log = files(&folder.path().join("data/wal"), ".wal").pop().expect("a log file");
    let file = fs::File::options().write(true).open(&log).expect("the log");
    file.set_len(file.metadata().expect("a size").len() / 2).expect("truncate the log");
    let larch = start(folder.path());
    let (found, warnings) = query(&larch);
    assert!(!found.is_empty() && found.len() < lines.len(), "{found:?}");
    assert!(warnings.len() == 1 && warnings[0].contains("write-ahead log"), "{warnings:?}");
    assert_eq!(metric(&larch, "loki_ingester_wal_corruptions_total{type=\"missing\"}"), 1.0);
}

#[test]
fn a_deleted_object_of_the_catalog_is_reported() {
    let folder = tempfile::tempdir().expect("a folder");
    let larch = start(folder.path());
    for line in ["one", "two", "three"] {
        push_lines(&larch, None, [line]);
        let flushed = larch.request("POST", "/flush/tenant", &[("X-Scope-OrgID", "fake")], "");
        assert_eq!(flushed.status, 204, "{flushed:?}");
    }
    let adds = files(&folder.path().join("data"), "/add-");
    assert_eq!(adds.len(), 3, "{adds:?}");
    // Until then the ingester names the segments itself.
    larch.get_until("/metrics", |_| files(&folder.path().join("data/wal"), ".seg").is_empty());
    larch.stop();
    fs::remove_file(&adds[1]).expect("delete an object");
    let larch = start(folder.path());
    let (found, warnings) = query(&larch);
    assert_eq!(found, ["one", "three"]);
    assert!(warnings.len() == 1 && warnings[0].contains("catalog objects"), "{warnings:?}");
    assert_eq!(metric(&larch, "larch_catalog_missing_objects_total"), 1.0);
}

#[test]
fn a_corrupt_segment_is_named_and_repaired_while_the_server_runs() {
    let folder = tempfile::tempdir().expect("a folder");
    let data = folder.path().join("data");
    let larch = start_with(
        folder.path(),
        "compactor: {compaction_interval: 1s, verify_interval: 1s, verify_rate: 1GB}",
    );
    // The segments of a past day are merged at once.
    let time = now().minus(Span::from_days(2)).nanos().to_string();
    for line in ["one", "two"] {
        let stream = json!({"stream": {"app": "a"}, "values": [[time, line]]});
        push_streams(&larch, None, &[stream]);
        assert_eq!(larch.request("POST", "/flush/tenant", &[("X-Scope-OrgID", "fake")], "").status, 204);
    }
    larch.get_until("/metrics", |_| {
        !files(&data, "/swap-").is_empty() && files(&data.join("wal"), ".seg").is_empty()
    });
    let merged = files(&data, "/seg/").pop().expect("the merged segment");
    let mut bytes = fs::read(&merged).expect("read the segment");
    // The first pages, which have the times of the rows.
    bytes[12..32].iter_mut().for_each(|byte| *byte ^= 1);
    fs::write(&merged, bytes).expect("damage the segment");
    larch.get_until("/metrics", |answer| answer.body.contains("\nlarch_compactor_damaged_objects 1\n"));
    larch.kill();
    // This compactor does not refresh the catalog for queries.
    let larch = start(folder.path());
    let path = with_query("/loki/api/v1/query_range", [("query", r#"{app="a"}"#), ("since", "72h")]);
    let failed = larch.get(&path);
    assert_eq!(failed.status, 500, "{failed:?}");
    let advice = failed.body.split('`').nth(1).and_then(|command| command.strip_prefix("larchctl "));
    let mut larchctl = binary("larchctl");
    larchctl
        .current_dir(folder.path())
        .args(advice.expect("a command").split(' '))
        .arg("-config.file=larch.yaml");
    let repaired = larchctl.output().expect("run larchctl");
    assert!(repaired.status.success(), "{repaired:?}");
    let answer = larch.get(&path);
    assert!(
        answer.status == 200 && answer.body.contains("\"one\"") && answer.body.contains("\"two\""),
        "{answer:?}"
    );
}
