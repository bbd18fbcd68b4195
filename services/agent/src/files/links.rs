//! Opens files without letting other users choose them through links.
//!
//! The agent may read more than they may. So a link that such a user made only leads to files that this user owns or
//! that all may read. A path is walked name by name, with each directory open, so no swap comes between check and use.

use std::ffi::{CString, OsStr, OsString};
use std::fs::{File, Metadata};
use std::io;
use std::os::unix::ffi::{OsStrExt, OsStringExt};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use rustix::fs::{AtFlags, CWD, Mode, OFlags, openat, readlinkat, statat};
use rustix::io::Errno;
use rustix::process::geteuid;

use crate::ledger::Link;

/// Linux follows no more links in one path.
const MAX_LINKS: usize = 40;

/// Stands for the unknown maker of a hard link in a directory that several users may change. No file has this owner.
const ANYBODY: u32 = u32::MAX;

/// Bits of a file's mode. The type of [`Mode`] is narrower than that of [`Metadata`] on macOS.
const ALL_PASS: u32 = 0o001;
const ALL_READ: u32 = 0o004;
const GROUP_OR_ALL_WRITE: u32 = 0o022;

/// Refers to a name without opening what it is.
#[cfg(not(target_os = "macos"))]
const LOOK: OFlags = OFlags::PATH.union(OFlags::NOFOLLOW).union(OFlags::CLOEXEC);

/// macOS can only open a name for reading. It opens a link itself, and does not wait for the writer of a pipe.
#[cfg(target_os = "macos")]
const LOOK: OFlags = OFlags::SYMLINK.union(OFlags::NONBLOCK).union(OFlags::NOCTTY).union(OFlags::CLOEXEC);

/// A path without symbolic links.
#[derive(Debug, Clone, Default)]
pub(crate) struct RealPath {
    pub(crate) path: PathBuf,
    /// The links of other users that led to it. They also restrict the rotated files beside it.
    pub(crate) links: Vec<Link>,
}

#[derive(Debug, thiserror::Error)]
enum UnsafeLink {
    #[error(
        "a link of the user {owner} in {} leads to it, but this user may not read it: name the file by its own path, \
         or give the link to root with chown -h",
        .directory.display()
    )]
    Symbolic { owner: u32, directory: PathBuf },
    #[error(
        "it has several names, so a user who may not read it may have made this one as a link: remove its other \
         names, or let only root change its directory"
    )]
    Hard,
}

/// An open name.
struct Node {
    file: File,
    path: PathBuf,
    metadata: Metadata,
}

/// The way to a file.
struct Walk {
    /// From the root to the file's parent.
    directories: Vec<Node>,
    end: Node,
    links: Vec<Link>,
}

pub(super) fn resolve(path: &Path) -> io::Result<RealPath> {
    walk(path).map(|walk| RealPath { path: walk.end.path, links: walk.links })
}

/// Opens a regular file. `earlier` are the links that led to this path.
pub(super) fn open(path: &Path, earlier: &[Link]) -> io::Result<File> {
    let Walk { directories, end, links } = walk(path)?;
    let Some(parent) = directories.last().filter(|_| end.metadata.is_file()) else {
        return Err(io::ErrorKind::NotFound.into());
    };
    for link in earlier.iter().chain(&links) {
        let directory = Path::new(OsStr::from_bytes(&link.directory));
        // The user has passed these directories to make the link, perhaps as the member of a group.
        let may_pass =
            |node: &Node| directory.starts_with(&node.path) || allows(&node.metadata, link.owner, ALL_PASS);
        if !allows(&end.metadata, link.owner, ALL_READ) || !directories.iter().all(may_pass) {
            return Err(refuse(match link.owner {
                ANYBODY => UnsafeLink::Hard,
                owner => UnsafeLink::Symbolic { owner, directory: directory.to_owned() },
            }));
        }
    }
    let name = end.path.file_name().unwrap_or_default();
    // Opening a pipe that has just replaced the file would block.
    let flags = OFlags::RDONLY | OFlags::NOFOLLOW | OFlags::NONBLOCK | OFlags::NOCTTY | OFlags::CLOEXEC;
    let file = File::from(openat(&parent.file, name, flags, Mode::empty())?);
    // The open file would count one name less if its hard link was removed meanwhile.
    let named = statat(&parent.file, name, AtFlags::SYMLINK_NOFOLLOW)?;
    let opened = file.metadata()?;
    if opened.dev() != end.metadata.dev()
        || opened.ino() != end.metadata.ino()
        || opened.ino() != named.st_ino
    {
        return Err(io::ErrorKind::NotFound.into());
    }
    let has_other_names = named.st_nlink > 1 || opened.nlink() > 1 || end.metadata.nlink() > 1;
    match other_writer(&parent.metadata) {
        Some(user) if has_other_names && !allows(&opened, user, ALL_READ) => Err(refuse(UnsafeLink::Hard)),
        _ => Ok(file),
    }
}

