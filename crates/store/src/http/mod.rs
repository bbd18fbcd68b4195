//! Lets `object_store` use the HTTP client of Larch.
//!
//! So all HTTP settings of the configuration take effect, and error responses keep the store's explanation. It does not
//! retry requests.

mod answer;

use std::time::Duration;

use async_trait::async_trait;
use http::header::USER_AGENT;
use http::uri::Scheme;
use http::{HeaderValue, StatusCode};
use http_body::Body as _;
use http_body_util::BodyExt;
use larch_http::{Body, HttpClientError, HttpOptions};
use larch_telemetry::{Counter, Family};
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse, HttpResponseBody,
    HttpService,
};
use object_store::{ClientConfigKey, ClientOptions};

pub use answer::fuzz_answer;
pub(crate) use answer::{ErrorResponse, element};

/// Minimum speed of a transfer: a fifth of the usual speed of one connection.
pub(crate) const SLOWEST_BYTES_PER_SECOND: u64 = 1 << 20;

/// Connection pool for a store and its token services.
#[derive(Debug, Clone)]
pub(crate) struct Connections {
    client: larch_http::HttpClient,
    head_timeout: Duration,
    requests: Family<Counter, 2>,
}

impl Connections {
    /// `head_timeout` limits the wait for the response headers after the request is sent. `requests` has the labels
    /// status and method.
    pub(crate) fn new(options: &HttpOptions, head_timeout: Duration, requests: Family<Counter, 2>) -> Self {
        Self { client: larch_http::HttpClient::new(options), head_timeout, requests }
    }
}

impl HttpConnector for Connections {
    fn connect(&self, options: &ClientOptions) -> object_store::Result<HttpClient> {
        let allowed = options.get_config_value(&ClientConfigKey::AllowHttp);
        let allows_plain = allowed.is_some_and(|value| value == "true");
        Ok(HttpClient::new(Requests { connections: self.clone(), allows_plain }))
    }
}

/// The request got no response.
#[derive(Debug, thiserror::Error)]
pub(crate) enum RequestFailure {
    #[error("credentials are not sent without TLS")]
    Plain,
    #[error("no response within {0:?}")]
    Late(Duration),
}

#[derive(Debug)]
struct Requests {
    connections: Connections,
    allows_plain: bool,
}

#[async_trait]
impl HttpService for Requests {
    async fn call(&self, mut request: HttpRequest) -> Result<HttpResponse, HttpError> {
        if !self.allows_plain && request.uri().scheme() == Some(&Scheme::HTTP) {
            return Err(HttpError::new(HttpErrorKind::Unknown, RequestFailure::Plain));
        }
        let name = concat!("larch/", env!("CARGO_PKG_VERSION"));
        request.headers_mut().insert(USER_AGENT, HeaderValue::from_static(name));
        let method = request.method().as_str().to_owned();
        let answered = self.exchange(request).await;
        let status = answered.as_ref().map_or("error", |response| status_name(response.status()));
        self.connections.requests.with([status, &method]).inc();
        let (head, body) = answered?.into_parts();
        if ErrorResponse::is_handled_above(head.status) {
            let body = body.map_err(|error| HttpError::new(HttpErrorKind::Interrupted, error));
            return Ok(HttpResponse::from_parts(head, HttpResponseBody::new(body)));
        }
        let (answer, body) = ErrorResponse::read(head.status, body).await;
        if answer.is_missing_object() {
            return Ok(HttpResponse::from_parts(head, body.into()));
        }
        Err(HttpError::new(HttpErrorKind::Unknown, answer))
    }
}

impl Requests {
    async fn exchange(&self, request: HttpRequest) -> Result<http::Response<Body>, HttpError> {
        let to_send = request.body().size_hint().exact().unwrap_or(0);
        let sending = Duration::from_secs(to_send / SLOWEST_BYTES_PER_SECOND);
        let limit = self.connections.head_timeout + sending;
        match tokio::time::timeout(limit, self.connections.client.stream(request)).await {
            Ok(Ok(response)) => Ok(response),
            Ok(Err(error @ HttpClientError::Broken(_))) => Err(HttpError::new(HttpErrorKind::Request, error)),
            Ok(Err(error)) => Err(HttpError::new(HttpErrorKind::Connect, error)),
            Err(_) => Err(HttpError::new(HttpErrorKind::Timeout, RequestFailure::Late(limit))),
        }
    }
}

/// Label for a status. Unusual ones share a label, because a store can send anything.
fn status_name(status: StatusCode) -> &'static str {
    const KNOWN: [(u16, &str); 16] = [
        (200, "200"),
        (201, "201"),
        (202, "202"),
        (204, "204"),
        (206, "206"),
        (304, "304"),
        (400, "400"),
        (401, "401"),
        (403, "403"),
        (404, "404"),
        (409, "409"),
        (412, "412"),
        (416, "416"),
        (429, "429"),
        (500, "500"),
        (503, "503"),
    ];
    let known = KNOWN.iter().find(|(code, _)| *code == status.as_u16());
    known.map_or("other", |(_, name)| name)
}
