//! The HTTP connection of one client, with its headers and credentials.

use async_trait::async_trait;
use bytes::Bytes;
use http::header::{AUTHORIZATION, CONTENT_TYPE, USER_AGENT};
use http::{HeaderMap, HeaderName, HeaderValue, Method, Request, Response, StatusCode};
use larch_http::{HttpClient, Url};
use larch_runtime::Env;

use super::oauth::Tokens;
use super::settings::ClientSettings;
use crate::connection::{http_client, read_secret, secret_header};

const TENANT_HEADER: HeaderName = HeaderName::from_static("x-scope-orgid");

/// A refusal names each stream at most once, and Larch cuts its texts far earlier.
const MAX_RESPONSE_BYTES: usize = 4 << 20;

/// Delivers pushes. The simulator has a server of its own.
#[async_trait]
pub(crate) trait Transport: Send + Sync {
    /// The tenant is empty if there is none. An error means that no answer arrived.
    async fn push(&self, tenant: &str, body: Bytes) -> Result<Response<Bytes>, String>;
}

pub(crate) struct Endpoint {
    settings: ClientSettings,
    url: Url,
    client: HttpClient,
    headers: HeaderMap,
    tokens: Option<Tokens>,
}

impl Endpoint {
    /// Reads the certificates, but does not connect.
    pub(crate) fn new(settings: &ClientSettings, env: &Env) -> Result<Self, String> {
        let url = settings.url.parse::<Url>().map_err(|error| error.to_string())?;
        let client = http_client(&url, &settings.tls_config, &settings.proxy_url)?;
        let mut headers = HeaderMap::new();
        for (name, value) in &settings.headers {
            let name: HeaderName = name.parse().map_err(|_| format!("invalid header name {name:?}"))?;
            headers.insert(name, secret_header(value.reveal())?);
        }
        headers
            .insert(USER_AGENT, HeaderValue::from_static(concat!("larch-agent/", env!("CARGO_PKG_VERSION"))));
        let tokens = settings.oauth2.as_ref().map(|oauth| Tokens::new(oauth, env)).transpose()?;
        Ok(Self { settings: settings.clone(), url, client, headers, tokens })
    }

    async fn post(&self, headers: HeaderMap, body: Bytes) -> Result<Response<Bytes>, String> {
        let mut request = Request::new(body);
        *request.method_mut() = Method::POST;
        *request.uri_mut() = self.url.uri.clone();
        *request.headers_mut() = self.headers.clone();
        request.headers_mut().extend(headers);
        if let Some(authorization) = self.authorization().await? {
            request.headers_mut().insert(AUTHORIZATION, authorization);
        }
        let response = self.client.send(request, self.settings.timeout.to_std(), MAX_RESPONSE_BYTES).await;
        let response = response.map_err(|error| error.with_causes())?;
        if let Some(tokens) = self.tokens.as_ref().filter(|_| response.status() == StatusCode::UNAUTHORIZED) {
            tokens.forget();
        }
        Ok(response)
    }

    async fn authorization(&self) -> Result<Option<HeaderValue>, String> {
        let settings = &self.settings;
        if let Some(basic) = &settings.basic_auth {
            return basic.header().map(Some);
        }
        let (scheme, token) = match (&self.tokens, &settings.authorization) {
            (Some(tokens), _) => ("", tokens.get(settings.timeout.to_std()).await?),
            (None, Some(given)) => {
                (&*given.scheme, read_secret(&given.credentials, &given.credentials_file)?)
            }
            (None, None) => ("", read_secret(&settings.bearer_token, &settings.bearer_token_file)?),
        };
        if token.is_empty() {
            return Ok(self.url.authorization.clone());
        }
        let scheme = if scheme.is_empty() { "Bearer" } else { scheme };
        secret_header(&format!("{scheme} {token}")).map(Some)
    }
}

#[async_trait]
impl Transport for Endpoint {
    async fn push(&self, tenant: &str, body: Bytes) -> Result<Response<Bytes>, String> {
        let mut headers = HeaderMap::new();
        headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/x-protobuf"));
        if let Err(text) = set_tenant(&mut headers, tenant) {
            // A stage took the tenant from a line. Repeating the push cannot help.
            let mut refusal = Response::new(Bytes::from(text));
            *refusal.status_mut() = StatusCode::BAD_REQUEST;
            return Ok(refusal);
        }
        self.post(headers, body).await
    }
}

fn set_tenant(headers: &mut HeaderMap, tenant: &str) -> Result<(), String> {
    if !tenant.is_empty() {
        let value = HeaderValue::from_str(tenant).map_err(|_| format!("invalid tenant {tenant:?}"))?;
        headers.insert(TENANT_HEADER, value);
    }
    Ok(())
}
