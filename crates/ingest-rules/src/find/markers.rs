//! Finds secrets without a name, by the text in front of them: `Bearer …`, `postgres://ann:…@`, `IDENTIFIED BY '…'`.

use std::ops::Range;

use aho_corasick::{AhoCorasick, Input, MatchKind};
use memchr::{memchr_iter, memmem};

use super::found::{Candidate, Findings, MIN_SECRET_BYTES, Shape};
use super::statements::{self, Statements};
use super::tokens::is_base64url;
use super::urls::{self, UserInfo, is_base64};
use crate::unescape::Unescaped;

#[derive(Debug, Clone, Copy)]
enum Marker {
    Url,
    Token(TokenMarker),
    Password(PasswordMarker),
}

#[derive(Debug, Clone, Copy)]
enum TokenMarker {
    Slack,
    /// `{"` in base64, with which a JSON Web Token starts.
    Jwt,
    Bearer,
    Pem,
    Webhook,
    Bot,
    Signature,
}

#[derive(Debug, Clone, Copy)]
enum PasswordMarker {
    Sql,
    Identified,
    Mysql,
    Login,
    Redis,
    Oracle,
    Code,
}

/// With three bytes or more in each, the searcher rarely stops in vain. With more than 64 texts, it is much slower.
const MARKERS: [(Marker, &[&str]); 15] = [
    (Marker::Url, &["://"]),
    (Marker::Token(TokenMarker::Slack), &["xox"]),
    (Marker::Token(TokenMarker::Jwt), &["eyJ"]),
    (Marker::Token(TokenMarker::Bearer), &["Bearer ", "bearer "]),
    (Marker::Token(TokenMarker::Pem), &["BEGIN "]),
    (
        Marker::Token(TokenMarker::Webhook),
        &[
            "hooks.slack.com/",
            "hooks.zapier.com/",
            "discord.com/api/webhooks/",
            "discordapp.com/api/webhooks/",
            "webhook.office.com/",
            "outlook.office.com/webhook/",
        ],
    ),
    (Marker::Token(TokenMarker::Bot), &["telegram.org/bot"]),
    (Marker::Token(TokenMarker::Signature), &["sig=", "signature=", "Signature="]),
    (
        Marker::Password(PasswordMarker::Sql),
        &["PASSWORD ", "PASSWORD(", "Password ", "password ", "password("],
    ),
    (Marker::Password(PasswordMarker::Identified), &["IDENTIFIED ", "Identified ", "identified "]),
    (
        Marker::Password(PasswordMarker::Mysql),
        &["mysql ", "mysqldump ", "mysqladmin ", "mariadb ", "mariadb-dump ", "mariadb-admin "],
    ),
    (Marker::Password(PasswordMarker::Login), &["sshpass ", "docker login "]),
    (Marker::Password(PasswordMarker::Redis), &["redis-cli "]),
    (Marker::Password(PasswordMarker::Oracle), &["oracle:thin:"]),
    (Marker::Password(PasswordMarker::Code), &["code", "Code", "otp", "OTP"]),
];

const MIN_BEARER_BYTES: usize = 8;
/// `ENCRYPTED PRIVATE KEY` and `PGP PRIVATE KEY BLOCK` fit.
const MAX_PEM_TITLE_BYTES: usize = 32;
/// Words before `code` that show that it is no secret.
const HARMLESS_CODES: [&[u8]; 5] = [b"error ", b"exit ", b"status ", b"postal ", b"zip "];

#[derive(Debug)]
pub(super) struct Markers {
    searcher: AhoCorasick,
    /// The kind of each of its texts.
    kinds: Vec<Marker>,
}

impl Markers {
    #[expect(clippy::expect_used, reason = "only millions of texts exceed the searcher's limits")]
    pub(super) fn new() -> Self {
        let texts = MARKERS.iter().flat_map(|(_, texts)| *texts);
        Self {
            searcher: AhoCorasick::builder()
                .match_kind(MatchKind::LeftmostFirst)
                .build(texts)
                .expect("a few texts"),
            kinds: MARKERS.iter().flat_map(|(kind, texts)| texts.iter().map(|_| *kind)).collect(),
        }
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
        let text = findings.text;
        if let Some(rule) = passwords {
            // Some of these markers have only two bytes, which would slow the searcher down.
            for at_sign in memchr_iter(b'@', &text.bytes) {
                findings.add_candidate(urls::password_before(text, at_sign), rule, Shape::Loose);
            }
        }
        let mut statements = Statements::new();
        let mut from = 0;
        while let Some(found) = self.searcher.find(Input::new(&*text.bytes).range(from..)) {
            let marker = found.range();
            let is_within_word = text.bytes[marker.start].is_ascii_alphabetic()
                && text.before(marker.start).is_ascii_alphanumeric();
            let read = match (self.kinds[found.pattern().as_usize()], tokens, passwords) {
                _ if is_within_word => 0,
                (Marker::Url, ..) => read_url(findings, marker.end, tokens, passwords),
                (Marker::Token(kind), Some(rule), _) => {
                    findings.add_candidate(token(text, kind, marker), rule, Shape::Text)
                }
                (Marker::Password(kind), _, Some(rule)) => {
                    read_password(findings, &mut statements, kind, marker, rule)
                }
                _ => 0,
            };
            // Reading a candidate again for each marker in it would take quadratic time.
            from = found.end().max(read);
        }
    }
}

