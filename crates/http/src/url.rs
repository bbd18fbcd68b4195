//! URLs as users write them. `user:password@` leaves the URL at once and becomes a header, so nothing can print it.

use std::fmt;
use std::str::FromStr;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use http::uri::Scheme;
use http::{HeaderValue, Uri};

/// An `http://` or `https://` URL.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Url {
    /// Without credentials.
    pub uri: Uri,
    /// Basic authentication with the user and the password that were written in the URL.
    pub authorization: Option<HeaderValue>,
}

/// The text does not repeat the URL, which may contain a password.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("expected a URL such as http://host:port/path or https://host/path")]
pub struct InvalidUrl;

/// The server that a URL names.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Origin {
    pub(crate) is_secure: bool,
    /// In lower case. An IPv6 address has no brackets.
    pub(crate) host: String,
    pub(crate) port: u16,
}

impl Url {
    /// The host, and the port if the URL has one.
    pub fn authority(&self) -> &str {
        self.uri.authority().map_or("", |authority| authority.as_str())
    }

    pub fn is_secure(&self) -> bool {
        self.uri.scheme() == Some(&Scheme::HTTPS)
    }

    pub(crate) fn origin(&self) -> Origin {
        let is_secure = self.is_secure();
        let host = self.uri.host().unwrap_or_default().trim_matches(['[', ']']).to_ascii_lowercase();
        Origin { is_secure, host, port: self.uri.port_u16().unwrap_or(default_port(is_secure)) }
    }

    /// Value of the header `Host`. Signatures of object stores cover it, and leave out the default port.
    pub(crate) fn host_header(&self) -> Result<HeaderValue, InvalidUrl> {
        let has_default_port = self.uri.port_u16() == Some(default_port(self.is_secure()));
        let host = if has_default_port { self.uri.host().unwrap_or_default() } else { self.authority() };
        HeaderValue::from_str(host).or(Err(InvalidUrl))
    }
}

impl FromStr for Url {
    type Err = InvalidUrl;

    fn from_str(text: &str) -> Result<Self, InvalidUrl> {
        let (text, authorization) = split_credentials(text);
        let uri: Uri = text.parse().or(Err(InvalidUrl))?;
        // In `ann:12/ab@host`, the port and the path are a password.
        if authorization.is_none() && uri.port().is_some() && uri.path().contains('@') {
            return Err(InvalidUrl);
        }
        Ok(Self { authorization, ..Self::try_from(uri)? })
    }
}

impl TryFrom<Uri> for Url {
    type Error = InvalidUrl;

    fn try_from(uri: Uri) -> Result<Self, InvalidUrl> {
        let authority = uri.authority().ok_or(InvalidUrl)?;
        if authority.as_str().contains('@') && uri.scheme().is_some() {
            return uri.to_string().parse();
        }
        let is_http = matches!(uri.scheme_str(), Some("http" | "https"));
        // A port that is no number is often the start of a password with a slash.
        let is_port_valid = authority.port_u16().is_some() || authority.as_str() == authority.host();
        if !is_http || !is_port_valid || authority.host().is_empty() {
            return Err(InvalidUrl);
        }
        Ok(Self { uri, authorization: None })
    }
}

impl fmt::Display for Origin {
    /// `host:port`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { host, port, .. } = self;
        if host.contains(':') { write!(f, "[{host}]:{port}") } else { write!(f, "{host}:{port}") }
    }
}

/// `http://ann:p%40ss@host/path` becomes `http://host/path`, and basic authentication for `ann` and `p@ss`.
pub fn split_credentials(url: &str) -> (String, Option<HeaderValue>) {
    let start = url.find("://").map_or(0, |at| at + "://".len());
    let (scheme, rest) = url.split_at(start);
    let authority = rest.split(['/', '?']).next().unwrap_or_default();
    match authority.rfind('@') {
        Some(at) => {
            let (user, password) = rest[..at].split_once(':').unwrap_or((&rest[..at], ""));
            let authorization = basic_auth(percent_decode(user), percent_decode(password));
            (format!("{scheme}{}", &rest[at + 1..]), Some(authorization))
        }
        None => (url.to_owned(), None),
    }
}

/// Value of the header `Authorization`. `Debug` does not show it.
pub fn basic_auth(user: impl AsRef<[u8]>, password: impl AsRef<[u8]>) -> HeaderValue {
    let encoded = STANDARD.encode([user.as_ref(), b":", password.as_ref()].concat());
    #[expect(clippy::expect_used, reason = "Base64 has only characters that a header allows")]
    let mut value = HeaderValue::try_from(format!("Basic {encoded}")).expect("a valid header");
    value.set_sensitive(true);
    value
}

fn default_port(is_secure: bool) -> u16 {
    if is_secure { 443 } else { 80 }
}

/// A `%` without two hexadecimal digits stands for itself.
fn percent_decode(text: &str) -> Vec<u8> {
    let mut parts = text.split('%');
    let mut bytes = parts.next().unwrap_or_default().as_bytes().to_vec();
    for part in parts {
        let digits = part.get(..2).filter(|digits| !digits.starts_with('+'));
        match digits.and_then(|digits| u8::from_str_radix(digits, 16).ok()) {
            Some(byte) => bytes.extend([&[byte], &part.as_bytes()[2..]].concat()),
            None => bytes.extend([b"%", part.as_bytes()].concat()),
        }
    }
    bytes
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn credentials_leave_the_url() {
        for (text, uri, credentials) in [
            ("https://ann:p%40ss@logs.test:8443/push?x=a@b", "https://logs.test:8443/push?x=a@b", "ann:p@ss"),
            ("http://ann:a@b+ 5%@host", "http://host/", "ann:a@b+ 5%"),
            ("http://token@[::1]:1/", "http://[::1]:1/", "token:"),
            ("http://host/x@y", "http://host/x@y", ""),
        ] {
            let url: Url = text.parse().unwrap();
            assert_eq!(url.uri.to_string(), uri);
            let header = url.authorization.as_ref().map(|header| header.to_str().unwrap().to_owned());
            let want = (!credentials.is_empty()).then(|| format!("Basic {}", STANDARD.encode(credentials)));
            assert_eq!(header, want);
            assert!(!format!("{url:?}").contains("Basic"));
        }
    }

    #[test]
    fn invalid_urls_are_refused() {
        for text in [
            "",
            "larch:3100",
            "ftp://larch",
            "http://",
            "http://a b",
            "http://ann:pa/ss@host",
            "http://ann:12/ss@host",
        ] {
            assert_eq!(text.parse::<Url>(), Err(InvalidUrl), "{text}");
        }
    }

    #[test]
    fn the_host_header_has_no_default_port() {
        for (text, want) in [("https://a:443", "a"), ("http://a:443", "a:443"), ("http://[::1]:80", "[::1]")]
        {
            assert_eq!(text.parse::<Url>().unwrap().host_header().unwrap(), want);
        }
    }
}
