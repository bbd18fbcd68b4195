//! Derives the values that distributors add to pushed rows: the service name of a stream, the level of
//! a row, and normalized names of metadata. All functions are pure.

mod field;
mod level;
mod name;
mod prefixes;
mod service;

pub use field::{FieldFinder, fuzz_fields};
pub use level::{LevelDetector, fuzz_level};
pub use name::{InvalidName, normalized_name, readable_value};
pub use service::service_name;
