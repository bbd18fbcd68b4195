//! Reads the secrets of URLs and connection strings. Each function starts at a marker.

use std::ops::Range;

use memchr::{memchr, memrchr};

use super::found::{Candidate, MIN_SECRET_BYTES};
use super::tokens::{has_long_word, is_base64url};
use super::values::{is_name_byte, is_quote};
use crate::mask::is_mask;
use crate::unescape::Unescaped;

/// A shorter user of a URL is more likely a name.
const MIN_USER_TOKEN_BYTES: usize = 12;
/// The length of a pseudonym.
const MAX_MASK_BYTES: usize = 23;
/// Limits the search backwards from `@tcp(`, so that it takes linear time.
const MAX_CREDENTIALS_BYTES: usize = 256;

/// In these URLs of Azure, the user is the name of a container.
const CONTAINER_SCHEMES: [&[u8]; 4] = [b"abfs://", b"abfss://", b"wasb://", b"wasbs://"];
/// These signatures are a part of source code.
const CODE_SIGNATURES: [&[u8]; 3] = [b"method_", b"function_", b"type_"];

/// The parts of `://ann:password@host/`. Both are empty if they are missing.
#[derive(Default)]
pub(super) struct UserInfo {
    pub(super) user: Range<usize>,
    pub(super) password: Range<usize>,
}

impl UserInfo {
    /// The password may have a slash, unless the text before that could be a port.
    pub(super) fn read(text: &Unescaped<'_>, start: usize) -> Self {
        let depth = text.depth(start - 1);
        let mut colon = None;
        let mut at_sign = None;
        let mut may_be_port = true;
        // The colon of a mask starts no password.
        let closer = text.bytes[start..].iter().take(MAX_MASK_BYTES).position(|byte| *byte == b']');
        let mask = closer.filter(|closer| is_mask(&text.bytes[start..=start + closer]));
        for (at, byte) in text.bytes.iter().enumerate().skip(start + mask.unwrap_or(0)) {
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
            (Some(colon), Some(end)) if colon < end => Self { user: start..colon, password: colon + 1..end },
            (_, Some(end)) => Self { user: start..end, password: end..end },
            (_, None) => Self::default(),
        }
    }

    /// `https://TOKEN@host`, also with a placeholder for the password: `https://TOKEN:X@host`.
    pub(super) fn is_user_a_token(&self, text: &Unescaped<'_>) -> bool {
        let user = &text.bytes[self.user.clone()];
        let password = &text.bytes[self.password.clone()];
        let is_mixed = user.iter().any(|byte| byte.is_ascii_digit() || byte.is_ascii_uppercase());
        let is_name = user.len() < MIN_SECRET_BYTES && user.iter().skip(1).all(u8::is_ascii_lowercase);
        let before = &text.bytes[..self.user.start];
        (password.len() <= 1 || password == b"x-oauth-basic" || password == b"api_token")
            && !is_name
            && !CONTAINER_SCHEMES.iter().any(|scheme| before.ends_with(scheme))
            && user.iter().all(|byte| is_base64(*byte))
            && (has_long_word(user) || (user.len() >= MIN_USER_TOKEN_BYTES && is_mixed))
    }
}

/// The path of a webhook is its credential.
pub(super) fn webhook_path(text: &Unescaped<'_>, start: usize) -> Candidate {
    Candidate::long(start..text.run_end(start, |byte| is_base64url(byte) || b"/@".contains(&byte)))
}

/// `123456:secret` in the path of a call to Telegram.
pub(super) fn bot_token(text: &Unescaped<'_>, start: usize) -> Candidate {
    Candidate::long(start..text.run_end(start, |byte| is_base64url(byte) || byte == b':'))
}

/// The signature of a signed URL. `sig=15` is a signal.
pub(super) fn signature(text: &Unescaped<'_>, name: Range<usize>) -> Candidate {
    if CODE_SIGNATURES.iter().any(|word| text.bytes[..name.start].ends_with(word)) {
        return Candidate::NONE;
    }
    let range = name.end..text.run_end(name.end, is_base64);
    let is_words = text.bytes[range.clone()].iter().all(|byte| byte.is_ascii_lowercase() || *byte == b'_');
    Candidate { is_secret: range.len() >= MIN_SECRET_BYTES && !is_words, range }
}

/// The password of `ann:password@tcp(db)/shop`, as Go's driver for MySQL takes it. `@(db)/shop` and `@/shop` are short forms.
pub(super) fn password_before(text: &Unescaped<'_>, at_sign: usize) -> Candidate {
    if !is_go_address(text, at_sign + 1) {
        return Candidate::NONE;
    }
    let near = &text.bytes[at_sign.saturating_sub(MAX_CREDENTIALS_BYTES)..at_sign];
    let word = near.rsplit(u8::is_ascii_whitespace).next().unwrap_or_default();
    // The password may have quotes and colons. The user has neither.
    let Some(last_colon) = memrchr(b':', word) else { return Candidate::NONE };
    let start = word[..last_colon].iter().rposition(|byte| is_quote(*byte)).map_or(0, |quote| quote + 1);
    let user = word[start..].windows(3).position(|part| part == b"://").map_or(start, |at| start + at + 3);
    let Some(user_bytes) = memchr(b':', &word[user..]) else { return Candidate::NONE };
    let range = at_sign - word.len() + user + user_bytes + 1..at_sign;
    // In `"dsn":"ann@tcp(db)"`, the colon belongs to the JSON.
    Candidate { is_secret: user_bytes > 0, range }
}

fn is_go_address(text: &Unescaped<'_>, start: usize) -> bool {
    let rest = &text.bytes[start..];
    // PowerShell writes lists as `@(a)`.
    if rest.starts_with(b"(") {
        let end = text.run_end(start + 1, |byte| is_name_byte(byte) || b":[]".contains(&byte));
        return text.bytes[end..].starts_with(b")/");
    }
    ["tcp(", "unix(", "cloudsql(", "/"].iter().any(|network| rest.starts_with(network.as_bytes()))
}

/// The password of `jdbc:oracle:thin:ann/password@db`.
pub(super) fn oracle_password(text: &Unescaped<'_>, user: usize) -> Candidate {
    let slash = text.run_end(user, is_base64url);
    if text.byte(slash) != b'/' {
        return Candidate::NONE;
    }
    let end = text.run_end(slash, |byte| !byte.is_ascii_whitespace() && !b"@\"".contains(&byte));
    Candidate { range: slash + 1..end, is_secret: text.byte(end) == b'@' }
}

/// Any variant of it, also that of CloudFront.
pub(super) fn is_base64(byte: u8) -> bool {
    is_base64url(byte) || b"+/=~".contains(&byte)
}
