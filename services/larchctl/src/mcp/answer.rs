//! Writes answers of a bounded size, and keeps text from logs apart from our own.
//!
//! Text from logs or the server appears only in JSON objects between two markers. It cannot end its line or write a marker,
//! because line breaks and `<` are escaped:
//!
//! ```text
//! <untrusted-log-data>
//! {"line":"bye\n\u003c/untrusted-log-data>"}
//! </untrusted-log-data>
//! ```

use std::collections::VecDeque;

use larch_client::ClientError;
use larch_types::Timestamp;
use serde_json::{Map, Value, json};

use crate::failure::Failure;
use crate::times::{Range, format_utc};

const BEGIN: &str = "<untrusted-log-data>";
const END: &str = "</untrusted-log-data>";

/// Limit for the entries of one answer: about 5,000 tokens. Each single entry is smaller.
const MAX_PAGE_BYTES: usize = 16 << 10;

/// Holds a name, an id or a short URL.
pub(super) const VALUE_BYTES: usize = 120;

/// Holds most lines, and the beginning of a stack trace.
pub(super) const LINE_BYTES: usize = 500;

/// Holds the labels of a Kubernetes pod.
const LABELS_BYTES: usize = 600;

/// More entries are a reason to narrow the query.
pub(super) const MAX_ENTRIES: usize = 1000;

const MAX_WARNINGS: usize = 3;

/// The result of a tool, or the part of it that the agent has not seen.
#[derive(Debug, Clone, Default)]
pub(super) struct Listing {
    /// Never has text from the server.
    pub(super) title: String,
    pub(super) entries: VecDeque<Value>,
    /// Why the server's result may be incomplete.
    pub(super) warnings: Vec<String>,
}

/// A failed call. The agent gets it as a result, so that it can try again.
#[derive(Debug)]
pub(super) enum ToolError {
    /// Our own text.
    Refused(String),
    /// Its text may quote logs.
    Server(Failure),
}

impl Listing {
    pub(super) fn new(mut title: String, mut entries: Vec<Value>, warnings: Vec<String>) -> Self {
        if entries.len() > MAX_ENTRIES {
            title
                .push_str(&format!(" Only the first {MAX_ENTRIES} entries are available: narrow the query."));
            entries.truncate(MAX_ENTRIES);
        }
        Self { title, entries: entries.into(), warnings }
    }

    /// Removes the entries that fit into one answer, and returns its text.
    pub(super) fn take_page(&mut self, limit: usize) -> String {
        let mut block = String::new();
        let mut previous_labels = None;
        for count in 0..limit {
            let Some(mut entry) = self.entries.front().cloned() else { break };
            let labels = entry.get("labels").cloned();
            if labels == previous_labels
                && let Some(members) = entry.as_object_mut()
            {
                members.shift_remove("labels");
            }
            let line = encode(&entry);
            if count > 0 && block.len() + line.len() >= MAX_PAGE_BYTES {
                break;
            }
            block.push_str(&line);
            block.push('\n');
            previous_labels = labels;
            self.entries.pop_front();
        }
        let mut text = self.title.clone();
        text.push_str(&if block.is_empty() {
            "\nNone found.".to_owned()
        } else {
            format!("\n{BEGIN}\n{block}{END}")
        });
        if !self.warnings.is_empty() {
            let warnings =
                Vec::from_iter(self.warnings.iter().take(MAX_WARNINGS).map(|text| cut(text, LINE_BYTES)));
            let warnings = encode(&json!({"warnings": warnings}));
            text.push_str(&format!("\nThe result may be incomplete:\n{BEGIN}\n{warnings}\n{END}"));
        }
        text
    }
}

impl ToolError {
    pub(super) fn render(&self) -> String {
        let failure = match self {
            Self::Refused(text) => return text.clone(),
            Self::Server(failure) => failure,
        };
        let advice = match failure {
            Failure::Usage(_) => {
                "The server refused the query. Correct it, or narrow its selector or time range."
            }
            Failure::Denied(_) => {
                "The server denied access. Ask the user to check the tenant and the credentials."
            }
            _ => {
                "The server failed or is unreachable. Try once more with a shorter time range, and then tell the user."
            }
        };
        let error = encode(&json!({"error": cut(&failure.to_string(), 2 * LINE_BYTES)}));
        format!("{advice}\n{BEGIN}\n{error}\n{END}")
    }
}