/// Returns how far it has read.
fn read_url(
    findings: &mut Findings<'_, '_>,
    start: usize,
    tokens: Option<usize>,
    passwords: Option<usize>,
) -> usize {
    let info = UserInfo::read(findings.text, start);
    if let Some(rule) = tokens.or(passwords).filter(|_| info.is_user_a_token(findings.text)) {
        findings.add(info.user, rule, Shape::Text);
    }
    match passwords {
        Some(rule) if !info.password.is_empty() => {
            findings.add_candidate(Candidate { range: info.password, is_secret: true }, rule, Shape::Text)
        }
        _ => start,
    }
}

fn token(text: &Unescaped<'_>, kind: TokenMarker, marker: Range<usize>) -> Candidate {
    match kind {
        TokenMarker::Slack => slack_token(text, marker),
        TokenMarker::Jwt => jwt(text, marker.start),
        TokenMarker::Bearer => bearer_token(text, marker.end),
        TokenMarker::Pem => private_key(text, marker.end),
        TokenMarker::Webhook => urls::webhook_path(text, marker.end),
        TokenMarker::Bot => urls::bot_token(text, marker.end),
        TokenMarker::Signature => urls::signature(text, marker),
    }
}

/// Returns how far it has read.
fn read_password(
    findings: &mut Findings<'_, '_>,
    statements: &mut Statements,
    kind: PasswordMarker,
    marker: Range<usize>,
    rule: usize,
) -> usize {
    let text = findings.text;
    match kind {
        PasswordMarker::Sql => statements::read_password(findings, marker, rule),
        PasswordMarker::Identified => statements.read_identified(findings, marker, rule),
        PasswordMarker::Mysql => statements.mysql.read(findings, marker, rule),
        PasswordMarker::Login => statements.login.read(findings, marker, rule),
        PasswordMarker::Redis => statements.redis.read(findings, marker, rule),
        PasswordMarker::Oracle => {
            findings.add_candidate(urls::oracle_password(text, marker.end), rule, Shape::Text)
        }
        PasswordMarker::Code => findings.add_candidate(one_time_code(text, marker), rule, Shape::Loose),
    }
}

/// `xoxb-…`, `xoxd-…` with any base64, and `xoxe.xoxp-…`.
fn slack_token(text: &Unescaped<'_>, marker: Range<usize>) -> Candidate {
    let kind = text.byte(marker.end);
    let dash = marker.end + if text.bytes[marker.end..].starts_with(b"e.xox") { "e.xoxp".len() } else { 1 };
    if !b"abcdeprs".contains(&kind) || text.byte(dash) != b'-' {
        return Candidate::NONE;
    }
    Candidate::long(marker.start..text.run_end(dash, if kind == b'd' { is_base64 } else { is_base64url }))
}

/// One that was cut after its header reveals nothing.
fn jwt(text: &Unescaped<'_>, start: usize) -> Candidate {
    let end = text.run_end(start, |byte| is_base64url(byte) || byte == b'.');
    let range = start..text.run_start(end, |byte| byte == b'.');
    let is_secret = range.len() >= MIN_SECRET_BYTES && text.bytes[range.clone()].contains(&b'.');
    Candidate { range, is_secret }
}

/// `Bearer authentication failed` has none.
fn bearer_token(text: &Unescaped<'_>, start: usize) -> Candidate {
    let end = text.run_end(start, |byte| is_base64url(byte) || b".~+/=|".contains(&byte));
    let range = start..text.run_start(end, |byte| byte == b'.');
    let token = &text.bytes[range.clone()];
    let is_word = token.len() < 2 * MIN_SECRET_BYTES && token.iter().all(u8::is_ascii_lowercase);
    Candidate { range, is_secret: token.len() >= MIN_BEARER_BYTES && !is_word }
}

/// The text between `-----BEGIN RSA PRIVATE KEY-----` and the next row of dashes, or the end of its string.
fn private_key(text: &Unescaped<'_>, title: usize) -> Candidate {
    let rest = &text.bytes[title..];
    let Some(length) = rest.iter().take(MAX_PEM_TITLE_BYTES).position(|byte| b"-\"".contains(byte)) else {
        return Candidate::NONE;
    };
    if memmem::find(&rest[..length], b"PRIVATE KEY").is_none() {
        return Candidate::NONE;
    }
    let start = text.run_end(title + length, |byte| byte == b'-');
    let ends = |at: &usize| text.bytes[*at] == b'"' || text.bytes[*at..].starts_with(b"-----");
    let end = (start..text.bytes.len()).find(ends).unwrap_or(text.bytes.len());
    Candidate { range: start..end, is_secret: true }
}

/// Six to eight digits after the word: `code 123456`, `OTP is 123456`, `"code":"123456"`.
fn one_time_code(text: &Unescaped<'_>, word: Range<usize>) -> Candidate {
    let follows = |other: &&[u8]| {
        text.bytes[word.start.saturating_sub(other.len())..word.start].eq_ignore_ascii_case(other)
    };
    if b"_.-".contains(&text.before(word.start)) || HARMLESS_CODES.iter().any(follows) {
        return Candidate::NONE;
    }
    let from = word.end + if text.bytes[word.end..].starts_with(b" is") { " is".len() } else { 0 };
    let start = text.run_end(from, |byte| b" :=\"'".contains(&byte));
    let end = text.run_end(start, |byte| byte.is_ascii_digit());
    let is_secret =
        start > word.end && (6..=8).contains(&(end - start)) && !text.byte(end).is_ascii_alphabetic();
    Candidate { range: start..end, is_secret }
}
