//! logrotate renames or truncates a file and compresses it, also while the agent is down.

use std::io::Write;
use std::process::Command;

use serde_json::json;

use super::stage::{Stage, append_to, installed, output};
use crate::failure::{Failure, write};

const ROTATIONS: usize = 12;
const LINES: usize = 200;
/// The agent is killed before the first of these rotations, and starts after the last.
const DOWN: std::ops::Range<usize> = 5..8;

/// The name of the file, and its options.
const MODES: [(&str, &str); 2] = [("renamed", "create\ndelaycompress"), ("truncated", "copytruncate")];

pub(super) fn check(stage: &Stage) -> Result<(), Failure> {
    let Some(program) = installed("logrotate") else { return Ok(()) };
    let folder = stage.make_folder("logs")?;
    let path = |name: &str| folder.join(format!("{name}.log"));
    let rule = |(name, options)| {
        format!("{} {{\nrotate {ROTATIONS}\ncompress\n{options}\n}}\n", path(name).display())
    };
    write(&stage.folder.join("logrotate.conf"), &MODES.map(rule).concat())?;
    let labels = json!({"job": "logrotate", "__path__": folder.join("*.log")});
    let jobs = json!([{"job_name": "files", "static_configs": [{"labels": labels}]}]);
    let (mut agent, mut wanted) = (None, Vec::new());
    for rotation in 0..ROTATIONS {
        for (name, _) in MODES {
            let lines: Vec<String> =
                (0..LINES).map(|line| format!("{name} {rotation} {}", line / 2)).collect();
            writeln!(append_to(&path(name))?, "{}", lines.join("\n"))
                .map_err(|e| Failure::because("log", e))?;
            wanted.extend(lines);
        }
        if DOWN.contains(&rotation) {
            drop(agent.take());
        } else if agent.is_none() {
            agent = Some(stage.start_agent(&jobs, &[])?);
            stage.expect(r#"{job="logrotate"}"#, &wanted, |row| row.text)?;
        }
        let mut command = Command::new(&program);
        output(command.args(["--force", "--state=state", "logrotate.conf"]).current_dir(&stage.folder))?;
    }
    stage.expect(r#"{job="logrotate"}"#, &wanted, |row| row.text)?;
    println!("ok: {} lines arrived once through {ROTATIONS} runs of logrotate", wanted.len());
    Ok(())
}
