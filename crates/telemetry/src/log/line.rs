//! Formats a log line in logfmt or as a JSON object:
//!
//! ```text
//! ts=2026-12-18T10:00:00.000000Z level=info target=larch_wal msg="log rotated" file=7
//! {"ts":"2026-12-18T10:00:00.000000Z","level":"info","target":"larch_wal","msg":"log rotated","file":7}
//! ```
//!
//! Values cannot forge or hide lines: control characters, line separators and characters that change the
//! direction of text are escaped.

use std::fmt::Write;

use serde::{Deserialize, Serialize};

use super::fields::{Fields, Value};

/// Further fields are dropped at this size. It also limits the memory of a full queue.
const MAX_LINE_BYTES: usize = 64 * 1024;

/// Keys that every line begins with. Fields with these names are printed as `field_level` and so on.
const RESERVED_KEYS: [&str; 4] = ["ts", "level", "target", "msg"];

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum LogFormat {
    #[default]
    Logfmt,
    Json,
}

pub(crate) struct Line {
    format: LogFormat,
    text: String,
    names: Vec<&'static str>,
}

impl Line {
    pub(crate) fn new(format: LogFormat) -> Self {
        let text = if format == LogFormat::Json { String::from("{") } else { String::new() };
        Self { format, text, names: Vec::new() }
    }

    pub(crate) fn reserved(&mut self, key: &str, value: &str) {
        self.pair("", key, value, true);
    }

    pub(crate) fn fields(&mut self, fields: &Fields) {
        for (name, value) in &fields.0 {
            self.field(name, value);
        }
    }

    /// Adds a field unless the line already has one with this name. Add the fields of inner spans first.
    pub(crate) fn field(&mut self, name: &'static str, value: &Value) {
        if self.names.contains(&name) || self.text.len() >= MAX_LINE_BYTES {
            return;
        }
        self.names.push(name);
        let prefix = if RESERVED_KEYS.contains(&name) { "field_" } else { "" };
        match value {
            Value::Text(text) => self.pair(prefix, name, text, true),
            Value::Literal(text) => self.pair(prefix, name, text, false),
        }
    }

    pub(crate) fn finish(mut self) -> String {
        self.text.push_str(if self.format == LogFormat::Json { "}\n" } else { "\n" });
        self.text
    }

    fn pair(&mut self, prefix: &str, key: &str, value: &str, is_text: bool) {
        match self.format {
            LogFormat::Json => {
                if self.text.len() > 1 {
                    self.text.push(',');
                }
                self.text.push('"');
                escape_into(&mut self.text, prefix);
                escape_into(&mut self.text, key);
                self.text.push_str("\":");
                self.value(value, is_text);
            }
            LogFormat::Logfmt => {
                if !self.text.is_empty() {
                    self.text.push(' ');
                }
                self.text.push_str(prefix);
                self.text.extend(key.chars().map(|c| if needs_quotes(c) { '_' } else { c }));
                self.text.push('=');
                self.value(value, value.is_empty() || value.chars().any(needs_quotes));
            }
        }
    }

    fn value(&mut self, value: &str, quoted: bool) {
        if !quoted {
            self.text.push_str(value);
            return;
        }
        self.text.push('"');
        escape_into(&mut self.text, value);
        self.text.push('"');
    }
}

fn needs_quotes(c: char) -> bool {
    matches!(c, ' ' | '=' | '"' | char::REPLACEMENT_CHARACTER) || is_unsafe(c)
}

