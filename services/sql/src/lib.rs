//! `larch-sql` finishes SQL statements with Apache DataFusion. A query-frontend starts it, and talks to it over its standard
//! input and output.
//!
//! A statement takes these steps:
//!
//! 1. `dialect` parses it, and rewrites it into plain SQL on a table that has a column for each name.
//! 2. `plan` lets DataFusion plan it, with the conversions of `typing`, and then moves conditions, groups and limits into the scans of queriers.
//! 3. `scan` asks the frontend for the blocks of each scan, while `output` writes the result.
//!
//! It must never open a file or a connection, and never be linked into another program: its tasks escape `Scope`, and only the
//! end of its process stops a statement for certain. Without the feature `engine`, this crate is empty.

#![cfg(feature = "engine")]

mod columns;
mod connection;
mod dialect;
mod error;
mod functions;
mod output;
mod plan;
mod process;
mod scan;
mod session;
mod shown;
mod typing;

pub use process::main;