pub(crate) fn is_unsafe_link(error: &io::Error) -> bool {
    error.get_ref().is_some_and(|inner| inner.is::<UnsafeLink>())
}

fn walk(path: &Path) -> io::Result<Walk> {
    let root = File::from(openat(CWD, "/", LOOK, Mode::empty())?);
    let mut directories = vec![Node { metadata: root.metadata()?, file: root, path: "/".into() }];
    let mut links = Vec::new();
    let mut followed = 0;
    // The next name is last.
    let mut names = reversed_names(&std::path::absolute(path)?);
    while let Some(name) = names.pop() {
        if name == "/" || name == ".." {
            directories.truncate(if name == "/" { 1 } else { (directories.len() - 1).max(1) });
            continue;
        }
        let parent = &directories[directories.len() - 1];
        let file = File::from(openat(&parent.file, name.as_os_str(), LOOK, Mode::empty())?);
        let node = Node { metadata: file.metadata()?, file, path: parent.path.join(&name) };
        if node.metadata.is_symlink() {
            followed += 1;
            if followed > MAX_LINKS {
                return Err(Errno::LOOP.into());
            }
            let owner = Some(node.metadata.uid()).filter(|owner| !is_trusted(*owner));
            // A symbolic link can have hard links too.
            let linker = other_writer(&parent.metadata).filter(|_| node.metadata.nlink() != 1);
            for owner in owner.into_iter().chain(linker) {
                links.push(Link { owner, directory: parent.path.as_os_str().as_bytes().to_vec() });
            }
            let target = OsString::from_vec(read_link(parent, &node)?.into_bytes());
            names.extend(reversed_names(Path::new(&target)));
        } else if names.is_empty() {
            return Ok(Walk { directories, end: node, links });
        } else if node.metadata.is_dir() {
            directories.push(node);
        } else {
            return Err(Errno::NOTDIR.into());
        }
    }
    Err(Errno::ISDIR.into())
}

fn read_link(parent: &Node, link: &Node) -> io::Result<CString> {
    if !cfg!(target_os = "macos") {
        return Ok(readlinkat(&link.file, "", Vec::new())?);
    }
    // macOS only reads a link by its name. A swap of the name, even back again, changes the link's status time.
    let name = link.path.file_name().unwrap_or_default();
    let target = readlinkat(&parent.file, name, Vec::new())?;
    let named = File::from(openat(&parent.file, name, LOOK, Mode::empty())?).metadata()?;
    let is_same = named.ino() == link.metadata.ino()
        && named.ctime() == link.metadata.ctime()
        && named.ctime_nsec() == link.metadata.ctime_nsec();
    if is_same { Ok(target) } else { Err(io::ErrorKind::NotFound.into()) }
}

/// `/a/./b` gives `b`, `a` and `/`.
fn reversed_names(path: &Path) -> Vec<OsString> {
    path.iter().rev().filter(|name| *name != ".").map(OsStr::to_owned).collect()
}

pub(super) fn is_trusted(user: u32) -> bool {
    user == 0 || user == geteuid().as_raw()
}

/// The user other than root and the agent's own who may add names to a directory.
fn other_writer(directory: &Metadata) -> Option<u32> {
    if directory.mode() & GROUP_OR_ALL_WRITE != 0 {
        return Some(ANYBODY);
    }
    Some(directory.uid()).filter(|owner| !is_trusted(*owner))
}

/// Groups do not count, because a container does not know those of the host's users.
fn allows(metadata: &Metadata, user: u32, for_all: u32) -> bool {
    metadata.uid() == user || metadata.mode() & for_all != 0
}

fn refuse(link: UnsafeLink) -> io::Error {
    io::Error::new(io::ErrorKind::PermissionDenied, link)
}
