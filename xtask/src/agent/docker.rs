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

pub(super) fn check(stage: &Stage) -> Result<(), Failure> {
    let (Some(program), Some(busybox)) = (installed("docker"), installed("busybox")) else { return Ok(()) };
    let archive = stage.pack_busybox(&busybox)?;
    let imported = output(Command::new(&program).arg("import").arg(archive).arg(IMAGE));
    let outcome = match imported.and_then(|_| run(&program, "true")) {
        Ok(()) => read_containers(&program, stage),
        Err(failure) => {
            println!("skipped: docker cannot run a container with a static busybox here: {failure}");
            Ok(())
        }
    };
    // The import may have failed.
    drop(output(Command::new(&program).args(["rmi", IMAGE])));
    outcome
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
