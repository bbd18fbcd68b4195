//! Rows in memory: columnar batches, the arena that collects recent rows, and the parts that leave it.

pub(crate) mod arena;
pub(crate) mod batch;
pub(crate) mod budget;

mod generation;
pub(crate) mod parts;
pub(crate) mod snapshot;
pub(crate) mod sorted_chunk;
