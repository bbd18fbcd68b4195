//! Rows in memory: the arena that collects recent rows, and the parts that leave it.

pub(crate) mod arena;
pub(crate) mod budget;
mod generation;
pub(crate) mod parts;
pub(crate) mod push;
pub(crate) mod snapshot;
pub(crate) mod sorted_chunk;
