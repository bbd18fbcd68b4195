//! Regexes of stages, in Go's syntax.

use std::borrow::Cow;

use larch_logql::translate_regex;
use regex::bytes::Regex;

/// LogQL's own matcher bounds the memory of hostile regexes, and pays for that with slow groups. The regexes of stages
/// come from the operator.
#[derive(Debug)]
pub(crate) struct Pattern {
    pub(crate) regex: Regex,
    /// The names of the groups by number. Group 0 is the whole match and has none.
    pub(crate) names: Vec<Option<Box<str>>>,
}

impl Pattern {
    pub(crate) fn new(expression: &str) -> Result<Self, String> {
        let (translated, names) = translate_regex(expression).map_err(|error| error.to_string())?;
        let regex = Regex::new(&translated).map_err(|_| "the regex is too large; simplify it".to_owned())?;
        Ok(Self { regex, names })
    }

    pub(crate) fn is_match(&self, text: &[u8]) -> bool {
        self.regex.is_match(searchable(text).as_bytes())
    }
}

/// Replaces invalid bytes. In Go, `.` matches them; here it would end a match before the end of the line.
pub(crate) fn searchable(text: &[u8]) -> Cow<'_, str> {
    // The check alone is several times faster than the conversion.
    str::from_utf8(text).map_or_else(|_| String::from_utf8_lossy(text), Cow::Borrowed)
}
