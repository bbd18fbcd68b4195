//! Reads files: finds them, follows them through rotations, and cuts them into blocks of whole lines.

mod candidate;
mod claims;
mod content;
#[cfg(target_os = "linux")]
mod deleted_writes;
mod disk;
mod format;
mod links;
mod mark;
mod names;
mod pattern;
mod rotation;
mod saved;
mod survey;
mod tail;
mod tracked;
mod view;

pub(crate) use claims::Claims;
pub(crate) use content::Compression;
#[cfg(test)]
pub(crate) use disk::{DirEntry, EntryKind, Handle};
pub(crate) use disk::{Disk, FileIdentity, OsDisk, Stat, is_foreign, is_out_of_descriptors};
pub(crate) use format::{Format, lines};
#[cfg(test)]
pub(crate) use links::RealPath;
pub(crate) use links::is_unsafe_link;
pub(crate) use mark::import_position;
pub(crate) use names::{is_compressed_name, origins, service_name};
pub(crate) use pattern::{Listings, Pattern};
pub(crate) use saved::SavedFiles;
pub(crate) use tail::{Admission, MissingFile, SavePass, Surroundings, Tail, may_be_fresh_copy};
