//! Chooses the place of the write-ahead log and the other local state, if the settings have no `common.path_prefix`.
//!
//! Loki's default is the working directory, which a new container lacks. A local store is on a disk that is kept, so
//! the state goes there:
//!
//! | store | `common.path_prefix` |
//! |---|---|
//! | `/loki/chunks` | `/loki` |
//! | `/loki/chunks`, if a volume is mounted there or `/loki` is read-only | `/loki/chunks/.local` |
//! | `/var/lib/loki` | `/var/lib/loki/.local` |
//!
//! State that exists already stays where it is. So does a log that the settings place, with a warning if a local store is
//! on another mount.

use std::path::{Path, PathBuf};

use larch_config::{Node, Origin, Problem, Reader, Schema, Tree, switch};
use larch_settings::{Blocks, SharedSettings, derive_path_prefix};
use larch_store::Backend;
use rustix::fs::Access;

const LOG_KEY: &str = "ingester.wal.dir";
const FLUSH_KEY: &str = "ingester.wal.flush_on_shutdown";
/// The log's folder below the prefix, and in the working directory.
const LOG_FOLDER: &str = "wal";
/// A prefix within a store. No tenant has this folder, because a dot in its name is encoded.
const WITHIN_STORE: &str = ".local";
const REASON: &str = "the absence of common.path_prefix";

/// Derives the directories. Returns the warning for a process with an ingester, if its log may get lost.
pub(crate) fn place(
    tree: &mut Tree,
    schema: &Schema,
    has_all_roles: bool,
    origin: Origin,
) -> Option<Problem> {
    // Invalid settings are reported when they are read for good.
    let settings = SharedSettings::configure(&mut Blocks::reading_unchecked(&mut Reader::new(schema, tree)));
    if !settings.common.path_prefix.is_empty() {
        return check_chosen_log(tree, &settings, origin);
    }
    let is_log_chosen = tree.is_set(LOG_KEY);
    // Processes that share a store cannot share a log.
    let is_alone = has_all_roles && !(settings.has_seeds() && settings.common.replication_factor > 1);
    let prefix = if is_alone { choose_prefix(&settings) } else { None };
    let prefix = prefix.filter(|prefix| *prefix != resolve(Path::new(".")));
    if let Some(prefix) = &prefix {
        keep_existing_state(tree);
        derive_path_prefix(tree, &prefix.to_string_lossy(), REASON);
    }
    if is_log_chosen {
        return check_chosen_log(tree, &settings, origin);
    }
    tree.derive(FLUSH_KEY, "true", REASON);
    Some(Problem::new(origin, LOG_KEY, describe_risk(tree, prefix.as_deref())))
}

/// A file for Loki may have its chunks on a volume, and `ingester.wal.dir: wal` or a prefix in `/tmp`.
fn check_chosen_log(tree: &mut Tree, settings: &SharedSettings, origin: Origin) -> Option<Problem> {
    let chosen = Backend::choose(&settings.common.storage, &settings.storage, &settings.schema).ok()?;
    let store = resolve(chosen.directory()?);
    let log = log_directory(tree);
    if mount_of(&log) == mount_of(&store) {
        return None;
    }
    tree.derive(FLUSH_KEY, "true", "a write-ahead log on another mount than the store");
    let text = format!(
        "is on another mount than the store in {}: the write-ahead log is in {}. {}",
        store.display(),
        log.display(),
        advise(tree)
    );
    Some(Problem::new(origin, LOG_KEY, text))
}

/// `None` if the store offers no place.
fn choose_prefix(settings: &SharedSettings) -> Option<PathBuf> {
    let SharedSettings { common, storage, schema, .. } = settings;
    let chosen = Backend::choose(&common.storage, storage, schema).ok()?;
    // After a move to a bucket, the log is still with the directory that the settings name.
    let local = if chosen.is_bucket() {
        Backend::without_bucket(&common.storage, storage).ok()?
    } else {
        chosen.clone()
    };
    let store = resolve(local.directory()?);
    let within = store.join(WITHIN_STORE);
    let beside = store.parent().filter(|_| store.ends_with("chunks")).map(Path::to_owned);
    for prefix in [Some(&within), beside.as_ref()].into_iter().flatten() {
        if has_log(&prefix.join(LOG_FOLDER)) {
            return Some(prefix.clone());
        }
    }
    if chosen.is_bucket() {
        return None;
    }
    Some(beside.filter(|parent| !is_mount_point(&store) && !is_read_only(parent)).unwrap_or(within))
}

/// These folders of the working directory may hold data that is nowhere else.
fn keep_existing_state(tree: &mut Tree) {
    if has_log(Path::new(LOG_FOLDER)) {
        tree.derive(LOG_KEY, LOG_FOLDER, REASON);
    }
    let has_access = tree.is_set("access.file");
    for (key, folder, is_used) in
        [("ruler.wal.dir", "ruler-wal", true), ("access.audit.directory", "larch-data/audit", has_access)]
    {
        if is_used && Path::new(folder).is_dir() {
            tree.derive(key, folder, REASON);
        }
    }
}

fn log_directory(tree: &Tree) -> PathBuf {
    resolve(Path::new(tree.get(LOG_KEY).and_then(Node::text).unwrap_or(LOG_FOLDER)))
}

fn advise(tree: &Tree) -> String {
    let uploads = tree.get(FLUSH_KEY).and_then(Node::text).and_then(switch) == Some(true);
    format!(
        "Keep that directory, also when a container is replaced: {} it has the only copy of the newest lines",
        if uploads { "each stop uploads all lines, but after a kill" } else { "without replication," },
    )
}

fn describe_risk(tree: &Tree, prefix: Option<&Path>) -> String {
    let log = log_directory(tree);
    let mut text = format!(
        "is not set, so the write-ahead log is in {}. {}. Set common.path_prefix to a directory on a disk that is kept",
        log.display(),
        advise(tree),
    );
    let other = prefix.map(|prefix| prefix.join(LOG_FOLDER)).filter(|other| *other != log && has_log(other));
    if let Some(other) = other {
        text +=
            &format!(". The log in {} is not used, and may have lines that the store lacks", other.display());
    }
    text
}

/// Loki's logs have no such file.
fn has_log(directory: &Path) -> bool {
    directory.join("node").is_file()
}

/// Follows symbolic links if the directory exists.
fn resolve(directory: &Path) -> PathBuf {
    directory
        .canonicalize()
        .or_else(|_| std::path::absolute(directory))
        .unwrap_or_else(|_| directory.to_owned())
}

fn is_mount_point(directory: &Path) -> bool {
    mount_of(directory).is_some_and(|point| point == directory)
}

/// Returns the mount point of an absolute path, which need not exist yet.
///
/// Device numbers would miss a bind mount from the same disk. Containers run only on Linux, which has this file.
fn mount_of(directory: &Path) -> Option<PathBuf> {
    let existing = directory.ancestors().find_map(|ancestor| ancestor.canonicalize().ok())?;
    let mounts = std::fs::read("/proc/self/mountinfo").ok()?;
    let mounts = String::from_utf8_lossy(&mounts);
    let points = mounts.lines().filter_map(|mount| mount.split(' ').nth(4));
    points
        .map(|point| PathBuf::from(point.replace("\\040", " ")))
        .filter(|point| existing.starts_with(point))
        .max_by_key(|point| point.as_os_str().len())
}

/// A missing directory is created together with the store.
fn is_read_only(directory: &Path) -> bool {
    directory.is_dir() && rustix::fs::access(directory, Access::WRITE_OK).is_err()
}
