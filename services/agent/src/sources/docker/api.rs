//! A client for the few `GET` requests to Docker's Engine API. Paths have no version, so every daemon serves them.

use std::time::Duration;

use bytes::Bytes;
use http::header::AUTHORIZATION;
use http::{Request, Response, StatusCode};
use http_body_util::Empty;
use larch_http::{Body, HttpClient, HttpClientError, HttpOptions, Url};
use larch_types::with_causes;
use serde::de::DeserializeOwned;
use tokio::sync::Semaphore;

use crate::connection::{BasicAuth, TlsSettings, http_options};

/// A busy daemon takes seconds for a list.
const TIMEOUT: Duration = Duration::from_secs(30);
/// A container takes about 3 KiB of a list.
const MAX_ANSWER_BYTES: usize = 64 << 20;
const MAX_ERROR_BYTES: usize = 4 << 10;
/// A host can have thousands of stopped containers, which are all inspected at the start.
const MAX_CALLS: usize = 8;

#[derive(Debug, thiserror::Error)]
pub(super) enum ApiError {
    #[error("the daemon answers 404: check the host of docker_sd_configs")]
    NotFound,
    #[error("the daemon answers 409: the container is dead or being removed")]
    Removed,
    #[error("the daemon answers 403: allow the agent to read containers")]
    Forbidden,
    #[error("{0}")]
    Failed(String),
}

pub(super) struct Api {
    /// Without credentials.
    host: String,
    url: Url,
    client: HttpClient,
    basic_auth: Option<BasicAuth>,
    calls: Semaphore,
}

impl Api {
    /// `tcp://` uses TLS if there are settings for it.
    pub(super) fn new(host: &str, tls: &TlsSettings, basic_auth: Option<BasicAuth>) -> Result<Self, String> {
        let socket = host.strip_prefix("unix://");
        let scheme = if *tls == TlsSettings::default() { "http://" } else { "https://" };
        let url =
            if socket.is_some() { "http://docker".to_owned() } else { host.replacen("tcp://", scheme, 1) };
        let url: Url = url.parse().or(Err("the host is not a URL"))?;
        let options = HttpOptions {
            socket: socket.map(Into::into),
            // Each request has a connection of its own: most of them follow a container for its whole life.
            max_idle_per_host: 0,
            ..http_options(&url, tls, "")?
        };
        Ok(Self {
            host: if socket.is_some() { host } else { url.authority() }.to_owned(),
            url,
            client: HttpClient::new(&options),
            basic_auth,
            calls: Semaphore::new(MAX_CALLS),
        })
    }

    pub(super) fn host(&self) -> &str {
        &self.host
    }

    pub(super) async fn get<T: DeserializeOwned>(&self, path: &str) -> Result<T, ApiError> {
        let _turn = self.calls.acquire().await;
        let call = async {
            let body = self.open(path).await?.read_all(MAX_ANSWER_BYTES).await;
            serde_json::from_slice(&body.map_err(|error| self.broken(&error))?)
                .map_err(|error| self.broken(&error))
        };
        tokio::time::timeout(TIMEOUT, call).await.map_err(|error| self.broken(&error))?
    }

    /// Returns a body that may never end. There is no timeout, because podman sends the head with the first line.
    pub(super) async fn open(&self, path: &str) -> Result<Body, ApiError> {
        let (head, body) = self.send(path).await?.into_parts();
        match head.status {
            StatusCode::OK => Ok(body),
            StatusCode::NOT_FOUND => Err(ApiError::NotFound),
            StatusCode::CONFLICT => Err(ApiError::Removed),
            StatusCode::FORBIDDEN => Err(ApiError::Forbidden),
            status => {
                let text = body.read_all(MAX_ERROR_BYTES).await.unwrap_or_default();
                let text = String::from_utf8_lossy(&text);
                Err(ApiError::Failed(format!("{} answers {status}: {}", self.host, text.trim())))
            }
        }
    }

    pub(super) fn broken(&self, error: &(dyn std::error::Error + 'static)) -> ApiError {
        ApiError::Failed(format!("no valid answer from {}: {}", self.host, with_causes(error)))
    }

    async fn send(&self, path: &str) -> Result<Response<Body>, ApiError> {
        let failed =
            |problem: String| ApiError::Failed(format!("cannot connect to {}: {problem}", self.host));
        let mut request = Request::get(format!("{}{path}", self.url.uri.to_string().trim_end_matches('/')));
        let own = self.basic_auth.as_ref().map(BasicAuth::header).transpose().map_err(failed)?;
        if let Some(authorization) = own.or(self.url.authorization.clone()) {
            request = request.header(AUTHORIZATION, authorization);
        }
        let request = request.body(Empty::<Bytes>::new()).map_err(|error| self.broken(&error))?;
        self.client.stream(request).await.map_err(|error| match error {
            HttpClientError::Connect { source, .. } if self.host.starts_with("unix://") => failed(format!(
                "{source}: start the daemon, mount its socket, and let the agent's user open it"
            )),
            HttpClientError::Broken(error) => self.broken(&error),
            error => ApiError::Failed(error.with_causes()),
        })
    }
}
