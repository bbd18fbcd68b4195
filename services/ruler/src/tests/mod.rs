//! Rulers in a simulated cluster.

mod api;
mod grants;
mod harness;
mod hostile;
mod memory;
mod statements;
mod surviving;
