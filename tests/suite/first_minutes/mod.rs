//! Does what a newcomer does: runs the commands of the documentation, and relies on settings.

mod commands;
mod containers;
mod settings;

use std::path::{Path, PathBuf};

use larch_testkit::http::with_query;
use larch_testkit::process::ServerProcess;
use larch_tests::{PUSH, binary, now, push_json};
use rustix::process::Signal;
use serde_json::{Value, json};

const README: &str = include_str!("../../../README.md");

/// Queries from README.md.
const LINES: &str = r#"{app="shop"} |= "accepted""#;
const NUMBERS: &str = r#"sum by (app) (count_over_time({app="shop"}[1h]))"#;

#[test]
fn readme_commands_work() {
    for written in
        [PUSH, "/loki/api/v1/query_range", "/loki/api/v1/query ", "/loki/api/v1/labels", LINES, NUMBERS]
    {
        assert!(README.contains(written), "README.md does not say {written}");
    }
    let folder = tempfile::tempdir().expect("a folder");
    let start = || {
        let mut command = binary("larch");
        // Use a free port and ignore a full disk. All other settings are the defaults.
        command.current_dir(folder.path()).env_clear();
        command.args(["-server.http-listen-port=0", "-ingester.wal.disk-full-threshold=0"]);
        ServerProcess::start_ready(command)
    };
    let time = now().nanos().to_string();

    let mut larch = start();
    let mut client = larch.client();
    let stream = json!({"stream": {"app": "shop"}, "values": [[time, "order 17 accepted"]]});
    let pushed = push_json(&mut client, None, &[stream]).expect("an answer");
    assert_eq!((pushed.status, pushed.body.as_str()), (204, ""));
    let labels = larch.get("/loki/api/v1/labels");
    assert_eq!(labels.status, 200, "{}", labels.body);
    assert_eq!(json_of(&labels.body), json!({"status": "success", "data": ["app", "service_name"]}));
    check_line(&larch, &time);
    let numbers = larch.get(&with_query("/loki/api/v1/query", [("query", NUMBERS)]));
    assert_eq!(numbers.status, 200, "{}", numbers.body);
    let result = &json_of(&numbers.body)["data"]["result"];
    assert_eq!((&result[0]["metric"], &result[0]["value"][1]), (&json!({"app": "shop"}), &json!("1")));

    drop(client);
    larch.signal(Signal::INT);
    let (status, log) = larch.wait();
    assert!(status.success(), "{log:#?}");
    let entries = std::fs::read_dir(folder.path()).expect("the folder");
    let names: Vec<_> = entries.map(|entry| entry.expect("an entry").file_name()).collect();
    assert_eq!(names, ["larch-data"], "it writes below one directory");

    let larch = start();
    check_line(&larch, &time);
    larch.stop();
}

#[track_caller]
fn check_line(larch: &ServerProcess, time: &str) {
    let answer = larch.get(&with_query("/loki/api/v1/query_range", [("query", LINES)]));
    assert_eq!(answer.status, 200, "{}", answer.body);
    let labels = json!({"app": "shop", "detected_level": "unknown", "service_name": "shop"});
    let stream = json!([{"stream": labels, "values": [[time, "order 17 accepted"]]}]);
    assert_eq!(json_of(&answer.body)["data"]["result"], stream, "{}", answer.body);
}

fn json_of(text: &str) -> Value {
    serde_json::from_str(text).expect(text)
}

fn repository() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("the repository")
}

/// The files with this extension in a folder of the repository and below, sorted.
fn files_below(folder: &str, extension: &str) -> Vec<PathBuf> {
    let mut files = Vec::new();
    let mut folders = vec![repository().join(folder)];
    while let Some(folder) = folders.pop() {
        for entry in std::fs::read_dir(folder).expect("a folder") {
            let path = entry.expect("an entry").path();
            if path.is_dir() {
                folders.push(path);
            } else if path.extension().is_some_and(|found| found == extension) {
                files.push(path);
            }
        }
    }
    files.sort();
    files
}
