//! Reads settings from a file, environment variables and flags.
//!
//! - [`parse_yaml`] parses files into nodes with line numbers. [`Environment`] and [`parse_arguments`] read the
//!   other sources.
//! - [`Tree`] holds all sources. It renames old keys and derives settings from others.
//! - [`Reader`] lets figment merge the sources and deserialize each block. figment's errors contain a path, and
//!   the tree adds the line of that path.
//!
//! The blocks themselves are defined in the crates that use them, as a `larch_types::Section`. Messages quote a
//! value only if it cannot be parsed, and never a secret.

mod arguments;
mod environment;
mod expand;
mod mask;
mod nearest;
mod node;
mod old_keys;
mod origin;
mod overlay;
mod print;
mod problem;
mod reader;
mod schema;
mod tree;
mod typed;
mod yaml;

pub use arguments::{Arguments, FlagSpec, parse_arguments};
pub use environment::Environment;
pub use expand::expand_environment;
pub use mask::{mask_urls, without_credentials, without_value};
pub use node::Node;
pub use origin::Origin;
pub use overlay::overlay_levels;
pub use print::{difference, to_yaml};
pub use problem::{Problem, Problems};
pub use reader::{Effective, Reader, read_over};
pub use schema::Schema;
pub use tree::{Input, Tree};
pub use typed::switch;
pub use yaml::{MAX_DEPTH, MAX_DOCUMENT_BYTES, MAX_NODES, parse_yaml};
