//! Reads the passwords of SQL statements, and those that commands take with a short option.

use std::ops::Range;

use super::found::{Findings, Shape};
use super::values::{Assignment, OpenQuotes, is_name_byte, is_quote, read_value};
use crate::unescape::Unescaped;

/// How far the words of a statement or a command may be apart. It keeps the time linear.
const MAX_DISTANCE: usize = 128;

/// A command that takes a password with a short option.
#[derive(Debug, Clone, Copy)]
pub(super) struct ShortOption {
    pub(super) letter: u8,
    /// Whether a blank may follow the option. After `mysql -p `, a database follows.
    pub(super) allows_blank: bool,
}

/// Reads one text. Calls must come in ascending order, and each returns how far it has read.
#[derive(Default)]
pub(super) struct Statements {
    quotes: OpenQuotes,
}

impl Statements {
    /// `IDENTIFIED BY '…'` and `IDENTIFIED WITH plugin BY '…' REPLACE '…'`. Oracle needs no quotes.
    pub(super) fn read_identified(
        &mut self,
        findings: &mut Findings<'_, '_>,
        word: Range<usize>,
        rule: usize,
    ) -> usize {
        let text = findings.text;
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
        let before = &text.bytes[word.start.saturating_sub(MAX_DISTANCE)..word.start];
        let has = |part: &[u8]| before.windows(part.len()).any(|found| found.eq_ignore_ascii_case(part));
        let is_statement =
            text.bytes[word.start + 1].is_ascii_uppercase() || has(b"create user") || has(b"alter user");
        if is_quote(text.byte(value)) || is_statement {
            self.hide_value(findings, word, value, rule)
        } else {
            word.end
        }
    }

    /// `mysql -u ann -p…`. `start` is within the command, before its options.
    pub(super) fn read_command(
        &mut self,
        findings: &mut Findings<'_, '_>,
        start: usize,
        option: ShortOption,
        rule: usize,
    ) -> usize {
        let text = findings.text;
        for at in start..text.bytes.len().min(start + MAX_DISTANCE) {
            match text.bytes[at..] {
                [b';' | b'|' | b'&', b' ', ..] | [b'\n', ..] | [b'"', b',' | b'}', ..] => break,
                [b' ', b'-', letter, next, ..] if letter == option.letter => {
                    if next == b' ' && !option.allows_blank {
                        break;
                    }
                    return self.hide_value(
                        findings,
                        at + 1..at + 3,
                        at + 3 + usize::from(next == b' '),
                        rule,
                    );
                }
                _ => {}
            }
        }
        start
    }

    /// Hides a word, or a string in any quotes.
    fn hide_value(
        &mut self,
        findings: &mut Findings<'_, '_>,
        name: Range<usize>,
        from: usize,
        rule: usize,
    ) -> usize {
        let assignment = Assignment { separator: name.end - 1, name, quote: None, from };
        let Some((range, _)) = read_value(findings.text, &assignment, &mut self.quotes) else { return from };
        findings.add(range.clone(), rule, Shape::Loose);
        range.end
    }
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
