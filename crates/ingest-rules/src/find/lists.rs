//! Reads names that stand before their values without a colon or an equals sign: options of commands, and pairs.

use std::sync::LazyLock;

use memchr::{memchr_iter, memmem};

use super::found::Findings;
use super::values::{Assignment, OpenQuotes, command_end, is_name_byte, is_quote, read_value};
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

/// Reads `["cookie","x"]`, `["pin",1]` or `(b'cookie', b'x')`, as JavaScript and Python print headers.
pub(super) fn pair_at(text: &Unescaped<'_>, bracket: usize) -> Option<Assignment> {
    let quote_at =
        |at: usize| Some(at + usize::from(text.byte(at) == b'b')).filter(|at| is_quote(text.byte(*at)));
    // `get('token', 'none')` is a call.
    let first = quote_at(blanks_end(text, bracket + 1)).filter(|_| !is_name_byte(text.before(bracket)))?;
    let name = first + 1..text.run_end(first + 1, is_name_byte);
    let quote = text.bytes[first];
    if !text.bytes[name.end..].starts_with(&[quote, b',']) {
        return None;
    }
    let separator = name.end + 1;
    let from = blanks_end(text, name.end + 2);
    let is_pair = match quote_at(from) {
        Some(opener) => is_last_element(text, opener),
        None => b"])".contains(&text.byte(text.run_end(from, |byte| byte.is_ascii_digit()))),
    };
    is_pair.then_some(Assignment { quote: Some(name.end), name, separator, from })
}

/// `["password","email","name"]` is a list of names.
fn is_last_element(text: &Unescaped<'_>, opener: usize) -> bool {
    let quote = text.bytes[opener];
    let depth = text.depth(opener);
    let mut quotes = memchr_iter(quote, &text.bytes[opener + 1..]).map(|offset| opener + 1 + offset);
    quotes.find(|at| text.depth(*at) <= depth).is_none_or(|closer| text.byte(closer + 1) != b',')
}

/// Finds the password of `curl -u ann:password`. Other commands mean something else, as in `docker run -u 1000:1000`.
pub(super) fn find_curl_passwords(findings: &mut Findings<'_, '_>, rule: usize) {
    let text = findings.text;
    let mut starts = CURL.find_iter(&text.bytes).peekable();
    let Some(mut read) = starts.peek().copied() else { return };
    let mut quotes = OpenQuotes::default();
    let mut commands = CurlCommands::default();
    for at in memchr_iter(b'-', &text.bytes) {
        let Some(option) = (at >= read).then(|| user_option_at(text, at)).flatten() else { continue };
        while let Some(start) = starts.next_if(|start| *start < at) {
            commands.read(text, start);
        }
        if at >= commands.end && !(commands.has_list && option.quote.is_some()) {
            continue;
        }
        let is_quoted = is_quote(text.byte(option.from));
        let user_end = text.run_end(option.from + usize::from(is_quoted), |byte| {
            byte != b':' && !byte.is_ascii_whitespace() && !is_quote(byte)
        });
        // `"ann":password`.
        let is_closed = is_quoted && option.quote.is_none() && is_quote(text.byte(user_end));
        let colon = user_end + usize::from(is_closed);
        read = colon;
        if text.byte(colon) != b':' {
            continue;
        }
        let value = if is_quoted && !is_closed {
            option
        } else {
            Assignment { separator: colon, from: colon + 1, ..option }
        };
        if let Some((range, shape)) = read_value(text, &value, &mut quotes) {
            read = read.max(range.end);
            findings.add(range.start.max(colon + 1)..range.end, rule, shape);
        }
    }
}

/// Tracks where options belong to curl.
#[derive(Default)]
struct CurlCommands {
    quotes: OpenQuotes,
    /// The end of the last command line.
    end: usize,
    /// Whether `"curl"` was a string of its own, so that a list of arguments may follow.
    has_list: bool,
}

impl CurlCommands {
    /// Takes the places of the word in ascending order. `curl/8.5` and `libcurl` start no command.
    fn read(&mut self, text: &Unescaped<'_>, start: usize) {
        if is_name_byte(text.before(start)) {
            return;
        }
        let end = start
            + if text.bytes[start..].starts_with(b"curl.exe") { "curl.exe".len() } else { "curl".len() };
        let is_quoted = is_quote(text.byte(end));
        self.has_list |= is_quoted;
        let from = end + usize::from(is_quoted);
        if start >= self.end && text.byte(from).is_ascii_whitespace() {
            self.end = command_end(text, from, &mut self.quotes);
        }
    }
}

/// Short options can be joined: `-sSu`.
fn user_option_at(text: &Unescaped<'_>, at: usize) -> Option<Assignment> {
    let joined =
        ["--user=", "--proxy-user="].iter().find(|option| text.bytes[at..].starts_with(option.as_bytes()));
    if let Some(from) = joined.map(|option| at + option.len()) {
        return Some(Assignment { name: at..from - 1, quote: None, separator: from - 1, from });
    }
    // `-uann:password`.
    let has_user = text.before(at) == b' ' && text.byte(at + 1) == b'u' && is_name_byte(text.byte(at + 2));
    if has_user && text.byte(text.run_end(at, |byte| is_name_byte(byte) || byte == b'@')) == b':' {
        return Some(Assignment { name: at..at + 2, quote: None, separator: at + 1, from: at + 2 });
    }
    flag_at(text, at).filter(|flag| match &text.bytes[flag.name.clone()] {
        [b'-', others @ .., b'u' | b'U'] => others.iter().all(u8::is_ascii_alphanumeric),
        option => option == b"--user" || option == b"--proxy-user",
    })
}

fn blanks_end(text: &Unescaped<'_>, from: usize) -> usize {
    text.run_end(from, |byte| byte == b' ')
}
