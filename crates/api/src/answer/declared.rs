//! Writes the types that `larch-routes` declares, with the escapes that Go uses.

use larch_routes::JsonRoute;
use larch_routes::answer::Answer;
use serde::Serialize;

use super::Statistics;
use super::body::{Envelope, JsonBody};
use super::statistics::{Fractions, statistics};
use super::strings::{string_array, to_text};

impl JsonBody {
    /// The whole response of a route.
    pub fn of<T: Serialize>(_: &JsonRoute<T>, body: &T) -> Self {
        let mut out = Vec::new();
        write_value(&mut out, body);
        out.push(b'\n');
        Self::whole(out)
    }

    /// The result of a query with its cost. `list` returns the last member of `data`, which is written item by item.
    pub fn of_result<T: Serialize, I: Serialize + Send + 'static>(
        _: &JsonRoute<Answer<T>>,
        mut data: T,
        list: fn(&mut T) -> &mut Vec<I>,
        stats: &Statistics,
        warnings: &[String],
    ) -> Self {
        let items = std::mem::take(list(&mut data));
        let mut begin = begin_answer(warnings);
        write_value(&mut begin, &data);
        assert!(begin.ends_with(b"[]}"), "the list is not the last member");
        begin.truncate(begin.len() - b"]}".len());
        let mut end = b"],\"stats\":".to_vec();
        statistics(&mut end, stats, Fractions::Shortest);
        end.extend_from_slice(b"}}\n");
        Self::list(Envelope { begin, end }, items, |out, item| write_value(out, &item))
    }
}

/// An [`Answer`] up to the value of its `data`.
pub(super) fn begin_answer(warnings: &[String]) -> Vec<u8> {
    let mut begin = b"{\"status\":\"success\",".to_vec();
    if !warnings.is_empty() {
        begin.extend_from_slice(b"\"warnings\":");
        string_array(&mut begin, warnings);
        begin.push(b',');
    }
    begin.extend_from_slice(b"\"data\":");
    begin
}

pub(super) fn write_value(out: &mut Vec<u8>, value: &impl Serialize) {
    escape_for_html(out, &to_text(value));
}

/// JSON has these characters only inside of strings.
fn escape_for_html(out: &mut Vec<u8>, json: &str) {
    let mut copied = 0;
    for (index, found) in json.char_indices() {
        if matches!(found, '<' | '>' | '&' | '\u{2028}' | '\u{2029}') {
            out.extend_from_slice(&json.as_bytes()[copied..index]);
            out.extend_from_slice(format!("\\u{:04x}", u32::from(found)).as_bytes());
            copied = index + found.len_utf8();
        }
    }
    out.extend_from_slice(&json.as_bytes()[copied..]);
}
