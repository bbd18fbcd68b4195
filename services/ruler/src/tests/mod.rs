//! Rulers in a simulated cluster.

mod api;
mod harness;
mod hostile;
mod memory;
mod surviving;
