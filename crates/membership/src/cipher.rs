//! Encryption of gossip with the secret of the cluster.
//!
//! ```text
//! "LS1" | random salt, 32 bytes | message, encrypted with AES-256-GCM | tag, 16 bytes
//! ```
//!
//! Each datagram has its own key, derived from the secret and the salt by HKDF. So no nonce can repeat, and processes
//! need not agree on anything but the secret.

use larch_runtime::Keyring;
use larch_types::Secret;
use ring::aead::{AES_256_GCM, Aad, LessSafeKey, Nonce, UnboundKey};
use ring::hkdf::{HKDF_SHA256, Salt};

/// Messages without encryption begin with other bytes.
const MAGIC: &[u8; 3] = b"LS1";
const SALT_BYTES: usize = 32;
const PURPOSE: &[&[u8]] = &[b"larch gossip"];

/// Encrypts and checks datagrams with one secret.
#[derive(Debug, Clone)]
pub(crate) struct Cipher {
    secret: Secret,
}

/// Why a datagram was refused.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Refusal {
    #[error("it is not encrypted: its sender is no member")]
    Plain,
    #[error(
        "it has another secret: give all processes the same memberlist.cluster_secret, or else the same bucket"
    )]
    OtherSecret,
}

/// The ciphers that a process uses and accepts, the preferred one first.
pub(crate) fn ciphers(keyring: &Keyring) -> Vec<Cipher> {
    keyring.keys().iter().map(|key| Cipher { secret: key.secret().clone() }).collect()
}

/// Returns the message in a datagram, and the cipher that it had.
pub(crate) fn decrypt(ciphers: Vec<Cipher>, datagram: &[u8]) -> Result<(Vec<u8>, Cipher), Refusal> {
    let decrypted = ciphers.into_iter().find_map(|cipher| Some((cipher.decrypt(datagram)?, cipher)));
    decrypted.ok_or(if datagram.starts_with(MAGIC) { Refusal::OtherSecret } else { Refusal::Plain })
}

impl Cipher {
    /// `random` must not repeat.
    pub(crate) fn encrypt(&self, mut message: Vec<u8>, random: [u8; SALT_BYTES]) -> Vec<u8> {
        let mut datagram = Vec::with_capacity(MAGIC.len() + SALT_BYTES + message.len() + 16);
        datagram.extend(MAGIC);
        datagram.extend(random);
        let Some(key) = self.key(&random) else { return Vec::new() };
        // Encryption fails only for messages of many gigabytes.
        if key.seal_in_place_append_tag(nonce(), Aad::empty(), &mut message).is_err() {
            return Vec::new();
        }
        datagram.extend(message);
        datagram
    }

    fn decrypt(&self, datagram: &[u8]) -> Option<Vec<u8>> {
        let (salt, message) = datagram.strip_prefix(MAGIC)?.split_at_checked(SALT_BYTES)?;
        let mut message = message.to_vec();
        let length = self.key(salt)?.open_in_place(nonce(), Aad::empty(), &mut message).ok()?.len();
        message.truncate(length);
        Some(message)
    }

    /// The key of one datagram.
    fn key(&self, salt: &[u8]) -> Option<LessSafeKey> {
        let secret = Salt::new(HKDF_SHA256, salt).extract(self.secret.reveal().as_bytes());
        let key = secret.expand(PURPOSE, &AES_256_GCM).ok()?;
        Some(LessSafeKey::new(UnboundKey::from(key)))
    }
}

/// Each key is used once, so the nonce can be constant.
fn nonce() -> Nonce {
    Nonce::assume_unique_for_key([0; 12])
}

#[cfg(test)]
mod tests {
    use super::*;

    const SALT: [u8; SALT_BYTES] = [7; SALT_BYTES];

    fn with(secret: &str) -> Cipher {
        Cipher { secret: Secret::new(secret) }
    }

    #[test]
    fn only_a_shared_secret_opens_a_datagram() {
        for (sender, receiver, want) in [
            ("a", &["a"][..], Ok("a")),
            ("a", &["b", "a"], Ok("a")),
            ("a", &["b"], Err(Refusal::OtherSecret)),
            ("a", &[], Err(Refusal::OtherSecret)),
        ] {
            let datagram = with(sender).encrypt(b"hello".to_vec(), SALT);
            let decrypted = decrypt(receiver.iter().copied().map(with).collect(), &datagram);
            let want = want.map(|secret| (b"hello".to_vec(), Secret::new(secret)));
            assert_eq!(
                decrypted.map(|(message, cipher)| (message, cipher.secret)),
                want,
                "{sender} {receiver:?}"
            );
        }
    }

    #[test]
    fn plain_datagrams_are_refused() {
        for ciphers in [vec![], vec![with("a")]] {
            assert_eq!(decrypt(ciphers, b"hello").unwrap_err(), Refusal::Plain);
        }
    }

    #[test]
    fn changed_datagrams_are_refused() {
        let datagram = with("a").encrypt(b"hello".to_vec(), SALT);
        for place in 0..datagram.len() {
            let mut changed = datagram.clone();
            changed[place] ^= 1;
            assert!(with("a").decrypt(&changed).is_none(), "byte {place}");
            assert!(with("a").decrypt(&datagram[..place]).is_none(), "{place} bytes");
        }
    }
}
