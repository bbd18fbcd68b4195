//! The content of a record.

use std::collections::BTreeMap;
use std::net::IpAddr;

use http::Method;
use http::request::Parts;
use larch_api::{Denial, ORG_ID};
use larch_routes::Effect;
use larch_types::{ErrorKind, RequestId, TenantId, Timestamp};
use serde::Serialize;

use crate::key::KEY_PREFIX;
use crate::principal::{CallerIdentity, Principal};

/// Bounds texts that callers choose: paths, names and tenant headers.
const MAX_TEXT_BYTES: usize = 256;
/// For a query that does not run, or that another record has whole.
pub(super) const MAX_EXCERPT_BYTES: usize = 1 << 10;
/// A control character becomes `\u0001`.
const MAX_ESCAPE_BYTES: usize = 6;
/// Tenants that a record names. A key for all tenants can query any number at once.
const MAX_TENANTS: usize = 100;

/// A request, as far as the guard has understood it.
pub(crate) struct Call<'a> {
    pub(crate) route: &'a str,
    pub(crate) effect: Effect,
    pub(crate) principal: Option<&'a Principal>,
    pub(crate) tenants: &'a [TenantId],
}

/// Extension of a response: a remark for its record, such as the id of a new key.
#[derive(Debug, Clone)]
pub(crate) struct Note(pub(crate) String);

/// The fields that calls must share to be counted in one summary.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub(super) struct Caller {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) principal: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    credential: Option<&'static str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) credential_id: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) address: Option<IpAddr>,
    #[serde(skip_serializing_if = "String::is_empty")]
    method: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub(super) route: String,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) tenants: Vec<String>,
    /// `allowed`, `denied`, or `refused` if the call could not be checked or not be recorded.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) decision: Option<&'static str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) status: Option<u16>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) reason: Option<String>,
}

/// A line of the audit log, without the fields of its chain.
#[derive(Debug, Clone, Default, Serialize)]
pub(super) struct Record {
    /// The arrival of the request, or the beginning of the summary.
    pub(super) time: String,
    pub(super) event: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) request_id: Option<String>,
    #[serde(flatten)]
    pub(super) caller: Caller,
    /// Only if it differs from the route.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) path: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) query: Option<String>,
    /// Only for a long query. It leads from a shortened repetition to the record with the whole text.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) query_sha256: Option<String>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(super) parameters: BTreeMap<String, Vec<String>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) body: Option<String>,
    /// Whether the record lacks a part of the tenants, the query, the parameters or the body.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(super) truncated: bool,
    /// The calls of a summary, or the records that were dropped.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) count: Option<u64>,
    /// The size of the response, or of the bodies of pushes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) bytes: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) note: Option<String>,
    /// The first day that retention keeps.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) keeps_from: Option<String>,
}

impl Caller {
    pub(super) fn new(call: &Call<'_>, head: &Parts, address: Option<IpAddr>) -> Self {
        const KNOWN: [Method; 5] = [Method::GET, Method::POST, Method::PUT, Method::PATCH, Method::DELETE];
        let identity = call.principal.map(|principal| &principal.identity);
        let tenants = call.tenants.iter().take(MAX_TENANTS);
        Self {
            principal: call.principal.map(|principal| shortened(&principal.name)),
            credential: identity.map(CallerIdentity::kind),
            credential_id: identity.map(|identity| shortened(&identity.id())),
            address,
            method: if KNOWN.contains(&head.method) { head.method.as_str() } else { "other" }.to_owned(),
            route: call.route.to_owned(),
            tenants: tenants.map(|tenant| tenant.as_str().to_owned()).collect(),
            decision: Some("allowed"),
            ..Self::default()
        }
    }

    /// The tenants of a denial are what the header claims.
    pub(super) fn deny(&mut self, head: &Parts, denial: &Denial) {
        if let Some(header) = head.headers.get(ORG_ID) {
            let header = shortened(&String::from_utf8_lossy(header.as_bytes()));
            self.tenants = header.splitn(MAX_TENANTS, '|').map(str::to_owned).collect();
        }
        self.decision = Some(if denial.kind == ErrorKind::Unavailable { "refused" } else { "denied" });
        self.status = Some(denial.kind.http());
        self.reason = Some(shortened(&denial.text));
    }

    pub(super) fn refuse(&mut self, reason: String) {
        self.decision = Some("refused");
        self.status = Some(ErrorKind::Unavailable.http());
        self.reason = Some(reason);
    }
}

impl Record {
    pub(super) fn of_event(event: &'static str, time: Timestamp) -> Self {
        Self { time: time.to_string(), event, ..Self::default() }
    }

    pub(super) fn of_request(caller: &Caller, head: &Parts, time: Timestamp) -> Self {
        let path = head.uri.path();
        Self {
            request_id: head.extensions.get::<RequestId>().map(|id| id.as_str().to_owned()),
            caller: caller.clone(),
            path: (path != caller.route).then(|| shortened(&decode(path.as_bytes(), b'+'))),
            truncated: caller.tenants.len() == MAX_TENANTS,
            ..Self::of_event("request", time)
        }
    }

