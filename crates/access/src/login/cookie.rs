//! Cookies, and the encryption of their values.
//!
//! ```text
//! __Host-larch-login=base64(nonce, ChaCha20-Poly1305 of JSON, tag); Max-Age=28800; Path=/; HttpOnly; SameSite=Lax; Secure
//! ```

use axum::response::Response;
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64;
use http::header::{COOKIE, SET_COOKIE};
use http::{HeaderMap, HeaderValue};
use larch_runtime::Random;
use ring::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::secrets::{Purpose, Secrets};

/// Both kinds of login use this name, so that a new login replaces any older one.
pub(super) const LOGIN_COOKIE: &str = "larch-login";
/// A working day. Changes of groups take effect only at the next login.
pub(super) const LOGIN_SECONDS: i64 = 8 * 3600;

/// Browsers silently drop a cookie of more than 4096 bytes. The rest is for name and attributes.
const MAX_VALUE_BYTES: usize = 3950;

/// Browsers keep 180 cookies for a domain. With HTTP/2, 300 bytes can decode to a million empty ones.
const MAX_COOKIES: usize = 256;

pub(super) struct Cookie {
    name: String,
    is_secure: bool,
    /// Authenticated with the value, so that it is worthless in another cookie or for another provider.
    context: String,
    pub(super) seconds: i64,
}

impl Cookie {
    /// The prefix `__Host-` keeps other hosts of the domain from setting the cookie. It needs TLS.
    pub(super) fn new(name: &str, seconds: i64, is_secure: bool, issuer: &str) -> Self {
        let prefix = if is_secure { "__Host-" } else { "" };
        Self { name: format!("{prefix}{name}"), is_secure, context: format!("{name} {issuer}"), seconds }
    }

    pub(super) fn find<'a>(&self, headers: &'a HeaderMap) -> Option<&'a [u8]> {
        // Cookies of other programs on the host need not be ASCII.
        let pairs =
            headers.get_all(COOKIE).iter().flat_map(|header| header.as_bytes().split(|byte| *byte == b';'));
        pairs
            .take(MAX_COOKIES)
            .find_map(|pair| pair.trim_ascii().strip_prefix(self.name.as_bytes())?.strip_prefix(b"="))
    }

    /// A value for `Set-Cookie`.
    pub(super) fn set(&self, value: &str) -> HeaderValue {
        self.header(value, self.seconds)
    }

    pub(super) fn clear(&self) -> HeaderValue {
        self.header("", 0)
    }

    /// Like [`Self::set`], with an encrypted value. `None` if it is too large.
    pub(super) fn seal(
        &self,
        value: &impl Serialize,
        secrets: &Secrets,
        random: &Random,
    ) -> Option<HeaderValue> {
        let nonce = *random.next_u128().to_le_bytes().first_chunk::<NONCE_LEN>()?;
        let mut bytes = serde_json::to_vec(value).ok()?;
        cipher(&secrets.current_key(Purpose::Cookie))?
            .seal_in_place_append_tag(
                Nonce::assume_unique_for_key(nonce),
                Aad::from(&self.context),
                &mut bytes,
            )
            .ok()?;
        let text = BASE64.encode([&nonce[..], &bytes].concat());
        (text.len() <= MAX_VALUE_BYTES).then(|| self.set(&text))
    }

    /// `None` if the cookie is missing, changed, or encrypted with a secret that is no longer accepted.
    pub(super) fn open<T: DeserializeOwned>(&self, headers: &HeaderMap, secrets: &Secrets) -> Option<T> {
        let bytes = BASE64.decode(self.find(headers).filter(|text| text.len() <= MAX_VALUE_BYTES)?).ok()?;
        let (nonce, sealed) = bytes.split_first_chunk::<NONCE_LEN>()?;
        secrets.accepted_keys(Purpose::Cookie).iter().find_map(|key| {
            let nonce = Nonce::assume_unique_for_key(*nonce);
            let mut bytes = sealed.to_vec();
            let json = cipher(key)?.open_in_place(nonce, Aad::from(&self.context), &mut bytes).ok()?;
            serde_json::from_slice(json).ok()
        })
    }

    /// With `SameSite=Strict`, browsers would not send cookies when they return from the provider.
    #[expect(clippy::expect_used, reason = "names are constants, and values are base64")]
    fn header(&self, value: &str, seconds: i64) -> HeaderValue {
        let secure = if self.is_secure { "; Secure" } else { "" };
        let text =
            format!("{}={value}; Max-Age={seconds}; Path=/; HttpOnly; SameSite=Lax{secure}", self.name);
        let mut header = HeaderValue::try_from(text).expect("visible ASCII");
        header.set_sensitive(true);
        header
    }
}

