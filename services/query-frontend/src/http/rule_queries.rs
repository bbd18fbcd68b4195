//! Instant queries of rulers. They have the same limits, metrics and log lines as those of clients.

use std::sync::Arc;

use async_trait::async_trait;
use http::{HeaderMap, HeaderValue};
use larch_api::{Form, QueryTags, ReadAccess};
use larch_logql::{MetricAnswer, Sample};
use larch_proto::{InstantRequest, InstantResponse, InstantSample, Pair};
use larch_rpc::{CallError, Queries, TenantContext};
use larch_types::{TenantId, TenantSet};

use super::execute::Execution;
use super::query::samples_at;
use super::request::ReadRequest;
use crate::compute::{paying_tenant, run_request};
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
        let (tenants, memory) = (read.access.tenants.clone(), Arc::clone(&read.memory));
        let bytes = request.query.len();
        let work = Box::pin(answer(Arc::clone(frontend), read, request));
        let found = run_request(frontend, &tenants, &memory, bytes, work).await;
        found.map_err(|error| CallError::new(error.kind(), error.to_string()))
    }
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
