//! Passes the identity of a caller to the process that gets its forwarded request.
//!
//! ```text
//! X-Larch-Identity: <base64 of expiry and identity>.<base64 of a signature over these, the method and the URL>
//! ```
//!
//! The receiver looks up the grants itself, so that it can close a tail when they change.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64;
use http::request::Parts;
use http::uri::PathAndQuery;
use http::{HeaderName, HeaderValue};
use larch_types::Timestamp;
use ring::hmac;

use crate::file::CurrentFile;
use crate::principal::CallerIdentity;
use crate::secrets::{Purpose, Secrets};

pub(crate) const IDENTITY: HeaderName = HeaderName::from_static("x-larch-identity");

/// Covers the tries of the sender, and clocks that differ.
const VALID_MILLIS: i64 = 120_000;

/// Extension of an authenticated request. The signature is made only if the request is forwarded.
#[derive(Clone)]
pub(crate) struct Voucher {
    pub(crate) identity: CallerIdentity,
    pub(crate) file: CurrentFile,
    pub(crate) time: Timestamp,
}

/// Adds the signed identity of the caller to a request that is about to be forwarded. Returns whether there is one.
pub fn vouch(head: &mut Parts) -> bool {
    let Some(voucher) = head.extensions.get::<Voucher>() else { return false };
    let expiry = voucher.time.millis().saturating_add(VALID_MILLIS);
    let payload = BASE64.encode(serde_json::json!([expiry, voucher.identity]).to_string());
    let key =
        hmac::Key::new(hmac::HMAC_SHA256, &voucher.file.load().secrets.current_key(Purpose::Forwarding));
    let signature = BASE64.encode(hmac::sign(&key, signed_text(head, &payload).as_bytes()));
    let Ok(mut value) = HeaderValue::try_from(format!("{payload}.{signature}")) else { return false };
    value.set_sensitive(true);
    head.headers.insert(IDENTITY, value);
    true
}

/// Removes the header, and returns its identity if another process has signed it for this request.
pub(crate) fn take_identity(head: &mut Parts, secrets: &Secrets, now: Timestamp) -> Option<CallerIdentity> {
    let header = head.headers.remove(IDENTITY)?;
    let (payload, signature) = header.to_str().ok()?.split_once('.')?;
    let text = signed_text(head, payload);
    let signature = BASE64.decode(signature).ok()?;
    let verifies = |key: &[u8; 32]| {
        hmac::verify(&hmac::Key::new(hmac::HMAC_SHA256, key), text.as_bytes(), &signature).is_ok()
    };
    if !secrets.accepted_keys(Purpose::Forwarding).iter().any(verifies) {
        return None;
    }
    let (expiry, identity): (i64, CallerIdentity) =
        serde_json::from_slice(&BASE64.decode(payload).ok()?).ok()?;
    (now.millis() <= expiry).then_some(identity)
}

fn signed_text(head: &Parts, payload: &str) -> String {
    format!("{payload}\n{}\n{}", head.method, head.uri.path_and_query().map_or("/", PathAndQuery::as_str))
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use arc_swap::ArcSwap;
    use larch_runtime::Random;

    use super::*;
    use crate::file::{AccessFile, first_file};

    fn file(seed: u64) -> AccessFile {
        AccessFile::parse("access.yaml", &first_file(&Random::from_seed(seed)).text).unwrap()
    }

    fn head(method: &str, uri: &str) -> Parts {
        http::Request::builder().method(method).uri(uri).body(()).unwrap().into_parts().0
    }

    #[test]
    fn a_signature_is_valid_for_one_request_and_a_short_time() {
        let identity = CallerIdentity::User("grafana".to_owned());
        let time = Timestamp::from_secs(1000);
        let mut sent = head("GET", "/loki/api/v1/delete?a=b");
        assert!(!vouch(&mut sent));
        sent.extensions.insert(Voucher {
            identity: identity.clone(),
            file: Arc::new(ArcSwap::from_pointee(file(1))),
            time,
        });
        assert!(vouch(&mut sent));

        let receive = |method: &str, uri: &str, secrets: &Secrets, secs: i64| {
            let mut received = head(method, uri);
            received.headers = sent.headers.clone();
            take_identity(&mut received, secrets, Timestamp::from_secs(secs))
        };
        let same = file(1).secrets;
        let other = file(2).secrets;
        let rotated = Secrets { current: other.current.clone(), previous: vec![same.current.clone()] };
        assert_eq!(receive("GET", "/loki/api/v1/delete?a=b", &same, 1001), Some(identity.clone()));
        assert_eq!(receive("GET", "/loki/api/v1/delete?a=b", &rotated, 1001), Some(identity));
        assert_eq!(receive("GET", "/loki/api/v1/delete?a=b", &other, 1001), None);
        assert_eq!(receive("GET", "/loki/api/v1/delete?a=b", &same, 1200), None);
        assert_eq!(receive("GET", "/loki/api/v1/delete?a=c", &same, 1001), None);
        assert_eq!(receive("POST", "/loki/api/v1/delete?a=b", &same, 1001), None);
    }
}
