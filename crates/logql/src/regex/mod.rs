//! Regexes with the syntax and meaning of Go, which queries use, run by the engine of Rust's `regex` crate.
//!
//! The two dialects differ in details. In Go, `\d` and `\b` know only ASCII, `{"a"` is plain text, `\Q.*\E`
//! quotes, and each error has a text that users see. So we parse a regex ourselves and write it out for the
//! engine. Each step is a module; for `(?:dup-)?err\d`:
//!
//! | module | gives |
//! |---|---|
//! | `parse` | a syntax tree (`ast`), or Go's error |
//! | `emit` | the same regex for the engine: `(?:dup\-)?err(?-u:[\x{30}-\x{39}])` |
//! | `required` | literals that every match contains, for indexes and fast searches: `err` |
//! | `shape` | the literals of `foo.*` and the like, which need no engine |
//! | `size` | how much memory the regex may take |
//! | `compiled` | [`Regex`], which runs the cheapest of these |

mod ast;
mod class;
mod compiled;
mod emit;
mod error;
mod matcher;
mod parse;
mod required;
mod shape;
mod size;
mod syntax;

pub(crate) use compiled::searcher;
pub use compiled::{Flavor, Regex, compile_for_template, fuzz_regex};
pub use error::{RegexError, RegexFault};
pub use matcher::LabelMatcher;
pub use required::{AnyOf, Needle, RequiredNeedles};
pub(crate) use size::MAX_SIZE;
pub(crate) use syntax::{
    ascii_alternatives, check, group_names, is_always_found, literals, matches_empty, required_whole, size,
};
pub use syntax::{required, translate_regex};

#[cfg(test)]
mod differential;
#[cfg(test)]
mod tests;
