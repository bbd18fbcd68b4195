//! Tests of the log's public API, on a simulated and on a real directory.

mod damage;
mod faults;
mod gate;
mod golden;
mod group;
mod power;
mod replay;
mod support;
