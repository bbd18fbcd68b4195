//! Codecs for columns of byte strings: the fields of lines, metadata and levels.
//!
//! A column is a tree. Dictionaries and templates have columns below them; numbers, hexadecimal ids and texts are leaves.
//! All lines of a chunk are one column of templates, which are called *skeletons* there:
//!
//! ```text
//! {"status":▯,"took":"▯"}
//!   status   dictionary   200 404 500
//!   took     template     ▯ms
//!              number     12.5 3.25 …
//! ```
//!
//! The *head* describes the tree and holds everything small. Larger blobs are in two other pages: codes and numbers
//! in the *narrow* one, ids and free text in the *wide* one. Each blob is decompressed on its first use.

pub(crate) mod align;
pub(crate) mod blobs;
pub(crate) mod byte_set;
mod dictionary;
pub(crate) mod encode;
pub(crate) mod facts;
mod hex;
mod integers;
pub(crate) mod lines;
mod number;
mod rebuild;
pub(crate) mod search;
pub(crate) mod stored;
pub(crate) mod templates;
#[cfg(test)]
mod tests;
mod text;
