//! Endpoint for SQL statements.
//!
//! A statement runs in a task of its own, so that its deadline holds also while the client does not read.

use std::io;
use std::pin::pin;
use std::sync::Arc;

use axum::body::Body;
use axum::extract::{Request, State};
use axum::response::Response;
use bytes::Bytes;
use futures_util::future::{ready, select};
use futures_util::{StreamExt, stream};
use http::header::{CONTENT_TYPE, X_CONTENT_TYPE_OPTIONS};
use http::{HeaderName, HeaderValue};
use larch_api::{Bounds, ReadAccess, SqlRequest, sql_table};
use larch_proto::sql::Format;
use larch_routes::sql::SQL;
use tokio::sync::{mpsc, oneshot};
use tracing::{Instrument, Span};

use super::execute::Execution;
use super::handler::{failure_response, finish_response};
use super::request::{RawRequest, ReadRequest, read_access};
use super::response::{error_response, json_response};
use super::statement::{OutputPart, Sink, run_statement};
use crate::compute::{COSTLY_PARAMETERS, run_request};
use crate::error::ReadError;
use crate::frontend::Frontend;

const TIME_RANGE: HeaderName = HeaderName::from_static("x-larch-time-range");

/// Files have no place for warnings.
const WARNING: HeaderName = HeaderName::from_static("x-larch-warning");

/// Parts of the output that wait for the client. Each has at most 256 KB.
const WAITING_PARTS: usize = 2;

pub(super) async fn sql(State(frontend): State<Arc<Frontend>>, request: Request) -> Response {
    receive(frontend, request).await.unwrap_or_else(|error| error_response(&error))
}

async fn receive(frontend: Arc<Frontend>, request: Request) -> Result<Response, ReadError> {
    let access = read_access(&frontend, &request)?;
    let raw = RawRequest::receive(&frontend, &access.tenants, request).await?;
    let (sender, mut parts) = mpsc::channel(WAITING_PARTS);
    let (finish, finished) = oneshot::channel();
    let tenants = access.tenants.clone();
    let memory = Arc::clone(&raw.memory);
    let bytes = COSTLY_PARAMETERS + raw.parameter_bytes() + access.policy_bytes();
    let work = Box::pin(answer(Arc::clone(&frontend), access, raw, sender.clone()));
    let scope = frontend.scope.get().cloned().ok_or(ReadError::Cancelled)?;
    let task = async move {
        let running = async {
            let response = run_request(&frontend, &tenants, &memory, bytes, work).await;
            finish.send(response.unwrap_or_else(|error| error_response(&error))).ok();
        };
        select(pin!(running), pin!(sender.closed())).await;
    };
    scope.spawn("run an SQL statement", task.in_current_span());
    let Some(first) = parts.recv().await else { return finished.await.map_err(|_| ReadError::Cancelled) };
    let mut response = stream_response(first.bytes, parts, finished);
    add_headers(&mut response, first.format, first.bounds);
    for note in first.notes.iter().filter_map(|note| HeaderValue::try_from(note).ok()) {
        response.headers_mut().append(WARNING, note);
    }
    Ok(response)
}

/// If it has streamed a part, only the status of its response counts.
async fn answer(
    frontend: Arc<Frontend>,
    access: ReadAccess,
    raw: RawRequest,
    parts: mpsc::Sender<OutputPart>,
) -> Result<Response, ReadError> {
    // Unlike for LogQL, a client has no other way to learn or limit what a statement reads.
    let header_limits = raw.limits();
    let request = ReadRequest { header_limits, ..ReadRequest::parse(&frontend, &SQL, None, access, raw)? };
    Span::current().record("tenant", request.user.as_str());
    let params = SqlRequest::read(&request.form, request.now)?;
    let format = params.statement.format();
    let mut execution = Execution::begin(&frontend, &request, SQL.name);
    let mut table = Vec::new();
    let sink = if format == Format::Json { Sink::Table(&mut table) } else { Sink::Stream(parts) };
    let response = match run_statement(&mut execution, &params, sink).await {
        Ok(bounds) => {
            let mut response = Response::default();
            if format == Format::Json {
                let body = sql_table(table, &execution.shown_statistics(), &execution.warnings);
                response = json_response(body, Some(Arc::clone(&request.memory)));
            }
            add_headers(&mut response, format, bounds);
            response
        }
        Err(error) => failure_response(&execution, error),
    };
    Ok(finish_response(execution, response))
}

/// The body ends with an error unless the statement succeeds. The server then aborts the connection.
fn stream_response(
    first: Bytes,
    mut parts: mpsc::Receiver<OutputPart>,
    finished: oneshot::Receiver<Response>,
) -> Response {
    let rest = stream::poll_fn(move |context| parts.poll_recv(context)).map(|part| part.bytes);
    let end = stream::once(finished).filter_map(|response| {
        let is_complete = response.is_ok_and(|response| response.status().is_success());
        ready((!is_complete).then(|| Err(io::Error::other("the statement has failed"))))
    });
    Response::new(Body::from_stream(stream::once(ready(first)).chain(rest).map(Ok).chain(end)))
}

fn add_headers(response: &mut Response, format: Format, bounds: Option<Bounds>) {
    let content_type = match format {
        Format::Json | Format::Unspecified => "application/json; charset=UTF-8",
        Format::JsonLines => "application/x-ndjson",
        Format::Csv => "text/csv; charset=UTF-8",
        Format::Arrow => "application/vnd.apache.arrow.stream",
        Format::Parquet => "application/vnd.apache.parquet",
    };
    let headers = response.headers_mut();
    headers.entry(CONTENT_TYPE).or_insert(HeaderValue::from_static(content_type));
    headers.insert(X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    if let Some(value) =
        bounds.and_then(|Bounds { start, end }| HeaderValue::try_from(format!("{start}/{end}")).ok())
    {
        headers.insert(TIME_RANGE, value);
    }
}
