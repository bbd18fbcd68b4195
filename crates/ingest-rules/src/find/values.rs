//! Reads the value after a name, in JSON, logfmt, URLs, headers, and the printed objects of programming languages.
//!
//! These formats are often nested, so a value ends at the latest where the string around it ends. In case of doubt, more is
//! hidden.

use std::ops::Range;

use memchr::memchr_iter;

use super::found::Shape;
use crate::unescape::Unescaped;

/// Values that only say whether there is one.
const NO_VALUES: [&[u8]; 11] =
    [b"null", b"true", b"false", b"None", b"True", b"False", b"nil", b"<nil>", b"undefined", b"Yes", b"No"];

/// Words after which the credentials of an `Authorization` header follow.
const SCHEMES: [&[u8]; 5] = [b"bearer", b"basic", b"token", b"apikey", b"negotiate"];

/// These are schemes only after the name `Authorization`.
const RARE_SCHEMES: [&[u8]; 6] = [b"key", b"api-key", b"digest", b"oauth", b"oauth2", b"aws4-hmac-sha256"];

/// A name, and the place of its value.
pub(super) struct Assignment {
    pub(super) name: Range<usize>,
    /// The quote that ends the name.
    pub(super) quote: Option<usize>,
    pub(super) separator: usize,
    /// The start of the value, or of its quote.
    pub(super) from: usize,
}

/// Tracks which strings are open. It reads the text only as far as it is asked, and only once.
#[derive(Default)]
pub(super) struct OpenQuotes {
    read: usize,
    /// A bit for each depth.
    depths: u32,
}

impl OpenQuotes {
    fn at(&mut self, text: &Unescaped<'_>, position: usize) -> u32 {
        for offset in memchr_iter(b'"', &text.bytes[self.read..position]) {
            let bit = 1 << text.depth(self.read + offset);
            self.depths = (self.depths ^ bit) & (2 * bit - 1);
        }
        self.read = position;
        self.depths
    }
}

struct Reader<'r, 't> {
    text: &'r Unescaped<'t>,
    /// The depths of the strings around the value.
    open: u32,
    /// Characters that are escaped more deeply than the separator belong to the value: `%26` in `pin=1%262`.
    depth: u8,
    /// The value of `--password a&b=c` is a whole word of a command line.
    is_option: bool,
}

/// Separators must come in ascending order.
pub(super) fn read_value(
    text: &Unescaped<'_>,
    assignment: &Assignment,
    quotes: &mut OpenQuotes,
) -> Option<(Range<usize>, Shape)> {
    let Assignment { name, quote, separator, from } = assignment;
    let mut open = quotes.at(text, *separator);
    if let Some(at) = quote.filter(|at| text.bytes[*at] == b'"') {
        // The name's string is closed, even if a stray quote before it suggests otherwise.
        open &= (1 << text.depth(at)) - 1;
    }
    let reader =
        Reader { text, open, depth: text.depth(*separator), is_option: text.byte(name.start) == b'-' };
    let opener = reader.opening_quote(*from);
    if is_quote(text.byte(opener)) {
        return reader.opens_string(opener).then(|| (opener + 1..reader.string_end(opener), Shape::Text));
    }
    let ends_with = |word: &[u8]| {
        name.len() >= word.len() && text.bytes[name.end - word.len()..name.end].eq_ignore_ascii_case(word)
    };
    let is_cookie = ends_with(b"cookie");
    if is_cookie && is_remote_desktop_cookie(text, *from) {
        return None;
    }
    // PowerShell logs its scripts: `$a.Credentials = [Net.CredentialCache]::DefaultCredentials`.
    if text.byte(*from) == b'[' && text.bytes[text.run_end(from + 1, is_name_byte)..].starts_with(b"]::") {
        return None;
    }
    let (end, shape) = match (quote, text.byte(*from)) {
        (Some(_), b'[' | b'{' | b'(') => (reader.brackets_end(*from), Shape::Bare { quote: *quote }),
        (Some(_), _) => {
            (reader.end(*from, |byte, _| b" \t\r\n,]})".contains(&byte)), Shape::Bare { quote: *quote })
        }
        (None, b'[' | b'{') => (reader.word_end(reader.brackets_end(*from)), Shape::Loose),
        (None, _) if is_cookie && text.bytes[*separator] == b':' => {
            (reader.end(*from, |byte, _| b"\r\n".contains(&byte)), Shape::Loose)
        }
        (None, _) if is_cookie => (reader.cookies_end(*from), Shape::Loose),
        (None, _) => (reader.words_end(*from, ends_with(b"authorization")), Shape::Loose),
    };
    (!NO_VALUES.contains(&&text.bytes[*from..end])).then_some((*from..end, shape))
}

