//! Checks that Larch exports all metrics that dashboards and rules use.
//!
//! Compares the names in `dashboards/` and `helm/` with the output of `larch metrics list --json`, and with the
//! string literals of the agent.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::Value;

use super::promql::{metric_names, yaml_expressions};
use super::{Violation, line_of_key};
use crate::failure::Failure;
use crate::repository::workspace;
use crate::tree::files;

const FOLDERS: [&str; 2] = ["dashboards/", "helm/"];

const AGENT_SOURCES: [&str; 2] = ["services/agent/src/", "crates/pipeline/src/"];

/// Keys of PromQL expressions in Grafana dashboards: panels, annotations and variables.
const JSON_KEYS: [&str; 3] = ["expr", "query", "definition"];

/// The metrics of a built `larch`, as a map from name to kind.
pub(crate) struct Inventory(BTreeMap<String, String>);

impl Inventory {
    pub(crate) fn read(binary: &Path) -> Result<Self, Failure> {
        let name = format!("{} metrics list --json", binary.display());
        let output = Command::new(binary)
            .args(["metrics", "list", "--json"])
            .output()
            .map_err(|e| Failure::because(format!("start {name}"), e))?;
        if !output.status.success() {
            return Err(Failure::because(name, String::from_utf8_lossy(&output.stderr).trim()));
        }
        Self::parse(&String::from_utf8_lossy(&output.stdout))
            .map_err(|e| Failure::because(name, e.to_string()))
    }

    /// Parses a list of objects with `name` and `kind`.
    fn parse(json: &str) -> Result<Self, Failure> {
        let value: Value =
            serde_json::from_str(json).map_err(|e| Failure::because("read the list of metrics", e))?;
        let mut metrics = BTreeMap::new();
        for metric in value.as_array().ok_or_else(|| Failure::new("the metrics are not a list"))? {
            let (Some(name), Some(kind)) = (metric["name"].as_str(), metric["kind"].as_str()) else {
                return Err(Failure::new(format!("a metric without name or kind: {metric}")));
            };
            metrics.insert(name.to_owned(), kind.to_owned());
        }
        Ok(Self(metrics))
    }

    /// Whether any metric exports samples with this name. Histograms export `_bucket`, `_sum` and `_count`.
    /// Summaries export their own name, `_sum` and `_count`.
    fn exports(&self, sample: &str) -> bool {
        let kind_of = |name: &str| self.0.get(name).map(String::as_str);
        let part_of = |suffix: &str| sample.strip_suffix(suffix).and_then(kind_of);
        match kind_of(sample) {
            Some("histogram") => false,
            Some(_) => true,
            None => {
                part_of("_bucket") == Some("histogram")
                    || ["_sum", "_count"]
                        .into_iter()
                        .any(|suffix| matches!(part_of(suffix), Some("histogram" | "summary")))
            }
        }
    }
}

/// Whether dashboards or rules use any metrics.
pub(crate) fn are_used(root: &Path) -> Result<bool, Failure> {
    Ok(!find_uses(root)?.is_empty())
}

/// The most recently built binary of this name, debug or release.
pub(crate) fn newest_binary(root: &Path, name: &str) -> Result<Option<PathBuf>, Failure> {
    let target = workspace(root)?.target;
    let mut newest = None;
    for profile in ["debug", "release"] {
        let binary = target.join(profile).join(name);
        if let Ok(built) = std::fs::metadata(&binary).and_then(|metadata| metadata.modified())
            && newest.as_ref().is_none_or(|(time, _)| built > *time)
        {
            newest = Some((built, binary));
        }
    }
    Ok(newest.map(|(_, binary)| binary))
}

pub(crate) fn check(root: &Path, inventory: &Inventory) -> Result<Vec<Violation>, Failure> {
    let mut agent = String::new();
    for file in files(root)? {
        if AGENT_SOURCES.iter().any(|folder| file.path.starts_with(folder)) {
            agent.extend(file.text()?);
        }
    }
    let mut violations = Vec::new();
    for MetricUse { path, line, name } in find_uses(root)? {
        let family = name.trim_end_matches("_bucket").trim_end_matches("_count");
        if !inventory.exports(&name) && !agent.contains(&format!("\"{family}\"")) {
            let message = format!(
                "`{name}` is not exported by the built larch: correct the name, or build larch again"
            );
            violations.push(Violation::new(path, line, message));
        }
    }
    Ok(violations)
}

