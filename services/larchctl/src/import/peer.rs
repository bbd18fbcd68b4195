//! One of the two servers of an import, with retries that slow down all requests to it.

use std::cell::Cell;
use std::fmt;
use std::time::Duration;

use http::StatusCode;
use larch_client::{Client, ClientError, Retries};
use tokio::time::{Instant, sleep_until};

use crate::connect::Server;
use crate::failure::Failure;
use crate::rows::SliceError;
use crate::terminal::Progress;

/// Requests at once. Loki splits each of them further, and must still serve its users.
pub(super) const PARALLEL_REQUESTS: usize = 4;

/// The pause doubles with each failure of a request. At Larch's rate limit, the first one frees about one push.
const FIRST_PAUSE: Duration = Duration::from_millis(250);
const LONGEST_PAUSE: Duration = Duration::from_secs(30);

/// Shorter pauses are normal at a rate limit, and are not shown.
const SHOWN_PAUSE: Duration = Duration::from_secs(4);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Side {
    Loki,
    Larch,
}

pub(super) struct Peer {
    side: Side,
    /// It sends each request once.
    pub(super) client: Client,
    tenant: Option<String>,
    max_retries: u32,
    /// No request starts before this time.
    paused_until: Cell<Instant>,
}

impl Peer {
    pub(super) fn new(side: Side, mut server: Server) -> Result<Self, Failure> {
        let tenant = server.options.tenant.clone();
        if tenant.as_ref().is_some_and(|tenant| tenant.contains('|')) {
            return Err(Failure::Usage("an import copies one tenant: run it once for each".to_owned()));
        }
        let max_retries = std::mem::replace(&mut server.options.retries, Retries::NONE).max;
        Ok(Self {
            side,
            client: server.connect()?,
            tenant,
            max_retries,
            paused_until: Cell::new(Instant::now()),
        })
    }

    /// Repeats a request while the server is away or overloaded. Incomplete rows become [`Failure::Problems`].
    pub(super) async fn ask<T, E: Into<SliceError>>(
        &self,
        progress: &Progress,
        mut request: impl AsyncFnMut() -> Result<T, E>,
    ) -> Result<T, Failure> {
        let mut retries = 0;
        let mut pause = FIRST_PAUSE;
        loop {
            while self.paused_until.get() > Instant::now() {
                sleep_until(self.paused_until.get()).await;
            }
            let error = match request().await.map_err(Into::into) {
                Ok(response) => return Ok(response),
                Err(SliceError::Incomplete(text)) => {
                    return Err(Failure::Problems(format!("{:?}: {text}", self.side)));
                }
                Err(SliceError::Request(error)) => error,
            };
            if retries == self.max_retries || !is_transient(&error) {
                return Err(self.failure(error));
            }
            if pause >= SHOWN_PAUSE {
                progress.note(format_args!("{:?}: {error}; next try in {} s", self.side, pause.as_secs()));
            }
            self.paused_until.set(self.paused_until.get().max(Instant::now() + pause));
            retries += 1;
            pause = (pause * 2).min(LONGEST_PAUSE);
        }
    }

    /// Names the server, and the settings that reach it.
    pub(super) fn failure(&self, error: ClientError) -> Failure {
        let text = format!("{:?}: {error}", self.side);
        let (address, identity) = match self.side {
            Side::Loki => (
                "--source or LOKI_ADDR",
                "--source-tenant, and LOKI_BEARER_TOKEN or LOKI_USERNAME and LOKI_PASSWORD",
            ),
            Side::Larch => {
                ("--addr or LARCH_ADDR", "--tenant, and LARCH_TOKEN or LARCH_USERNAME and LARCH_PASSWORD")
            }
        };
        match error {
            ClientError::Connect { .. } => {
                Failure::Server(format!("{text}\nCheck that the server runs, and its address: {address}."))
            }
            ClientError::Status { status, .. } => match status {
                StatusCode::UNAUTHORIZED => Failure::Denied(format!("{text}\nCheck {identity}.")),
                StatusCode::FORBIDDEN => Failure::Denied(text),
                _ if error.is_over_budget() => Failure::Denied(text),
                StatusCode::BAD_REQUEST | StatusCode::PAYLOAD_TOO_LARGE => Failure::Usage(text),
                _ => Failure::Server(text),
            },
            ClientError::InvalidRequest(_) => Failure::Usage(text),
            _ => Failure::Server(text),
        }
    }
}

impl fmt::Display for Peer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?} at {}", self.side, self.client.endpoint())?;
        self.tenant.as_ref().map_or(Ok(()), |tenant| write!(f, " (tenant {tenant})"))
    }
}

fn is_transient(error: &ClientError) -> bool {
    match error {
        ClientError::Connect { .. } | ClientError::Broken { .. } | ClientError::Timeout { .. } => true,
        ClientError::Status { status, .. } => {
            (*status == StatusCode::TOO_MANY_REQUESTS && !error.is_over_budget()) || status.is_server_error()
        }
        // A server that fails after its status line can only end the body early, or append its error.
        ClientError::Decode(error) => !error.is_data(),
        ClientError::InvalidRequest(_)
        | ClientError::Tls { .. }
        | ClientError::Route { .. }
        | ClientError::TooLarge { .. } => false,
    }
}

/// Turns a refusal into `None`, for requests that an import can do without. Other failures pass, so that they are retried.
pub(super) fn optional<T>(result: Result<T, ClientError>) -> Result<Option<T>, ClientError> {
    const BUSY: [StatusCode; 3] =
        [StatusCode::TOO_MANY_REQUESTS, StatusCode::BAD_GATEWAY, StatusCode::SERVICE_UNAVAILABLE];
    match result {
        Err(ClientError::Status { status, .. }) if !BUSY.contains(&status) => Ok(None),
        result => result.map(Some),
    }
}
