//! Finds the binaries under test.
//!
//! Cargo rebuilds only the binaries of the package that it tests. So this package has its own programs,
//! and links give them their real names.

use std::io::ErrorKind;
use std::os::unix::fs::symlink;
use std::path::Path;
use std::process::Command;

/// Command for `larch`, `larchctl`, `larch-agent` or the binary of a role. Both `larch` and `larchctl` are in its folder.
pub fn binary(name: &str) -> Command {
    let this = std::env::current_exe().expect("the path of this program");
    let built = this.ancestors().skip(1).find(|folder| !folder.ends_with("deps")).expect("its folder");
    let links = built.join("under-test");
    std::fs::create_dir_all(&links).expect("a folder for the links");
    for name in ["larch", "larchctl", name] {
        link(&links, name);
    }
    Command::new(links.join(name))
}

fn link(folder: &Path, name: &str) {
    let program = if matches!(name, "larchctl" | "larch-agent") { name } else { "larch" };
    let target = format!("../{program}-under-test");
    if let Err(error) = symlink(target, folder.join(name)) {
        assert_eq!(error.kind(), ErrorKind::AlreadyExists, "link {name} in {}", folder.display());
    }
}