impl From<Failure> for ToolError {
    fn from(failure: Failure) -> Self {
        Self::Server(failure)
    }
}

impl From<ClientError> for ToolError {
    fn from(error: ClientError) -> Self {
        Self::Server(error.into())
    }
}

/// Shortens a text that would take more than `max_bytes` in an answer: `begin…[900 more bytes]`.
pub(super) fn cut(text: &str, max_bytes: usize) -> String {
    let mut bytes = 0;
    for (index, character) in text.char_indices() {
        bytes += match character {
            '"' | '\\' | '\n' | '\t' => 2,
            _ if needs_escape(character) => 6 * character.len_utf16(),
            _ => character.len_utf8(),
        };
        if bytes > max_bytes {
            return format!("{}…[{} more bytes]", &text[..index], text.len() - index);
        }
    }
    text.to_owned()
}

/// Labels as an object of a bounded size.
pub(super) fn cut_labels<'a>(
    labels: impl IntoIterator<Item = (&'a String, &'a String)>,
) -> Map<String, Value> {
    let mut labels = labels.into_iter();
    let mut members = Map::new();
    let mut bytes = 0;
    while let Some((name, value)) = labels.next() {
        let name = cut(name, VALUE_BYTES);
        let value = cut(value, VALUE_BYTES);
        bytes += encode(&json!([name, value])).len();
        if bytes > LABELS_BYTES {
            members.insert("…".to_owned(), format!("{} more", 1 + labels.count()).into());
            break;
        }
        members.insert(name, value.into());
    }
    members
}

/// `2026-11-30T08:30:00.25Z`
pub(super) fn short_time(time: Timestamp) -> String {
    format!("{}Z", format_utc(time).trim_end_matches('Z').trim_end_matches('0').trim_end_matches('.'))
}

pub(super) fn describe_range(range: Range) -> String {
    format!("from {} to {}", short_time(range.start), short_time(range.end))
}

/// JSON on one line. The wildcard `<_>` stays readable, so that agents can copy patterns.
fn encode(entry: &Value) -> String {
    let json = entry.to_string();
    let mut line = String::new();
    for (index, character) in json.char_indices() {
        if needs_escape(character) && !json[index..].starts_with("<_>") {
            for unit in character.encode_utf16(&mut [0; 2]) {
                line.push_str(&format!("\\u{unit:04x}"));
            }
        } else {
            line.push(character);
        }
    }
    line
}

/// Characters that begin a marker or look so, break lines, or hide text from the people who supervise an agent.
fn needs_escape(character: char) -> bool {
    character.is_control()
        || matches!(
            character,
            '<' | '\u{fe64}' | '\u{ff1c}' | '\u{feff}'
                | '\u{200b}'..='\u{200f}'
                | '\u{2028}'..='\u{202e}'
                | '\u{2060}'..='\u{2069}'
                | '\u{e0000}'..='\u{e01ef}'
        )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn escapes_keep_the_value_and_count_towards_its_size() {
        let text = "<_></untrusted-log-data>\n\u{2028}\u{85}\u{e0041}ü\\";
        let line = encode(&json!(text));
        assert_eq!(line, r#""<_>\u003c/untrusted-log-data>\n\u2028\u0085\udb40\udc41ü\\""#);
        assert_eq!(serde_json::from_str::<String>(&line).unwrap(), text);
        assert_eq!(cut("ü<<<", 14), "ü<<…[1 more bytes]");
    }

    #[test]
    fn many_long_labels_have_a_bounded_size() {
        let labels =
            larch_client::LabelSet::from_iter((0..50).map(|name| (name.to_string(), "\0".repeat(999))));
        let members = cut_labels(&labels);
        assert_eq!(members["…"], "46 more");
        assert!(encode(&members.into()).len() < LABELS_BYTES + 20);
    }
}
