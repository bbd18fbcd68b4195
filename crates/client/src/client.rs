//! Sends requests: adds the tenant and the credentials, retries, and enforces the limits.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http::header::{AUTHORIZATION, CONTENT_LENGTH};
use http::{HeaderValue, Method, Request, Response, Uri};
use http_body_util::Full;
use larch_http::HttpClient;
use tokio::time::{Instant, sleep, timeout};

use crate::body::Body;
use crate::endpoint::Endpoint;
use crate::error::{ClientError, SetupError};
use crate::options::{ClientOptions, Credentials};
use crate::retry::{Repetition, Retries};

const TENANT: &str = "x-scope-orgid";

/// Client of one server. Clones share its connections. It follows no redirects, so credentials reach no other host.
///
/// # Cancel safety
/// After a call is dropped, the server may have handled its request or not.
#[derive(Clone)]
pub struct Client {
    http: HttpClient,
    endpoint: Arc<Endpoint>,
    tenant: Option<String>,
    authorization: Option<HeaderValue>,
    retries: Retries,
    timeout: Duration,
    pub(crate) max_response_bytes: usize,
}

impl Client {
    /// Reads the TLS files. The first request connects.
    pub fn new(endpoint: Endpoint, options: &ClientOptions) -> Result<Self, SetupError> {
        let authorization = options.credentials.as_ref().map(Credentials::header).transpose()?;
        Ok(Self {
            http: HttpClient::new(&options.http(&endpoint)?),
            tenant: options.tenant.clone(),
            authorization: authorization.or(endpoint.url.authorization.clone()),
            endpoint: Arc::new(endpoint),
            retries: options.retries,
            timeout: options.timeout,
            max_response_bytes: options.max_response_bytes,
        })
    }

    pub fn endpoint(&self) -> &Endpoint {
        &self.endpoint
    }

    /// A clone that acts for another tenant.
    #[must_use]
    pub fn with_tenant(&self, tenant: &str) -> Self {
        Self { tenant: Some(tenant.to_owned()), ..self.clone() }
    }

    /// A clone with another timeout.
    #[must_use]
    pub fn with_timeout(&self, timeout: Duration) -> Self {
        Self { timeout, ..self.clone() }
    }

    /// Sends any request, and returns its response whatever the status is.
    ///
    /// The URI is a path with parameters, see [`with_query`](crate::with_query). Headers of the request replace those of the
    /// client. The method decides whether the request may arrive twice: a POST may not.
    pub async fn send(&self, request: Request<Bytes>) -> Result<Response<Bytes>, ClientError> {
        let repetition = repetition_of(request.method());
        self.exchange(request, repetition).await
    }

    /// Like [`Client::send`], but returns when the response begins. The body may have any size and duration.
    pub async fn stream(&self, request: Request<Bytes>) -> Result<Response<Body>, ClientError> {
        let repetition = repetition_of(request.method());
        self.within_timeout(self.send_with_retries(request, repetition)).await
    }

    pub(crate) async fn exchange(
        &self,
        request: Request<Bytes>,
        repetition: Repetition,
    ) -> Result<Response<Bytes>, ClientError> {
        self.within_timeout(async {
            let (head, body) = self.send_with_retries(request, repetition).await?.into_parts();
            Ok(Response::from_parts(head, body.collect(self.max_response_bytes).await?))
        })
        .await
    }

    pub(crate) async fn within_timeout<T>(
        &self,
        call: impl Future<Output = Result<T, ClientError>>,
    ) -> Result<T, ClientError> {
        // The box keeps the futures of all callers small.
        let outcome = timeout(self.timeout, Box::pin(call)).await;
        outcome
            .map_err(|_| ClientError::Timeout { server: self.endpoint().to_string(), limit: self.timeout })?
    }

    pub(crate) async fn send_with_retries(
        &self,
        mut request: Request<Bytes>,
        repetition: Repetition,
    ) -> Result<Response<Body>, ClientError> {
        self.complete(&mut request)?;
        let start = Instant::now();
        let mut retries = 0;
        loop {
            let outcome = self.send_once(request.clone()).await;
            let remaining = self.timeout.saturating_sub(start.elapsed());
            let pause = self.retries.pause(retries, repetition, &outcome);
            let Some(pause) = pause.filter(|pause| *pause < remaining) else { return outcome };
            // Closes the connection, so that a load balancer can choose another server.
            if let Ok(response) = outcome {
                response.into_body().into_inner().close();
            }
            sleep(pause).await;
            retries += 1;
        }
    }

    async fn send_once(&self, request: Request<Bytes>) -> Result<Response<Body>, ClientError> {
        let response = self.http.stream(request.map(Full::new)).await;
        let response = response.map_err(|error| ClientError::from_http(self.endpoint(), error))?;
        Ok(response.map(|body| Body::new(body, Arc::clone(&self.endpoint), self.timeout)))
    }

    /// Adds the server, the path prefix, and the headers that the request lacks.
    fn complete(&self, request: &mut Request<Bytes>) -> Result<(), http::Error> {
        let Endpoint { url, prefix, .. } = self.endpoint();
        let mut parts = url.uri.clone().into_parts();
        parts.path_and_query = Some(format!("{prefix}{}", request.uri()).try_into()?);
        *request.uri_mut() = Uri::from_parts(parts)?;
        // Some proxies refuse a POST without a length, and hyper sends none for an empty body.
        if request.method() == Method::POST && request.body().is_empty() {
            request.headers_mut().entry(CONTENT_LENGTH).or_insert(HeaderValue::from(0));
        }
        let headers = request.headers_mut();
        if let Some(tenant) = &self.tenant {
            headers.entry(TENANT).or_insert(HeaderValue::try_from(tenant)?);
        }
        if let Some(authorization) = &self.authorization {
            headers.entry(AUTHORIZATION).or_insert_with(|| authorization.clone());
        }
        Ok(())
    }
}

impl fmt::Debug for Client {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Client")
            .field("endpoint", self.endpoint())
            .field("tenant", &self.tenant)
            .finish_non_exhaustive()
    }
}

fn repetition_of(method: &Method) -> Repetition {
    if method.is_idempotent() { Repetition::Harmless } else { Repetition::Harmful }
}
