//! Lists the contents of the image in the CycloneDX format, for scanners, and collects the licences of its crates.
//!
//! cargo-cyclonedx describes the crates of each binary. This module joins its documents, and adds what Cargo does not know:
//! the packages of the web interface and the libraries of the system.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::{Value, json};

use super::tool::{output, require};
use crate::failure::{Failure, read, write};
use crate::repository::{SQL_ENGINE, cargo, workspace};

/// cargo-cyclonedx writes this file, with the ending `.json`, into every package of the workspace.
const GENERATED: &str = "generated.cdx";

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

pub(super) fn require_generator(root: &Path) -> Result<(), Failure> {
    require(cargo(root).args(["cyclonedx", "--version"])).map(drop).map_err(|_| {
        Failure::new("the SBOM needs cargo-cyclonedx: run `cargo install cargo-cyclonedx --locked`")
    })
}

pub(super) fn sbom(root: &Path, binaries: &[&str], libraries: &BTreeSet<PathBuf>) -> Result<Sbom, Failure> {
    // Comes first, because cargo-cyclonedx would update a stale lock file.
    let metadata = metadata(root)?;
    let documents = generate(root, binaries)?;
    let lock = serde_json::from_str(&read(&root.join("ui/package-lock.json"))?);
    let mut others = scripts(&lock.map_err(|error| Failure::because("read ui/package-lock.json", error))?);
    others.extend(system_packages(libraries)?);
    let version = env!("CARGO_PKG_VERSION");
    let document = join(version, &documents, others);
    let is_listed =
        |package: &&Value| items(&document["components"]).any(|one| one["bom-ref"] == package["id"]);
    let crates = Vec::from_iter(items(&metadata["packages"]).filter(is_listed));
    // Cargo identifies our own crates by their absolute paths.
    let text = format!("{document:#}\n").replace(&format!("path+file://{}/", root.display()), "path:");
    Ok(Sbom { version: version.to_owned(), text, notices: notices(&crates)? })
}

/// Tells where the sources of the crates are.
fn metadata(root: &Path) -> Result<Value, Failure> {
    let mut command = cargo(root);
    command.args(["metadata", "--locked", "--format-version=1", "--filter-platform=host-tuple", SQL_ENGINE]);
    serde_json::from_str(&require(&mut command)?)
        .map_err(|error| Failure::because("read cargo metadata", error))
}

/// Returns a document for each binary, and leaves no file behind.
fn generate(root: &Path, binaries: &[&str]) -> Result<Vec<Value>, Failure> {
    let mut command = cargo(root);
    command.args(["cyclonedx", "--format=json", "--spec-version=1.5", "--no-build-deps", SQL_ENGINE]);
    let outcome = require(command.args(["--override-filename", GENERATED]));
    let mut texts = Vec::new();
    for member in workspace(root)?.members {
        let path = root.join(&member.folder).join(format!("{GENERATED}.json"));
        if binaries.contains(&member.name.as_str()) {
            texts.push(read(&path));
        }
        // After a failure, some of the files do not exist.
        drop(fs::remove_file(path));
    }
    outcome?;
    let mut documents = Vec::new();
    for text in texts {
        let document = serde_json::from_str(&text?);
        documents
            .push(document.map_err(|error| Failure::because("read the output of cargo-cyclonedx", error))?);
    }
    Ok(documents)
}

/// One document for the product, which depends on the binaries and on `others`. Each component appears once.
fn join(version: &str, documents: &[Value], others: Vec<Value>) -> Value {
    let mut parts = others;
    let mut components = BTreeMap::new();
    let mut dependencies = BTreeMap::new();
    for document in documents {
        parts.push(document["metadata"]["component"].clone());
        components.extend(items(&document["components"]).map(|one| (one["bom-ref"].as_str(), one)));
        dependencies.extend(items(&document["dependencies"]).map(|one| (one["ref"].as_str(), one)));
    }
    let parts = BTreeMap::from_iter(parts.iter().map(|one| (one["bom-ref"].as_str(), one)));
    let product = json!({"ref": "larch", "dependsOn": Vec::from_iter(parts.keys())});
    components.extend(parts);
    dependencies.insert(Some("larch"), &product);
    json!({
        "bomFormat": "CycloneDX",
        "specVersion": "1.5",
        "version": 1,
        "metadata": {"component": {"type": "application", "bom-ref": "larch", "name": "larch", "version": version}},
        "components": Vec::from_iter(components.values()),
        "dependencies": Vec::from_iter(dependencies.values()),
    })
}

fn items(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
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
    let purl = format!("pkg:{kind}/{name}@{version}");
    json!({"type": "library", "bom-ref": purl, "name": name, "version": version, "purl": purl})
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
    fn joins_documents_without_duplicates() {
        let document = |binary: &str| {
            json!({
                "metadata": {"component": {"bom-ref": binary}},
                "components": [{"bom-ref": "shared"}],
                "dependencies": [{"ref": binary, "dependsOn": ["shared"]}, {"ref": "shared"}],
            })
        };
        let joined = join("1.0.0", &[document("a"), document("b")], vec![component("c", "2", "npm")]);
        let components = Vec::from_iter(items(&joined["components"]).map(|one| &one["bom-ref"]));
        assert_eq!(components, ["a", "b", "pkg:npm/c@2", "shared"]);
        let dependencies = json!([
            {"ref": "a", "dependsOn": ["shared"]},
            {"ref": "b", "dependsOn": ["shared"]},
            {"ref": "larch", "dependsOn": ["a", "b", "pkg:npm/c@2"]},
            {"ref": "shared"},
        ]);
        assert_eq!(joined["dependencies"], dependencies);
    }
}
