//! Lists the contents of the image in the CycloneDX format, for scanners, and collects the licences of its crates.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::{Value, json};

use super::tool::output;
use crate::failure::{Failure, read, write};
use crate::repository::{SQL_ENGINE, cargo};

/// The names of the files with a crate's licence and notices begin with one of these.
const LEGAL_FILES: [&str; 5] = ["COPYING", "COPYRIGHT", "LICENCE", "LICENSE", "NOTICE"];

pub(super) struct Sbom {
    /// Version of Larch.
    pub(super) version: String,
    pub(super) text: String,
    /// The licences of the crates require that their texts and notices come with the binaries.
    notices: String,
}

impl Sbom {
    pub(super) fn write_into(&self, folder: &Path) -> Result<(), Failure> {
        write(&folder.join("sbom.cdx.json"), &self.text)?;
        write(&folder.join("NOTICES.txt"), &self.notices)
    }
}

pub(super) fn sbom(root: &Path, binaries: &[&str], libraries: &BTreeSet<PathBuf>) -> Result<Sbom, Failure> {
    let metadata = metadata(root)?;
    let version = packages(&metadata).find(|package| package["name"] == "larch");
    let version = version.and_then(|package| package["version"].as_str()).unwrap_or_default().to_owned();
    let crates = linked_crates(&metadata, binaries);
    let mut components = Vec::from_iter(crates.iter().copied().map(crate_component));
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
    Ok(Sbom { version, text: format!("{document:#}\n"), notices: notices(&crates)? })
}

fn metadata(root: &Path) -> Result<Value, Failure> {
    let version = output(Command::new("rustc").arg("-vV"))?.unwrap_or_default();
    let host = version.lines().find_map(|line| line.strip_prefix("host: "));
    let host = host.ok_or_else(|| Failure::new("rustc does not name its host"))?;
    let mut command = cargo(root);
    command.args(["metadata", "--locked", "--format-version", "1", "--filter-platform", host, SQL_ENGINE]);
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
fn linked_crates<'a>(metadata: &'a Value, binaries: &[&str]) -> Vec<&'a Value> {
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
    packages(metadata)
        .filter(|package| package["id"].as_str().is_some_and(|id| linked.contains(id)))
        .collect()
}

fn crate_component(package: &Value) -> Value {
    let text = |key: &str| package[key].as_str().unwrap_or_default();
    let mut component = component(text("name"), text("version"), "cargo");
    if package["license"].is_string() {
        component["licenses"] = json!([{"expression": text("license")}]);
    }
    component
}

/// Each distinct text of the crates' [`LEGAL_FILES`], below the names of the crates that have it.
fn notices(crates: &[&Value]) -> Result<String, Failure> {
    let mut owners: BTreeMap<String, BTreeSet<&str>> = BTreeMap::new();
    for package in crates {
        let folder = Path::new(package["manifest_path"].as_str().unwrap_or_default()).with_file_name("");
        let failed = |error| Failure::because(format!("read the licences in {}", folder.display()), error);
        for entry in fs::read_dir(&folder).map_err(failed)? {
            let entry = entry.map_err(failed)?;
            let name = entry.file_name().to_string_lossy().to_uppercase();
            if LEGAL_FILES.iter().any(|start| name.starts_with(start)) && entry.path().is_file() {
                let text = fs::read(entry.path()).map_err(failed)?;
                let text = String::from_utf8_lossy(&text).trim_end().to_owned();
                owners.entry(text).or_default().extend(package["name"].as_str());
            }
        }
    }
    let mut notices = String::new();
    for (text, names) in owners {
        notices.push_str(&format!("===== {}\n\n{text}\n\n", Vec::from_iter(names).join(", ")));
    }
    Ok(notices)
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
    let release = fs::read_to_string("/etc/os-release").unwrap_or_default();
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
    fn has_each_notice_once() {
        let folder = tempfile::tempdir().unwrap();
        let package = |name: &str, files: &[(&str, &str)]| {
            let folder = folder.path().join(name);
            fs::create_dir_all(folder.join("licenses")).unwrap();
            for (file, text) in files {
                fs::write(folder.join(file), text).unwrap();
            }
            json!({"name": name, "manifest_path": folder.join("Cargo.toml")})
        };
        let a = package("a", &[("LICENSE-APACHE", "terms\n"), ("README.md", "usage")]);
        let b = package("b", &[("license.txt", "terms"), ("NOTICE.txt", "by b")]);
        assert_eq!(notices(&[&a, &b]).unwrap(), "===== b\n\nby b\n\n===== a, b\n\nterms\n\n");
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
        let crates = Vec::from_iter(linked_crates(&metadata, &["larch"]).into_iter().map(crate_component));
        let names: Vec<&str> = crates.iter().filter_map(|component| component["name"].as_str()).collect();
        assert_eq!(names, ["larch", "linked", "deep"]);
        assert_eq!(crates[1]["purl"], "pkg:cargo/linked@1.0.0");
    }
}
