//! Signed tokens (RFC 7515) and public keys (RFC 7517).
//!
//! ```text
//! base64({"alg":"RS256","kid":"2026-1"}).base64(claims).base64(signature of the first two parts)
//! ```
//!
//! Only asymmetric algorithms exist here, so `none` and an HMAC with the public key cannot be accepted by mistake. Keys
//! and URLs in the header (`jwk`, `jku`, `x5c`, `x5u`) are never read.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64;
use ring::signature::{
    self, RsaParameters, RsaPublicKeyComponents, UnparsedPublicKey, VerificationAlgorithm,
};
use serde::Deserialize;
use serde_json::{Map, Value};

/// Holds some hundred groups. Proxies refuse longer headers.
const MAX_TOKEN_BYTES: usize = 16 << 10;
/// Keys that are tried for one token. It limits the work for a token without a key id.
const MAX_CANDIDATES: usize = 4;
/// 2048 bits, the least that RFC 7518 allows.
const MIN_MODULUS_BYTES: usize = 256;

pub(super) static ALGORITHMS: [Algorithm; 10] = [
    Algorithm { name: "RS256", scheme: Scheme::Rsa(&signature::RSA_PKCS1_2048_8192_SHA256) },
    Algorithm { name: "RS384", scheme: Scheme::Rsa(&signature::RSA_PKCS1_2048_8192_SHA384) },
    Algorithm { name: "RS512", scheme: Scheme::Rsa(&signature::RSA_PKCS1_2048_8192_SHA512) },
    Algorithm { name: "PS256", scheme: Scheme::Rsa(&signature::RSA_PSS_2048_8192_SHA256) },
    Algorithm { name: "PS384", scheme: Scheme::Rsa(&signature::RSA_PSS_2048_8192_SHA384) },
    Algorithm { name: "PS512", scheme: Scheme::Rsa(&signature::RSA_PSS_2048_8192_SHA512) },
    Algorithm { name: "ES256", scheme: Scheme::Curve("P-256", &signature::ECDSA_P256_SHA256_FIXED) },
    Algorithm { name: "ES384", scheme: Scheme::Curve("P-384", &signature::ECDSA_P384_SHA384_FIXED) },
    Algorithm { name: "EdDSA", scheme: Scheme::Curve("Ed25519", &signature::ED25519) },
    // The newer name of EdDSA with this curve.
    Algorithm { name: "Ed25519", scheme: Scheme::Curve("Ed25519", &signature::ED25519) },
];

pub(super) struct Algorithm {
    pub(super) name: &'static str,
    scheme: Scheme,
}

enum Scheme {
    Rsa(&'static RsaParameters),
    /// With the name that keys have for the curve.
    Curve(&'static str, &'static dyn VerificationAlgorithm),
}

/// A parsed token. Its signature is not verified yet.
pub(super) struct Token<'a> {
    pub(super) algorithm: &'static Algorithm,
    pub(super) claims: Map<String, Value>,
    key_id: Option<String>,
    signed: &'a str,
    signature: Vec<u8>,
}

#[derive(Deserialize)]
struct Header {
    alg: String,
    kid: Option<String>,
    /// Extensions that a reader must understand.
    crit: Option<Value>,
}

#[derive(Debug, PartialEq)]
pub(super) struct PublicKey {
    id: Option<String>,
    /// `None` if the key is for all algorithms of its type.
    algorithm: Option<String>,
    material: Material,
}

#[derive(Debug, PartialEq)]
enum Material {
    Rsa { modulus: Vec<u8>, exponent: Vec<u8> },
    Point { curve: String, bytes: Vec<u8> },
}

impl Algorithm {
    pub(super) fn named(name: &str) -> Option<&'static Self> {
        ALGORITHMS.iter().find(|algorithm| algorithm.name == name)
    }
}

