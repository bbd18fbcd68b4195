//! `larch -demo`.

use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::Command;
use std::sync::mpsc::sync_channel;
use std::time::Duration;

use larch_testkit::http::{Client, with_query};
use larch_testkit::process::ServerProcess;
use larch_tests::{binary, now};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;

/// The demo writes a day of lines before its invitation, also on a busy machine.
const DEADLINE: Duration = Duration::from_secs(180);

/// The demo takes `folder` for the system's temporary directory.
fn demo(folder: &Path) -> Command {
    let mut command = binary("larch");
    command.current_dir(folder).env_clear().env("TMPDIR", folder);
    command.args(["-demo", "-server.http-listen-port=0", "-ingester.wal.disk-full-threshold=0"]);
    command
}

fn count_files(folder: &Path) -> usize {
    std::fs::read_dir(folder).expect("the folder").count()
}

#[test]
fn the_demo_has_an_incident_goes_on_and_leaves_nothing() {
    let folder = tempfile::tempdir().expect("a folder");
    let mut command = demo(folder.path());
    command.arg("-log.level=info");
    let larch = ServerProcess::start_ready(command);
    let ready = now().nanos().to_string();
    let count = |logql: &str| {
        let answer = larch.get(&with_query("/loki/api/v1/query", [("query", logql)]));
        let result =
            serde_json::from_str::<Value>(&answer.body).expect(&answer.body)["data"]["result"].take();
        result[0]["value"][1].as_str().map_or(0, |count| count.parse::<u64>().expect("a number"))
    };
    assert_eq!(count(r#"count(sum by (service_name) (count_over_time({env="prod"}[1h] offset 24h)))"#), 8);
    let errors = r#"{service_name="payments"} | detected_level="error" | trace_id!="" | json version | version="2.4.0""#;
    assert!(count(&format!("sum(count_over_time({errors} [15m]))")) > 200);

    let live = with_query("/loki/api/v1/query_range", [("query", r#"{env="prod"}"#), ("start", &ready)]);
    larch.get_until(&live, |answer| answer.body.contains("request finished"));
    let history = with_query("/loki/api/v1/query_range", [("query", r#"{service_name="alert-history"}"#)]);
    larch.get_until(&history, |answer| answer.body.contains("PaymentErrors"));
    larch.get_json_until("/prometheus/api/v1/alerts", |answer| {
        let alerts = &answer["data"]["alerts"];
        alerts[0]["state"] == "firing" && alerts[1].is_null()
    });

    assert_eq!(count_files(folder.path()), 1);
    let (status, log) = larch.stop();
    assert!(status.success() && !log.concat().contains("level=error"), "{log:#?}");
    assert_eq!(count_files(folder.path()), 0);
}

#[test]
fn nothing_follows_the_invitation() {
    let folder = tempfile::tempdir().expect("a folder");
    let (terminal, output) = std::io::pipe().expect("a pipe");
    let errors = output.try_clone().expect("a second end");
    let mut larch = demo(folder.path()).stdout(output).stderr(errors).spawn().expect("larch starts");
    let pid = Pid::from_child(&larch);
    std::thread::scope(|scope| {
        // A panic drops the sender. Both that and the deadline kill the child, which ends its output.
        let (finished, awaited) = sync_channel(1);
        let watchdog = scope.spawn(move || {
            if awaited.recv_timeout(DEADLINE).is_err() {
                larch.kill().expect("kill larch");
            }
            larch.wait().expect("it ends")
        });
        let mut lines = BufReader::new(terminal).lines().map_while(Result::ok);
        let invitation =
            lines.find(|line| line.starts_with("Open http://localhost:")).expect("an invitation");
        let port = invitation.split([':', '/']).find_map(|part| part.parse::<u16>().ok()).expect("a port");
        let query = with_query("/loki/api/v1/query_range", [("query", r#"{env="prod"}"#)]);
        let answer = Client::new(([127, 0, 0, 1], port).into()).get(&query, &[]);
        kill_process(pid, Signal::INT).expect("send a signal");
        // A busy machine may cause warnings.
        let later: Vec<String> = lines.filter(|line| line.contains("level=info")).collect();
        finished.send(()).expect("larch ends before the deadline");
        assert!(watchdog.join().expect("a status").success());
        assert_eq!(answer.expect("an answer").status, 200);
        assert!(later.is_empty(), "{later:#?}");
    });
}

#[test]
fn the_demo_stays_away_from_real_data() {
    for (flag, text) in [
        ("-ingester.wal.dir=wal", "remove the setting for wal"),
        ("-common.storage.filesystem.chunks-directory=chunks", "remove the setting for"),
        ("-memberlist.join=127.0.0.1:1", "one process"),
        ("-target=querier", "one process"),
    ] {
        let folder = tempfile::tempdir().expect("a folder");
        let output = demo(folder.path()).args([flag, "-verify-config"]).output().expect("larch runs");
        let error = String::from_utf8_lossy(&output.stderr);
        assert!(!output.status.success() && error.contains(text), "{flag}: {error}");
        assert_eq!(count_files(folder.path()), 0, "{flag}");
    }
}
