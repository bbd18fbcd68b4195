//! Reads files: finds them, follows them through rotations, and cuts them into blocks of whole lines.

mod claims;
mod content;
mod disk;
mod format;
mod mark;
mod names;
mod pattern;
mod rotation;
mod tail;
mod tracked;

pub(crate) use claims::Claims;
pub(crate) use content::Compression;
#[cfg(test)]
pub(crate) use disk::{DirEntry, EntryKind, Handle, Identity};
pub(crate) use disk::{Disk, OsDisk, Stat, is_out_of_descriptors};
pub(crate) use format::{Format, lines};
pub(crate) use mark::import_position;
pub(crate) use names::{rotated_from, service_name};
pub(crate) use pattern::{Listings, Pattern};
pub(crate) use tail::{Surroundings, Tail};