impl<'a> Token<'a> {
    /// Errors do not quote the text, which may be a credential for something else.
    pub(super) fn parse(text: &'a str) -> Result<Self, &'static str> {
        const MALFORMED: &str = "the token is neither a key nor a signed JWT";
        if text.len() > MAX_TOKEN_BYTES {
            return Err("the token is longer than 16 KiB; let the provider send fewer groups");
        }
        let (signed, signature) = text.rsplit_once('.').ok_or(MALFORMED)?;
        let (header, claims) = signed.split_once('.').ok_or(MALFORMED)?;
        let decode = |part: &str| BASE64.decode(part).map_err(|_| MALFORMED);
        let header: Header = serde_json::from_slice(&decode(header)?).map_err(|_| MALFORMED)?;
        if header.crit.is_some() {
            return Err("the token has a critical extension, and none is supported");
        }
        Ok(Self {
            algorithm: Algorithm::named(&header.alg)
                .ok_or("the token is not signed with a supported asymmetric algorithm")?,
            claims: serde_json::from_slice(&decode(claims)?).map_err(|_| MALFORMED)?,
            key_id: header.kid,
            signed,
            signature: decode(signature)?,
        })
    }

    pub(super) fn is_signed_by(&self, keys: &[PublicKey]) -> bool {
        let is_candidate = |key: &&PublicKey| {
            let is_rsa = matches!(key.material, Material::Rsa { .. });
            (self.key_id.is_none() || key.id == self.key_id)
                && is_rsa == matches!(self.algorithm.scheme, Scheme::Rsa(_))
                && key.algorithm.as_ref().is_none_or(|name| name == self.algorithm.name)
        };
        keys.iter().filter(is_candidate).take(MAX_CANDIDATES).any(|key| self.verifies_with(key))
    }

    /// Whether the token has a key id, and one of the keys has it too.
    pub(super) fn names_one_of(&self, keys: &[PublicKey]) -> bool {
        self.key_id.is_some() && keys.iter().any(|key| key.id == self.key_id)
    }

    fn verifies_with(&self, key: &PublicKey) -> bool {
        let message = self.signed.as_bytes();
        let signature = &self.signature;
        match (&self.algorithm.scheme, &key.material) {
            (Scheme::Rsa(parameters), Material::Rsa { modulus, exponent }) => {
                let key = RsaPublicKeyComponents { n: modulus, e: exponent };
                key.verify(parameters, message, signature).is_ok()
            }
            (Scheme::Curve(name, algorithm), Material::Point { curve, bytes }) if curve == name => {
                UnparsedPublicKey::new(*algorithm, bytes).verify(message, signature).is_ok()
            }
            _ => false,
        }
    }
}

impl PublicKey {
    /// `None` for a key that cannot verify tokens. Providers publish such keys beside the others.
    pub(super) fn from_jwk(jwk: &Value) -> Option<Self> {
        let text = |name: &str| jwk[name].as_str();
        let bytes = |name: &str| BASE64.decode(text(name)?.trim_end_matches('=')).ok();
        // Some providers send the sign byte of Java's numbers, which ring refuses.
        let number =
            |name: &str| Some(bytes(name)?.into_iter().skip_while(|byte| *byte == 0).collect::<Vec<_>>());
        let may_verify =
            jwk["key_ops"].as_array().is_none_or(|uses| uses.iter().any(|name| name == "verify"));
        if !may_verify || text("use").is_some_and(|purpose| purpose != "sig") {
            return None;
        }
        let material = match (text("kty")?, text("crv")) {
            ("RSA", _) => Material::Rsa {
                modulus: number("n").filter(|modulus| modulus.len() >= MIN_MODULUS_BYTES)?,
                exponent: number("e")?,
            },
            // The first byte marks an uncompressed point.
            ("EC", Some(curve @ ("P-256" | "P-384"))) => Material::Point {
                curve: curve.to_owned(),
                bytes: [vec![4], bytes("x")?, bytes("y")?].concat(),
            },
            ("OKP", Some(curve @ "Ed25519")) => {
                Material::Point { curve: curve.to_owned(), bytes: bytes("x")? }
            }
            _ => return None,
        };
        Some(Self { id: text("kid").map(str::to_owned), algorithm: text("alg").map(str::to_owned), material })
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// Public keys, and a token for each algorithm, made with the module `crypto` of Node.js.
    fn samples() -> Value {
        serde_json::from_str(include_str!("../../testdata/signatures.json")).unwrap()
    }

    fn keys_with(changes: &Value) -> Vec<PublicKey> {
        let mut keys = samples()["keys"].as_array().unwrap().clone();
        for key in &mut keys {
            key.as_object_mut().unwrap().extend(changes.as_object().unwrap().clone());
        }
        keys.iter().filter_map(PublicKey::from_jwk).collect()
    }

    #[test]
    fn each_algorithm_verifies_its_tokens_and_no_changed_ones() {
        let samples = samples();
        let keys = keys_with(&json!({}));
        for algorithm in &ALGORITHMS {
            let text = samples["tokens"][algorithm.name].as_str().unwrap();
            assert!(Token::parse(text).unwrap().is_signed_by(&keys), "{}", algorithm.name);

            let parts: Vec<&str> = text.split('.').collect();
            let changed = format!("{}.{}.{}", parts[0], BASE64.encode(r#"{"sub":"eve"}"#), parts[2]);
            for text in [changed, format!("{}.{}.", parts[0], parts[1])] {
                assert!(!Token::parse(&text).unwrap().is_signed_by(&keys), "{text}");
            }
        }
    }

    #[test]
    fn a_key_is_used_only_for_its_purpose() {
        let samples = samples();
        let token = Token::parse(samples["tokens"]["RS256"].as_str().unwrap()).unwrap();
        let modulus = BASE64.decode(samples["keys"][0]["n"].as_str().unwrap()).unwrap();
        for (changes, verifies) in [
            (json!({"alg": "RS256", "use": "sig", "key_ops": ["verify"]}), true),
            (json!({"n": BASE64.encode([vec![0], modulus].concat())}), true),
            (json!({"alg": "PS256"}), false),
            (json!({"use": "enc"}), false),
            (json!({"key_ops": ["encrypt"]}), false),
            (json!({"kid": "other"}), false),
            (json!({"kty": "oct"}), false),
        ] {
            assert_eq!(token.is_signed_by(&keys_with(&changes)), verifies, "{changes}");
        }
    }
}
