//! Middleware that counts, times and logs every request, and answers 500 after a panic.

use std::net::SocketAddr;
use std::panic::AssertUnwindSafe;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::{Context, Poll};

use axum::body::Body;
use axum::extract::{ConnectInfo, Request, State};
use axum::middleware::Next;
use axum::response::Response;
use bytes::Bytes;
use futures_util::FutureExt;
use http::{HeaderMap, Method, StatusCode};
use http_body::{Body as _, Frame};
use http_body_util::BodyExt;
use larch_telemetry::{GaugeGuard, join_trace};
use larch_types::{ErrorKind, Monotonic, RequestId, TraceContext};
use tracing::{Instrument, Span, debug, error, field, info, info_span, warn};

use crate::scope::panic_message;
use crate::server::answers::{method_not_allowed, plain};
use crate::server::body::{FramePoll, data_bytes, intercept_body};
use crate::server::observer::{Observer, Protocol};
use crate::server::request_id::{header_value, request_id};

/// Methods that metrics name. Clients can invent others, and each would get its own series.
const METHODS: [&str; 7] = ["GET", "POST", "PUT", "PATCH", "DELETE", "HEAD", "OPTIONS"];

/// Data of one request. Writes metrics and a log line when it is dropped: after the last byte of the response, or
/// when the client disconnects.
struct Record {
    observer: Arc<Observer>,
    span: Span,
    request_id: RequestId,
    method: String,
    route: String,
    path: String,
    /// The client's address. Empty unless the server is set to log it.
    source: String,
    headers: String,
    begun: Monotonic,
    received: Arc<AtomicU64>,
    sent: u64,
    websocket: bool,
    outcome: Outcome,
    _inflight: GaugeGuard,
}

/// Result of a request.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Outcome {
    /// The client disconnected before a response was sent.
    Cancelled,
    Http(StatusCode),
    /// Number of the gRPC status. It is known once the trailers are sent.
    Grpc(Option<i32>),
}

/// The middleware. It runs inside the router, where the route is known.
pub(crate) async fn observe(State(observer): State<Arc<Observer>>, request: Request, next: Next) -> Response {
    let (mut record, request) = Record::begin(&observer, request);
    let span = record.span.clone();
    let answering = async {
        if observer.protocol == Protocol::Http && request.method() == Method::HEAD {
            // Loki does not support HEAD. The router would treat it like GET.
            return method_not_allowed();
        }
        match AssertUnwindSafe(next.run(request)).catch_unwind().await {
            Ok(response) => response,
            Err(panic) => {
                let message = panic_message(&*panic);
                observer.panics.inc();
                error!(error = %message, "panic while processing a request");
                let text = format!("error while processing request: {message}\n");
                plain(StatusCode::INTERNAL_SERVER_ERROR, text)
            }
        }
    };
    let mut response = answering.instrument(span).await;
    response.headers_mut().insert(RequestId::HEADER, header_value(&record.request_id));
    record.set_outcome(&response);
    // The record is written when the body is dropped.
    response.map(|body| intercept_body(body, move |body, cx| record.poll_response(body, cx)))
}

impl Record {
    /// Adds the [`RequestId`] to the extensions of the request, for handlers.
    fn begin(observer: &Arc<Observer>, mut request: Request) -> (Self, Request) {
        let headers = request.headers();
        let method = match observer.protocol {
            Protocol::Http if METHODS.contains(&request.method().as_str()) => request.method().to_string(),
            Protocol::Http => "other".to_owned(),
            Protocol::Grpc => "gRPC".to_owned(),
        };
        let route = observer.route(&request);
        let request_id = request_id(headers, &observer.env.random);
        let span = info_span!("request", request_id = request_id.as_str(), tenant = field::Empty);
        let incoming =
            headers.get(TraceContext::HEADER).and_then(|parent| parent.to_str().ok()?.parse().ok());
        join_trace(&span, incoming, observer.env.random.next_u128());
        let peer = request.extensions().get::<ConnectInfo<SocketAddr>>().map(|info| info.0);
        let received = Arc::new(AtomicU64::new(0));
        let record = Self {
            span,
            request_id,
            path: request.uri().path().to_owned(),
            source: observer.source.as_ref().map(|finder| finder.find(headers, peer)).unwrap_or_default(),
            headers: observer
                .hidden_headers
                .as_ref()
                .map(|hidden| format_headers(headers, hidden))
                .unwrap_or_default(),
            begun: observer.env.clock.monotonic(),
            received: Arc::clone(&received),
            sent: 0,
            websocket: headers.get(http::header::UPGRADE).is_some_and(|upgrade| upgrade == "websocket"),
            outcome: Outcome::Cancelled,
            _inflight: observer.inflight.with([&method, &route]).hold(1),
            observer: Arc::clone(observer),
            method,
            route,
        };
        request.extensions_mut().insert(record.request_id.clone());
        let count = move |frame: &Frame<Bytes>| {
            received.fetch_add(data_bytes(frame), Ordering::Relaxed);
        };
        (record, request.map(|body| Body::new(body.inspect_frame(count))))
    }

