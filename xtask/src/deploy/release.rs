//! `release`: builds everything that a release offers for download.
//!
//! It builds for the processor of this machine, because the image takes its libraries from here. The workflow runs it once
//! for each processor.

use std::path::Path;
use std::process::Command;

use super::Outcome;
use super::chart::CHART;
use super::image::{self, BINARIES, Image, copy, recreate};
use super::tool::{output, require};
use crate::failure::{Failure, read, write};
use crate::repository::workspace;
use crate::tree::files;

const DOCUMENTS: [&str; 3] = ["CHANGELOG.md", "LICENSE", "README.md"];

pub(crate) fn run(root: &Path, options: &image::Options) -> Result<bool, Failure> {
    let image = image::make(root, options)?;
    let version = &image.sbom.version;
    check_chart_version(&read(&root.join(CHART).join("Chart.yaml"))?, version)?;

    let folder = workspace(root)?.target.join("artifacts");
    recreate(&folder)?;
    let name = format!("larch-{version}-linux-{}", processor());
    let archive = format!("{name}.tar.gz");
    let sbom = format!("{name}.cdx.json");
    let saved = format!("{name}.image.tar");
    write(&folder.join(&sbom), &image.sbom.text)?;
    fill_archive(root, &image, &folder.join(&name))?;
    let owners = ["--owner=0", "--group=0", "--sort=name", "--remove-files"];
    require(Command::new("tar").current_dir(&folder).args(["-czf", &archive]).args(owners).arg(&name))?;
    require(Command::new(image.engine).current_dir(&folder).args([
        "save",
        "--output",
        &saved,
        &options.tag,
    ]))?;
    require(Command::new("helm").current_dir(root).args(["package", CHART, "--destination"]).arg(&folder))?;

    let names = [archive, sbom, saved, format!("larch-{version}.tgz")];
    let sums = require(Command::new("sha256sum").current_dir(&folder).args(names))?;
    write(&folder.join("SHA256SUMS"), &sums)?;
    print!("{} has:\n{sums}", folder.display());
    Ok(true)
}

pub(super) fn lint_workflows(root: &Path) -> Result<Outcome, Failure> {
    let reason =
        "actionlint is not installed (go install github.com/rhysd/actionlint/cmd/actionlint@v1.7.12)";
    // Without their names, actionlint finds the workflows only in a git repository.
    let mut workflows = Vec::from_iter(files(root)?.into_iter().map(|file| file.path));
    workflows.retain(|path| path.starts_with(".github/workflows/"));
    let linted = output(Command::new("actionlint").current_dir(root).args(workflows))?;
    Ok(linted.map_or_else(|| Outcome::Skipped(reason.to_owned()), |_| Outcome::Passed))
}

/// The chart installs the image whose tag is its `appVersion`.
fn check_chart_version(chart: &str, version: &str) -> Result<(), Failure> {
    for key in ["version", "appVersion"] {
        if !chart.lines().any(|line| line == format!("{key}: {version}")) {
            return Err(Failure::new(format!(
                "{CHART}/Chart.yaml: set {key} to {version}, as in Cargo.toml"
            )));
        }
    }
    Ok(())
}

/// The processor, as registries name it.
fn processor() -> &'static str {
    match std::env::consts::ARCH {
        "x86_64" => "amd64",
        "aarch64" => "arm64",
        other => other,
    }
}

fn fill_archive(root: &Path, image: &Image, folder: &Path) -> Result<(), Failure> {
    for name in BINARIES {
        copy(&image.binaries.join(name), &folder.join(name))?;
    }
    for name in DOCUMENTS {
        copy(&root.join(name), &folder.join(name))?;
    }
    image.sbom.write_into(folder)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::repository::SQL_ENGINE;

    #[test]
    fn the_chart_has_the_version_of_the_workspace() {
        let chart = include_str!("../../../helm/larch/Chart.yaml");
        check_chart_version(chart, env!("CARGO_PKG_VERSION")).unwrap();
        assert!(check_chart_version("version: 1.2.3\nappVersion: 1.2.30", "1.2.3").is_err());
    }

    #[test]
    fn the_workflow_compiles_every_binary() {
        let workflow = include_str!("../../../.github/workflows/ci.yaml");
        let packages = workflow.lines().filter_map(|line| line.trim().strip_prefix("compile "));
        let expected = BINARIES.map(|name| match name {
            "larch-sql" => format!("{name} {SQL_ENGINE}"),
            _ => name.to_owned(),
        });
        assert_eq!(Vec::from_iter(packages), expected);
    }

    #[test]
    fn the_chart_and_compose_use_the_default_tag() {
        let (_, tag) = image::DEFAULT_TAG.split_once(':').unwrap();
        check_chart_version(include_str!("../../../helm/larch/Chart.yaml"), tag).unwrap();
        let compose = include_str!("../../../docker/compose.yaml");
        assert!(compose.contains(&format!("LARCH_IMAGE:-{}", image::DEFAULT_TAG)));
    }
}
