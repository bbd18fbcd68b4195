//! Finds a directory for the records of this process.
//!
//! Each process locks the first free one of the subdirectories `0`, `1`, …, so processes can share the setting. It also
//! takes over those that still have records but no process.

use std::fs::DirBuilder;
use std::io;
use std::os::unix::fs::{DirBuilderExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use larch_role::{Host, OpenDir};
use larch_wal::{Dir, DirLock, FileName, LockError};
use ring::hmac;
use tracing::warn;

use super::chain::{FileId, signing_key};
use super::settings::AuditSettings;
use crate::secrets::Secrets;

/// As for a process without a configuration file.
const FALLBACK_PREFIX: &str = "./larch-data";

/// Far more processes than share a machine.
const MAX_SLOTS: u32 = 1000;

pub(super) struct Directory {
    /// The path of `own`.
    pub(super) path: PathBuf,
    pub(super) own: Slot,
    pub(super) abandoned: Vec<Slot>,
}

/// A locked subdirectory.
pub(super) struct Slot {
    pub(super) dir: Arc<dyn Dir>,
    _lock: Box<dyn DirLock>,
}

impl Slot {
    pub(super) fn lock(dir: Arc<dyn Dir>) -> Result<Self, LockError> {
        Ok(Self { _lock: dir.lock()?, dir })
    }
}

/// The files of records in a directory, oldest first.
pub(super) fn files_in(dir: &dyn Dir) -> io::Result<Vec<(FileId, FileName)>> {
    let parse = |name: FileName| Some((FileId::of_name_on_disk(name.as_str())?, name));
    Ok(dir.list()?.into_iter().filter_map(parse).collect())
}

/// Blocks. The error is the text to show.
pub(super) fn open(settings: &AuditSettings, host: &Host, secrets: &Secrets) -> Result<Directory, String> {
    if !settings.directory.is_empty() {
        return open_in(&host.open_dir, Path::new(&settings.directory));
    }
    let prefix = host.settings.common.path_prefix.as_str();
    let usual = Path::new(if prefix.is_empty() { FALLBACK_PREFIX } else { prefix }).join("audit");
    open_in(&host.open_dir, &usual).or_else(|error| {
        let temporary = temporary_directory(secrets).map_err(|error| error.to_string());
        let opened = temporary.and_then(|path| open_in(&host.open_dir, &path));
        let directory =
            opened.map_err(|_| format!("{error}; name a directory that this process can write"))?;
        warn!(error, "the audit log uses a temporary directory; set access.audit.directory");
        Ok(directory)
    })
}

fn open_in(open_dir: &OpenDir, root: &Path) -> Result<Directory, String> {
    let lock = |path: &Path| open_dir(path).map_err(LockError::Io).and_then(Slot::lock);
    let mut paths = (0..MAX_SLOTS).map(|number| root.join(number.to_string()));
    while let Some(path) = paths.next() {
        let own = match lock(&path) {
            Ok(own) => own,
            Err(LockError::Held { .. }) => continue,
            Err(LockError::Io(error)) => return Err(format!("open {}: {error}", path.display())),
        };
        let others = paths.take_while(|path| path.is_dir()).filter_map(|path| lock(&path).ok());
        let abandoned =
            others.filter(|slot| files_in(&*slot.dir).is_ok_and(|files| !files.is_empty())).collect();
        return Ok(Directory { path, own, abandoned });
    }
    Err(format!("{MAX_SLOTS} processes use {} already", root.display()))
}

/// The name depends on the secret, so that other installations get another one, and other users cannot guess it.
fn temporary_directory(secrets: &Secrets) -> io::Result<PathBuf> {
    let tag = hmac::sign(&signing_key(secrets), b"temporary directory");
    let digits: String = tag.as_ref().iter().take(8).map(|byte| format!("{byte:02x}")).collect();
    let path = std::env::temp_dir().join(format!("larch-audit-{digits}"));
    DirBuilder::new().recursive(true).mode(0o700).create(&path)?;
    let found = path.symlink_metadata()?;
    if !found.is_dir() || found.permissions().mode() & 0o077 != 0 {
        return Err(io::Error::other("it is not private"));
    }
    Ok(path)
}
