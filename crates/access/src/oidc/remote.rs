//! Requests to the provider: its discovery document, its keys, and the last steps of a login.

use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use http::header::{ACCEPT, AUTHORIZATION, CONTENT_TYPE, USER_AGENT};
use http::request::Builder;
use http::{Request, Response, StatusCode};
use larch_http::{ClientTls, HttpClient, HttpOptions, basic_auth};
use larch_runtime::StartError;
use larch_types::{Secret, quoted, with_causes};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use url::Url;
use url::form_urlencoded::{Serializer, byte_serialize};

use super::claims::Claims;
use super::jws::PublicKey;
use super::settings::{OidcSettings, protected_url};

const TIMEOUT: Duration = Duration::from_secs(10);
/// Key sets with certificate chains have some ten kilobytes.
const MAX_RESPONSE_BYTES: usize = 1 << 20;

/// Sends a request. Tests answer it without a network, so that they can pause the clock.
pub(super) type Transport =
    Box<dyn Fn(Request<Bytes>) -> BoxFuture<'static, Result<Response<Bytes>, String>> + Send + Sync>;

pub(super) struct Remote(pub(super) Transport);

/// The discovery document. Issuers of tokens for programs, such as Kubernetes, have no endpoints for a login.
#[derive(Deserialize)]
pub(super) struct Discovery {
    issuer: String,
    jwks_uri: String,
    authorization_endpoint: Option<String>,
    token_endpoint: Option<String>,
    userinfo_endpoint: Option<String>,
    token_endpoint_auth_methods_supported: Option<Vec<String>>,
}

/// The values that turn an authorization code into tokens.
pub(crate) struct CodeExchange<'a> {
    pub(crate) code: &'a str,
    pub(crate) verifier: &'a str,
    pub(crate) nonce: &'a str,
    pub(crate) redirect_uri: &'a str,
    /// Empty for a public client.
    pub(crate) client_secret: &'a Secret,
}

#[derive(Deserialize)]
pub(super) struct Tokens {
    pub(super) id_token: String,
    pub(super) access_token: Option<String>,
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum RemoteError {
    #[error("{url}: {reason}")]
    Failed { url: String, reason: String },
    /// `code` is the error of OAuth, such as `invalid_grant`.
    #[error("{url} answers {status} {code}")]
    Refused { url: String, status: StatusCode, code: String },
    #[error("{0}")]
    Unusable(String),
}

impl Remote {
    pub(super) fn new(settings: &OidcSettings) -> Result<Self, StartError> {
        let mut options = HttpOptions::default();
        if let Ok(issuer) = settings.issuer.parse() {
            let tls = ClientTls { ca_path: &settings.ca_file, ..ClientTls::default() };
            let failed = |error| StartError::new(format!("access.oidc.ca_file: {}", with_causes(&error)));
            options = options.with_tls_for(&issuer, tls).map_err(failed)?;
        }
        let client = HttpClient::new(&options);
        Ok(Self(Box::new(move |request| {
            let client = client.clone();
            Box::pin(async move {
                client.send(request, TIMEOUT, MAX_RESPONSE_BYTES).await.map_err(|error| error.with_causes())
            })
        })))
    }

    pub(super) async fn discover(&self, issuer: &str) -> Result<Discovery, RemoteError> {
        let url = format!("{}/.well-known/openid-configuration", issuer.trim_end_matches('/'));
        let discovery: Discovery = self.call(Request::builder(), &url, Bytes::new()).await?;
        if discovery.issuer != issuer {
            let reason = format!("access.oidc.issuer must equal its issuer, {}", quoted(&discovery.issuer));
            return Err(RemoteError::Failed { url, reason });
        }
        Ok(discovery)
    }

