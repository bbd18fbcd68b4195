//! Runs larch-agent against real sources, where they are installed. A query must return each line once.

mod docker;
mod journal;
mod logrotate;
mod podman;
mod rsyslog;
mod stage;

use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use self::stage::Stage;
use crate::dev::{TemporaryFolder, build, free_port, stop};
use crate::failure::{Failure, write};
use crate::peers::start_larch;
use crate::repository::cargo;

const STOP_BUDGET: Duration = Duration::from_secs(40);

type Check = fn(&Stage) -> Result<(), Failure>;

const CHECKS: [(&str, Check); 5] = [
    ("docker", docker::check),
    ("podman", podman::check),
    ("journal", journal::check),
    ("rsyslog", rsyslog::check),
    ("logrotate", logrotate::check),
];

/// `binaries` are larch and larch-agent, or none for a debug build. Returns false if a check has failed.
pub(crate) fn run(root: &Path, binaries: Option<(PathBuf, PathBuf)>) -> Result<bool, Failure> {
    let (larch, agent) = binaries.map_or_else(|| build_both(root), Ok)?;
    let folder = TemporaryFolder::new()?;
    let port = free_port()?;
    let settings = "auth_enabled: false\ncommon: {path_prefix: ./data, replication_factor: 1}\n";
    write(&folder.path.join("larch.yaml"), settings)?;
    let mut server = start_larch(&larch, &folder.path, port)?;
    let mut has_passed = true;
    for (name, check) in CHECKS {
        let stage = Stage {
            folder: folder.path.join(name),
            agent: agent.clone(),
            larch: (Ipv4Addr::LOCALHOST, port).into(),
        };
        if let Err(failure) = stage.make_folder("").and_then(|_| check(&stage)) {
            println!("FAILED: {name}: {failure}\n{}", stage.agent_log());
            has_passed = false;
        }
    }
    stop(&mut server, STOP_BUDGET)?;
    Ok(has_passed)
}

fn build_both(root: &Path) -> Result<(PathBuf, PathBuf), Failure> {
    let larch = build(root, true)?;
    stage::output(cargo(root).args(["build", "--locked", "--package", "larch-agent"]))?;
    let agent = larch.with_file_name("larch-agent");
    Ok((larch, agent))
}
