//! Lists the contents of the image in the CycloneDX format, for scanners.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::{Value, json};

use super::tool::output;
use crate::failure::{Failure, read};
use crate::repository::cargo;

pub(super) struct Sbom {
    /// Version of Larch.
    pub(super) version: String,
    pub(super) text: String,
}

pub(super) fn sbom(root: &Path, binaries: &[&str], libraries: &BTreeSet<PathBuf>) -> Result<Sbom, Failure> {
    let metadata = metadata(root)?;
    let version = packages(&metadata).find(|package| package["name"] == "larch");
    let version = version.and_then(|package| package["version"].as_str()).unwrap_or_default().to_owned();
    let mut components = crates(&metadata, binaries);
    let lock = serde_json::from_str(&read(&root.join("ui/package-lock.json"))?);
    components.extend(scripts(&lock.map_err(|error| Failure::because("read ui/package-lock.json", error))?));
    components.extend(system_packages(libraries)?);
    let document = json!({
        "bomFormat": "CycloneDX",
        "specVersion": "1.5",
        "version": 1,
        "metadata": {"component": {"type": "application", "name": "larch", "version": version}},
        "components": components,
    });
    Ok(Sbom { version, text: format!("{document:#}\n") })
}

fn metadata(root: &Path) -> Result<Value, Failure> {
    let version = output(Command::new("rustc").arg("-vV"))?.unwrap_or_default();
    let host = version.lines().find_map(|line| line.strip_prefix("host: "));
    let host = host.ok_or_else(|| Failure::new("rustc does not name its host"))?;
    let mut command = cargo(root);
    command.args(["metadata", "--locked", "--format-version", "1", "--filter-platform", host]);
    let text = output(&mut command)?.unwrap_or_default();
    serde_json::from_str(&text).map_err(|error| Failure::because("read cargo metadata", error))
}

fn packages(metadata: &Value) -> impl Iterator<Item = &Value> {
    items(&metadata["packages"])
}

fn items(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}

/// The crates that are linked into the binaries: everything that they reach without build and test dependencies.
fn crates(metadata: &Value, binaries: &[&str]) -> Vec<Value> {
    let nodes: BTreeMap<&str, &Value> =
        items(&metadata["resolve"]["nodes"]).filter_map(|node| Some((node["id"].as_str()?, node))).collect();
    let is_binary = |package: &&Value| binaries.iter().any(|binary| package["name"] == *binary);
    let mut waiting: Vec<&str> =
        packages(metadata).filter(is_binary).filter_map(|package| package["id"].as_str()).collect();
    let mut linked = BTreeSet::new();
    while let Some(id) = waiting.pop() {
        if !linked.insert(id) {
            continue;
        }
        for dependency in nodes.get(id).into_iter().flat_map(|node| items(&node["deps"])) {
            if items(&dependency["dep_kinds"]).any(|kind| kind["kind"].is_null()) {
                waiting.extend(dependency["pkg"].as_str());
            }
        }
    }
    let linked =
        packages(metadata).filter(|package| package["id"].as_str().is_some_and(|id| linked.contains(id)));
    linked
        .map(|package| {
            let text = |key: &str| package[key].as_str().unwrap_or_default();
            let mut component = component(text("name"), text("version"), "cargo");
            if package["license"].is_string() {
                component["licenses"] = json!([{"expression": text("license")}]);
            }
            component
        })
        .collect()
}

/// The npm packages of the web interface, without the tools that build and test it.
fn scripts(lock: &Value) -> Vec<Value> {
    let mut components = Vec::new();
    for (path, package) in lock["packages"].as_object().into_iter().flatten() {
        let Some((_, name)) = path.rsplit_once("node_modules/") else { continue };
        if package["dev"] == true || package["devOptional"] == true {
            continue;
        }
        let version = package["version"].as_str().unwrap_or_default();
        let mut component = component(&name.replace('@', "%40"), version, "npm");
        component["name"] = name.into();
        if package["license"].is_string() {
            component["licenses"] = json!([{"expression": package["license"]}]);
        }
        components.push(component);
    }
    components
}

/// The Debian packages of the libraries. Other distributions have no `dpkg-query`; their libraries are left out.
fn system_packages(libraries: &BTreeSet<PathBuf>) -> Result<Vec<Value>, Failure> {
    let mut names = BTreeSet::new();
    for library in libraries {
        // Debian lists a library under its place before or after the merge of /lib into /usr/lib.
        for path in [library.clone(), Path::new("/usr").join(library.strip_prefix("/").unwrap_or(library))] {
            // It fails for a path that belongs to no package.
            if let Ok(Some(owner)) = output(Command::new("dpkg-query").arg("--search").arg(path)) {
                names.extend(owner.split(": ").next().map(str::to_owned));
            }
        }
    }
    let release = std::fs::read_to_string("/etc/os-release").unwrap_or_default();
    let kind =
        format!("deb/{}", release.lines().find_map(|line| line.strip_prefix("ID=")).unwrap_or("debian"));
    let mut components = Vec::new();
    for name in names {
        let version = output(Command::new("dpkg-query").args(["--show", "--showformat=${Version}", &name]))?;
        let name = name.split(':').next().unwrap_or(&name);
        components.push(component(name, &version.unwrap_or_default(), &kind));
    }
    Ok(components)
}

fn component(name: &str, version: &str, kind: &str) -> Value {
    json!({"type": "library", "name": name, "version": version, "purl": format!("pkg:{kind}/{name}@{version}")})
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lists_bundled_scripts() {
        let lock = json!({"packages": {
            "": {"name": "larch-ui"},
            "node_modules/@lezer/lr": {"version": "1.4.0", "license": "MIT"},
            "node_modules/vite": {"version": "8.0.0", "dev": true},
        }});
        assert_eq!(
            Vec::from_iter(scripts(&lock).iter().map(|one| &one["purl"])),
            ["pkg:npm/%40lezer/lr@1.4.0"]
        );
    }

    #[test]
    fn lists_linked_crates() {
        let node = |id: &str, to: &str, kind: Value| json!({"id": id, "deps": [{"pkg": to, "dep_kinds": [{"kind": kind}]}]});
        let package = |name: &str| json!({"id": name, "name": name, "version": "1.0.0", "license": "MIT"});
        let metadata = json!({
            "packages": [package("larch"), package("linked"), package("deep"), package("built"), package("other")],
            "resolve": {"nodes": [
                node("larch", "linked", Value::Null),
                node("linked", "deep", Value::Null),
                node("deep", "built", json!("build")),
                node("other", "larch", Value::Null),
            ]},
        });
        let crates = crates(&metadata, &["larch"]);
        let names: Vec<&str> = crates.iter().filter_map(|component| component["name"].as_str()).collect();
        assert_eq!(names, ["larch", "linked", "deep"]);
        assert_eq!(crates[1]["purl"], "pkg:cargo/linked@1.0.0");
    }
}
