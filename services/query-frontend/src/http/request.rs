//! Parses what all query endpoints need from a request: tenants, parameters and headers.

use std::sync::Arc;

use axum::body::Body;
use axum::extract::Request;
use futures_util::StreamExt;
use http::header::{ACCEPT, CACHE_CONTROL, CONTENT_TYPE};
use http::request::Parts;
use http::{HeaderMap, HeaderName, Method};
use http_body_util::Limited;
use larch_api::{EncodingFlags, Form, ParamError, QueryTags, ReadAccess, TenantError};
use larch_logql::QueryBudget;
use larch_routes::Route;
use larch_runtime::{BodyError, SECRET_HEADERS};
use larch_telemetry::outgoing_trace;
use larch_types::{InvalidTenant, RequestId, TenantSet, Timestamp, TraceContext};
use tracing::Span;

use crate::compute::paying_tenant;
use crate::error::ReadError;
use crate::frontend::Frontend;
use crate::limits::RequestLimits;

/// A request that was received completely, but is not parsed yet.
pub(super) struct RawRequest {
    pub(super) memory: Arc<QueryBudget>,
    parts: Parts,
    /// Empty unless it is a form.
    body: Vec<u8>,
}

pub(super) struct ReadRequest {
    pub(super) access: ReadAccess,
    /// Tenants joined with `|`. The queue serves these in turn.
    pub(super) user: String,
    /// Names the caller in the daily usage.
    pub(super) credential_name: String,
    pub(super) form: Form,
    pub(super) tags: QueryTags,
    pub(super) flags: EncodingFlags,
    pub(super) no_cache: bool,
    /// Limits from the request header, if the settings allow them.
    pub(super) header_limits: Option<RequestLimits>,
    pub(super) id: RequestId,
    pub(super) trace: TraceContext,
    pub(super) now: Timestamp,
    /// Memory of the request and its results, until the client has read the response.
    pub(super) memory: Arc<QueryBudget>,
    /// Headers to log for slow queries, as text.
    pub(super) logged_headers: String,
}

impl RawRequest {
    /// Receives the body. It counts as the tenant's memory while it arrives, because a client can withhold its end.
    pub(super) async fn receive(
        frontend: &Frontend,
        tenants: &TenantSet,
        request: Request,
    ) -> Result<Self, ReadError> {
        let (parts, frames) = request.into_parts();
        let memory = frontend.new_budget(paying_tenant(tenants));
        let mut body = Vec::new();
        let content_type = read_header(&parts.headers, CONTENT_TYPE);
        let media_type = content_type.split(';').next().unwrap_or_default().trim();
        if parts.method == Method::POST
            && media_type.eq_ignore_ascii_case("application/x-www-form-urlencoded")
        {
            let max_body = frontend.config.frontend.max_body_size.as_usize();
            let mut frames = Body::new(Limited::new(frames, max_body)).into_data_stream();
            while let Some(frame) = frames.next().await {
                let frame = frame.map_err(|error| body_error(&error))?;
                // A vector grows by doubling.
                memory.take(2 * frame.len() as u64)?;
                body.extend_from_slice(&frame);
            }
        }
        Ok(Self { memory, parts, body })
    }

    pub(super) fn parameter_bytes(&self) -> usize {
        self.body.len() + self.parts.uri.path_and_query().map_or(0, |target| target.as_str().len())
    }

    pub(super) fn limits(&self) -> Option<RequestLimits> {
        RequestLimits::read(&self.parts.headers)
    }

    pub(super) fn accepts_parquet(&self) -> bool {
        read_header(&self.parts.headers, ACCEPT).contains("application/vnd.apache.parquet")
    }

    /// Parses the parameters of the URL and the body.
    pub(super) fn form(&self) -> Result<Form, ReadError> {
        Ok(Form::parse(&self.body, self.parts.uri.query().unwrap_or_default()).map_err(ParamError::Form)?)
    }
}

impl ReadRequest {
    pub(super) fn parse(
        frontend: &Frontend,
        route: &Route,
        segment: Option<String>,
        access: ReadAccess,
        raw: RawRequest,
    ) -> Result<Self, ReadError> {
        let form = raw.form()?.for_route(route, segment);
        let RawRequest { memory, parts, .. } = raw;
        let user =
            access.tenants.as_slice().iter().map(|tenant| tenant.as_str()).collect::<Vec<_>>().join("|");
        let random = &frontend.env.random;
        let allows_limits = frontend.config.frontend.per_request_limits_enabled;
        let id = parts.extensions.get::<RequestId>().cloned();
        Ok(Self {
            credential_name: access.authority.credential_name(),
            access,
            user,
            form,
            tags: QueryTags::read(&parts.headers),
            flags: EncodingFlags::read(&parts.headers),
            no_cache: read_header(&parts.headers, CACHE_CONTROL).trim().eq_ignore_ascii_case("no-cache"),
            header_limits: allows_limits.then(|| RequestLimits::read(&parts.headers)).flatten(),
            id: id.unwrap_or_else(|| RequestId::from_random(random.next_u64())),
            trace: outgoing_trace(&Span::current()).unwrap_or_else(|| new_trace(random.next_u128())),
            now: frontend.env.clock.now(),
            memory,
            logged_headers: format_logged_headers(frontend, &parts.headers),
        })
    }
}

/// Longer header values are truncated in logs.
const MAX_LOGGED_HEADER_BYTES: usize = 1024;

/// Returns the configured headers as `name=value`, except those with credentials.
fn format_logged_headers(frontend: &Frontend, headers: &HeaderMap) -> String {
    let mut out = String::new();
    for name in &frontend.config.frontend.log_query_request_headers {
        if SECRET_HEADERS.iter().any(|secret| name.eq_ignore_ascii_case(secret)) {
            continue;
        }
        for value in headers.get_all(name.as_str()) {
            let value = String::from_utf8_lossy(value.as_bytes());
            let separator = if out.is_empty() { "" } else { "," };
            let end = value.floor_char_boundary(MAX_LOGGED_HEADER_BYTES);
            out.push_str(&format!("{separator}{}={}", name.to_ascii_lowercase(), &value[..end]));
        }
    }
    out
}

pub(super) fn read_access(frontend: &Frontend, request: &Request) -> Result<ReadAccess, ReadError> {
    let access = frontend.tenancy.read_access(request.headers(), request.extensions())?;
    if access.tenants.single().is_err() && !frontend.config.frontend.multi_tenant_queries_enabled {
        return Err(TenantError::Invalid(InvalidTenant::Several).into());
    }
    Ok(access)
}

/// Maps a read error to `BodyTooLarge` if the endpoint's or the server's size limit was reached.
fn body_error(error: &axum::Error) -> ReadError {
    let mut cause: Option<&(dyn std::error::Error + 'static)> = Some(error);
    while let Some(error) = cause {
        let is_ours = error.is::<http_body_util::LengthLimitError>();
        if is_ours || matches!(error.downcast_ref(), Some(BodyError::TooLarge)) {
            return ReadError::BodyTooLarge;
        }
        cause = error.source();
    }
    ReadError::BodyBroken
}

fn read_header(headers: &HeaderMap, name: HeaderName) -> String {
    headers.get(name).map(|value| String::from_utf8_lossy(value.as_bytes()).into_owned()).unwrap_or_default()
}

/// Creates a trace context for a request without one.
#[expect(clippy::expect_used, reason = "neither id is 0")]
fn new_trace(random: u128) -> TraceContext {
    TraceContext::new(random | 1, (random >> 64) as u64 | 1, 0).expect("ids that are not 0")
}
