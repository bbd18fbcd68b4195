//! The format of keys, and the record that describes one.
//!
//! ```text
//! larch_3f9c0a5d71e24b68_<64 hexadecimal digits>
//!       id               256 random bits
//! ```
//!
//! A record has only the SHA-256 of the key. Unlike a password, a key is too long to be guessed from a fast hash.

use std::fmt;
use std::str::FromStr;
use std::sync::Arc;

use larch_runtime::Random;
use larch_types::{ByteSize, InvalidTimestamp, Timestamp};
use serde::{Deserialize, Serialize};
use subtle::ConstantTimeEq;

use crate::grant::{Grant, GrantText, Holder, InvalidGrants, compile_grants};

pub(crate) const KEY_PREFIX: &str = "larch_";

/// Names appear in every record of the audit log.
const MAX_NAME_BYTES: usize = 200;

/// Id of a key or of a login: 16 hexadecimal digits. It is no secret.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct CredentialId(pub(crate) u64);

/// A key as the access file and the store describe it.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct KeyRecord {
    pub(crate) id: String,
    pub(crate) name: String,
    pub(crate) sha256: String,
    pub(crate) grants: Vec<GrantText>,
    /// RFC 3339.
    pub(crate) expires: Option<String>,
    pub(crate) daily_scanned_bytes: Option<ByteSize>,
    pub(crate) creator: Option<String>,
    pub(crate) created: Option<String>,
}

/// A validated record.
#[derive(Debug)]
pub(crate) struct KnownKey {
    pub(crate) id: CredentialId,
    pub(crate) grants: Arc<[Grant]>,
    pub(crate) expires: Option<Timestamp>,
    pub(crate) record: KeyRecord,
}

/// It does not quote the text, which may be a whole key.
#[derive(Debug, thiserror::Error)]
#[error("an id has 16 hexadecimal digits: it is the part of a key between the underscores")]
pub struct InvalidCredentialId;

/// The reason why the record of a key is refused.
#[derive(Debug, thiserror::Error)]
pub enum InvalidKeyRecord {
    #[error(transparent)]
    Id(#[from] InvalidCredentialId),
    #[error("sha256 must have 64 hexadecimal digits in lower case")]
    Hash,
    #[error("a name has at most {MAX_NAME_BYTES} bytes, and no control characters")]
    Name,
    #[error("daily_scanned_bytes must not be 0; leave it out for no limit")]
    ZeroBudget,
    #[error("expires: {0}")]
    Expiry(InvalidTimestamp),
    #[error(transparent)]
    Grants(#[from] InvalidGrants),
}

impl CredentialId {
    pub(crate) fn new(random: &Random) -> Self {
        Self(random.next_u64())
    }

    /// The id in a key. `None` if the text is no key.
    pub(crate) fn of_key(key: &str) -> Option<Self> {
        let (id, secret) = key.strip_prefix(KEY_PREFIX)?.split_once('_')?;
        id.parse().ok().filter(|_| is_hex(secret, 64))
    }
}

impl FromStr for CredentialId {
    type Err = InvalidCredentialId;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let number = u64::from_str_radix(text, 16).ok().filter(|_| is_hex(text, 16));
        number.map(Self).ok_or(InvalidCredentialId)
    }
}

impl fmt::Display for CredentialId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

impl KeyRecord {
    /// Draws a key, and returns it with a record that has its id and hash.
    pub(crate) fn draw(random: &Random) -> (String, Self) {
        let id = CredentialId::new(random);
        let key = format!("{KEY_PREFIX}{id}_{}", random_hex(random));
        let record = Self { id: id.to_string(), sha256: sha256_hex(&key), ..Self::default() };
        (key, record)
    }

    pub(crate) fn compile(self) -> Result<KnownKey, InvalidKeyRecord> {
        let id = self.id.parse()?;
        if !is_hex(&self.sha256, 64) {
            return Err(InvalidKeyRecord::Hash);
        }
        if self.name.len() > MAX_NAME_BYTES || self.name.contains(char::is_control) {
            return Err(InvalidKeyRecord::Name);
        }
        if self.daily_scanned_bytes.is_some_and(|bytes| bytes.as_u64() == 0) {
            return Err(InvalidKeyRecord::ZeroBudget);
        }
        let expires = self.expires.as_deref().map(Timestamp::from_str).transpose();
        let expires = expires.map_err(InvalidKeyRecord::Expiry)?;
        let grants = compile_grants(&self.grants, Holder::Other)?.into();
        Ok(KnownKey { id, grants, expires, record: self })
    }
}

impl KnownKey {
    pub(crate) fn matches(&self, key: &str) -> bool {
        sha256_hex(key).as_bytes().ct_eq(self.record.sha256.as_bytes()).into()
    }
}

/// 256 random bits.
pub(crate) fn random_hex(random: &Random) -> String {
    format!("{:032x}{:032x}", random.next_u128(), random.next_u128())
}

pub(crate) fn hex(bytes: &[u8]) -> String {
    let digit = |nibble: u8| char::from(b"0123456789abcdef"[usize::from(nibble)]);
    bytes.iter().flat_map(|byte| [digit(byte >> 4), digit(byte & 0xf)]).collect()
}

pub(crate) fn sha256_hex(text: &str) -> String {
    hex(ring::digest::digest(&ring::digest::SHA256, text.as_bytes()).as_ref())
}

fn is_hex(text: &str, digits: usize) -> bool {
    text.len() == digits && text.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'))
}
