//! Rulers in a simulated cluster.

mod api;
mod hostile;
mod house;
mod memory;
mod surviving;
