//! Processes that share a simulated store.

mod bounds;
mod faults;
mod lifetime;
mod process;
mod reports;
