//! Checks that the programs compile the crates that they share with the same features, so that each is compiled once.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use super::StepReport;
use crate::failure::Failure;
use crate::repository::cargo;

const PROGRAMS: [&str; 3] = ["larch", "larchctl", "larch-agent"];

/// The direct dependencies of each crate. A crate is written with its features: `tokio v1.54.1 [fs,net]`.
type Graph = BTreeMap<String, BTreeSet<String>>;

pub(super) fn run(root: &Path) -> Result<StepReport, Failure> {
    let mut graphs = BTreeMap::new();
    for program in PROGRAMS {
        graphs.insert(program, parse(&print_tree(root, program)?));
    }
    let differences = Vec::from_iter(differences(&graphs));
    if differences.is_empty() {
        return Ok(StepReport::default());
    }
    Err(Failure::new(format!(
        "{}\nthe programs compile our crates again: add the features that differ to crates/features/Cargo.toml",
        differences.join("\n")
    )))
}

fn print_tree(root: &Path, program: &str) -> Result<String, Failure> {
    let mut command = cargo(root);
    command.args(["tree", "--locked", "--edges=normal,build", "--prefix=depth", "--format={p} [{f}]"]);
    let output =
        command.args(["--package", program]).output().map_err(|e| Failure::because("start cargo tree", e))?;
    if !output.status.success() {
        return Err(Failure::because("cargo tree", String::from_utf8_lossy(&output.stderr).trim()));
    }
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

/// Each line is a depth and a crate. `(*)` marks a crate whose dependencies were printed before.
fn parse(tree: &str) -> Graph {
    let mut graph = Graph::new();
    let mut parents: Vec<&str> = Vec::new();
    for line in tree.lines() {
        let text = line.trim_start_matches(|character: char| character.is_ascii_digit());
        let Ok(depth) = line[..line.len() - text.len()].parse() else {
            continue;
        };
        let name = text.trim_end_matches(" (*)");
        parents.truncate(depth);
        if let Some(parent) = parents.last() {
            graph.entry((*parent).to_owned()).or_default().insert(name.to_owned());
        }
        graph.entry(name.to_owned()).or_default();
        parents.push(name);
    }
    graph
}

/// Names the crates below one of ours that a program compiles differently than another.
fn differences(graphs: &BTreeMap<&str, Graph>) -> BTreeSet<String> {
    let mut differences = BTreeSet::new();
    for (program, graph) in graphs {
        for ours in graph.keys().filter(|name| name.starts_with("larch")) {
            let below = crates_below(graph, ours);
            for other in graphs.values() {
                let Some(same) = other.keys().find(|name| package(name) == package(ours)) else {
                    continue;
                };
                for name in below.difference(&crates_below(other, same)) {
                    differences.insert(format!("{name} in {program}"));
                }
            }
        }
    }
    differences
}

fn package(name: &str) -> Option<&str> {
    name.split(' ').next()
}

/// Includes `top` itself.
fn crates_below<'a>(graph: &'a Graph, top: &'a str) -> BTreeSet<&'a str> {
    let mut found = BTreeSet::new();
    let mut waiting = vec![top];
    while let Some(name) = waiting.pop() {
        if found.insert(name) {
            waiting.extend(graph[name].iter().map(String::as_str));
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_features_below_a_shared_crate_count() {
        let server = "0larch v1 []\n1hyper v1 [server]\n1tokio v1 []\n2mio v1 [net]\n1larch-wal v1 []\n2tokio v1 [] (*)";
        let check = |agent: &str| {
            let graphs = BTreeMap::from([("larch", parse(server)), ("larch-agent", parse(agent))]);
            Vec::from_iter(differences(&graphs))
        };
        let agent = "0larch-agent v1 []\n1hyper v1 [client]\n1larch-wal v1 []\n2tokio v1 []\n3mio v1 [net]";
        assert_eq!(check(agent), [""; 0]);
        assert_eq!(
            check(&agent.replace("[net]", "[log,net]")),
            ["mio v1 [log,net] in larch-agent", "mio v1 [net] in larch"]
        );
    }
}
