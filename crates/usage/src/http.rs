//! The routes of reports: for the readers of a tenant, and for operators.

use std::sync::Arc;

use axum::Router;
use axum::extract::State;
use axum::response::{IntoResponse, Response};
use http::StatusCode;
use http::header::CONTENT_TYPE;
use http::request::Parts;
use larch_api::{Form, Tenancy, TenantError};
use larch_routes::JsonRoute;
use larch_routes::usage::{CLUSTER_USAGE, CLUSTER_USAGE_QUERIES, USAGE, USAGE_QUERIES, UsageReport};
use larch_runtime::{Handlers, plain};
use larch_types::TenantId;

use crate::report::{CostliestQueries, Reader, Report, ReportError, Selection, Sums};

struct Api {
    reader: Reader,
    tenancy: Tenancy,
}

pub(crate) fn routes(reader: Reader, tenancy: Tenancy) -> Router {
    let handlers = Handlers::new(Arc::new(Api { reader, tenancy }));
    let handlers = add_report::<Sums>(handlers, &USAGE, &CLUSTER_USAGE);
    add_report::<CostliestQueries>(handlers, &USAGE_QUERIES, &CLUSTER_USAGE_QUERIES).into_router()
}

fn add_report<R: Report>(
    handlers: Handlers<Arc<Api>>,
    for_tenants: &JsonRoute<UsageReport<R::Body>>,
    for_operators: &JsonRoute<UsageReport<R::Body>>,
) -> Handlers<Arc<Api>> {
    handlers.add(for_tenants, of_tenant::<R>).add(for_operators, of_cluster::<R>)
}

async fn of_tenant<R: Report>(State(api): State<Arc<Api>>, head: Parts) -> Response {
    let report = async {
        let access = api.tenancy.single_read_access(&head.headers, &head.extensions)?;
        // Even the caller's own scanned bytes would tell of hidden streams.
        if access.policy.is_restricted() {
            return Err(ReportError::Restricted);
        }
        api.report::<R>(&parameters(&head)?, Some(access.tenant)).await
    };
    respond(report.await)
}

async fn of_cluster<R: Report>(State(api): State<Arc<Api>>, head: Parts) -> Response {
    let report = async {
        let form = parameters(&head)?;
        let tenant = Some(form.get("tenant")).filter(|name| !name.is_empty()).map(str::parse).transpose();
        api.report::<R>(&form, tenant.map_err(TenantError::Invalid)?).await
    };
    respond(report.await)
}

impl Api {
    async fn report<R: Report>(&self, form: &Form, tenant: Option<TenantId>) -> Result<String, ReportError> {
        let selection = Selection::read(form, self.reader.env.clock.now().day(), tenant)?;
        Box::pin(self.reader.run(selection, R::new(form)?)).await
    }
}

fn parameters(head: &Parts) -> Result<Form, ReportError> {
    Ok(Form::parse(b"", head.uri.query().unwrap_or_default())?)
}

fn respond(report: Result<String, ReportError>) -> Response {
    match report {
        Ok(json) => ([(CONTENT_TYPE, "application/json")], json).into_response(),
        Err(error) => {
            let status = StatusCode::from_u16(error.kind().http()).unwrap_or(StatusCode::BAD_REQUEST);
            plain(status, format!("{error}\n"))
        }
    }
}
