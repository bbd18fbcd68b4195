//! Reads names that stand before their values without a colon or an equals sign: options of commands, and pairs.

use std::sync::LazyLock;

use memchr::{memchr_iter, memmem};

use super::found::Findings;
use super::values::{Assignment, OpenQuotes, is_name_byte, is_quote, read_value};
use crate::unescape::Unescaped;

static CURL: LazyLock<memmem::Finder<'static>> = LazyLock::new(|| memmem::Finder::new("curl"));

/// Reads `--password x` or `"--password", "x"`. The name includes the dashes.
pub(super) fn flag_at(text: &Unescaped<'_>, at: usize) -> Option<Assignment> {
    if is_name_byte(text.before(at)) {
        return None;
    }
    let name = at..text.run_end(at, is_name_byte);
    let is_listed = is_quote(text.byte(name.end)) && text.byte(name.end + 1) == b',';
    let separator = name.end + usize::from(is_listed);
    let from = blanks_end(text, separator + usize::from(is_listed));
    let is_in_list = is_quote(text.before(at)) && is_quote(text.byte(from));
    let has_value = if is_listed { is_in_list } else { from > separator && text.byte(from) != b'-' };
    has_value.then(|| Assignment { quote: is_listed.then_some(name.end), name, separator, from })
}

/// Reads `["cookie","x"]` or `(b'cookie', b'x')`, as JavaScript and Python print headers.
pub(super) fn pair_at(text: &Unescaped<'_>, bracket: usize) -> Option<Assignment> {
    let quote_at =
        |at: usize| Some(at + usize::from(text.byte(at) == b'b')).filter(|at| is_quote(text.byte(*at)));
    // `get('token', 'none')` is a call.
    let first = quote_at(blanks_end(text, bracket + 1)).filter(|_| !is_name_byte(text.before(bracket)))?;
    let (name, quote) = (first + 1..text.run_end(first + 1, is_name_byte), text.bytes[first]);
    if !text.bytes[name.end..].starts_with(&[quote, b',']) {
        return None;
    }
    let (separator, from) = (name.end + 1, blanks_end(text, name.end + 2));
    let opener = quote_at(from)?;
    let is_pair = text.bytes[bracket] == b'(' || is_last_element(text, opener);
    is_pair.then_some(Assignment { quote: Some(name.end), name, separator, from })
}

/// `["password","email","name"]` is a list of names.
fn is_last_element(text: &Unescaped<'_>, opener: usize) -> bool {
    let (quote, depth) = (text.bytes[opener], text.depth(opener));
    let mut quotes = memchr_iter(quote, &text.bytes[opener + 1..]).map(|offset| opener + 1 + offset);
    quotes.find(|at| text.depth(*at) <= depth).is_none_or(|closer| text.byte(closer + 1) != b',')
}

/// Finds the password of `curl -u ann:password`. Other commands mean something else, as in `docker run -u 1000:1000`.
pub(super) fn find_curl_passwords(findings: &mut Findings<'_, '_>, rule: usize) {
    let text = findings.text;
    let Some(command) = CURL.find(&text.bytes) else { return };
    let (mut quotes, mut read) = (OpenQuotes::default(), command);
    for at in memchr_iter(b'-', &text.bytes) {
        let flag = if at < read { None } else { flag_at(text, at) };
        let Some(flag) = flag.filter(|flag| is_user_option(&text.bytes[flag.name.clone()])) else { continue };
        let is_quoted = is_quote(text.byte(flag.from));
        let colon = text.run_end(flag.from + usize::from(is_quoted), |byte| {
            byte != b':' && !byte.is_ascii_whitespace() && !is_quote(byte)
        });
        if text.byte(colon) != b':' {
            continue;
        }
        read = colon;
        let value = if is_quoted { flag } else { Assignment { separator: colon, from: colon + 1, ..flag } };
        if let Some((range, shape)) = read_value(text, &value, &mut quotes) {
            read = read.max(range.end);
            findings.add(range.start.max(colon + 1)..range.end, rule, shape);
        }
    }
}

/// Short options can be joined: `-sSu`.
fn is_user_option(option: &[u8]) -> bool {
    match option {
        [b'-', others @ .., b'u' | b'U'] => others.iter().all(u8::is_ascii_alphabetic),
        _ => option == b"--user" || option == b"--proxy-user",
    }
}

fn blanks_end(text: &Unescaped<'_>, from: usize) -> usize {
    text.run_end(from, |byte| byte == b' ')
}
