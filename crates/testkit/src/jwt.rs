//! Signs tokens like an OpenID Connect provider.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64;
use ring::signature::{Ed25519KeyPair, KeyPair};
use serde_json::{Value, json};

/// An Ed25519 key. Equal numbers give equal keys.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SigningKey(pub u8);

impl SigningKey {
    pub fn id(self) -> String {
        format!("key-{}", self.0)
    }

    /// The public key, as providers publish it.
    pub fn jwk(self) -> Value {
        json!({"kty": "OKP", "crv": "Ed25519", "kid": self.id(), "x": BASE64.encode(self.pair().public_key())})
    }

    pub fn sign(self, claims: &Value) -> String {
        self.sign_with_header(&json!({"alg": "EdDSA", "kid": self.id()}), claims)
    }

    pub fn sign_with_header(self, header: &Value, claims: &Value) -> String {
        encode(header, claims, |message| self.pair().sign(message).as_ref().to_vec())
    }

    fn pair(self) -> Ed25519KeyPair {
        Ed25519KeyPair::from_seed_unchecked(&[self.0; 32]).expect("a seed of 32 bytes")
    }
}

/// A token with any signature.
pub fn encode(header: &Value, claims: &Value, sign: impl Fn(&[u8]) -> Vec<u8>) -> String {
    let message = format!("{}.{}", BASE64.encode(header.to_string()), BASE64.encode(claims.to_string()));
    format!("{message}.{}", BASE64.encode(sign(message.as_bytes())))
}

/// Sets fields of an object, and removes those that are null in `changes`.
pub fn changed(mut object: Value, changes: &Value) -> Value {
    let fields = object.as_object_mut().expect("an object");
    fields.extend(changes.as_object().expect("an object").clone());
    fields.retain(|_, value| !value.is_null());
    object
}
