//! `image`: compiles Larch, fills the build context of `docker/Dockerfile`, and builds the image.
//!
//! The image has no distribution in it: only the binaries, the libraries that they load, certificates and a
//! configuration. Libraries and certificates are those of this machine.

use std::collections::BTreeSet;
use std::fs;
use std::io::ErrorKind;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::Command;

use super::sbom::{Sbom, require_generator, sbom};
use super::tool::output;
use crate::failure::Failure;
use crate::repository::{SQL_ENGINE, cargo, workspace};

/// The server, its SQL engine, the collector, the command line tool, and the program behind `larchctl bucket`. Each is a
/// package of the same name.
pub(super) const BINARIES: [&str; 5] = ["larch", "larch-sql", "larch-agent", "larchctl", "larch-bucket"];

/// Links to `larch`, which looks at the name under which it is started.
const LINKS: [&str; 7] = [
    "larch-compactor",
    "larch-distributor",
    "larch-index-gateway",
    "larch-ingester",
    "larch-querier",
    "larch-query-frontend",
    "larch-ruler",
];

/// The chart and the Compose file use the version as the tag.
pub(super) const DEFAULT_TAG: &str = concat!("larch:", env!("CARGO_PKG_VERSION"));

const CERTIFICATES: &str = "/etc/ssl/certs/ca-certificates.crt";

/// Limit for the files of a `dist` image, so that a new node starts its pods within seconds. Half of it is for `larch-sql`.
const MAX_BYTES: u64 = 120_000_000;

#[derive(clap::Args)]
#[group(id = "image")]
pub(crate) struct Options {
    /// The profile of Cargo
    #[arg(long, value_name = "NAME", default_value = "dist")]
    profile: String,
    /// Use larch, larch-sql, larch-agent, larchctl and larch-bucket of this directory, instead of compiling
    #[arg(long, value_name = "DIR")]
    binaries: Option<PathBuf>,
    /// The name of the image
    #[arg(long, value_name = "NAME:TAG", default_value = DEFAULT_TAG)]
    pub(super) tag: String,
}

/// An image that was built.
pub(super) struct Image {
    /// The program that has it: docker or podman.
    pub(super) engine: &'static str,
    /// The directory with [`BINARIES`].
    pub(super) binaries: PathBuf,
    pub(super) sbom: Sbom,
}

pub(crate) fn run(root: &Path, options: &Options) -> Result<bool, Failure> {
    make(root, options)?;
    Ok(true)
}

pub(super) fn make(root: &Path, options: &Options) -> Result<Image, Failure> {
    // Fails before the long build.
    require_generator(root)?;
    let target = workspace(root)?.target;
    let binaries = match &options.binaries {
        Some(binaries) => binaries.clone(),
        None => {
            compile(root, &options.profile)?;
            // Cargo puts the profile `dev` into a folder of another name.
            target.join(if options.profile == "dev" { "debug" } else { &options.profile })
        }
    };
    let revision = revision_of(&binaries.join("larch"))?;
    let context = target.join("image");
    recreate(&context)?;
    let libraries = fill(root, &binaries, &context)?;
    let sbom = sbom(root, &BINARIES, &libraries)?;
    let documents = context.join("system/usr/share/doc/larch");
    create(&documents)?;
    sbom.write_into(&documents)?;
    let bytes = size(&context)?;
    println!("{} has {:.1} MB", context.display(), bytes as f64 / 1e6);
    if bytes > MAX_BYTES {
        println!("warning: an image for release must stay below {} MB", MAX_BYTES / 1_000_000);
    }
    let engine = build(root, &context, &options.tag, &sbom.version, &revision)?;
    Ok(Image { engine, binaries, sbom })
}

fn compile(root: &Path, profile: &str) -> Result<(), Failure> {
    let head = output(Command::new("git").args(["rev-parse", "HEAD"]).current_dir(root));
    let revision = head.ok().flatten().unwrap_or_else(|| "unknown".to_owned());
    // Together, the server would get the features that the AWS SDK and DataFusion ask of shared dependencies.
    for package in BINARIES {
        let mut command = cargo(root);
        command.env("LARCH_BUILD_REVISION", revision.trim());
        command.args(["build", "--locked", "--profile", profile, "--package", package]);
        if package == "larch-sql" {
            command.arg(SQL_ENGINE);
        }
        let status = command.status().map_err(|error| Failure::because("start cargo build", error))?;
        if !status.success() {
            return Err(Failure::new(format!("cargo build failed: {status}")));
        }
    }
    Ok(())
}

