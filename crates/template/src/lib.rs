//! Go's template language, as LogQL uses it in `line_format` and `label_format`, and as Prometheus uses it in
//! alerting rules.
//!
//! ```text
//! template   {{ .method }} took {{ .duration | upper }}
//! fields     method="GET"  duration="30ms"
//! output     GET took 30MS
//! ```
//!
//! The crate knows nothing about streams, pipeline stages or queries: a template gets named fields, a log
//! line and two timestamps, and returns text. It does not read the clock. Limits on steps, text length and
//! depth keep every execution short. Output and error texts are exactly those of Go.

mod alert;
mod ast;
mod budget;
mod call;
mod exec;
mod fields;
mod functions;
mod go;
mod input;
mod input_usage;
mod lex;
mod matcher;
mod parse;
mod pipeline;
mod print;
mod template;
mod time;
mod value;

pub use alert::{AlertInput, AlertSample, AlertWork};
pub use exec::ExecError;
pub use functions::{RegexCompiler, expand};
pub use go::{
    InvalidFloat, InvalidInt, InvalidSize, RegexText, Rune, decode_rune, format_float, parse_float,
    parse_int, parse_size, quote_bytes, trim_space, underscores_separate_digits,
};
pub use input::Input;
pub use input_usage::InputUsage;
pub use matcher::{Groups, Matcher, MatcherLimits, Regex};
pub use parse::ParseError;
pub use template::{Template, fuzz_template};