pub(super) fn with_cookies(
    mut response: Response,
    cookies: impl IntoIterator<Item = HeaderValue>,
) -> Response {
    for cookie in cookies {
        response.headers_mut().append(SET_COOKIE, cookie);
    }
    response
}

fn cipher(key: &[u8; 32]) -> Option<LessSafeKey> {
    UnboundKey::new(&CHACHA20_POLY1305, key).ok().map(LessSafeKey::new)
}

#[cfg(test)]
mod tests {
    use larch_types::Secret;

    use super::*;

    fn secrets(current: &str, previous: &[&str]) -> Secrets {
        let secret = |text: &str| Secret::new(text.to_owned());
        Secrets { current: secret(current), previous: previous.iter().copied().map(secret).collect() }
    }

    fn sent(pair: &str) -> HeaderMap {
        let header = HeaderValue::from_bytes(format!("theme=grün; {pair}; b=c").as_bytes()).unwrap();
        HeaderMap::from_iter([(COOKIE, header)])
    }

    #[test]
    fn a_value_opens_only_unchanged_in_its_cookie_with_its_secret() {
        let cookie = Cookie::new("a", 60, true, "issuer");
        let random = Random::from_seed(1);
        let header = cookie.seal(&"ann", &secrets("old", &[]), &random).unwrap();
        let (pair, attributes) = header.to_str().unwrap().split_once("; ").unwrap();
        assert_eq!(attributes, "Max-Age=60; Path=/; HttpOnly; SameSite=Lax; Secure");

        let rotated = secrets("new", &["old"]);
        let open = |cookie: &Cookie, pair: &str| cookie.open::<String>(&sent(pair), &rotated);
        assert_eq!(open(&cookie, pair).as_deref(), Some("ann"));
        assert_eq!(cookie.open::<String>(&sent(pair), &secrets("new", &[])), None);
        assert_eq!(open(&Cookie::new("a", 60, true, "other issuer"), pair), None);
        assert_eq!(open(&Cookie::new("b", 60, true, "issuer"), &pair.replace("__Host-a", "__Host-b")), None);
        for place in 0..pair.len() {
            let other = if &pair[place..=place] == "A" { "B" } else { "A" };
            assert_eq!(open(&cookie, &format!("{}{other}{}", &pair[..place], &pair[place + 1..])), None);
            assert_eq!(open(&cookie, &pair[..place]), None);
        }
    }

    #[test]
    fn a_cookie_fits_into_a_browser_or_is_refused() {
        let cookie = Cookie::new("larch-attempt", 28_800, true, "issuer");
        let random = Random::from_seed(1);
        let seal = |bytes: usize| cookie.seal(&"x".repeat(bytes), &secrets("a", &[]), &random);
        let longest = (2800..3100).filter_map(seal).map(|header| header.len()).max().unwrap();
        assert!((4000..=4096).contains(&longest), "{longest}");
    }

    #[test]
    fn only_the_first_cookies_are_read() {
        let cookie = Cookie::new("a", 60, false, "issuer");
        for (others, is_found) in [(180, true), (MAX_COOKIES, false)] {
            let headers = sent(&format!("{}a=1", "x=y; ".repeat(others)));
            assert_eq!(cookie.find(&headers).is_some(), is_found);
        }
    }
}