/// The Remote Desktop Protocol has the name of a user as its only cookie.
fn is_remote_desktop_cookie(text: &Unescaped<'_>, from: usize) -> bool {
    const NAME: &[u8] = b"mstshash";
    if !text.bytes[from..].starts_with(NAME) {
        return false;
    }
    // A printed pattern escapes the equals sign.
    let equals = text.run_end(from + NAME.len(), |byte| byte == b'\\');
    if text.byte(equals) != b'=' {
        return false;
    }
    let end = text.run_end(equals + 1, |byte| is_name_byte(byte) || b"\\/@$".contains(&byte));
    b"\0\r\n\t\"".contains(&text.byte(end))
}

/// A command line ends at `; `, `| `, `&& ` or with the string around it. Positions must come in ascending order.
pub(super) fn command_end(text: &Unescaped<'_>, mut at: usize, quotes: &mut OpenQuotes) -> usize {
    let reader = Reader { text, open: quotes.at(text, at), depth: 0, is_option: false };
    while at < text.bytes.len() {
        match text.bytes[at..] {
            [b';' | b'|', b' ', ..] | [b'&', b'&', b' ', ..] => break,
            [byte, ..] if is_quote(byte) && !reader.opens_string(at) => break,
            [byte, ..] if is_quote(byte) => at = reader.string_end(at) + 1,
            _ => at += 1,
        }
    }
    at
}

impl Reader<'_, '_> {
    /// Skips what comes before the quote of `b'…'` and `Secret("…")`, and the first quotes of `""…""` in CSV.
    fn opening_quote(&self, from: usize) -> usize {
        let word_end = self.text.run_end(from, |byte| byte.is_ascii_alphabetic());
        let at = match (&self.text.bytes[from..word_end], self.text.byte(word_end)) {
            (b"b" | b"f" | b"r" | b"u", _) => word_end,
            ([_, ..], b'(') => word_end + 1,
            _ => from,
        };
        if !is_quote(self.text.byte(at)) || self.ends_outer_string(at) {
            return from;
        }
        let content = self.text.run_end(at, |byte| byte == self.text.bytes[at]);
        let next = self.text.byte(content);
        let is_empty = next.is_ascii_whitespace() || b"\0,;:&/>)]}'\"".contains(&next);
        if is_empty || self.text.depth(content - 1) != self.text.depth(at) { at } else { content - 1 }
    }

    /// In `"msg":"enter a password:"`, the last quote opens none.
    fn opens_string(&self, at: usize) -> bool {
        let next = self.text.byte(at + 1);
        !self.ends_outer_string(at) || !(next.is_ascii_whitespace() || b"\0,:]}\"".contains(&next))
    }

    fn ends_outer_string(&self, at: usize) -> bool {
        self.text.byte(at) == b'"' && self.open >> self.text.depth(at) != 0
    }

    /// The position of the closing quote. A string that was cut ends with the string around it.
    fn string_end(&self, opener: usize) -> usize {
        let quote = self.text.bytes[opener];
        let depth = self.text.depth(opener);
        let closes = |at: &usize| match self.text.bytes[*at] {
            byte if byte == quote => self.text.depth(*at) <= depth && !self.is_inner_quote(*at),
            _ => self.ends_outer_string(*at),
        };
        (opener + 1..self.text.bytes.len()).find(closes).unwrap_or(self.text.bytes.len())
    }

    /// The apostrophe of `'it's'`, or a quote that was escaped before it was encoded: `%5C%22`.
    fn is_inner_quote(&self, at: usize) -> bool {
        let text = self.text;
        let depth = self.text.depth(at);
        let is_encoded = |before: &usize| text.bytes[*before] == b'\\' && text.depth(*before) == depth;
        let is_escaped = depth > 0 && (0..at).rev().take_while(is_encoded).count() % 2 == 1;
        is_escaped || (text.bytes[at] == b'\'' && text.byte(at + 1).is_ascii_alphanumeric())
    }

