//! Containers of podman, read through its Docker API while the agent is killed again and again.

use std::path::Path;
use std::process::{Command, Stdio};

use serde_json::json;

use super::stage::{Row, Stage, installed, output};
use crate::daemon::Daemon;
use crate::failure::Failure;

/// Podman's times have whole seconds, so most of these lines share theirs with an identical one.
const TALKER: &str =
    "for n in $(seq 150); do echo $n; echo same; echo same >&2; usleep 40000; done; printf last";
const LONG_LINE: &str = "seq -s, 20000";
const KILLS: usize = 5;

struct Podman<'a> {
    program: &'a Path,
    stage: &'a Stage,
}

pub(super) fn check(stage: &Stage) -> Result<(), Failure> {
    let Some(program) = installed("podman") else { return Ok(()) };
    let podman = Podman { program: &program, stage };
    podman.import()?;
    let mut service = podman.command(&["system", "service", "--time=0", &stage.docker_host()]);
    let _service = Daemon::start(service.stderr(Stdio::null()))?;
    let outcome = read_containers(&podman, stage);
    output(&mut podman.command(&["rm", "--all", "--force", "--time=0"]))?;
    outcome
}

fn read_containers(podman: &Podman<'_>, stage: &Stage) -> Result<(), Failure> {
    // A second job for the same container.
    let jobs = json!([{
        "job_name": "filtered",
        "docker_sd_configs": [{"host": stage.docker_host(), "filters": [{"name": "label", "values": ["part=talk"]}]}],
        "relabel_configs": [{"target_label": "job", "replacement": "filtered"}],
    }]);
    let mut agent = stage.start_agent(&jobs, &["--docker"])?;
    podman.run(&["--detach", "--name=talker", "--label=part=talk"], TALKER)?;
    for _ in 0..KILLS {
        drop(agent);
        agent = stage.start_agent(&jobs, &["--docker"])?;
    }
    let mut lines: Vec<String> =
        (1..=150).flat_map(|n| [n.to_string(), "same".into(), "same".into()]).collect();
    lines.push("last".to_owned());
    for selector in [r#"{container="talker"}"#, r#"{job="filtered"}"#] {
        stage.expect(selector, &lines, text)?;
    }
    println!("ok: two jobs got the {} lines of a container once, through {KILLS} kills", lines.len());

    let long = (1..=20000).map(|n| n.to_string()).collect::<Vec<_>>().join(",");
    podman.run(&["--detach", "--name=long"], LONG_LINE)?;
    podman.run(&["--detach", "--name=terminal", "--tty"], &format!("echo a; {LONG_LINE}; echo a >&2"))?;
    stage.expect(r#"{container="long"}"#, std::slice::from_ref(&long), text)?;
    stage.expect(r#"{container="terminal"}"#, &["a".to_owned(), long.clone(), "a".to_owned()], text)?;
    println!("ok: a line of {} bytes is whole, with and without a terminal", long.len());

    drop(agent);
    output(&mut podman.command(&["start", "--attach", "long"]))?;
    podman.run(&["--name=unseen"], "echo brief")?;
    let _agent = stage.start_agent(&jobs, &["--docker"])?;
    stage.expect(
        r#"{container="unseen", service_name="unseen", stream="stdout"}"#,
        &["brief".to_owned()],
        text,
    )?;
    stage.expect(r#"{container="long"}"#, &[long.clone(), long], text)?;
    stage.expect(r#"{container="talker"}"#, &lines, text)?;
    println!("ok: containers that ran while the agent was down are read");
    Ok(())
}

fn text(row: Row) -> String {
    row.text
}

impl Podman<'_> {
    /// Keeps all state in the folder of the check.
    fn command(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new(self.program);
        for name in ["root", "runroot", "tmpdir"] {
            command.arg(format!("--{name}")).arg(self.stage.folder.join(name));
        }
        command
            .args(["--storage-driver=vfs", "--cgroup-manager=cgroupfs", "--events-backend=file"])
            .args(arguments);
        command.current_dir(&self.stage.folder);
        command
    }

    fn import(&self) -> Result<(), Failure> {
        let archive = self.stage.pack_busybox()?;
        output(self.command(&["import"]).arg(archive).arg("localhost/busybox")).map(drop)
    }

    fn run(&self, flags: &[&str], script: &str) -> Result<(), Failure> {
        let mut command = self.command(&["run", "--network=none", "--log-driver=k8s-file"]);
        // The default limits are higher than those of many sandboxes.
        command.args(["--ulimit=nofile=1024:1024", "--ulimit=nproc=1024:1024"]).args(flags);
        output(command.args(["localhost/busybox", "/bin/sh", "-c", script])).map(drop)
    }
}
