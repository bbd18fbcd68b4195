//! Finds secrets without a name, by the text in front of them: `ghp_…`, `Bearer …`, `postgres://ann:…@`.

use std::ops::Range;

use aho_corasick::{AhoCorasick, Input, MatchKind};
use memchr::memmem;

use super::found::{Findings, Shape};
use crate::unescape::Unescaped;

#[derive(Debug, Clone, Copy)]
enum Marker {
    /// The start of the tokens of a well-known service.
    Prefix,
    /// `{"` in base64, with which a JSON Web Token starts.
    Jwt,
    Bearer,
    Pem,
    Url,
    /// The start of a string in SQL.
    Sql,
    Code,
}

/// With three bytes or more in each, the searcher rarely stops in vain.
const MARKERS: [(&str, Marker); 40] = [
    ("AIza", Marker::Prefix),
    ("AKIA", Marker::Prefix),
    ("ASIA", Marker::Prefix),
    ("GOCSPX-", Marker::Prefix),
    ("gho_", Marker::Prefix),
    ("ghp_", Marker::Prefix),
    ("ghr_", Marker::Prefix),
    ("ghs_", Marker::Prefix),
    ("ghu_", Marker::Prefix),
    ("github_pat_", Marker::Prefix),
    ("glc_", Marker::Prefix),
    ("glpat-", Marker::Prefix),
    ("glrt-", Marker::Prefix),
    ("glsa_", Marker::Prefix),
    ("hvb.", Marker::Prefix),
    ("hvs.", Marker::Prefix),
    ("larch_", Marker::Prefix),
    ("rk_live_", Marker::Prefix),
    ("rk_test_", Marker::Prefix),
    ("sk_live_", Marker::Prefix),
    ("sk_test_", Marker::Prefix),
    ("sk-", Marker::Prefix),
    ("whsec_", Marker::Prefix),
    ("xapp-", Marker::Prefix),
    ("xoxa-", Marker::Prefix),
    ("xoxb-", Marker::Prefix),
    ("xoxp-", Marker::Prefix),
    ("ya29.", Marker::Prefix),
    ("eyJ", Marker::Jwt),
    ("Bearer ", Marker::Bearer),
    ("bearer ", Marker::Bearer),
    ("BEGIN ", Marker::Pem),
    ("://", Marker::Url),
    ("PASSWORD '", Marker::Sql),
    ("password '", Marker::Sql),
    ("IDENTIFIED BY '", Marker::Sql),
    ("code", Marker::Code),
    ("Code", Marker::Code),
    ("otp", Marker::Code),
    ("OTP", Marker::Code),
];

/// The keys of AWS have the fewest characters after their prefix.
const MIN_TOKEN_BYTES: usize = 16;
const MIN_BEARER_BYTES: usize = 8;
/// `ENCRYPTED PRIVATE KEY` and `PGP PRIVATE KEY BLOCK` fit.
const MAX_PEM_TITLE_BYTES: usize = 32;
/// Words before `code` that show that it is no secret.
const HARMLESS_CODES: [&[u8]; 5] = [b"error ", b"exit ", b"status ", b"postal ", b"zip "];

#[derive(Debug)]
pub(super) struct Markers(AhoCorasick);

impl Markers {
    #[expect(clippy::expect_used, reason = "only millions of texts exceed the searcher's limits")]
    pub(super) fn new() -> Self {
        let texts = MARKERS.map(|(text, _)| text);
        Self(AhoCorasick::builder().match_kind(MatchKind::LeftmostFirst).build(texts).expect("a few texts"))
    }

    /// `tokens` and `passwords` are the rules that hide them.
    pub(super) fn find(
        &self,
        findings: &mut Findings<'_, '_>,
        tokens: Option<usize>,
        passwords: Option<usize>,
    ) {
        if tokens.is_none() && passwords.is_none() {
            return;
        }
        let (text, mut from) = (findings.text, 0);
        while let Some(found) = self.0.find(Input::new(&*text.bytes).range(from..)) {
            let (kind, marker) = (MARKERS[found.pattern().as_usize()].1, found.range());
            from = marker.end;
            let is_url = matches!(kind, Marker::Url);
            let rule = if is_url || matches!(kind, Marker::Sql | Marker::Code) { passwords } else { tokens };
            let starts_word = is_url || !text.before(marker.start).is_ascii_alphanumeric();
            let Some(rule) = rule.filter(|_| starts_word) else { continue };
            let (range, is_secret) = match kind {
                Marker::Prefix => prefixed_token(text, marker),
                Marker::Jwt => jwt(text, marker.start),
                Marker::Bearer => bearer_token(text, marker.end),
                Marker::Pem => private_key(text, marker.end),
                Marker::Url => url_password(text, marker.end),
                Marker::Sql => sql_string(text, marker.end),
                Marker::Code => one_time_code(text, marker),
            };
            // Reading a candidate again for each marker in it would take quadratic time.
            from = from.max(range.end);
            if is_secret {
                findings.add(
                    range,
                    rule,
                    if matches!(kind, Marker::Code) { Shape::Loose } else { Shape::Text },
                );
            }
        }
    }
}

/// A range, and whether it is a secret.
type Candidate = (Range<usize>, bool);

const NO_CANDIDATE: Candidate = (0..0, false);

