//! The delete API of Loki.

use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::body::Body;
use axum::extract::State;
use axum::response::{IntoResponse, Response};
use http::{HeaderName, HeaderValue, Request, StatusCode};
use larch_api::{Form, TenantError};
use larch_engine::request_id;
use larch_limits::DeletionMode;
use larch_logql::RowFilter;
use larch_role::Host;
use larch_routes::Seconds;
use larch_routes::deletes::{CANCEL_DELETE, CREATE_DELETE, DeleteProof, LIST_DELETES, ListedDelete};
use larch_runtime::{Handlers, plain, success};
use larch_store::{DeleteReport, DeleteRequest, DeleteState, NewDelete, ObjectError};
use larch_telemetry::{Counter, Family};
use larch_types::{DeleteRequestId, Span, TenantId, Timestamp};
use tracing::{error, info};

use super::confirm::confirm;
use super::limits::{MAX_COMPILED_BYTES, Refusal, Turns, check_counts, turn};
use super::parameters::{parse, time};
use super::progress::Progress;
use crate::compact::SlowTenants;

pub(crate) struct DeleteApi {
    pub(crate) host: Host,
    pub(crate) cancel_period: Span,
    pub(crate) max_interval: Span,
    /// Accepted requests by tenant.
    pub(crate) received: Family<Counter, 1>,
    pub(crate) slow_tenants: SlowTenants,
    pub(crate) turns: Turns,
}

/// A response that is not a success.
struct Failure {
    status: StatusCode,
    text: String,
}

pub(crate) fn routes(api: Arc<DeleteApi>) -> Router {
    Handlers::new(api)
        .add(&LIST_DELETES, list)
        .add(&CREATE_DELETE, create)
        .add(&CANCEL_DELETE, cancel)
        .into_router()
}

const REQUEST_ID: HeaderName = HeaderName::from_static("x-delete-request-id");

async fn create(State(api): State<Arc<DeleteApi>>, request: Request<Body>) -> Result<Response, Failure> {
    let (tenant, form) = api.open(&request)?;
    let new = parse(&form, api.host.env.clock.now(), api.max_interval);
    let new = new.map_err(|error| refuse(StatusCode::BAD_REQUEST, error))?;
    let id = api.store(&tenant, &new).await?;
    api.received.with([tenant.as_str()]).inc();
    info!(user = %tenant, delete_request_id = request_id(id), query = new.query, "delete request for user added");
    let missing = confirm(&api.host, &tenant, id).await;
    let mut response = if missing.is_empty() {
        StatusCode::NO_CONTENT.into_response()
    } else {
        let names: Vec<String> = missing.iter().map(ToString::to_string).collect();
        let text = format!(
            "the request is stored, but {} did not confirm it and may return the deleted lines for up to five minutes; \
             do not send it again",
            names.join(", ")
        );
        refuse(StatusCode::SERVICE_UNAVAILABLE, text).into_response()
    };
    if let Ok(value) = HeaderValue::from_str(&request_id(id)) {
        response.headers_mut().insert(REQUEST_ID, value);
    }
    Ok(response)
}

async fn list(State(api): State<Arc<DeleteApi>>, request: Request<Body>) -> Result<Response, Failure> {
    let (tenant, form) = api.open(&request)?;
    let range = time(form.get("start")).zip(time(form.get("end")));
    Ok(success(&LIST_DELETES, &api.listed(&tenant, range).await?))
}

async fn cancel(State(api): State<Arc<DeleteApi>>, request: Request<Body>) -> Result<Response, Failure> {
    let (tenant, form) = api.open(&request)?;
    let known = api.host.deletes.of(&tenant, Duration::ZERO).await?;
    let wanted = |request: &&DeleteRequest| {
        request.state != DeleteState::Cancelled && request_id(request.id) == form.get("request_id")
    };
    let Some(found) = known.iter().find(wanted) else {
        return Err(refuse(StatusCode::NOT_FOUND, "could not find delete request with given id"));
    };
    if found.state == DeleteState::Finished && form.get("force") != "processed" {
        let text = "deletion of request which is in process or already processed is not allowed";
        return Err(refuse(StatusCode::BAD_REQUEST, text));
    }
    let age = api.host.env.clock.now().since(found.created);
    let is_late = !api.cancel_period.is_zero() && age > api.cancel_period;
    if (found.state == DeleteState::Started || is_late) && !matches!(form.get("force"), "true" | "processed")
    {
        let text = format!(
            "Cancellation of partially completed delete request or delete request past the deadline of {} since its \
             creation is not allowed. To force, use the ?force query parameter",
            api.cancel_period.to_go()
        );
        return Err(refuse(StatusCode::BAD_REQUEST, text));
    }
    api.host.deletes.cancel(&tenant, found.id).await?;
    Ok(StatusCode::NO_CONTENT.into_response())
}

