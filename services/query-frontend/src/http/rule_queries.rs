//! Instant queries of rulers. They have the same limits, metrics and log lines as those of clients.

use std::sync::Arc;

use async_trait::async_trait;
use http::{HeaderMap, HeaderValue};
use larch_api::{Form, QueryTags, ReadAccess, SqlRequest};
use larch_logql::{MetricAnswer, Sample};
use larch_proto::sql::{Format, Statement};
use larch_proto::{InstantRequest, InstantResponse, InstantSample, Pair, SqlResponse};
use larch_rpc::{CallError, Queries, TenantContext};
use larch_types::{TenantId, TenantSet};

use super::execute::Execution;
use super::query::samples_at;
use super::request::ReadRequest;
use super::statement::{Sink, run_statement};
use crate::compute::{COSTLY_PARAMETERS, paying_tenant, run_request};
use crate::error::ReadError;
use crate::frontend::Frontend;

/// Serves the queries of rulers.
pub(crate) struct RuleQueries(pub(crate) Arc<Frontend>);

#[async_trait]
impl Queries for RuleQueries {
    async fn instant(
        &self,
        context: TenantContext,
        request: InstantRequest,
    ) -> Result<InstantResponse, CallError> {
        let frontend = &self.0;
        let read = read_request(frontend, context, &request)?;
        let tenants = read.access.tenants.clone();
        let memory = Arc::clone(&read.memory);
        let bytes = request.query.len();
        let work = Box::pin(answer(Arc::clone(frontend), read, request));
        let found = run_request(frontend, &tenants, &memory, bytes, work).await;
        found.map_err(|error| CallError::new(error.kind(), error.to_string()))
    }

    async fn sql(&self, context: TenantContext, request: InstantRequest) -> Result<SqlResponse, CallError> {
        let frontend = &self.0;
        let read = read_request(frontend, context, &request)?;
        let tenants = read.access.tenants.clone();
        let memory = Arc::clone(&read.memory);
        let bytes = COSTLY_PARAMETERS + request.query.len();
        let work = Box::pin(answer_statement(Arc::clone(frontend), read, request));
        let found = run_request(frontend, &tenants, &memory, bytes, work).await;
        found.map_err(|error| CallError::new(error.kind(), error.to_string()))
    }
}

async fn answer_statement(
    frontend: Arc<Frontend>,
    read: ReadRequest,
    request: InstantRequest,
) -> Result<SqlResponse, ReadError> {
    let text = request.query;
    let now_ns = request.time.nanos();
    let format = Format::Json.into();
    let params = SqlRequest {
        statement: Statement { text, now_ns, format, ..Statement::default() },
        start: None,
        end: None,
    };
    let mut execution = Execution::begin(&frontend, &read, "sql");
    let mut table = b"{".to_vec();
    let ran = run_statement(&mut execution, &params, Sink::Rule(&mut table)).await;
    execution.record.finish(ran.as_ref().map_or_else(|error| error.kind().http(), |_| 200));
    table.push(b'}');
    ran.map(|_| SqlResponse { table: table.into() })
}

async fn answer(
    frontend: Arc<Frontend>,
    read: ReadRequest,
    request: InstantRequest,
) -> Result<InstantResponse, ReadError> {
    let mut execution = Execution::begin(&frontend, &read, "query");
    let found = Box::pin(samples_at(&mut execution, &request.query, request.time)).await;
    execution.record.finish(found.as_ref().map_or_else(|error| error.kind().http(), |_| 200));
    Ok(InstantResponse { samples: samples(found?) })
}

fn read_request(
    frontend: &Frontend,
    context: TenantContext,
    request: &InstantRequest,
) -> Result<ReadRequest, CallError> {
    let TenantContext { tenant, call } = context;
    let tenants: Vec<&str> = match request.tenants.as_slice() {
        [] => vec![tenant.as_str()],
        tenants => tenants.iter().map(TenantId::as_str).collect(),
    };
    let user = tenants.join("|");
    let tenants: TenantSet = user.parse().map_err(|error: larch_types::InvalidTenant| {
        CallError::new(larch_types::ErrorKind::Invalid, error.to_string())
    })?;
    let mut headers = HeaderMap::new();
    if let Ok(tags) = HeaderValue::from_str(&request.query_tags) {
        headers.insert("x-query-tags", tags);
    }
    Ok(ReadRequest {
        memory: frontend.new_budget(paying_tenant(&tenants)),
        access: ReadAccess::unrestricted(tenants),
        user,
        credential_name: "ruler".to_owned(),
        form: Form::default(),
        tags: QueryTags::read(&headers),
        flags: Default::default(),
        no_cache: false,
        header_limits: None,
        id: call.request,
        trace: call.trace,
        now: frontend.env.clock.now(),
        logged_headers: String::new(),
    })
}

fn samples(answer: MetricAnswer) -> Vec<InstantSample> {
    let samples = match answer {
        MetricAnswer::Vector(samples) => samples,
        MetricAnswer::Scalar(value) => vec![Sample { labels: Default::default(), value }],
        MetricAnswer::Matrix(_) => Vec::new(),
    };
    let sample = |sample: Sample| InstantSample {
        labels: sample
            .labels
            .iter()
            .map(|label| Pair { name: label.name.to_string().into(), value: label.value.to_string().into() })
            .collect(),
        value: sample.value,
    };
    samples.into_iter().map(sample).collect()
}