    /// The keys that can verify tokens.
    pub(super) async fn keys(&self, discovery: &Discovery) -> Result<Vec<PublicKey>, RemoteError> {
        #[derive(Deserialize)]
        struct KeyList {
            keys: Vec<Value>,
        }
        let list: KeyList = self.call(Request::builder(), &discovery.jwks_uri, Bytes::new()).await?;
        Ok(list.keys.iter().filter_map(PublicKey::from_jwk).collect())
    }

    pub(super) async fn redeem(
        &self,
        discovery: &Discovery,
        client_id: &str,
        exchange: &CodeExchange<'_>,
    ) -> Result<Tokens, RemoteError> {
        let mut request =
            Request::builder().method("POST").header(CONTENT_TYPE, "application/x-www-form-urlencoded");
        let mut fields = vec![
            ("grant_type", "authorization_code"),
            ("code", exchange.code),
            ("code_verifier", exchange.verifier),
            ("redirect_uri", exchange.redirect_uri),
        ];
        let methods = discovery.token_endpoint_auth_methods_supported.as_ref();
        match exchange.client_secret.reveal() {
            "" => fields.push(("client_id", client_id)),
            secret
                if methods.is_none_or(|methods| methods.iter().any(|name| name == "client_secret_basic")) =>
            {
                let [user, password] =
                    [client_id, secret].map(|text| byte_serialize(text.as_bytes()).collect::<String>());
                request = request.header(AUTHORIZATION, basic_auth(user, password));
            }
            secret => fields.extend([("client_id", client_id), ("client_secret", secret)]),
        }
        let form = Serializer::new(String::new()).extend_pairs(fields).finish();
        self.call(request, discovery.token_endpoint.as_deref().ok_or_else(no_login)?, form.into()).await
    }

    /// `None` if the provider has no further claims for this client.
    pub(super) async fn user_info(
        &self,
        discovery: &Discovery,
        tokens: &Tokens,
    ) -> Result<Option<Claims>, RemoteError> {
        let (Some(url), Some(token)) = (&discovery.userinfo_endpoint, &tokens.access_token) else {
            return Ok(None);
        };
        let request = Request::builder().header(AUTHORIZATION, format!("Bearer {token}"));
        match self.call(request, url, Bytes::new()).await {
            Err(RemoteError::Refused {
                status: StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN, ..
            }) => Ok(None),
            claims => claims.map(Some),
        }
    }

    /// Follows no redirects, so that credentials reach only the URLs of the discovery document.
    async fn call<T: DeserializeOwned>(
        &self,
        request: Builder,
        url: &str,
        body: Bytes,
    ) -> Result<T, RemoteError> {
        let failed = |reason: String| RemoteError::Failed { url: url.to_owned(), reason };
        let target = protected_url(url).map_err(|reason| failed(reason.to_owned()))?;
        let request =
            request.uri(target.as_str()).header(ACCEPT, "application/json").header(USER_AGENT, "larch");
        let request = request.body(body).map_err(|error| failed(error.to_string()))?;
        let response = (self.0)(request).await.map_err(failed)?;
        if response.status() != StatusCode::OK {
            let answer: Value = serde_json::from_slice(response.body()).unwrap_or_default();
            let code = answer["error"].as_str().unwrap_or_default().chars().take(100).collect();
            return Err(RemoteError::Refused { url: url.to_owned(), status: response.status(), code });
        }
        // Messages of serde quote values, which can be tokens.
        serde_json::from_slice(response.body())
            .map_err(|_| failed("the response is not the JSON that OpenID Connect specifies".to_owned()))
    }
}

impl Discovery {
    /// The page on which people log in.
    pub(super) fn login_page(&self) -> Result<Url, RemoteError> {
        let url = self.authorization_endpoint.as_deref().ok_or_else(no_login)?;
        protected_url(url)
            .map_err(|reason| RemoteError::Failed { url: url.to_owned(), reason: reason.to_owned() })
    }
}

fn no_login() -> RemoteError {
    RemoteError::Unusable("the discovery document has no endpoints for a login".to_owned())
}
