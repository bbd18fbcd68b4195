//! Validates requests for live tails and upgrades their connections.

use std::sync::Arc;

use axum::extract::ws::WebSocketUpgrade;
use axum::extract::ws::rejection::WebSocketUpgradeRejection;
use axum::extract::{RawQuery, State};
use axum::response::Response;
use http::{Extensions, HeaderMap, StatusCode};
use larch_api::{
    EncodingFlags, Form, INTERNAL_LABELS, InvalidTail, TailRequest, TailShape, TenantAccess,
    name_tenant_from_url,
};
use larch_logql::LogExpr;
use larch_runtime::plain;
use larch_types::{ErrorKind, RequestId, Timestamp};
use tracing::Span;

use super::Tails;
use super::serve::serve;
use super::session::Session;
use crate::cpu::LONG_QUERY_BYTES;

/// Clients send only control frames.
const MAX_MESSAGE_BYTES: usize = 64 << 10;

/// Unsent bytes in the websocket. Frames are written one at a time, so only a very large one exceeds this and
/// ends the tail.
const MAX_WAITING_BYTES: usize = 64 << 20;

/// Size of each buffer of a websocket. Small, because each tail has two of them and clients send almost
/// nothing.
const BUFFER_BYTES: usize = 4 << 10;

type Upgrade = Result<WebSocketUpgrade, WebSocketUpgradeRejection>;

pub(super) async fn current(
    State(tails): State<Arc<Tails>>,
    headers: HeaderMap,
    extensions: Extensions,
    query: RawQuery,
    upgrade: Upgrade,
) -> Response {
    let shape = TailShape::Current(EncodingFlags::read(&headers));
    begin(tails, headers, &extensions, query, upgrade, shape).await
}

pub(super) async fn legacy(
    State(tails): State<Arc<Tails>>,
    headers: HeaderMap,
    extensions: Extensions,
    query: RawQuery,
    upgrade: Upgrade,
) -> Response {
    begin(tails, headers, &extensions, query, upgrade, TailShape::Legacy).await
}

async fn begin(
    tails: Arc<Tails>,
    mut headers: HeaderMap,
    extensions: &Extensions,
    query: RawQuery,
    upgrade: Upgrade,
    shape: TailShape,
) -> Response {
    name_tenant_from_url(&mut headers, query.0.as_deref());
    let is_long = query.0.as_ref().is_some_and(|query| query.len() > LONG_QUERY_BYTES);
    let (access, request) = match check_request(&tails, &headers, extensions, query, is_long).await {
        Ok(valid) => valid,
        Err(refusal) => return refusal.into_response(),
    };
    let Ok(upgrade) = upgrade else {
        return Refusal { kind: ErrorKind::Invalid, text: "Bad Request\n".to_owned() }.into_response();
    };
    let Some(scope) = tails.scope.get().filter(|scope| !scope.is_cancelled()).cloned() else {
        let text = "the querier is not running".to_owned();
        return Refusal { kind: ErrorKind::Unavailable, text }.into_response();
    };
    let random = &tails.deps.env.random;
    let id =
        extensions.get::<RequestId>().cloned().unwrap_or_else(|| RequestId::from_random(random.next_u64()));
    let TenantAccess { tenant, policy, authority } = access;
    let session = Session { tails, tenant, policy, authority, request, shape, id, span: Span::current() };
    upgrade
        .max_message_size(MAX_MESSAGE_BYTES)
        .max_frame_size(MAX_MESSAGE_BYTES)
        .read_buffer_size(BUFFER_BYTES)
        .write_buffer_size(BUFFER_BYTES)
        .max_write_buffer_size(MAX_WAITING_BYTES)
        .on_upgrade(async move |socket| {
            // The server's task for the upgrade ends with the role's scope, not with the request.
            let threads = session.tails.parsers.clone();
            let tenant = session.tenant.clone();
            let tail = Box::pin(serve(session, socket, scope.clone()));
            scope.spawn("tail", async move { drop(threads.run(&tenant, || is_long, tail).await) });
        })
}

/// Error response to a request for a tail.
struct Refusal {
    kind: ErrorKind,
    text: String,
}

impl Refusal {
    fn into_response(self) -> Response {
        let status = StatusCode::from_u16(self.kind.http()).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
        plain(status, self.text)
    }
}

impl From<InvalidTail> for Refusal {
    fn from(error: InvalidTail) -> Self {
        Self { kind: error.kind(), text: error.to_string() }
    }
}

async fn check_request(
    tails: &Tails,
    headers: &HeaderMap,
    extensions: &Extensions,
    RawQuery(query): RawQuery,
    is_long: bool,
) -> Result<(TenantAccess, TailRequest), Refusal> {
    let access = tails.tenancy.single_read_access(headers, extensions).map_err(|error| {
        // Loki ends this error with a line break, because its authentication middleware writes it.
        let end = if error.kind() == ErrorKind::Unauthenticated { "\n" } else { "" };
        Refusal { kind: error.kind(), text: format!("{error}{end}") }
    })?;
    let now = tails.deps.env.clock.now();
    let parsed = tails
        .parsers
        .run(&access.tenant, || is_long, async move { parse_request(query.as_deref(), now) })
        .await;
    let request = parsed
        .map_err(|_| Refusal { kind: ErrorKind::Internal, text: "parsing the query failed".to_owned() })??;
    Ok((access, request))
}

fn parse_request(query: Option<&str>, now: Timestamp) -> Result<TailRequest, Refusal> {
    let invalid = |text: String| Refusal { kind: ErrorKind::Invalid, text };
    let form = Form::parse(&[], query.unwrap_or_default()).map_err(|error| invalid(error.to_string()))?;
    let request = TailRequest::read(&form, now)?;
    if names_internal_stream(&request.query) {
        return Err(invalid("internal streams can only be queried from Logs Drilldown".to_owned()));
    }
    Ok(request)
}

/// Whether the query selects streams that Larch writes itself.
fn names_internal_stream(query: &LogExpr) -> bool {
    query.matchers.iter().any(|matcher| INTERNAL_LABELS.contains(&matcher.name.as_str()))
}