/// Asks the server for its commit. This also shows that the libraries of this machine fit it.
fn revision_of(larch: &Path) -> Result<String, Failure> {
    let problem = format!("run {}, which must be built for this machine", larch.display());
    let version = output(Command::new(larch).arg("-version"))
        .map_err(|failure| Failure::because(&problem, failure.to_string()))?;
    let version = version.ok_or_else(|| Failure::because(problem, "it does not exist"))?;
    // The first line ends with `(branch: main, revision: 2cb9391)`.
    let revision = version.split_once("revision: ").and_then(|(_, rest)| rest.split([')', '\n']).next());
    Ok(revision.unwrap_or("unknown").to_owned())
}

/// Copies everything into the context and returns the paths of the libraries.
fn fill(root: &Path, binaries: &Path, context: &Path) -> Result<BTreeSet<PathBuf>, Failure> {
    let system = context.join("system");
    // Becomes the directory for data, with its own owner.
    create(&context.join("data"))?;
    let programs = system.join("usr/bin");
    let mut libraries = BTreeSet::new();
    for name in BINARIES {
        copy(&binaries.join(name), &programs.join(name))?;
        libraries.extend(libraries_of(&binaries.join(name))?);
    }
    for name in LINKS {
        symlink("larch", programs.join(name))
            .map_err(|error| Failure::because(format!("link {name}"), error))?;
    }
    for library in &libraries {
        copy(library, &below(&system, library))?;
    }
    copy(Path::new(CERTIFICATES), &below(&system, Path::new(CERTIFICATES)))?;
    copy(&root.join("docker/config.yaml"), &system.join("etc/larch/config.yaml"))?;
    Ok(libraries)
}

/// The shared libraries and the loader of a binary, as `ldd` finds them.
fn libraries_of(binary: &Path) -> Result<BTreeSet<PathBuf>, Failure> {
    let listed = output(Command::new("ldd").arg(binary))?;
    let listed =
        listed.ok_or_else(|| Failure::new("ldd is missing: images are built on Linux with glibc"))?;
    // A line is `libc.so.6 => /lib/libc.so.6 (0x7f…)` or `/lib64/ld-linux.so.2 (0x7f…)`.
    let paths = listed.lines().filter_map(|line| line.split_whitespace().find(|word| word.starts_with('/')));
    Ok(paths.map(PathBuf::from).collect())
}

/// An absolute path, below another directory.
fn below(directory: &Path, path: &Path) -> PathBuf {
    directory.join(path.strip_prefix("/").unwrap_or(path))
}

pub(super) fn copy(from: &Path, to: &Path) -> Result<(), Failure> {
    create(to.parent().unwrap_or(to))?;
    fs::copy(from, to).map_err(|error| Failure::because(format!("copy {}", from.display()), error))?;
    Ok(())
}

/// Makes an empty directory.
pub(super) fn recreate(directory: &Path) -> Result<(), Failure> {
    match fs::remove_dir_all(directory) {
        Err(error) if error.kind() != ErrorKind::NotFound => {
            Err(Failure::because(format!("remove {}", directory.display()), error))
        }
        _ => create(directory),
    }
}

fn create(directory: &Path) -> Result<(), Failure> {
    fs::create_dir_all(directory)
        .map_err(|error| Failure::because(format!("create {}", directory.display()), error))
}

fn size(directory: &Path) -> Result<u64, Failure> {
    let failed = |error| Failure::because(format!("list {}", directory.display()), error);
    let mut sum = 0;
    for entry in fs::read_dir(directory).map_err(failed)? {
        let entry = entry.map_err(failed)?;
        let metadata = entry.metadata().map_err(failed)?;
        sum += if metadata.is_dir() { size(&entry.path())? } else { metadata.len() };
    }
    Ok(sum)
}

/// Builds the image with docker or podman, whichever works here, and returns its name.
fn build(
    root: &Path,
    context: &Path,
    tag: &str,
    version: &str,
    revision: &str,
) -> Result<&'static str, Failure> {
    for program in ["docker", "podman"] {
        if !matches!(output(Command::new(program).arg("info")), Ok(Some(_))) {
            continue;
        }
        let mut command = Command::new(program);
        command.current_dir(root).args(["build", "--file", "docker/Dockerfile"]);
        if program == "podman" {
            // Its own format has no health check.
            command.args(["--format", "docker"]);
        }
        command.args(["--tag", tag]);
        command.args(["--build-arg", &format!("VERSION={version}")]);
        command.args(["--build-arg", &format!("REVISION={revision}")]).arg(context);
        let status =
            command.status().map_err(|error| Failure::because(format!("start {program} build"), error))?;
        return if status.success() {
            println!("built the image {tag}");
            Ok(program)
        } else {
            Err(Failure::new(format!("{program} build failed: {status}")))
        };
    }
    Err(Failure::new(format!(
        "neither docker nor podman runs here; elsewhere, run `docker build --tag {tag} --file docker/Dockerfile {}`",
        context.display()
    )))
}