struct MetricUse {
    path: String,
    line: usize,
    name: String,
}

fn find_uses(root: &Path) -> Result<Vec<MetricUse>, Failure> {
    let mut names = Vec::new();
    for file in files(root)? {
        if !FOLDERS.iter().any(|folder| file.path.starts_with(folder)) {
            continue;
        }
        let is_json = file.extension() == "json";
        if !is_json && !["yaml", "yml", "tpl"].contains(&file.extension()) {
            continue;
        }
        let Some(text) = file.text()? else { continue };
        let mut add = |line: usize, name: &str| {
            names.push(MetricUse { path: file.path.clone(), line, name: name.to_owned() });
        };
        if is_json {
            let json = serde_json::from_str(&text)
                .map_err(|e| Failure::because(format!("read {}", file.path), e))?;
            let mut expressions = Vec::new();
            json_expressions(&json, &mut expressions);
            for name in expressions.into_iter().flat_map(metric_names) {
                add(line_of_key(&text, name), name);
            }
        } else {
            for (line, expression) in yaml_expressions(&text) {
                for name in metric_names(&expression) {
                    add(line, name);
                }
            }
        }
    }
    Ok(names)
}

/// Collects the expressions of a dashboard. Recursion is safe, because the JSON parser limits the depth.
fn json_expressions<'a>(value: &'a Value, found: &mut Vec<&'a str>) {
    match value {
        Value::Array(list) => {
            for value in list {
                json_expressions(value, found);
            }
        }
        Value::Object(object) => {
            for (key, value) in object {
                match value {
                    Value::String(text) if JSON_KEYS.contains(&key.as_str()) => found.push(text),
                    _ => json_expressions(value, found),
                }
            }
        }
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scratch::Scratch;

    const LIST: &str = r#"[
        {"name": "loki_a_total", "kind": "counter", "labels": [], "help": ""},
        {"name": "loki_b_seconds", "kind": "histogram", "labels": [], "help": ""},
        {"name": "loki_c_count", "kind": "gauge", "labels": [], "help": ""},
        {"name": "loki_d_seconds", "kind": "summary", "labels": [], "help": ""}
    ]"#;

    #[test]
    fn finds_metrics_that_are_not_exported() {
        let scratch = Scratch::new();
        assert!(!are_used(scratch.root()).unwrap());
        scratch.write(
            "dashboards/deep/a.json",
            "{\"panels\": [{\"targets\": [\n{\"expr\": \"rate(loki_a_total[1m]) / loki_gone\"},\n\
             {\"expr\": \"loki_b_seconds_bucket + loki_c_count + loki_d_seconds + loki_d_seconds_sum\"}]}],\n\"title\": \"loki_title\"}",
        );
        scratch.write(
            "helm/larch/rules.yaml",
            "groups:\n- rules:\n  - expr: loki_b_seconds > loki_a_total_sum + loki_d_seconds_bucket\n",
        );
        scratch.write("dashboards/agent.yaml", "expr: larch_agent_a_bucket");
        scratch.write("services/agent/src/a.rs", r#"Spec::new("larch_agent_a")"#);
        scratch.write("docs/a.yaml", "expr: loki_elsewhere");
        assert!(are_used(scratch.root()).unwrap());

        let violations = check(scratch.root(), &Inventory::parse(LIST).unwrap()).unwrap();
        let got: Vec<String> = violations.iter().map(|o| o.to_string()).collect();
        let want = [
            "dashboards/deep/a.json:2: `loki_gone` is",
            "helm/larch/rules.yaml:3: `loki_b_seconds` is",
            "helm/larch/rules.yaml:3: `loki_a_total_sum` is",
            "helm/larch/rules.yaml:3: `loki_d_seconds_bucket` is",
        ];
        assert_eq!(got.len(), want.len(), "{got:?}");
        for (got, want) in got.iter().zip(want) {
            assert!(got.starts_with(want), "{got}");
        }
    }

    #[test]
    fn rejects_invalid_lists() {
        for list in ["", "{}", "[{\"name\": \"a\"}]"] {
            assert!(Inventory::parse(list).is_err(), "{list}");
        }
    }
}