    /// Counts the bytes of the response, and reads the status from its trailers.
    fn poll_response(&mut self, body: Pin<&mut Body>, cx: &mut Context<'_>) -> FramePoll {
        let polled = self.span.in_scope(|| body.poll_frame(cx));
        if let Poll::Ready(Some(Ok(frame))) = &polled {
            self.sent += data_bytes(frame);
            if let (Outcome::Grpc(status), Some(trailers)) = (&mut self.outcome, frame.trailers_ref()) {
                *status = grpc_status(trailers);
            }
        }
        polled
    }

    /// Reads the status from the head of the response.
    fn set_outcome(&mut self, response: &Response) {
        self.outcome = match (self.observer.protocol, grpc_status(response.headers())) {
            (Protocol::Http, None) => Outcome::Http(response.status()),
            // OTLP over gRPC also arrives at the HTTP port.
            (_, status) => Outcome::Grpc(status),
        };
    }

    /// The status in metrics and logs. 499 is the usual code for a client that disconnected. In gRPC, 0 is `Ok`
    /// and 1 is `Cancelled`.
    fn status(&self) -> String {
        match &self.outcome {
            Outcome::Cancelled => "499".to_owned(),
            Outcome::Http(status) => status.as_u16().to_string(),
            Outcome::Grpc(Some(0)) => "success".to_owned(),
            Outcome::Grpc(Some(1)) | Outcome::Grpc(None) => "cancel".to_owned(),
            // `Unknown` is the status of errors without a kind.
            Outcome::Grpc(Some(2)) => "error".to_owned(),
            Outcome::Grpc(Some(code)) => ErrorKind::from_grpc(*code).http().to_string(),
        }
    }

    /// Whether operators should see the request. 503 is normal while a process starts, stops or is overloaded.
    fn is_failure(&self) -> bool {
        let status = match &self.outcome {
            Outcome::Cancelled | Outcome::Grpc(None | Some(0)) => return false,
            Outcome::Http(status) => status.as_u16(),
            Outcome::Grpc(Some(code)) => ErrorKind::from_grpc(*code).http(),
        };
        status >= 500 && status != 503
    }

    fn log(&self, status: &str, duration_ms: u64) {
        let method = &self.method;
        let path = &self.path;
        let source = (!self.source.is_empty()).then_some(self.source.as_str());
        let headers = (!self.headers.is_empty()).then_some(self.headers.as_str());
        if self.is_failure() {
            if let Some(suppressed) = self.observer.failures.admit(self.observer.env.clock.monotonic()) {
                warn!(method, path, status, duration_ms, source, headers, suppressed, "request failed");
            }
        } else if self.observer.at_info {
            info!(method, path, status, duration_ms, source, headers, "request");
        } else {
            debug!(method, path, status, duration_ms, source, headers, "request");
        }
    }
}

impl Drop for Record {
    fn drop(&mut self) {
        let took = self.observer.env.clock.monotonic().since(self.begun);
        let status = self.status();
        let websocket = if self.websocket { "true" } else { "false" };
        let observer = &self.observer;
        observer.duration.with([&self.method, &self.route, &status, websocket]).observe(took.as_secs_f64());
        let received = self.received.load(Ordering::Relaxed);
        observer.received.with([&self.method, &self.route]).observe(received as f64);
        observer.sent.with([&self.method, &self.route]).observe(self.sent as f64);
        let duration_ms = u64::try_from(took.as_millis()).unwrap_or(u64::MAX);
        self.span.in_scope(|| self.log(&status, duration_ms));
    }
}

fn grpc_status(headers: &HeaderMap) -> Option<i32> {
    headers.get("grpc-status")?.to_str().ok()?.parse().ok()
}

/// Formats headers for the log, except the `hidden` ones.
fn format_headers(headers: &HeaderMap, hidden: &[String]) -> String {
    let mut out = String::new();
    for (name, value) in headers {
        if !hidden.iter().any(|hidden| hidden == name.as_str()) {
            out.push_str(&format!("{name}: {}; ", String::from_utf8_lossy(value.as_bytes())));
        }
    }
    out
}
