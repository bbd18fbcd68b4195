//! The HTTP port of a receiver, and the bounds on the bodies of its requests.

use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::body::Body;
use axum::middleware::map_response;
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use futures_util::StreamExt;
use http::header::RETRY_AFTER;
use http::{HeaderValue, StatusCode};
use larch_runtime::{Module, Routes, Server, ServerSettings, plain};
use larch_telemetry::{Counter, Family, Registry, Spec, Throttle};
use larch_types::with_causes;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::lines::report;
use crate::intake::{Job, TargetKind};

/// Maximum size of a body, before and after decompression. Shippers send batches of 1 to 4 MiB.
pub(super) const MAX_BODY_BYTES: usize = 8 << 20;

/// Memory for all bodies of one receiver, and for the decoded ones that wait for their sync.
const BODIES_BYTES: usize = 2 * MAX_BODY_BYTES;

/// The applications of one machine need few. Idle connections make room for new ones.
pub(super) const DEFAULT_CONNECTIONS: u32 = 256;

/// A sender can cause any number of warnings, so each kind is logged only this often.
pub(super) const WARNING_PERIOD: Duration = Duration::from_secs(60);

const REQUESTS: Spec<2> = Spec {
    name: "larch_agent_receiver_requests_total",
    help: "Requests to the receivers of pushes and OTLP. A call of gRPC has the status that it would get over HTTP.",
    labels: ["job", "status_code"],
};

/// The reason why a request failed. Its response carries it as an extension, because gRPC fails with the status 200.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(super) enum Refusal {
    #[error("{0}")]
    Invalid(String),
    #[error("{0}")]
    Unsupported(String),
    #[error("the request is too large: send at most 8 MiB, and fewer lines at once")]
    TooLarge,
    #[error("the agent cannot take more lines at present: try again later")]
    Busy,
}

impl Refusal {
    pub(super) fn status(&self) -> StatusCode {
        match self {
            Self::Invalid(_) => StatusCode::BAD_REQUEST,
            Self::Unsupported(_) => StatusCode::UNSUPPORTED_MEDIA_TYPE,
            Self::TooLarge => StatusCode::PAYLOAD_TOO_LARGE,
            Self::Busy => StatusCode::SERVICE_UNAVAILABLE,
        }
    }
}

impl IntoResponse for Refusal {
    fn into_response(self) -> Response {
        let mut response = plain(self.status(), format!("{self}\n"));
        if self == Self::Busy {
            response.headers_mut().insert(RETRY_AFTER, HeaderValue::from_static("1"));
        }
        response.extensions_mut().insert(self);
        response
    }
}

/// Reads bodies within one budget of memory. Clones share it.
#[derive(Clone)]
pub(super) struct Bodies(Arc<Semaphore>);

impl Default for Bodies {
    fn default() -> Self {
        Self(Arc::new(Semaphore::new(BODIES_BYTES)))
    }
}

impl Bodies {
    /// The body counts until the permit is dropped. Only bytes that have arrived count, so that an announced length
    /// reserves nothing.
    pub(super) async fn read(&self, body: Body) -> Result<(Bytes, OwnedSemaphorePermit), Refusal> {
        let mut pieces = body.into_data_stream();
        let mut bytes = Vec::new();
        let mut held = self.reserve(0)?;
        while let Some(piece) = pieces.next().await {
            let piece = piece.map_err(|error| Refusal::Invalid(error.to_string()))?;
            if bytes.len() + piece.len() > MAX_BODY_BYTES {
                return Err(Refusal::TooLarge);
            }
            held.merge(self.reserve(piece.len())?);
            bytes.extend_from_slice(&piece);
        }
        Ok((bytes.into(), held))
    }

    /// More than the largest body counts as that, so that every valid request fits.
    pub(super) fn reserve(&self, bytes: usize) -> Result<OwnedSemaphorePermit, Refusal> {
        Arc::clone(&self.0).try_acquire_many_owned(bytes.min(MAX_BODY_BYTES) as u32).or(Err(Refusal::Busy))
    }
}

/// Counts the responses of a port, and warns of refusals.
struct Responses {
    job: Job,
    requests: Family<Counter, 2>,
    final_refusals: Throttle,
    temporary_refusals: Throttle,
}

impl Responses {
    fn new(job: &Job) -> Self {
        Self {
            job: job.clone(),
            requests: job.registry.counter(REQUESTS),
            final_refusals: Throttle::new(1, WARNING_PERIOD),
            temporary_refusals: Throttle::new(1, WARNING_PERIOD),
        }
    }

    fn count(&self, response: &Response) {
        let refusal = response.extensions().get::<Refusal>();
        let status = refusal.map_or(response.status(), Refusal::status);
        self.requests.with([&self.job.name, status.as_str()]).inc();
        let (throttle, consequence) = match refusal {
            None => return,
            Some(Refusal::Busy) => (&self.temporary_refusals, "are lost unless the sender repeats it"),
            Some(_) => (&self.final_refusals, "are lost; the sender has got the reason"),
        };
        // The reason stays out of the log. It can quote the body, in which no stage has hidden secrets yet.
        if let Some(suppressed) = throttle.admit(self.job.env.clock.monotonic()) {
            tracing::warn!(job = &*self.job.name, %status, suppressed, "a request is refused, and its lines {consequence}");
        }
    }
}

/// Opens the port, which has the server's limits on connections, heads and time, and lists it as a target.
pub(super) async fn serve(
    settings: ServerSettings,
    router: Router,
    kind: TargetKind,
    job: &Job,
) -> Result<(), String> {
    let responses = Arc::new(Responses::new(job));
    let count = move |response: Response| {
        responses.count(&response);
        std::future::ready(response)
    };
    let routes = Routes { data: router.layer(map_response(count)), ..Routes::default() };
    // The metrics of this port would mix with those of the agent's own pages.
    let server = Server::http(settings, job.env.clone(), Registry::default(), routes).named("a receiver");
    server.start(&job.scope).await.map_err(|error| with_causes(&error))?;
    let address = server.address().map(|address| address.to_string()).unwrap_or_default();
    tracing::info!(job = &*job.name, address, "receiving {kind:?}");
    let target = job.target(kind, &address);
    report(&target, None);
    job.spawn("receiver", async move {
        let _target = target;
        std::future::pending::<()>().await;
    });
    Ok(())
}
