//! Settings and parts of HTTP connections to other systems: TLS, proxies and passwords.

use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use http::{HeaderValue, Uri};
use larch_runtime::{ClientTls, HttpClient, HttpOptions, Proxy};
use larch_types::{Secret, with_causes};
use serde::{Deserialize, Serialize};

/// The block `tls_config`.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct TlsSettings {
    pub(crate) ca_file: String,
    pub(crate) cert_file: String,
    pub(crate) key_file: String,
    pub(crate) server_name: String,
    pub(crate) insecure_skip_verify: bool,
}

/// The block `basic_auth`.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct BasicAuth {
    pub(crate) username: String,
    pub(crate) password: Secret,
    pub(crate) password_file: String,
}

/// An HTTP URL, apart from the credentials that were written in it.
#[derive(Debug, Clone)]
pub(crate) struct Url {
    pub(crate) uri: Uri,
    pub(crate) authorization: Option<HeaderValue>,
}

impl BasicAuth {
    /// Value of the header `Authorization`.
    pub(crate) fn header(&self) -> Result<HeaderValue, String> {
        let password = read_secret(&self.password, &self.password_file)?;
        basic_header(format!("{}:{password}", self.username).as_bytes())
    }
}

impl Url {
    /// The error does not repeat the text, which may contain a password.
    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        let invalid = || "expected a URL such as http://larch:3100/loki/api/v1/push".to_owned();
        let (scheme, rest) = text.split_once("://").ok_or_else(invalid)?;
        let authority = rest.split(['/', '?']).next().unwrap_or_default();
        let user = authority.rsplit_once('@').map(|(user, _)| user);
        let rest = &rest[user.map_or(0, |user| user.len() + 1)..];
        let uri: Uri = format!("{scheme}://{rest}").parse().map_err(|_| invalid())?;
        if !matches!(scheme, "http" | "https") || uri.host().is_none_or(str::is_empty) {
            return Err(invalid());
        }
        Ok(Self { uri, authorization: user.map(|user| basic_header(&percent_decode(user))).transpose()? })
    }

    pub(crate) fn host(&self) -> &str {
        self.uri.authority().map_or("", |authority| authority.as_str())
    }

    fn is_secure(&self) -> bool {
        self.uri.scheme_str() == Some("https")
    }
}

/// Creates a client for this URL.
pub(crate) fn http_client(url: &Url, tls: &TlsSettings, proxy_url: &str) -> Result<HttpClient, String> {
    Ok(HttpClient::new(&http_options(url, tls, proxy_url)?))
}

/// Certificates are only read if TLS is used.
pub(crate) fn http_options(url: &Url, tls: &TlsSettings, proxy_url: &str) -> Result<HttpOptions, String> {
    let proxy = (!proxy_url.is_empty()).then(|| Url::parse(proxy_url)).transpose()?;
    let mut options = HttpOptions::default();
    if url.is_secure() || proxy.as_ref().is_some_and(Url::is_secure) {
        let files = ClientTls {
            cert_path: &tls.cert_file,
            key_path: &tls.key_file,
            ca_path: &tls.ca_file,
            insecure_skip_verify: tls.insecure_skip_verify,
            ..ClientTls::default()
        };
        options.tls = Some(Arc::new(files.config().map_err(|error| with_causes(&error))?));
        options.server_name = Some(tls.server_name.clone()).filter(|name| !name.is_empty());
    }
    options.proxy = proxy.map(|Url { uri, authorization }| Proxy { uri, authorization });
    Ok(options)
}

/// Returns the secret, or the content of its file. Callers read it for each request, so that it can be replaced.
pub(crate) fn read_secret(secret: &Secret, file: &str) -> Result<String, String> {
    if file.is_empty() {
        return Ok(secret.reveal().to_owned());
    }
    let text = std::fs::read_to_string(file).map_err(|error| format!("cannot read {file}: {error}"))?;
    Ok(text.trim().to_owned())
}

/// Value of a header that is never printed.
pub(crate) fn secret_header(text: &str) -> Result<HeaderValue, String> {
    let value = HeaderValue::from_str(text);
    let mut value = value.map_err(|_| "the credentials contain a line break or another control character")?;
    value.set_sensitive(true);
    Ok(value)
}

fn basic_header(user_and_password: &[u8]) -> Result<HeaderValue, String> {
    secret_header(&format!("Basic {}", STANDARD.encode(user_and_password)))
}

fn percent_decode(text: &str) -> Vec<u8> {
    let mut parts = text.split('%');
    let mut bytes = parts.next().unwrap_or_default().as_bytes().to_vec();
    for part in parts {
        match part.get(..2).and_then(|digits| u8::from_str_radix(digits, 16).ok()) {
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
        let url = Url::parse("https://ann:p%40ss@logs.example.org:8443/push?x=a@b").unwrap();
        assert_eq!(url.uri, "https://logs.example.org:8443/push?x=a@b");
        assert_eq!(url.authorization.unwrap(), "Basic YW5uOnBAc3M=");
        for text in ["", "larch:3100", "ftp://larch", "http://", "http://a b"] {
            assert!(Url::parse(text).is_err(), "{text}");
        }
    }
}
