//! A client for the few `GET` requests to Docker's Engine API. Paths have no version, so every daemon serves them.

use std::path::PathBuf;
use std::time::Duration;

use bytes::Bytes;
use http::header::{AUTHORIZATION, HOST};
use http::{Request, Response, StatusCode};
use http_body_util::{BodyExt, Empty, Limited};
use hyper::body::Incoming;
use hyper::rt::{Read, Write};
use hyper_util::rt::TokioIo;
use larch_runtime::Connect;
use larch_types::with_causes;
use serde::de::DeserializeOwned;
use tokio::net::UnixStream;
use tokio::sync::Semaphore;
use tower::Service;

use crate::connection::{BasicAuth, TlsSettings, Url, http_options};
use crate::intake::Job;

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

enum Transport {
    Socket(PathBuf),
    Tcp(Box<Url>, Box<Connect>),
}

pub(super) struct Api {
    /// Without credentials.
    host: String,
    transport: Transport,
    basic_auth: Option<BasicAuth>,
    calls: Semaphore,
    job: Job,
}

impl Api {
    /// `tcp://` uses TLS if there are settings for it.
    pub(super) fn new(
        host: &str,
        tls: &TlsSettings,
        basic_auth: Option<BasicAuth>,
        job: &Job,
    ) -> Result<Self, String> {
        let (host, transport) = match host.strip_prefix("unix://") {
            Some(path) => (host.to_owned(), Transport::Socket(path.into())),
            None => {
                let scheme = if *tls == TlsSettings::default() { "http://" } else { "https://" };
                let url = Url::parse(&host.replacen("tcp://", scheme, 1)).or(Err("the host is not a URL"))?;
                let connect = Connect::new(&http_options(&url, tls, "")?);
                (url.host().to_owned(), Transport::Tcp(Box::new(url), Box::new(connect)))
            }
        };
        Ok(Self { host, transport, basic_auth, calls: Semaphore::new(MAX_CALLS), job: job.clone() })
    }

    pub(super) fn host(&self) -> &str {
        &self.host
    }

    pub(super) async fn get<T: DeserializeOwned>(&self, path: &str) -> Result<T, ApiError> {
        let _turn = self.calls.acquire().await;
        let call = async {
            let body = Limited::new(self.open(path).await?, MAX_ANSWER_BYTES).collect().await;
            serde_json::from_slice(&body.map_err(|error| self.broken(&*error))?.to_bytes())
                .map_err(|error| self.broken(&error))
        };
        tokio::time::timeout(TIMEOUT, call).await.map_err(|error| self.broken(&error))?
    }

    /// Returns a body that may never end. There is no timeout, because podman sends the head with the first line.
    pub(super) async fn open(&self, path: &str) -> Result<Incoming, ApiError> {
        let (head, body) = Box::pin(self.send(path)).await?.into_parts();
        match head.status {
            StatusCode::OK => Ok(body),
            StatusCode::NOT_FOUND => Err(ApiError::NotFound),
            StatusCode::CONFLICT => Err(ApiError::Removed),
            StatusCode::FORBIDDEN => Err(ApiError::Forbidden),
            status => {
                let text = Limited::new(body, MAX_ERROR_BYTES).collect().await.unwrap_or_default().to_bytes();
                let text = String::from_utf8_lossy(&text);
                Err(ApiError::Failed(format!("{} answers {status}: {}", self.host, text.trim())))
            }
        }
    }

    pub(super) fn broken(&self, error: &(dyn std::error::Error + 'static)) -> ApiError {
        ApiError::Failed(format!("no valid answer from {}: {}", self.host, with_causes(error)))
    }

    /// Each request has a connection of its own: most of them follow a container for its whole life.
    async fn send(&self, path: &str) -> Result<Response<Incoming>, ApiError> {
        let failed =
            |problem: String| ApiError::Failed(format!("cannot connect to {}: {problem}", self.host));
        match &self.transport {
            Transport::Socket(socket) => {
                let cure = "start the daemon, mount its socket, and let the agent's user open it";
                let stream =
                    UnixStream::connect(socket).await.map_err(|error| failed(format!("{error}: {cure}")))?;
                self.exchange(TokioIo::new(stream), Request::get(path).header(HOST, "docker")).await
            }
            Transport::Tcp(url, connect) => {
                let stream = connect.clone().call(url.uri.clone()).await;
                let stream = stream.map_err(|error| failed(with_causes(&error)))?;
                let path = format!("{}{path}", url.uri.path().trim_end_matches('/'));
                let mut request = Request::get(path).header(HOST, url.host());
                let own = self.basic_auth.as_ref().map(BasicAuth::header).transpose().map_err(failed)?;
                if let Some(authorization) = own.or(url.authorization.clone()) {
                    request = request.header(AUTHORIZATION, authorization);
                }
                self.exchange(stream, request).await
            }
        }
    }

    async fn exchange(
        &self,
        stream: impl Read + Write + Unpin + Send + 'static,
        request: http::request::Builder,
    ) -> Result<Response<Incoming>, ApiError> {
        let request = request.body(Empty::<Bytes>::new()).map_err(|error| self.broken(&error))?;
        let handshake = hyper::client::conn::http1::handshake(stream).await;
        let (mut sender, connection) = handshake.map_err(|error| self.broken(&error))?;
        // It ends when the body does, or is dropped.
        self.job.spawn("docker connection", connection);
        sender.send_request(request).await.map_err(|error| self.broken(&error))
    }
}
