//! Containers of a running Docker engine that print a few lines and are removed at once.

use std::path::Path;
use std::process::Command;

use serde_json::json;

use super::stage::{PATIENCE, Stage, installed, output};
use crate::daemon::until;
use crate::failure::Failure;

const IMAGE: &str = "localhost/larch-agent-check";
const CONTAINERS: usize = 100;
const LINES: usize = 10;
/// The daemon may still win a race on a busy machine. The agent must then say so.
const MAX_REPORTED: usize = CONTAINERS / 10;

/// The client's words for an engine that does not run, before and since version 29.
const NO_ENGINE: [&str; 2] = ["Cannot connect to the Docker daemon", "failed to connect to the docker API"];

pub(super) fn check(stage: &Stage) -> Result<(), Failure> {
    let Some(program) = installed("docker") else { return Ok(()) };
    let program = program.as_path();
    if let Err(failure) = output(Command::new(program).arg("version")) {
        if !NO_ENGINE.iter().any(|words| failure.to_string().contains(words)) {
            return Err(failure);
        }
        println!("skipped: no Docker engine runs: {failure}");
        return Ok(());
    }
    output(Command::new(program).arg("import").arg(stage.pack_busybox()?).arg(IMAGE))?;
    let outcome = read_containers(program, stage);
    let removed = output(Command::new(program).args(["rmi", IMAGE]));
    outcome.and(removed.map(drop))
}

fn read_containers(program: &Path, stage: &Stage) -> Result<(), Failure> {
    let host =
        output(Command::new(program).args(["context", "inspect", "--format={{.Endpoints.docker.Host}}"]))?;
    let filters = json!([{"name": "label", "values": [IMAGE]}]);
    let jobs = json!([{
        "job_name": "short",
        "docker_sd_configs": [{"host": String::from_utf8_lossy(&host).trim(), "filters": filters}],
        "relabel_configs": [{"target_label": "job", "replacement": "short"}],
    }]);
    let _agent = stage.start_agent(&jobs, &[])?;
    for _ in 0..CONTAINERS {
        run(program, &format!("seq {LINES}"))?;
    }
    let summary = until(PATIENCE, || {
        let arrived = stage.rows(r#"{job="short"}"#)?.len();
        let reported = stage.agent_log().matches("removed before its log was read").count();
        let summary = format!(
            "{arrived} of {} lines of short containers arrived, and {reported} containers were reported",
            CONTAINERS * LINES
        );
        let is_explained =
            (CONTAINERS.saturating_sub(reported) * LINES..=CONTAINERS * LINES).contains(&arrived);
        if is_explained && reported <= MAX_REPORTED { Ok(summary) } else { Err(Failure::new(summary)) }
    })?;
    println!("ok: {summary}");
    Ok(())
}

fn run(program: &Path, script: &str) -> Result<(), Failure> {
    let mut command = Command::new(program);
    command.args(["run", "--rm", "--network=none", "--label", IMAGE]);
    // The default limits are higher than those of many sandboxes.
    command.args(["--ulimit=nofile=1024:1024", IMAGE, "/bin/sh", "-c", script]);
    output(&mut command).map(drop)
}