fn is_base64url(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || byte == b'_' || byte == b'-'
}

/// Names such as `sk-learn-worker-5d4f7c` and `larch_ingester_flushes_total` have only short words in lower case.
fn prefixed_token(text: &Unescaped<'_>, prefix: Range<usize>) -> Candidate {
    let end = text.run_end(prefix.end, is_base64url);
    let rest = &text.bytes[prefix.end..end];
    let has_long_word = rest.split(|byte| b"_-".contains(byte)).any(|word| word.len() >= MIN_TOKEN_BYTES);
    let looks_random = has_long_word || rest.iter().any(u8::is_ascii_uppercase);
    (prefix.start..end, rest.len() >= MIN_TOKEN_BYTES && looks_random)
}

/// One that was cut after its header reveals nothing.
fn jwt(text: &Unescaped<'_>, start: usize) -> Candidate {
    let end = text.run_end(start, |byte| is_base64url(byte) || byte == b'.');
    let range = start..text.run_start(end, |byte| byte == b'.');
    let is_token = range.len() >= MIN_TOKEN_BYTES && text.bytes[range.clone()].contains(&b'.');
    (range, is_token)
}

/// `Bearer authentication failed` has none.
fn bearer_token(text: &Unescaped<'_>, start: usize) -> Candidate {
    let end = text.run_end(start, |byte| is_base64url(byte) || b".~+/=|".contains(&byte));
    let range = start..text.run_start(end, |byte| byte == b'.');
    let token = &text.bytes[range.clone()];
    let is_word = token.len() < 2 * MIN_TOKEN_BYTES && token.iter().all(u8::is_ascii_lowercase);
    (range, token.len() >= MIN_BEARER_BYTES && !is_word)
}

/// The text between `-----BEGIN RSA PRIVATE KEY-----` and the next row of dashes, or the end of its string.
fn private_key(text: &Unescaped<'_>, title: usize) -> Candidate {
    let rest = &text.bytes[title..];
    let Some(length) = rest.iter().take(MAX_PEM_TITLE_BYTES).position(|byte| b"-\"".contains(byte)) else {
        return NO_CANDIDATE;
    };
    if memmem::find(&rest[..length], b"PRIVATE KEY").is_none() {
        return NO_CANDIDATE;
    }
    let start = text.run_end(title + length, |byte| byte == b'-');
    let ends = |at: &usize| text.bytes[*at] == b'"' || text.bytes[*at..].starts_with(b"-----");
    (start..(start..text.bytes.len()).find(ends).unwrap_or(text.bytes.len()), true)
}

/// The password of `://ann:password@host/`. It may have a slash, unless what comes before that could be a port.
fn url_password(text: &Unescaped<'_>, start: usize) -> Candidate {
    let depth = text.depth(start - 1);
    let (mut colon, mut at_sign, mut may_be_port) = (None, None, true);
    for (at, byte) in text.bytes.iter().enumerate().skip(start) {
        match byte {
            // Another URL starts, whose search goes on from here.
            b':' if text.bytes[at..].starts_with(b"://") => break,
            b':' => colon = colon.or(Some(at)),
            b'@' if text.depth(at) <= depth => at_sign = Some(at),
            b'/' | b'?' if !may_be_port && at_sign.is_none() => {}
            b'/' | b'?' | b' ' | b'\n' | b'"' if text.depth(at) <= depth => break,
            _ => may_be_port &= colon.is_none() || byte.is_ascii_digit() || text.byte(start) == b'[',
        }
    }
    match (colon, at_sign) {
        (Some(colon), Some(at_sign)) if colon < at_sign => (colon + 1..at_sign, true),
        _ => NO_CANDIDATE,
    }
}

/// The rest of `'it''s'`. One that was cut ends with the string around it.
fn sql_string(text: &Unescaped<'_>, start: usize) -> Candidate {
    let mut end = start;
    loop {
        match (text.bytes.get(end), text.byte(end + 1)) {
            (Some(b'\''), b'\'') => end += 2,
            (Some(b'"'), next) if !(next.is_ascii_whitespace() || b"\0,:]}".contains(&next)) => end += 1,
            (Some(b'\'' | b'"'), _) if text.depth(end) == 0 => return (start..end, true),
            (Some(_), _) => end += 1,
            (None, _) => return (start..end, true),
        }
    }
}

/// Six to eight digits after the word: `code 123456`, `OTP is 123456`, `"code":"123456"`.
fn one_time_code(text: &Unescaped<'_>, word: Range<usize>) -> Candidate {
    let follows = |other: &&[u8]| {
        text.bytes[word.start.saturating_sub(other.len())..word.start].eq_ignore_ascii_case(other)
    };
    if b"_.-".contains(&text.before(word.start)) || HARMLESS_CODES.iter().any(follows) {
        return NO_CANDIDATE;
    }
    let from = word.end + if text.bytes[word.end..].starts_with(b" is") { " is".len() } else { 0 };
    let start = text.run_end(from, |byte| b" :=\"'".contains(&byte));
    let end = text.run_end(start, |byte| byte.is_ascii_digit());
    (
        start..end,
        start > word.end && (6..=8).contains(&(end - start)) && !text.byte(end).is_ascii_alphabetic(),
    )
}