    fn brackets_end(&self, from: usize) -> usize {
        let mut at = from;
        let mut level = 0;
        while at < self.text.bytes.len() && !self.ends_outer_string(at) {
            match self.text.bytes[at] {
                b'[' | b'{' | b'(' => level += 1,
                b']' | b'}' | b')' if level == 1 => return at + 1,
                b']' | b'}' | b')' => level -= 1,
                byte if is_quote(byte) => {
                    at = self.string_end(at);
                    if at == self.text.bytes.len() || self.ends_outer_string(at) {
                        break;
                    }
                }
                _ => {}
            }
            at += 1;
        }
        at
    }

    /// One word, or two for `Basic dXNlcg==`. In an `Authorization` header, any capitalized word is a scheme.
    fn words_end(&self, from: usize, is_authorization: bool) -> usize {
        let end = self.word_end(from);
        let word = &self.text.bytes[from..end];
        let is_capitalized = self.text.byte(from).is_ascii_uppercase()
            && word.iter().all(|byte| byte.is_ascii_alphabetic() || *byte == b'-');
        let is_word = |scheme: &&[u8]| scheme.eq_ignore_ascii_case(word);
        let is_scheme = (is_authorization && (is_capitalized || RARE_SCHEMES.iter().any(is_word)))
            || SCHEMES.iter().any(is_word);
        let next = self.text.run_end(end, |byte| byte == b' ');
        if is_scheme && next > end { self.word_end(next).max(self.parameters_end(next)) } else { end }
    }

    /// The end of `a="b c", d=e`. The equals signs at the end of base64 start no parameter.
    fn parameters_end(&self, from: usize) -> usize {
        let text = self.text;
        let mut start = from;
        let mut end = from;
        loop {
            let equals = text.run_end(start, is_name_byte);
            let value = equals + 1;
            let first = text.byte(equals + 1);
            if equals == start || text.byte(equals) != b'=' || b"\0=, ".contains(&first) {
                return end;
            }
            end = if first == b'"' && !self.ends_outer_string(value) {
                let closer = self.string_end(value);
                closer + usize::from(closer < text.bytes.len() && !self.ends_outer_string(closer))
            } else {
                self.end(value, |byte, _| byte.is_ascii_whitespace() || b",'".contains(&byte))
            };
            if text.byte(end) != b',' {
                return end;
            }
            start = text.run_end(end + 1, |byte| byte == b' ');
        }
    }

    /// The end of `a=b; c=d`.
    fn cookies_end(&self, from: usize) -> usize {
        self.end(from, |byte, at| {
            byte.is_ascii_whitespace() && (byte != b' ' || self.text.before(at) != b';')
        })
    }

    /// A password may contain punctuation. So a word ends only at a blank, or before the next name: `&user=`.
    fn word_end(&self, from: usize) -> usize {
        let starts_pair = |at: usize| {
            let end = self.text.run_end(at, |byte| is_name_byte(byte) || b"[]".contains(&byte));
            end > at && b"=:".contains(&self.text.byte(end))
        };
        let end = self.end(from, |byte, at| {
            byte.is_ascii_whitespace() || (!self.is_option && b"&;,".contains(&byte) && starts_pair(at + 1))
        });
        end - self.text.bytes[from..end].iter().rev().take_while(|byte| b",;)]}'".contains(byte)).count()
    }

    fn end(&self, from: usize, is_end: impl Fn(u8, usize) -> bool) -> usize {
        let ends = |at: &usize| {
            self.ends_outer_string(*at)
                || (is_end(self.text.bytes[*at], *at) && self.text.depth(*at) <= self.depth)
        };
        (from..self.text.bytes.len()).find(ends).unwrap_or(self.text.bytes.len())
    }
}

pub(super) fn is_quote(byte: u8) -> bool {
    matches!(byte, b'"' | b'\'' | b'`')
}

pub(super) fn is_name_byte(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'-' | b'.' | 0x80..)
}
