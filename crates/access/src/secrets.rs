//! Keys for cookies, forwarded requests and the audit log, derived from the secret of the access file.

use larch_types::Secret;
use ring::hmac;

/// Each use has a key of its own, so that a value made for one is worthless for another.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Purpose {
    Cookie,
    Forwarding,
    Audit,
}

/// The current secret, and earlier ones that are still accepted.
#[derive(Debug, Clone)]
pub(crate) struct Secrets {
    pub(crate) current: Secret,
    pub(crate) previous: Vec<Secret>,
}

impl Secrets {
    /// The key that signs or encrypts.
    pub(crate) fn current_key(&self, purpose: Purpose) -> [u8; 32] {
        derive(&self.current, purpose)
    }

    /// The keys that verify or decrypt, the current one first.
    pub(crate) fn accepted_keys(&self, purpose: Purpose) -> Vec<[u8; 32]> {
        [&self.current].into_iter().chain(&self.previous).map(|secret| derive(secret, purpose)).collect()
    }
}

fn derive(secret: &Secret, purpose: Purpose) -> [u8; 32] {
    let label = match purpose {
        Purpose::Cookie => "larch cookie",
        Purpose::Forwarding => "larch forwarding",
        Purpose::Audit => "larch audit",
    };
    let tag = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, secret.reveal().as_bytes()), label.as_bytes());
    let mut key = [0; 32];
    key.copy_from_slice(tag.as_ref());
    key
}
