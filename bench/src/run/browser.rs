//! Times the first view of the web interface in Chromium.

use std::path::Path;
use std::process::Command;

use larch_types::Timestamp;
use serde_json::Value;

use super::dataset::Dataset;
use super::expected::quantile;
use super::progress::Progress;
use super::report::{Report, cell, number_cell};
use super::system::System;
use crate::Result;

const TITLE: &str = "fleet: the first view of the web interface";

/// The range that the interface shows first.
const VIEW_SECONDS: i64 = 15 * 60;

/// The member in the script's output, its meaning, and its target in milliseconds.
const MOMENTS: [(&str, &str, u32); 2] =
    [("first_rows_ms", "first rows", 300), ("complete_ms", "complete view", 1000)];

pub(super) fn first_view(
    larch: &System,
    dataset: &Dataset,
    progress: &Progress,
    report: &mut Report,
) -> Result<()> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).with_file_name("ui");
    let chromium = match find_tools(&folder) {
        Ok(chromium) => chromium,
        Err(reason) => {
            report.add_table(TITLE, "It was not measured.", &[vec![cell("reason", reason)]]);
            return Ok(());
        }
    };
    let end = i64::try_from(dataset.range.end)?;
    let from = Timestamp::from_secs(end - VIEW_SECONDS);
    let to = Timestamp::from_secs(end);
    let url = format!("http://{}/ui/?from={from}&to={to}", larch.target.address);
    let step = progress.step("first view".to_owned(), 1);
    let output = Command::new("node")
        .arg(folder.join("e2e/first-view.mjs"))
        .arg(url)
        .env("CHROMIUM", chromium)
        .output()?;
    step.advance()?;
    drop(step);
    if !output.status.success() {
        return Err(format!("first-view.mjs has failed: {}", String::from_utf8_lossy(&output.stderr)).into());
    }
    let measured: Value = serde_json::from_slice(&output.stdout)?;
    let mut rows = Vec::new();
    for (member, name, target) in MOMENTS {
        let millis: Vec<f64> = serde_json::from_value(measured[member].clone())?;
        rows.push(vec![
            cell("until", name),
            number_cell("ms of the first run", millis.first().copied()),
            number_cell("median ms", quantile(millis, 0.5)),
            cell("target ms", target),
        ]);
    }
    report.add_table(TITLE, "Chromium opens the last 15 minutes of all services.", &rows);
    Ok(())
}

/// Returns the path of Chromium, or the tool that is missing.
fn find_tools(folder: &Path) -> std::result::Result<String, &'static str> {
    let locate = |script: &str| {
        let output = Command::new("sh").args(["-c", script]).output().ok()?;
        output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
    };
    locate("command -v node").ok_or("Node.js is not installed")?;
    if !folder.join("node_modules").is_dir() {
        return Err("the packages of ui/ are not installed: run `cargo xtask ui`");
    }
    locate(r#"command -v "${CHROMIUM:-chromium}""#).ok_or("chromium is not installed")
}
