//! `panels`: runs the query of every panel and every recording rule against a cluster under load.
//!
//! `tidy` checks the names of metrics. Only a real Prometheus finds wrong labels and metrics that never get a sample.

mod cluster;

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use serde_json::Value;

use crate::daemon::{now, query};
use crate::dev::{build, build_package};
use crate::failure::{Failure, read};
use crate::tree::files;
use cluster::Cluster;

/// Rounds of load, with a pause of a second after each.
const ROUNDS: u64 = 150;

/// Values that Grafana would insert.
const VARIABLES: [(&str, &str); 8] = [
    ("$cluster", ".*"),
    ("$namespace", "larch"),
    ("$service", ".+"),
    ("$level", "error"),
    ("$search", "order"),
    ("$__rate_interval", "2m"),
    ("$__auto", "1m"),
    ("$__range", "1h"),
];

/// Ends a query for series that appear with the first failure.
const OR_ZERO: &str = " or on() vector(0)";

struct Query {
    /// File and panel.
    place: String,
    is_logql: bool,
    expression: String,
}

/// Returns whether every query has data and no alert fires.
pub(crate) fn run(root: &Path, larch: Option<PathBuf>) -> Result<bool, Failure> {
    if Command::new("prometheus").arg("--version").output().is_err() {
        println!("skipped: panels, because prometheus is not installed");
        return Ok(true);
    }
    let larch = match larch {
        Some(larch) => larch,
        None => build_package(root, "larch-agent", true).and_then(|_| build(root, true))?,
    };
    let queries = read_queries(root)?;
    let cluster = Cluster::start(root, &larch)?;
    println!("loading a cluster for about three minutes");
    for round in 0..ROUNDS {
        cluster.load(round)?;
        std::thread::sleep(Duration::from_secs(1));
    }
    let mut with_data = 0;
    for Query { place, is_logql, expression } in &queries {
        if !has_data(&cluster, *is_logql, expression)? {
            println!("FAILED: {place} has no data: {expression}");
            continue;
        }
        with_data += 1;
        if let Some(bare) = expression.strip_suffix(OR_ZERO)
            && !has_data(&cluster, *is_logql, bare)?
        {
            println!("note: {place} shows only its default of 0");
        }
    }
    println!("{with_data} of {} queries have data", queries.len());
    let alerts = query(cluster.prometheus, "/api/v1/query?", r#"ALERTS{alertstate="firing"}"#)?;
    for alert in &alerts {
        println!("FAILED: {} fires in a healthy cluster", alert["metric"]["alertname"]);
    }
    Ok(with_data == queries.len() && alerts.is_empty())
}

fn read_queries(root: &Path) -> Result<Vec<Query>, Failure> {
    let mut queries = Vec::new();
    for file in files(root)? {
        if !file.path.starts_with("dashboards/") || file.extension() != "json" {
            continue;
        }
        let dashboard: Value = serde_json::from_str(&read(&root.join(&file.path))?)
            .map_err(|error| Failure::because(format!("read {}", file.path), error))?;
        for panel in dashboard["panels"].as_array().into_iter().flatten() {
            for target in panel["targets"].as_array().into_iter().flatten() {
                let mut expression = target["expr"].as_str().unwrap_or_default().to_owned();
                for (name, value) in VARIABLES {
                    expression = expression.replace(name, value);
                }
                let place = format!("{} {}", file.path, panel["title"]);
                queries.push(Query { place, is_logql: panel["datasource"]["type"] == "loki", expression });
            }
        }
    }
    if queries.is_empty() {
        return Err(Failure::new("dashboards/ has no queries"));
    }
    let rules = read(&root.join("dashboards/rules/larch.yaml"))?;
    for name in rules.lines().filter_map(|line| line.trim().strip_prefix("- record: ")) {
        queries.push(Query {
            place: "a recording rule".to_owned(),
            is_logql: false,
            expression: name.to_owned(),
        });
    }
    Ok(queries)
}

/// NaN is no data: it is the quantile of an empty histogram, and Grafana draws nothing.
fn has_data(cluster: &Cluster, is_logql: bool, expression: &str) -> Result<bool, Failure> {
    let (address, prefix) = if is_logql { (cluster.entry(), "/loki") } else { (cluster.prometheus, "") };
    let end = now().as_secs();
    let path = format!("{prefix}/api/v1/query_range?start={}&end={end}&step=15&", end - 60);
    let result = query(address, &path, expression)?;
    Ok(result
        .iter()
        .filter_map(|series| series["values"].as_array())
        .flatten()
        .any(|sample| sample[1] != "NaN"))
}
