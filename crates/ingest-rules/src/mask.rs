//! The texts that replace hidden values: `[redacted:k3x7q2ab]` and `[anon:mfrggzdfmztwq2lk]`.
//!
//! Both contain a *tag*, a keyed hash of the value. Rows are identified by their content, so two rows that differ only in a
//! secret would otherwise become one. Without the key, a tag says nothing about its value.

use std::borrow::Cow;
use std::net::IpAddr;

use larch_types::{Secret, Timestamp};
use ring::hmac;

/// A prefix, and the number of base32 digits that follow it.
type Form = (&'static [u8], usize);

/// With 40 bits, two of a thousand otherwise equal rows merge once in two million cases.
const REDACTED: Form = (b"[redacted:", 8);
/// With 80 bits, a billion values all get different pseudonyms, except once in two million cases.
const PSEUDONYM: Form = (b"[anon:", 16);

const BASE32: &[u8; 32] = b"abcdefghijklmnopqrstuvwxyz234567";
const NANOS_PER_DAY: i64 = 86_400_000_000_000;

/// The place of a redacted value decides how long equal values have equal tags.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Place {
    /// For one nanosecond, so that readers cannot see which lines had the same value.
    Line(Timestamp),
    /// For a day. Each value of metadata is a series of a metric query, so a new tag in each row would make a series of it.
    Metadata(Timestamp),
    /// Forever, because each value of a label is a stream.
    Label,
}

/// The key of one tenant. Tenants that share `ingest_rules_key` get different tags.
pub(crate) struct MaskKey(hmac::Key);

impl MaskKey {
    pub(crate) fn new(key: &Secret, tenant: &str) -> Self {
        let shared = hmac::Key::new(hmac::HMAC_SHA256, key.reveal().as_bytes());
        Self(hmac::Key::new(hmac::HMAC_SHA256, hmac::sign(&shared, tenant.as_bytes()).as_ref()))
    }

    pub(crate) fn write_redacted(&self, out: &mut Vec<u8>, value: &[u8], place: Place) {
        let (kind, period) = match place {
            Place::Line(time) => (b'l', time.nanos()),
            Place::Metadata(time) => (b'm', time.nanos().div_euclid(NANOS_PER_DAY)),
            Place::Label => (b's', 0),
        };
        self.write(out, REDACTED, &[&[kind], &period.to_le_bytes(), value]);
    }

    /// Stored pseudonyms must stay comparable, so their hash can never change.
    pub(crate) fn write_pseudonym(&self, out: &mut Vec<u8>, value: &[u8]) {
        self.write(out, PSEUDONYM, &[b"p", &canonical(value)]);
    }

    fn write(&self, out: &mut Vec<u8>, (prefix, digits): Form, parts: &[&[u8]]) {
        let mut context = hmac::Context::with_key(&self.0);
        for part in parts {
            context.update(part);
        }
        out.extend_from_slice(prefix);
        out.extend(context.sign().as_ref()[..digits].iter().map(|byte| BASE32[usize::from(byte % 32)]));
        out.push(b']');
    }
}

/// One spelling for each email address and IP address.
fn canonical(value: &[u8]) -> Cow<'_, [u8]> {
    if value.contains(&b'@') {
        let lower = str::from_utf8(value).map(|text| text.to_lowercase().into_bytes());
        return Cow::Owned(lower.unwrap_or_else(|_| value.to_ascii_lowercase()));
    }
    let text = str::from_utf8(value).ok().filter(|text| text.contains(':'));
    match text.and_then(|text| text.parse::<IpAddr>().ok()) {
        Some(address) => Cow::Owned(address.to_canonical().to_string().into_bytes()),
        None => Cow::Borrowed(value),
    }
}

/// Whether a value is hidden already, as in a row that is copied from another Larch.
pub(crate) fn is_mask(value: &[u8]) -> bool {
    form_at(value).is_some_and(|(prefix, digits)| value.len() == prefix.len() + digits + 1)
}

/// Removes the tags from all masks: `[redacted:k3x7q2ab]` becomes `[redacted:]`. The rest does not depend on the key.
pub fn without_tags(text: &str) -> String {
    let mut plain = String::with_capacity(text.len());
    let mut copied = 0;
    for (at, _) in text.match_indices('[') {
        if let Some((prefix, digits)) = form_at(&text.as_bytes()[at..]) {
            plain.push_str(&text[copied..at + prefix.len()]);
            copied = at + prefix.len() + digits;
        }
    }
    plain + &text[copied..]
}

/// The form of the mask that a text starts with.
fn form_at(text: &[u8]) -> Option<Form> {
    [REDACTED, PSEUDONYM].into_iter().find(|(prefix, digits)| {
        let tag = text.strip_prefix(*prefix).and_then(|rest| rest.get(..=*digits)?.strip_suffix(b"]"));
        tag.is_some_and(|tag| tag.iter().all(|digit| BASE32.contains(digit)))
    })
}