/// Characters that can end a line, move the cursor or reverse the text direction.
fn is_unsafe(c: char) -> bool {
    c.is_control() || matches!(c, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

/// Escapes as in JSON, which logfmt parsers understand, too.
fn escape_into(out: &mut String, text: &str) {
    for c in text.chars() {
        match c {
            '"' => out.push_str("\\\""),
            '\\' => out.push_str("\\\\"),
            '\n' => out.push_str("\\n"),
            '\r' => out.push_str("\\r"),
            '\t' => out.push_str("\\t"),
            c if is_unsafe(c) => {
                // All of these characters are below U+10000, so four digits are enough.
                let written = write!(out, "\\u{:04x}", u32::from(c));
                debug_assert!(written.is_ok(), "writing to a string does not fail");
            }
            c => out.push(c),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::prelude::*;

    use super::*;

    fn line(format: LogFormat, fields: Vec<(&'static str, Value)>) -> String {
        let mut line = Line::new(format);
        line.reserved("level", "info");
        line.fields(&Fields(fields));
        line.finish()
    }

    fn text(value: &str) -> Value {
        Value::Text(value.to_owned())
    }

    #[test]
    fn quotes_only_where_needed() {
        for (value, logfmt) in [
            ("plain", "k=plain"),
            ("", "k=\"\""),
            ("a b", "k=\"a b\""),
            ("a=b", "k=\"a=b\""),
            ("C:\\x", "k=C:\\x"),
            ("C:\\x y", "k=\"C:\\\\x y\""),
            ("say \"hi\"", "k=\"say \\\"hi\\\"\""),
            ("a\nlevel=error", "k=\"a\\nlevel=error\""),
            ("\u{1b}[31m", "k=\"\\u001b[31m\""),
            ("\u{85}\u{2028}\u{202e}", "k=\"\\u0085\\u2028\\u202e\""),
            ("größe", "k=größe"),
        ] {
            assert_eq!(line(LogFormat::Logfmt, vec![("k", text(value))]), format!("level=info {logfmt}\n"));
        }
    }

    #[test]
    fn duplicate_and_reserved_keys() {
        let fields =
            vec![("level", text("x")), ("a b", Value::Literal("1".to_owned())), ("a b", text("outer"))];
        assert_eq!(line(LogFormat::Logfmt, fields), "level=info field_level=x a_b=1\n");
        let fields = vec![("ts", Value::Literal("true".to_owned())), ("ts", text("outer"))];
        assert_eq!(line(LogFormat::Json, fields), "{\"level\":\"info\",\"field_ts\":true}\n");
    }

    #[test]
    fn lines_are_bounded() {
        const NAMES: [&str; 12] = ["a", "b", "c", "d", "e", "f", "g", "h", "i", "j", "k", "l"];
        let value = "x".repeat(8 * 1024);
        let long = line(LogFormat::Json, NAMES.map(|name| (name, text(&value))).to_vec());
        assert!(long.len() < MAX_LINE_BYTES + 9 * 1024, "{}", long.len());
        let read: serde_json::Value = serde_json::from_str(&long).unwrap();
        assert_eq!(read["a"], value);
    }

    /// Minimal logfmt parser.
    fn read_logfmt(line: &str) -> BTreeMap<String, String> {
        let mut pairs = BTreeMap::new();
        let mut rest = line.strip_suffix('\n').expect("a line ends");
        while !rest.is_empty() {
            let (key, tail) = rest.split_once('=').expect("a key and a value");
            let end = if tail.starts_with('"') {
                let mut stream = serde_json::Deserializer::from_str(tail).into_iter::<String>();
                pairs.insert(key.to_owned(), stream.next().unwrap().expect("a quoted value"));
                stream.byte_offset()
            } else {
                let end = tail.find(' ').unwrap_or(tail.len());
                pairs.insert(key.to_owned(), tail[..end].to_owned());
                end
            };
            rest = &tail[end..];
            rest = rest.strip_prefix(' ').unwrap_or(rest);
        }
        pairs
    }

    proptest! {
        #[test]
        fn values_round_trip_within_one_line(a in "(?s).{0,30}", b in "[ -~\n\r\t\"=\\\\\u{0}-\u{9f}]{0,30}") {
            for format in [LogFormat::Logfmt, LogFormat::Json] {
                let line = line(format, vec![("a", text(&a)), ("b", text(&b))]);
                prop_assert_eq!(line.lines().count(), 1);
                prop_assert!(!line.trim_end_matches('\n').contains(is_unsafe));
                let read: BTreeMap<String, String> = match format {
                    LogFormat::Logfmt => read_logfmt(&line),
                    LogFormat::Json => serde_json::from_str(&line).unwrap(),
                };
                prop_assert_eq!(&read["a"], &a);
                prop_assert_eq!(&read["b"], &b);
                prop_assert_eq!(read.len(), 3);
            }
        }
    }
}
