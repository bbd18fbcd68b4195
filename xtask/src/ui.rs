//! `cargo xtask ui`: builds the web interface into the files that `larch` embeds.
//!
//! The result is checked in, so that Cargo needs no Node.js. A hash of the sources tells `tidy` whether it is current.

use std::path::Path;
use std::process::{Command, Stdio};

use crate::failure::{Failure, write};
use crate::tree::{File, files};

pub(crate) const ASSETS: &str = "crates/ui/assets/";
pub(crate) const HASH_FILE: &str = "crates/ui/assets/sources.hash";

/// The constants of FNV-1a with 64 bits. It only has to notice mistakes: CI compares the bytes.
const FNV_OFFSET: u64 = 0xcbf2_9ce4_8422_2325;
const FNV_PRIME: u64 = 0x0100_0000_01b3;

pub(crate) fn run(root: &Path) -> Result<bool, Failure> {
    install(root)?;
    let hash = hash_sources(root)?.ok_or_else(|| Failure::new("ui/ has no sources"))?;
    execute(&mut npm(root, &["run", "build"]))?;
    write(&root.join(HASH_FILE), &hash)?;
    Ok(true)
}

/// Installs exactly the packages of the lock file, and runs none of their scripts.
pub(crate) fn install(root: &Path) -> Result<(), Failure> {
    execute(&mut npm(root, &["ci", "--ignore-scripts", "--no-audit", "--no-fund"]))
}

/// The content that [`HASH_FILE`] must have. `None` if there are no sources.
pub(crate) fn hash_sources(root: &Path) -> Result<Option<String>, Failure> {
    let mut sources = files(root)?;
    sources.retain(|file| file.path.starts_with("ui/") && !is_test(file) && file.extension() != "md");
    let mut hash = FNV_OFFSET;
    for file in &sources {
        let content = file.bytes()?;
        for byte in format!("{} {}\n", file.path, content.len()).bytes().chain(content) {
            hash = (hash ^ u64::from(byte)).wrapping_mul(FNV_PRIME);
        }
    }
    Ok((!sources.is_empty()).then(|| format!("{hash:016x}\n")))
}

/// Whether a file only tests the interface.
pub(crate) fn is_test(file: &File) -> bool {
    file.path.starts_with("ui/e2e/")
        || file.name().contains(".test.")
        || file.name() == "playwright.config.ts"
}

pub(crate) fn npm(root: &Path, args: &[&str]) -> Command {
    let mut command = Command::new("npm");
    command.current_dir(root.join("ui")).args(args).stdin(Stdio::null());
    command
}

/// Runs npm with output to the terminal.
pub(crate) fn execute(npm: &mut Command) -> Result<(), Failure> {
    let name = format!("npm {}", Vec::from_iter(npm.get_args().map(|arg| arg.to_string_lossy())).join(" "));
    println!("{name}");
    match npm.status() {
        Ok(status) if status.success() => Ok(()),
        Ok(status) => Err(Failure::new(format!("`{name}` failed: {status}"))),
        Err(error) => {
            Err(Failure::because(format!("start `{name}`, which needs Node.js 20 or later"), error))
        }
    }
}
