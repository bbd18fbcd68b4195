//! A URL of another system to which the ruler posts: an Alertmanager or a remote-write target.
//!
//! Redirects with status 307 and 308 are followed. Other ones ask for a GET without the body, often of a login page
//! whose 200 would look like a delivery. Secrets only go to the configured server.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use http::header::{AUTHORIZATION, LOCATION, USER_AGENT};
use http::{HeaderMap, HeaderValue, Method, Request, Response, StatusCode};
use larch_http::{
    ClientTls, HttpClient, HttpClientError, HttpOptions, InvalidProxy, Proxies, TlsError, split_credentials,
};
use larch_limits::RemoteWriteTls;
use parking_lot::Mutex;
use url::{Position, Url};

use crate::credentials::{Credentials, CredentialsError};

/// Responses say little.
const MAX_RESPONSE_BYTES: usize = 64 << 10;
const MAX_SHOWN_CHARS: usize = 300;

/// Shorter parts of a URL are words such as `api` and `write`, not tokens.
const MIN_TOKEN_BYTES: usize = 8;

/// The limit of Go's client, and so of Prometheus.
const MAX_REDIRECTS: usize = 10;

pub(crate) struct EndpointSettings {
    /// A user and a password in it apply if `credentials` has none.
    pub(crate) url: String,
    /// Sensitive values are secrets.
    pub(crate) headers: HeaderMap,
    pub(crate) credentials: Credentials,
    pub(crate) tls: RemoteWriteTls,
    /// Empty leaves the choice to the environment.
    pub(crate) proxy_url: String,
    pub(crate) follows_redirects: bool,
    /// For a request with all its redirects.
    pub(crate) timeout: Duration,
}

