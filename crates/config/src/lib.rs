//! Reads settings from a file, environment variables and flags.
//!
//! - [`parse_yaml`] parses files into nodes with line numbers. [`Environment`] and [`parse_arguments`] read the
//!   other sources.
//! - [`Tree`] holds all sources. It renames old keys and derives settings from others.
//! - [`Reader`] lets figment merge the sources and deserialize each block. figment's errors contain a path, and
//!   the tree adds the line of that path.
//! - [`IgnoredKeys`] are accepted without a field.
//!
//! The blocks themselves are defined in the crates that use them, as a `larch_types::Section`. Messages quote a
//! value only if it cannot be parsed, and never a secret.
//!
//! ```
//! use larch_config::{Environment, Input, Reader, Schema, Tree, parse_yaml};
//!
//! #[derive(Default, serde::Serialize, serde::Deserialize)]
//! #[serde(default, deny_unknown_fields)]
//! struct Server {
//!     host: String,
//!     port: u16,
//! }
//! impl larch_types::Section for Server {}
//!
//! let mut schema = Schema::default();
//! schema.block::<Server>("server");
//! let file = Some(parse_yaml("larch.yaml", "server: {host: example.org, port: 80}")?);
//! let environment = &Environment::from_pairs([("LARCH__SERVER__PORT", "3100")]);
//! let tree = Tree::merge(&schema, Input { file, environment, flags: &[], irregular_flags: &[] })?;
//!
//! let mut reader = Reader::new(&schema, &tree);
//! let server: Server = reader.section("server");
//! reader.finish()?;
//! assert_eq!((server.host.as_str(), server.port), ("example.org", 3100));
//! # Ok::<(), larch_config::Problems>(())
//! ```

mod arguments;
mod environment;
mod expand;
mod ignored;
mod mask;
mod node;
mod old_keys;
mod origin;
mod overlay;
mod print;
mod problem;
mod reader;
mod schema;
mod section;
mod tree;
mod typed;
mod yaml;

pub use arguments::{ArgumentError, Arguments, FlagKind, FlagSpec, parse_arguments};
pub use environment::Environment;
pub use expand::expand_environment;
pub use ignored::IgnoredKeys;
pub use mask::{mask_urls, without_credentials, without_value};
pub use node::{Node, switch};
pub use origin::Origin;
pub use overlay::overlay_levels;
pub use print::{difference, to_yaml};
pub use problem::{Problem, Problems};
pub use reader::{Effective, Reader, read_over};
pub use schema::Schema;
pub use tree::{Input, Tree};
pub use yaml::{MAX_DOCUMENT_BYTES, parse_yaml};
