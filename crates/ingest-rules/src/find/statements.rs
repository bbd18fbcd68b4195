//! Reads the passwords of SQL statements, and those that commands take with a short option.

use std::ops::Range;

use super::found::{Findings, Shape};
use super::values::{Assignment, OpenQuotes, is_name_byte, is_quote, read_value};
use super::words::is_in;
use crate::unescape::Unescaped;

/// How far the words of a statement may be apart. It keeps the time linear.
const MAX_DISTANCE: usize = 128;
/// A long host and the paths of three certificates fit. An option further away more likely belongs to something else.
const MAX_COMMAND_BYTES: usize = 1_024;
/// Options of `find /var/lib/mysql`.
const OTHER_OPTIONS: &str = "-path -perm -print -print0 -printf -prune";

/// Reads one text. Calls must come in ascending order.
pub(super) struct Statements {
    quotes: OpenQuotes,
    pub(super) mysql: Commands,
    pub(super) login: Commands,
    pub(super) redis: Commands,
}

/// Reads the commands that take a password with the same short option.
///
/// Other secrets may come between a command and its option, so this runs ahead of the search for markers.
pub(super) struct Commands {
    letter: u8,
    /// Whether a blank may follow the option. After `mysql -p `, a database follows.
    allows_blank: bool,
    /// No byte before this position is read again, which keeps the time linear.
    read: usize,
    quotes: OpenQuotes,
}

impl Statements {
    pub(super) fn new() -> Self {
        Self {
            quotes: OpenQuotes::default(),
            mysql: Commands::new(b'p', false),
            login: Commands::new(b'p', true),
            redis: Commands::new(b'a', true),
        }
    }

    /// `IDENTIFIED BY '…'` and `IDENTIFIED WITH plugin BY '…' REPLACE '…'`. Oracle needs no quotes.
    /// Returns how far it has read.
    pub(super) fn read_identified(
        &mut self,
        findings: &mut Findings<'_, '_>,
        word: Range<usize>,
        rule: usize,
    ) -> usize {
        let text = findings.text;
        let before = &text.bytes[word.start.saturating_sub(MAX_DISTANCE)..word.start];
        if [" was ", " were ", " been "].iter().any(|verb| before.ends_with(verb.as_bytes())) {
            return word.end;
        }
        let next = text.run_end(word.end, |byte| byte == b' ');
        let value = match skip_word(text, next, "with").or_else(|| skip_word(text, next, "via")) {
            Some(plugin) => {
                let end = text.run_end(plugin, |byte| is_name_byte(byte) || byte == b'\'');
                let next = text.run_end(end, |byte| byte == b' ');
                ["by", "as", "using"].iter().find_map(|word| skip_word(text, next, word))
            }
            None => skip_word(text, next, "by"),
        };
        let Some(value) = value else { return word.end };
        let value =
            ["password", "values"].iter().find_map(|word| skip_word(text, value, word)).unwrap_or(value);
        if text.byte(value) == b'\'' {
            let end = hide_string(findings, value, rule);
            let next = text.run_end(text.bytes.len().min(end + 1), |byte| byte == b' ');
            let old = skip_word(text, next, "replace").filter(|old| text.byte(*old) == b'\'');
            return old.map_or(end, |old| hide_string(findings, old, rule));
        }
        let has = |part: &[u8]| before.windows(part.len()).any(|found| found.eq_ignore_ascii_case(part));
        let is_statement =
            text.bytes[word.start + 1].is_ascii_uppercase() || has(b"create user") || has(b"alter user");
        if is_quote(text.byte(value)) || is_statement {
            hide_value(findings, &mut self.quotes, word, value, rule)
        } else {
            word.end
        }
    }
}

impl Commands {
    fn new(letter: u8, allows_blank: bool) -> Self {
        Self { letter, allows_blank, read: 0, quotes: OpenQuotes::default() }
    }