    /// A JSON object on one line. People paste credentials anywhere, so all of its text is searched for them.
    pub(super) fn to_json(&self) -> String {
        // Strings, numbers and maps with string keys always serialize.
        let text = serde_json::to_string(self).unwrap_or_default();
        mask(&mask(&text, KEY_PREFIX, secret_of_key), "eyJ", secret_of_token)
    }
}

/// Decodes `%xx`, and keeps invalid escapes. `+` becomes the byte `plus`, which is a space in forms.
pub(super) fn decode(mut encoded: &[u8], plus: u8) -> String {
    let mut bytes = Vec::with_capacity(encoded.len());
    while let Some((&byte, rest)) = encoded.split_first() {
        let digit = |index: usize| rest.get(index).and_then(|digit| char::from(*digit).to_digit(16));
        encoded = rest;
        bytes.push(match (byte, digit(0), digit(1)) {
            (b'%', Some(high), Some(low)) => {
                encoded = &rest[2..];
                (high * 16 + low) as u8
            }
            (b'+', ..) => plus,
            _ => byte,
        });
    }
    String::from_utf8_lossy(&bytes).into_owned()
}

/// At most `max` bytes of the text.
pub(super) fn prefix(text: &str, max: usize) -> &str {
    let end = (0..=max.min(text.len())).rev().find(|end| text.is_char_boundary(*end));
    &text[..end.unwrap_or(0)]
}

/// The size of a text in JSON, at most.
pub(super) fn json_bytes(text: &str) -> usize {
    text.chars().map(json_bytes_of).sum()
}

/// The start of the text that takes at most `max` bytes in JSON.
pub(super) fn json_prefix(text: &str, max: usize) -> &str {
    let mut bytes = 0;
    for (index, character) in text.char_indices() {
        bytes += json_bytes_of(character);
        if bytes > max {
            return &text[..index];
        }
    }
    text
}

fn json_bytes_of(character: char) -> usize {
    match character {
        '"' | '\\' | '\n' | '\r' | '\t' => 2,
        '\0'..' ' => MAX_ESCAPE_BYTES,
        _ => character.len_utf8(),
    }
}

fn shortened(text: &str) -> String {
    let kept = json_prefix(text, MAX_TEXT_BYTES);
    if kept.len() < text.len() { format!("{kept}…") } else { kept.to_owned() }
}

/// The start and the end of a secret, in the text after its marker. Without a secret, both are the length of the text
/// that has been examined.
type FindSecret = fn(&str) -> (usize, usize);

fn mask(mut text: &str, marker: &str, find: FindSecret) -> String {
    let mut masked = String::with_capacity(text.len());
    while let Some((before, after)) = text.split_once(marker) {
        let (start, end) = find(after);
        masked.extend([before, marker, &after[..start], if start < end { "***" } else { "" }]);
        text = &after[end..];
    }
    masked + text
}

/// The id of a key is no secret. A key that is cut short is masked too.
fn secret_of_key(text: &str) -> (usize, usize) {
    let digits = |text: &str| text.bytes().take_while(u8::is_ascii_hexdigit).count();
    match text.get(16..).and_then(|rest| rest.strip_prefix('_')) {
        Some(secret) if digits(text) == 16 => (17, 17 + digits(secret)),
        _ => (0, 0),
    }
}

/// A JSON web token is worthless without its third part, the signature.
fn secret_of_token(text: &str) -> (usize, usize) {
    let length =
        text.bytes().take_while(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(byte)).count();
    let signature = text[..length].match_indices('.').nth(1);
    (signature.map_or(length, |(dot, _)| dot + 1), length)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn credentials_are_masked_in_any_field() {
        let secret = "ab".repeat(32);
        for (text, recorded) in [
            (format!("/keys/larch_0123456789abcdef_{secret}?a"), "/keys/larch_0123456789abcdef_***?a"),
            (format!("larch_larch_0123456789abcdef_{}", &secret[..40]), "larch_larch_0123456789abcdef_***"),
            ("Bearer eyJhbGc.eyJzdWI.c2ln-_ or eyJub3Q".to_owned(), "Bearer eyJhbGc.eyJzdWI.*** or eyJub3Q"),
            ("larch_requests_total larch_äääääääää".to_owned(), "larch_requests_total larch_äääääääää"),
        ] {
            let record = Record { note: Some(text), ..Record::of_event("request", Timestamp::EPOCH) };
            let line: serde_json::Value = serde_json::from_str(&record.to_json()).unwrap();
            assert_eq!(line["note"], recorded);
        }
    }

    #[test]
    fn decoding_accepts_anything() {
        assert_eq!(decode(b"%7Ba%3d+%zz%ff%4", b' '), "{a= %zz\u{fffd}%4");
        assert_eq!(prefix("aä", 2), "a");
        assert_eq!(json_prefix("a\"\u{1}\u{1}", 14), "a\"\u{1}");
    }
}
