//! Parses the text form of labels, with the grammar and the messages of Prometheus.

mod lex;
mod parse;

pub use parse::{InvalidLabelText, MAX_LABELS, parse_labels};
