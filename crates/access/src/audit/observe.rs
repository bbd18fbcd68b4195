//! Follows a request to its end. The record is made on drop, so a client that disconnects is recorded too.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use axum::body::Body;
use axum::response::Response;
use bytes::Bytes;
use http::StatusCode;
use http_body::Frame;
use http_body_util::BodyExt;
use larch_api::Denial;
use larch_runtime::{data_bytes, plain};
use larch_types::ErrorKind;

use super::capture::Capture;
use super::journal::{Journal, Rank};
use super::record::{Caller, Note, Record};
use super::summary::Summaries;

/// The status of a request that has ended without a response, as in the server's metrics.
const CANCELLED: u16 = 499;

/// A request that gets a record of its own.
pub(super) struct PendingRecord {
    journal: Arc<Journal>,
    record: Record,
    rank: Rank,
    capture: Capture,
}

/// A request that is counted in a summary.
pub(super) struct PendingSummary<'a> {
    summaries: &'a Summaries,
    caller: Caller,
    received: Arc<AtomicU64>,
}

impl PendingRecord {
    pub(super) fn new(journal: &Arc<Journal>, mut record: Record, rank: Rank, capture: Capture) -> Self {
        record.caller.status = Some(CANCELLED);
        Self { journal: Arc::clone(journal), record, rank, capture }
    }

    /// A tail is recorded when it opens, because the response that switches to a WebSocket has no body.
    pub(super) fn finish(mut self, response: Response) -> Response {
        // The handler has only seen a body that failed.
        let response = self.capture.denial().map_or(response, |denial| answer_denial(&denial));
        self.record.caller.status = Some(status_of(&response));
        self.record.note = response.extensions().get::<Note>().map(|note| note.0.clone());
        self.record.bytes = Some(0);
        if response.status().is_informational() {
            return response;
        }
        response.map(|body| Body::new(body.inspect_frame(move |frame| self.count(frame))))
    }

    fn count(&mut self, frame: &Frame<Bytes>) {
        *self.record.bytes.get_or_insert(0) += data_bytes(frame);
    }
}

impl Drop for PendingRecord {
    fn drop(&mut self) {
        self.capture.describe(&mut self.record);
        self.journal.allowances.charge_query(&mut self.record);
        self.journal.add(&self.record, self.rank);
    }
}

impl<'a> PendingSummary<'a> {
    /// Returns the body for the handler.
    pub(super) fn new(summaries: &'a Summaries, mut caller: Caller, body: Body) -> (Self, Body) {
        caller.status = Some(CANCELLED);
        // These calls work on one tenant, whatever their header names.
        caller.tenants.truncate(1);
        let received = Arc::new(AtomicU64::new(0));
        let shared = Arc::clone(&received);
        let count = move |frame: &Frame<Bytes>| {
            shared.fetch_add(data_bytes(frame), Ordering::Relaxed);
        };
        (Self { summaries, caller, received }, Body::new(body.inspect_frame(count)))
    }

    pub(super) fn finish(mut self, response: &Response) {
        self.caller.status = Some(status_of(response));
    }
}

impl Drop for PendingSummary<'_> {
    fn drop(&mut self) {
        self.summaries.add_allowed(std::mem::take(&mut self.caller), self.received.load(Ordering::Relaxed));
    }
}

pub(super) fn answer_denial(denial: &Denial) -> Response {
    let status = StatusCode::from_u16(denial.kind.http()).unwrap_or(StatusCode::FORBIDDEN);
    plain(status, format!("{denial}\n"))
}

/// A failed gRPC call has the HTTP status 200, and its own status in a header.
fn status_of(response: &Response) -> u16 {
    let grpc = response.headers().get("grpc-status").and_then(|code| code.to_str().ok()?.parse::<i32>().ok());
    match grpc {
        None | Some(0) => response.status().as_u16(),
        Some(code) => ErrorKind::from_grpc(code).http(),
    }
}
