//! Go's template language, as LogQL uses it in `line_format` and `label_format`, and as Prometheus uses it in
//! alerting rules.
//!
//! The crate knows nothing about streams, pipeline stages or queries: a template gets named fields, a log
//! line and two timestamps, and returns text. It does not read the clock. Limits on steps, text length and
//! depth keep every execution short. Output and error texts are exactly those of Go.
//!
//! ```
//! use larch_template::{Input, Template};
//!
//! // The caller compiles regexes. This template has none.
//! let no_regexes = |_: &str| Err(larch_template::CompileError::invalid("no regexes".to_owned()));
//! let template = Template::parse("line", "{{ .method }} took {{ .duration | upper }}", no_regexes)?;
//!
//! let fields = [("method", "GET".as_bytes()), ("duration", "30ms".as_bytes())];
//! let get = |name: &str| fields.iter().find(|(field, _)| *field == name).map(|(_, value)| *value);
//! let all = || fields.to_vec();
//! let input = Input { get: &get, all: &all, line: b"", timestamp: 0, now: 0, is_stopped: &|| false };
//!
//! let mut out = Vec::new();
//! template.execute(&input, &mut out)?;
//! assert_eq!(out, b"GET took 30MS");
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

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
pub use functions::{Digests, RegexCompiler, expand};
pub use go::{
    InvalidFloat, InvalidSize, RegexText, Rune, decode_rune, format_float, parse_float, parse_size,
    quote_bytes, trim_space, underscores_separate_digits,
};
pub use input::Input;
pub use input_usage::InputUsage;
pub use matcher::{CompileError, Groups, Matcher, MatcherLimits, Regex};
pub use parse::ParseError;
pub use template::{Template, fuzz_template};
pub use time::TimeParser;
