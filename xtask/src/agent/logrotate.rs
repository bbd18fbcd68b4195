//! logrotate renames or truncates a file, moves it and compresses it, also while the agent is down.

use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use serde_json::{Value, json};

use super::stage::{PATIENCE, Row, Stage, append_to, installed, output};
use crate::daemon::{free_address, until};
use crate::failure::{Failure, write};

const ROTATIONS: usize = 12;
const LINES: usize = 200;
/// The agent is killed before the first of these rotations, and starts after the last.
const DOWN: std::ops::Range<usize> = 5..8;
/// How long a worker keeps its file after a rotation.
const LATE: Duration = Duration::from_secs(25);

/// The name of the file, its compression program, and its other options.
const MODES: [(&str, &str, &str); 9] = [
    ("renamed", "gzip", "create\ndelaycompress"),
    ("truncated", "gzip", "copytruncate"),
    ("moved", "", "create\nolddir old"),
    ("copied", "gzip", "copytruncate\nolddir old"),
    ("extension", "", "copytruncate\nextension .log"),
    ("packed", "gzip", "create\nextension .log"),
    ("xz", "xz", "create\nolddir old"),
    ("bzip", "bzip2", "create"),
    ("zstd", "zstd", "copytruncate"),
];

/// A file, and the lines that were written to it.
struct Log {
    name: &'static str,
    path: PathBuf,
    lines: Vec<String>,
}

pub(super) fn check(stage: &Stage) -> Result<(), Failure> {
    let Some(program) = installed("logrotate") else { return Ok(()) };
    let folder = stage.make_folder("logs")?;
    let mut logs = configure(stage, &folder)?;
    let labels = json!({"job": "logrotate", "__path__": folder.join("*.log")});
    let jobs = json!([{"job_name": "files", "rotated_directories": ["old"], "static_configs": [{"labels": labels}]}]);
    let mut agent = None;
    let mut workers = Vec::new();
    for rotation in 0..ROTATIONS {
        workers.clear();
        for log in &mut logs {
            let lines: Vec<String> =
                (0..LINES).map(|line| format!("{} {rotation} {}", log.name, line / 2)).collect();
            let mut file = append_to(&log.path)?;
            writeln!(file, "{}", lines.join("\n")).map_err(|e| Failure::because("log", e))?;
            log.lines.extend(lines);
            workers.push(file);
        }
        if DOWN.contains(&rotation) {
            drop(agent.take());
        } else if agent.is_none() {
            agent = Some(stage.start_agent(&jobs, &[])?);
            expect(stage, &logs)?;
        } else if rotation + 1 == ROTATIONS {
            // Late lines in a deleted file only arrive if the agent has opened it before.
            expect(stage, &logs)?;
        }
        let mut command = Command::new(&program);
        output(command.args(["--force", "--state=state", "logrotate.conf"]).current_dir(&stage.folder))?;
    }
    expect(stage, &logs)?;
    let lines: usize = logs.iter().map(|log| log.lines.len()).sum();
    println!("ok: {lines} lines of {} files arrived once through {ROTATIONS} runs of logrotate", logs.len());

    for log in &mut logs {
        writeln!(append_to(&log.path)?, "{} new", log.name).map_err(|e| Failure::because("log", e))?;
        log.lines.push(format!("{} new", log.name));
    }
    std::thread::sleep(LATE);
    for (log, mut worker) in logs.iter_mut().zip(workers) {
        writeln!(worker, "{} late", log.name).map_err(|e| Failure::because("log", e))?;
        log.lines.push(format!("{} late", log.name));
    }
    expect(stage, &logs)?;
    println!("ok: workers wrote to their old files {} s after the rotation", LATE.as_secs());
    if stage.agent_log().contains("may not have been sent") {
        return Err(Failure::new("the agent warns of a loss, although all lines have arrived"));
    }
    drop(agent);
    delete_in_outage(stage, &jobs, &folder)
}

/// Leaves out the files whose compression program is missing.
fn configure(stage: &Stage, folder: &Path) -> Result<Vec<Log>, Failure> {
    stage.make_folder("logs/old")?;
    let mut logs = Vec::new();
    let mut rules = String::new();
    for (name, compressor, options) in MODES {
        let compression = if compressor.is_empty() {
            String::new()
        } else {
            let Some(program) = installed(compressor) else { continue };
            format!("compress\ncompresscmd {}", program.display())
        };
        let path = folder.join(format!("{name}.log"));
        rules += &format!("{} {{\nrotate {ROTATIONS}\n{compression}\n{options}\n}}\n", path.display());
        logs.push(Log { name, path, lines: Vec::new() });
    }
    write(&stage.folder.join("logrotate.conf"), &rules)?;
    Ok(logs)
}

/// Each line must also have the name of its file.
fn expect(stage: &Stage, logs: &[Log]) -> Result<(), Failure> {
    let show = |row: Row| format!("{} {}", row.text, row.labels["filename"].as_str().unwrap_or_default());
    for log in logs {
        let wanted: Vec<_> = log.lines.iter().map(|line| format!("{line} {}", log.path.display())).collect();
        stage.expect(&format!(r#"{{job="logrotate"}} |~ "^{} ""#, log.name), &wanted, show)?;
    }
    Ok(())
}

fn delete_in_outage(stage: &Stage, jobs: &Value, folder: &Path) -> Result<(), Failure> {
    let lines: Vec<_> = (0..LINES).map(|line| format!("deleted {line}")).collect();
    let log = Log { name: "deleted", path: folder.join("deleted.log"), lines };
    write(&log.path, &(log.lines.join("\n") + "\n"))?;
    let outage = Stage { folder: stage.folder.clone(), agent: stage.agent.clone(), larch: free_address()? };
    let agent = outage.start_agent(jobs, &[])?;
    // A push follows the record in the ledger.
    let refusal = outage.larch.to_string();
    until(PATIENCE, || {
        stage.agent_log().contains(&refusal).then_some(()).ok_or(Failure::new("no push has failed"))
    })?;
    std::fs::remove_file(&log.path).map_err(|e| Failure::because("delete a log", e))?;
    until(PATIENCE, || {
        let saved = std::fs::read_dir(stage.folder.join("positions.ledger/saved")).into_iter().flatten();
        let mut texts = saved.flatten().filter_map(|entry| std::fs::read_to_string(entry.path()).ok());
        let last = format!("deleted {}\n", LINES - 1);
        texts
            .any(|text| text.ends_with(&last))
            .then_some(())
            .ok_or(Failure::new("the deleted file is not saved"))
    })?;
    drop(agent);
    let _agent = stage.start_agent(jobs, &[])?;
    expect(stage, &[log])?;
    println!("ok: a file that was deleted in an outage arrived after a kill");
    Ok(())
}