pub(crate) struct Endpoint {
    settings: EndpointSettings,
    /// Without credentials.
    url: Url,
    url_authorization: Option<HeaderValue>,
    proxies: Proxies,
    /// Created on demand, because certificates are only read if TLS is used.
    clients: Mutex<BTreeMap<ClientKind, HttpClient>>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct ClientKind {
    /// Whether it connects to the configured server.
    is_trusted: bool,
    is_secure: bool,
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum EndpointError {
    #[error("invalid URL")]
    Url,
    #[error(transparent)]
    Proxy(#[from] InvalidProxy),
    #[error(transparent)]
    Tls(#[from] TlsError),
    #[error("{}", .0.with_causes())]
    Http(#[from] HttpClientError),
    #[error(transparent)]
    Credentials(#[from] CredentialsError),
    #[error("the server redirects to {to}, but {problem}: configure the final URL")]
    Redirect { to: String, problem: &'static str },
    #[error("the server answers {status}: {text}")]
    Refused { status: StatusCode, text: String },
}

impl Endpoint {
    /// Reads the certificates, but does not connect.
    pub(crate) fn new(mut settings: EndpointSettings) -> Result<Self, EndpointError> {
        let (url, url_authorization) = split_credentials(&settings.url);
        let url = Url::parse(&url).ok().filter(is_http).ok_or(EndpointError::Url)?;
        let agent = HeaderValue::from_static(concat!("larch/", env!("CARGO_PKG_VERSION")));
        settings.headers.insert(USER_AGENT, agent);
        let proxies = Proxies::from_setting(&settings.proxy_url)?;
        let endpoint = Self { settings, url, url_authorization, proxies, clients: Mutex::default() };
        endpoint.client(&endpoint.url)?;
        Ok(endpoint)
    }

    /// Succeeds if the last response has a status of 2xx.
    ///
    /// # Cancel safety
    /// After a drop, the body may have arrived or not.
    pub(crate) async fn post(&self, body: Bytes) -> Result<(), EndpointError> {
        let timeout = self.settings.timeout;
        let posted = tokio::time::timeout(timeout, self.follow_redirects(body)).await;
        posted.map_err(|_| HttpClientError::Timeout(timeout))?.map_err(|error| match error {
            EndpointError::Redirect { to, problem } => {
                EndpointError::Redirect { to: masked(to, &self.url), problem }
            }
            EndpointError::Refused { status, text } => EndpointError::Refused {
                status,
                text: masked(text, &self.url).chars().take(MAX_SHOWN_CHARS).collect(),
            },
            other => other,
        })
    }

    async fn follow_redirects(&self, body: Bytes) -> Result<(), EndpointError> {
        let mut url = self.url.clone();
        for _ in 0..=MAX_REDIRECTS {
            let response = self.post_once(&url, body.clone()).await?;
            let status = response.status();
            if status.is_success() {
                return Ok(());
            }
            if status.is_redirection() {
                url = next_url(&url, &response, self.settings.follows_redirects)?;
                continue;
            }
            let is_denied = matches!(status, StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN);
            if is_denied && !is_same_server(&self.url, &url) {
                return Err(redirect_error(&url, "that is another server, which gets no credentials"));
            }
            let text = String::from_utf8_lossy(response.body()).trim().to_owned();
            return Err(EndpointError::Refused { status, text });
        }
        Err(redirect_error(&url, "there are too many redirects"))
    }

    async fn post_once(&self, url: &Url, body: Bytes) -> Result<Response<Bytes>, EndpointError> {
        let is_trusted = is_same_server(&self.url, url);
        let mut request = Request::new(body);
        *request.method_mut() = Method::POST;
        *request.uri_mut() = without_user(url)?.uri;
        for (name, value) in &self.settings.headers {
            if is_trusted || !value.is_sensitive() {
                request.headers_mut().insert(name, value.clone());
            }
        }
        if is_trusted {
            let authorization = self.settings.credentials.header().await?.or(self.url_authorization.clone());
            request.headers_mut().extend(authorization.map(|value| (AUTHORIZATION, value)));
        }
        let client = self.client(url)?;
        Ok(client.send(request, self.settings.timeout, MAX_RESPONSE_BYTES).await?)
    }

    fn client(&self, url: &Url) -> Result<HttpClient, EndpointError> {
        let kind =
            ClientKind { is_trusted: is_same_server(&self.url, url), is_secure: url.scheme() == "https" };
        let mut clients = self.clients.lock();
        if let Some(client) = clients.get(&kind) {
            return Ok(client.clone());
        }
        let tls = &self.settings.tls;
        let mut files = ClientTls {
            ca_path: &tls.ca_file,
            insecure_skip_verify: tls.insecure_skip_verify,
            ..ClientTls::default()
        };
        let mut options = HttpOptions { proxies: self.proxies.clone(), ..HttpOptions::default() };
        if kind.is_trusted {
            files = ClientTls { cert_path: &tls.cert_file, key_path: &tls.key_file, ..files };
            options.server_name.clone_from(&tls.server_name);
        }
        let client = HttpClient::new(&options.with_tls_for(&without_user(url)?, files)?);
        clients.insert(kind, client.clone());
        Ok(client)
    }
}

/// Drops the credentials that a redirect may name.
fn without_user(url: &Url) -> Result<larch_http::Url, EndpointError> {
    let text = format!("{}://{}", url.scheme(), &url[Position::BeforeHost..Position::AfterQuery]);
    text.parse().or(Err(EndpointError::Url))
}

/// The target of a redirect, if the request may be repeated there.
fn next_url(from: &Url, response: &Response<Bytes>, follows_redirects: bool) -> Result<Url, EndpointError> {
    let location = response.headers().get(LOCATION).and_then(|location| location.to_str().ok());
    let Some(to) = location.and_then(|location| from.join(location).ok()).filter(is_http) else {
        return Err(EndpointError::Redirect { to: "another URL".to_owned(), problem: "that is invalid" });
    };
    let problem = if !follows_redirects {
        "follow_redirects is false"
    } else if !matches!(response.status(), StatusCode::TEMPORARY_REDIRECT | StatusCode::PERMANENT_REDIRECT) {
        "only status 307 and 308 repeat a POST"
    } else if from.scheme() == "https" && to.scheme() == "http" {
        "that has no TLS"
    } else {
        return Ok(to);
    };
    Err(redirect_error(&to, problem))
}

/// Shows neither user nor query, which may be secret.
fn redirect_error(to: &Url, problem: &'static str) -> EndpointError {
    let to = format!("{}://{}", to.scheme(), &to[Position::BeforeHost..Position::AfterPath]);
    EndpointError::Redirect { to, problem }
}

/// Hides the parts of the URL that may be tokens. Servers repeat them in redirects and on error pages.
fn masked(mut text: String, url: &Url) -> String {
    let values = url
        .query()
        .unwrap_or_default()
        .split('&')
        .map(|pair| pair.split_once('=').map_or(pair, |(_, value)| value));
    for part in url.path().split('/').chain(values).filter(|part| part.len() >= MIN_TOKEN_BYTES) {
        text = text.replace(part, "********");
    }
    text
}

fn is_http(url: &Url) -> bool {
    matches!(url.scheme(), "http" | "https")
}

/// Whether both have the same host and port. A step from port 80 to TLS on port 443 counts too.
fn is_same_server(configured: &Url, url: &Url) -> bool {
    // Without a port, a URL has the default one of its scheme.
    let keeps_tls = configured.scheme() == "http" || url.scheme() == "https";
    configured.host() == url.host() && configured.port() == url.port() && keeps_tls
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_do_not_repeat_tokens() {
        let url = Url::parse("http://a/api/0123456789/write?key=abcdefgh==").unwrap();
        let text = masked("Cannot POST /api/0123456789/write?key=abcdefgh==".to_owned(), &url);
        assert_eq!(text, "Cannot POST /api/********/write?key=********");
    }

    #[test]
    fn redirects_are_checked() {
        // From, status and location, then: the next URL and whether it gets secrets, or a part of the error.
        for (from, status, location, want) in [
            ("http://a/x/y", 307, "z?q=1", Ok(("http://a/x/z?q=1", true))),
            ("http://a:80/x", 308, "https://A:443/x", Ok(("https://a/x", true))),
            ("https://a/x", 307, "//b/x", Ok(("https://b/x", false))),
            ("https://a/x", 307, "https://a:8443/x", Ok(("https://a:8443/x", false))),
            ("https://a/x", 307, "https://a@b.a/x", Ok(("https://a@b.a/x", false))),
            ("https://a/x", 307, "http://a/x", Err("to http://a/x, but that has no TLS")),
            ("http://a/x", 302, "http://me:secret@b/login?secret", Err("to http://b/login, but only status")),
            ("http://a/x", 307, "file:///etc/passwd", Err("that is invalid")),
        ] {
            let from = Url::parse(from).unwrap();
            let response = Response::builder().status(status).header(LOCATION, location);
            match (next_url(&from, &response.body(Bytes::new()).unwrap(), true), want) {
                (Ok(to), Ok(want)) => assert_eq!((to.as_str(), is_same_server(&from, &to)), want),
                (Err(error), Err(want)) => assert!(error.to_string().contains(want), "{error}"),
                (got, _) => panic!("{location}: {got:?}"),
            }
        }
    }
}