impl DeleteApi {
    /// The tenant and the parameters in the URL. Bodies are ignored.
    fn open(&self, request: &Request<Body>) -> Result<(TenantId, Form), Failure> {
        let tenant = match self.host.tenancy.whole_tenant(request.headers(), request.extensions()) {
            Ok(access) => access.tenant,
            Err(TenantError::Invalid(error)) => return Err(refuse(StatusCode::UNAUTHORIZED, error)),
            Err(TenantError::Denied(denial)) => return Err(refuse(StatusCode::FORBIDDEN, denial)),
        };
        if self.host.limits.limits(&tenant).deletion_mode == DeletionMode::Disabled {
            return Err(refuse(StatusCode::FORBIDDEN, "deletion is not available for this tenant"));
        }
        let form = Form::parse(&[], request.uri().query().unwrap_or_default());
        Ok((tenant, form.map_err(|error| refuse(StatusCode::BAD_REQUEST, error))?))
    }

    /// Checks the limits, and stores a new request.
    async fn store(&self, tenant: &TenantId, new: &NewDelete) -> Result<DeleteRequestId, Failure> {
        let Host { deletes, limits, env, .. } = &self.host;
        let _turn = turn(&self.turns.create, tenant).await?;
        let known = deletes.of(tenant, Duration::ZERO).await?;
        check_counts(&known, new, limits.limits(tenant).deletion_mode)?;
        let in_force = deletes.in_force(tenant, &known).await.map_err(Refusal::from)?;
        let used: u64 = in_force.iter().map(|(_, filter)| filter.bytes()).sum();
        let query = new.query.clone();
        let room = MAX_COMPILED_BYTES.saturating_sub(used);
        let filter = deletes
            .threads()
            .run(tenant, move |_| RowFilter::new(&query, room))
            .await
            .map_err(Refusal::from)?;
        if let Some(problem) = filter.problem() {
            let refusal =
                if filter.is_too_large() { Refusal::Memory } else { Refusal::Query(problem.to_owned()) };
            return Err(refusal.into());
        }
        let id = loop {
            let id = env.new_delete_request_id();
            if !known.iter().any(|other| request_id(other.id) == request_id(id)) {
                break id;
            }
        };
        deletes.create(tenant, id, new.clone()).await?;
        Ok(id)
    }

    async fn listed(
        &self,
        tenant: &TenantId,
        range: Option<(Timestamp, Timestamp)>,
    ) -> Result<Vec<ListedDelete>, Failure> {
        let _turn = turn(&self.turns.list, tenant).await?;
        let known = self.host.deletes.of(tenant, Duration::ZERO).await?;
        let mut listed = Vec::new();
        let mut progress = Progress::new(&self.host.catalog, tenant);
        for (request, filter) in self.host.deletes.in_force(tenant, &known).await.map_err(Refusal::from)? {
            if range.is_none_or(|(start, end)| request.start <= end && request.end > start) {
                listed.push(self.show(tenant, request, &filter, &mut progress).await?);
            }
        }
        listed.sort_by(|one, other| one.created_at.0.total_cmp(&other.created_at.0));
        Ok(listed)
    }

    async fn show(
        &self,
        tenant: &TenantId,
        request: &DeleteRequest,
        filter: &RowFilter,
        progress: &mut Progress<'_>,
    ) -> Result<ListedDelete, ObjectError> {
        let mut status = "received".to_owned();
        let mut report = None;
        if request.state == DeleteState::Finished {
            report = self.host.deletes.report(tenant, request.id).await?;
            status = "processed".to_owned();
        } else if request.state == DeleteState::Started {
            status = format!("{}% Complete", progress.percentage(request).await?);
        }
        let seconds = |nanos: i64| Seconds(nanos.div_euclid(1_000_000_000) as f64);
        Ok(ListedDelete {
            id: request_id(request.id),
            start_time: seconds(request.start.nanos()),
            end_time: seconds(request.end.nanos() - 1),
            query: request.query.clone(),
            status,
            created_at: seconds(request.created.nanos()),
            exact_range: Some(
                [request.start, request.end.minus(Span::from_nanos(1))].map(|time| time.to_string()),
            ),
            report: report.map(show_report),
            problem: filter
                .problem()
                .map(str::to_owned)
                .or_else(|| self.slow_tenants.problem(tenant, request.id)),
        })
    }
}

fn show_report(report: DeleteReport) -> DeleteProof {
    let DeleteReport { segments_rewritten, rows_removed, finished, checksum } = report;
    DeleteProof { segments_rewritten, rows_removed, finished_ns: finished.nanos(), checksum }
}

fn refuse(status: StatusCode, text: impl std::fmt::Display) -> Failure {
    Failure { status, text: format!("{text}\n") }
}

impl IntoResponse for Failure {
    fn into_response(self) -> Response {
        plain(self.status, self.text)
    }
}

impl From<Refusal> for Failure {
    fn from(refusal: Refusal) -> Self {
        refuse(StatusCode::from_u16(refusal.kind().http()).unwrap_or(StatusCode::BAD_REQUEST), refusal)
    }
}

impl From<ObjectError> for Failure {
    fn from(problem: ObjectError) -> Self {
        error!(error = %problem, "a request about deletes failed");
        refuse(
            StatusCode::from_u16(problem.kind().http()).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR),
            problem,
        )
    }
}