    /// `mysql -u ann -p…`. `command` ends with a blank. Returns its end, where the search for markers goes on.
    pub(super) fn read(
        &mut self,
        findings: &mut Findings<'_, '_>,
        command: Range<usize>,
        rule: usize,
    ) -> usize {
        let text = findings.text;
        let start = self.read.max(command.end - 1);
        for at in start..text.bytes.len().min(command.end + MAX_COMMAND_BYTES) {
            self.read = at;
            match text.bytes[at..] {
                [b';' | b'|' | b'&', b' ', ..] | [b'\n', ..] | [b'"', b',' | b'}', ..] => break,
                [b' ', b'-', letter, next, ..] if letter == self.letter => {
                    let has_blank = next == b' ';
                    if self.allows_blank || !(has_blank || is_other_option(text, at + 1)) {
                        let from = at + 3 + usize::from(has_blank);
                        self.read = hide_value(findings, &mut self.quotes, at + 1..at + 3, from, rule);
                        break;
                    }
                }
                _ => {}
            }
        }
        command.end
    }
}

/// `-print`, or the ports of `docker run --name mysql -p3306:3306`.
fn is_other_option(text: &Unescaped<'_>, dash: usize) -> bool {
    let end = text.run_end(dash, |byte| !byte.is_ascii_whitespace() && byte != b'"');
    let option = &text.bytes[dash..end];
    let is_port = |port: &[u8]| (2..=5).contains(&port.len()) && port.iter().all(u8::is_ascii_digit);
    let colon = option.iter().skip(2).position(|byte| *byte == b':').map(|place| place + 2);
    is_in(OTHER_OPTIONS, option)
        || colon.is_some_and(|at| is_port(&option[2..at]) && is_port(&option[at + 1..]))
}

/// Hides a word, or a string in any quotes. Returns how far it has read.
fn hide_value(
    findings: &mut Findings<'_, '_>,
    quotes: &mut OpenQuotes,
    name: Range<usize>,
    from: usize,
    rule: usize,
) -> usize {
    let assignment = Assignment { separator: name.end - 1, name, quote: None, from };
    let Some((range, _)) = read_value(findings.text, &assignment, quotes) else { return from };
    findings.add(range.clone(), rule, Shape::Loose);
    range.end
}

/// Reads `PASSWORD '…'`, `PASSWORD('…')`, `PASSWORD E'…'` or `SET PASSWORD FOR ann = '…'`, and returns how far.
pub(super) fn read_password(findings: &mut Findings<'_, '_>, word: Range<usize>, rule: usize) -> usize {
    let text = findings.text;
    let mut opener = text.run_end(word.end, |byte| byte == b' ');
    let is_set = text.bytes[word.start.saturating_sub(4)..word.start].eq_ignore_ascii_case(b"set ");
    if is_set && let Some(user) = skip_word(text, opener, "for") {
        let equals = text.bytes[user..].iter().take(MAX_DISTANCE).position(|byte| *byte == b'=');
        let Some(equals) = equals else { return word.end };
        opener = text.run_end(user + equals + 1, |byte| byte == b' ');
    }
    opener += usize::from(b"EN".contains(&text.byte(opener)));
    if text.byte(opener) == b'\'' { hide_string(findings, opener, rule) } else { word.end }
}

/// Hides the content of `'it''s'`. A string that was cut ends with the string around it.
fn hide_string(findings: &mut Findings<'_, '_>, opener: usize, rule: usize) -> usize {
    let text = findings.text;
    let mut end = opener + 1;
    loop {
        match (text.bytes.get(end), text.byte(end + 1)) {
            (Some(b'\''), b'\'') => end += 2,
            (Some(b'"'), next) if !(next.is_ascii_whitespace() || b"\0,:]}".contains(&next)) => end += 1,
            (Some(b'\'' | b'"'), _) if text.depth(end) == 0 => break,
            (Some(_), _) => end += 1,
            (None, _) => break,
        }
    }
    findings.add(opener + 1..end, rule, Shape::Loose);
    end
}

/// If the word is at this position, in any case, returns the start of the next one.
fn skip_word(text: &Unescaped<'_>, at: usize, word: &str) -> Option<usize> {
    let end = at + word.len();
    let is_there = text.bytes.get(at..end)?.eq_ignore_ascii_case(word.as_bytes());
    (is_there && b" '".contains(&text.byte(end))).then(|| text.run_end(end, |byte| byte == b' '))
}
