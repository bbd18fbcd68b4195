//! Settings and parts of HTTP connections to other systems: TLS, proxies and passwords.

use http::HeaderValue;
use larch_http::{ClientTls, HttpClient, HttpOptions, Proxies, Url, basic_auth};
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

impl BasicAuth {
    /// Value of the header `Authorization`.
    pub(crate) fn header(&self) -> Result<HeaderValue, String> {
        let password = read_secret(&self.password, &self.password_file)?;
        Ok(basic_auth(&self.username, password))
    }
}

/// Creates a client for this URL.
pub(crate) fn http_client(url: &Url, tls: &TlsSettings, proxy_url: &str) -> Result<HttpClient, String> {
    Ok(HttpClient::new(&http_options(url, tls, proxy_url)?))
}

/// Certificates are only read if TLS is used.
pub(crate) fn http_options(url: &Url, tls: &TlsSettings, proxy_url: &str) -> Result<HttpOptions, String> {
    let options = HttpOptions {
        server_name: tls.server_name.clone(),
        proxies: Proxies::from_setting(proxy_url).map_err(|error| error.to_string())?,
        ..HttpOptions::default()
    };
    let files = ClientTls {
        cert_path: &tls.cert_file,
        key_path: &tls.key_file,
        ca_path: &tls.ca_file,
        insecure_skip_verify: tls.insecure_skip_verify,
        ..ClientTls::default()
    };
    options.with_tls_for(url, files).map_err(|error| with_causes(&error))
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
