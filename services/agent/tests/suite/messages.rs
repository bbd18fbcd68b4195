//! The agent's messages to its operator.

use std::io::{BufRead, BufReader};
use std::process::Stdio;

use axum::Router;
use http::StatusCode;

use crate::surroundings::{Recorder, agent, serve, write};

#[tokio::test(flavor = "multi_thread")]
async fn a_line_above_the_burst_size_is_named_with_the_cure() {
    let temporary = tempfile::tempdir().unwrap();
    let folder = temporary.path();
    let refuse = async || (StatusCode::TOO_MANY_REQUESTS, "ingestion rate limit exceeded");
    let address = serve(Router::new().fallback(refuse)).await;
    let backoff = "{min_period: 10ms, max_retries: 5}";
    write(
        folder,
        "agent.yaml",
        &format!("clients: [{{url: 'http://{address}', backoff_config: {backoff}}}]"),
    );
    write(folder, "large.log", &format!("{}\n", "x".repeat(5000)));
    let output = agent(folder).args(["-config.file=agent.yaml", "--once", "large.log"]).output().unwrap();
    let log = String::from_utf8_lossy(&output.stderr);
    let is_complete = |line: &str| line.contains("large.log") && line.contains("ingestion_burst_size_mb");
    assert!(log.lines().any(is_complete), "{log}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_single_run_fails_if_lines_are_dropped() {
    let folder = tempfile::tempdir().unwrap();
    let address = serve(Router::new().fallback(async || (StatusCode::BAD_REQUEST, "no"))).await;
    write(folder.path(), "a.log", "line\n");
    let url = format!("http://{address}");
    let output = agent(folder.path()).args(["--once", "--url", &url, "a.log"]).output().unwrap();
    assert_eq!(output.status.code(), Some(1), "{output:?}");
    assert!(String::from_utf8_lossy(&output.stderr).contains("not all lines were delivered"), "{output:?}");
}

#[test]
fn a_single_run_without_files_says_so() {
    let folder = tempfile::tempdir().unwrap();
    let output = agent(folder.path()).args(["--once", "*.log"]).output().unwrap();
    assert!(String::from_utf8_lossy(&output.stderr).contains("no file matches"), "{output:?}");
}

#[test]
fn a_dry_run_ends_quietly_when_nobody_reads() {
    let folder = tempfile::tempdir().unwrap();
    write(folder.path(), "a.log", &"line\n".repeat(20_000));
    let mut command = agent(folder.path());
    command.args(["--dry-run", "a.log"]).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn().unwrap();
    BufReader::new(child.stdout.take().unwrap()).read_line(&mut String::new()).unwrap();
    let output = child.wait_with_output().unwrap();
    assert!(
        output.status.success() && !String::from_utf8_lossy(&output.stderr).contains("pipe"),
        "{output:?}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rotated_directory_that_does_not_exist_is_named() {
    for (directory, is_named) in [("old", false), ("odl", true)] {
        let temporary = tempfile::tempdir().unwrap();
        let folder = temporary.path();
        write(folder, "logs/app.log", "a\n");
        write(folder, "logs/old/other", "");
        let url = format!("http://{}", Recorder::start().await.address);
        let arguments = ["--once", "--url", &url, "--rotated-dir", directory, "logs/*.log"];
        let output = agent(folder).args(arguments).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        assert_eq!(String::from_utf8_lossy(&output.stderr).contains("--rotated-dir"), is_named, "{output:?}");
    }
}
