//! Journal files that systemd-journal-remote writes. The stored lines must equal those of `journalctl -o export`.

use std::collections::BTreeMap;
use std::ops::Range;
use std::process::Command;

use serde_json::json;

use super::stage::{Row, Stage, installed, output};
use crate::daemon::now;
use crate::failure::Failure;

const ROUNDS: u64 = 3;
const ENTRIES: u64 = 400;

pub(super) fn check(stage: &Stage) -> Result<(), Failure> {
    let (Some(writer), Some(journalctl)) = (installed("systemd-journal-remote"), installed("journalctl"))
    else {
        return Ok(());
    };
    let folder = stage.make_folder("files")?;
    let input = stage.folder.join("export");
    let jobs = json!([{
        "job_name": "journal",
        "journal": {"path": folder, "labels": {"job": "journal"}},
        "relabel_configs": [{"target_label": "unit", "source_labels": ["__journal__systemd_unit"]}],
    }]);
    let start = (now().as_secs() - 600) * 1_000_000;
    let mut agent = None;
    for round in 0..ROUNDS {
        // The files grow while the agent is down, while it runs, and after it was killed.
        if round == ROUNDS - 1 {
            drop(agent.take());
        }
        // Both layouts of the files. The second machine's clock is behind.
        for (is_compact, start) in [("1", start), ("0", start - 60_000_000)] {
            let entries = export(round * ENTRIES..(round + 1) * ENTRIES, start, is_compact);
            std::fs::write(&input, entries).map_err(|e| Failure::because("write entries", e))?;
            let mut command = Command::new(&writer);
            command.env("SYSTEMD_JOURNAL_COMPACT", is_compact).args(["--compress=yes", "--output"]);
            output(command.arg(folder.join(format!("{is_compact}.journal"))).arg(&input))?;
        }
        if agent.is_none() {
            agent = Some(stage.start_agent(&jobs, &[])?);
        }
        let printed =
            output(Command::new(&journalctl).args(["--all", "--output=export", "--directory"]).arg(&folder))?;
        let wanted =
            parse_export(&printed).ok_or_else(|| Failure::new("journalctl printed an invalid export"))?;
        if wanted.len() as u64 != 2 * (round + 1) * ENTRIES {
            return Err(Failure::new(format!(
                "journalctl printed {} entries in round {round}",
                wanted.len()
            )));
        }
        stage.expect(r#"{job="journal"}"#, &wanted, show)?;
    }
    println!("ok: {} entries of the journal equal those of journalctl", 2 * ROUNDS * ENTRIES);
    Ok(())
}

fn show(row: Row) -> String {
    format!("{} {} {}", row.nanos / 1000, row.labels["unit"].as_str().unwrap_or_default(), row.text)
}

/// Entries in the export format. Some have several lines, and some are long enough to be compressed.
fn export(numbers: Range<u64>, start: u64, machine: &str) -> Vec<u8> {
    let mut bytes = Vec::new();
    for number in numbers {
        let message = match number % 10 {
            0 => format!("entry {number} {}", "is long ".repeat(500)),
            1 => format!("entry {number}\n\thas two lines and a tree: 🌲"),
            _ => "same".to_owned(),
        };
        // Four entries share a microsecond.
        let time = start + number / 4;
        let unit = number % 2;
        let boot = format!("{machine:a>32}");
        let head =
            format!("__REALTIME_TIMESTAMP={time}\n__MONOTONIC_TIMESTAMP={}\n_BOOT_ID={boot}\n", number + 1);
        bytes.extend(format!("{head}_SYSTEMD_UNIT=unit-{unit}.service\nNUMBER={number}\nMESSAGE\n").bytes());
        bytes.extend((message.len() as u64).to_le_bytes());
        bytes.extend(format!("{message}\n\n").bytes());
    }
    bytes
}

/// Prints each entry as [`show`] does. A field is `NAME=VALUE`, or its name, its length and its bytes.
fn parse_export(mut bytes: &[u8]) -> Option<Vec<String>> {
    let mut entries = Vec::new();
    let mut fields = BTreeMap::new();
    while let Some(end) = bytes.iter().position(|byte| *byte == b'\n') {
        let line = str::from_utf8(&bytes[..end]).ok()?;
        bytes = &bytes[end + 1..];
        if line.is_empty() {
            let mut take = |name| fields.remove(name);
            entries.push([take("__REALTIME_TIMESTAMP")?, take("_SYSTEMD_UNIT")?, take("MESSAGE")?].join(" "));
        } else if let Some((name, value)) = line.split_once('=') {
            fields.insert(name, value);
        } else {
            let (length, rest) = bytes.split_first_chunk::<8>()?;
            let (value, rest) = rest.split_at_checked(usize::try_from(u64::from_le_bytes(*length)).ok()?)?;
            fields.insert(line, str::from_utf8(value).ok()?);
            bytes = rest.get(1..)?;
        }
    }
    Some(entries)
}
