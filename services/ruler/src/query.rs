//! Runs the queries of rules on query-frontends.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use larch_limits::LimitsSettings;
use larch_logql::{LabelSet, Sample};
use larch_membership::ServiceKind;
use larch_proto::{InstantRequest, InstantResponse, InstantSample};
use larch_role::TenantLimits;
use larch_rpc::{CallError, Deadline, Queries, TenantContext};
use larch_rules::RuleKind;
use larch_types::{Address, ErrorKind, TenantId, Timestamp};

use crate::metrics::Metrics;
use crate::services::Services;

pub(crate) struct RuleQueries {
    pub(crate) services: Services,
    pub(crate) limits: TenantLimits,
    /// The query-frontend in the settings, which replaces all others.
    pub(crate) configured: Option<Address>,
    pub(crate) metrics: Metrics,
}

/// The rule that asks, its owner, and the tenants whose logs it reads.
#[derive(Debug, Clone, Copy)]
pub(crate) struct QueryOrigin<'a> {
    pub(crate) tenant: &'a TenantId,
    /// Empty means the tenant itself.
    pub(crate) sources: &'a [TenantId],
    pub(crate) rule: &'a str,
    pub(crate) kind: RuleKind,
}

impl RuleQueries {
    /// Evaluates a metric query at a time.
    ///
    /// # Cancel safety
    /// Dropping the future cancels the query.
    pub(crate) async fn instant(
        &self,
        origin: QueryOrigin<'_>,
        query: &str,
        time: Timestamp,
    ) -> Result<Vec<Sample>, CallError> {
        let limits = &self.limits.limits(origin.tenant);
        self.run(origin.tenant, timeout(limits), |frontend, context| async move {
            read(frontend.instant(context, origin.request(query, time)).await?, limits)
        })
        .await
    }

    /// Runs a statement in which `now()` is this time, and returns the JSON of its table.
    ///
    /// # Cancel safety
    /// Dropping the future cancels the statement.
    pub(crate) async fn sql(
        &self,
        origin: QueryOrigin<'_>,
        statement: &str,
        time: Timestamp,
    ) -> Result<Bytes, CallError> {
        let limits = &self.limits.limits(origin.tenant);
        self.run(origin.tenant, timeout(limits), |frontend, context| async move {
            let table = frontend.sql(context, origin.request(statement, time)).await?.table;
            check_size(table.len(), limits)?;
            Ok(table)
        })
        .await
    }

    /// Makes the call to one query-frontend after the other, until one is available.
    async fn run<T, F: Future<Output = Result<T, CallError>>>(
        &self,
        tenant: &TenantId,
        timeout: Duration,
        call: impl Fn(Arc<dyn Queries>, TenantContext) -> F,
    ) -> Result<T, CallError> {
        let begun = self.services.env.clock.monotonic();
        let deadline = Deadline::after(timeout);
        self.metrics.queries.inc();
        let addresses = match &self.configured {
            Some(address) => vec![address.clone()],
            None => self.services.addresses(ServiceKind::WorkQueue),
        };
        let mut result = Err(CallError::new(ErrorKind::Unavailable, "no query-frontend is known"));
        for address in addresses {
            let frontend = self.services.transport.queries(&address);
            result = call(frontend, self.services.context(tenant, deadline)).await;
            if !result.as_ref().is_err_and(|error| error.kind() == ErrorKind::Unavailable) {
                break;
            }
        }
        let took = self.services.env.clock.monotonic().since(begun);
        self.metrics.query_seconds.with([tenant.as_str()]).add(took.as_secs_f64());
        if result.is_err() {
            self.metrics.failed_queries.inc();
        }
        result.map_err(|error| with_limit(error, timeout))
    }
}

impl QueryOrigin<'_> {
    fn request(self, query: &str, time: Timestamp) -> InstantRequest {
        let kind = if self.kind == RuleKind::Recording { "recording" } else { "alerting" };
        let name: String =
            self.rule.chars().map(|c| if c.is_ascii_alphanumeric() { c } else { '_' }).collect();
        InstantRequest {
            query: query.to_owned(),
            time,
            tenants: self.sources.to_vec(),
            // The log lines of queries show them.
            query_tags: format!("source=ruler,rule_name={name},rule_type={kind}"),
        }
    }
}

fn timeout(limits: &LimitsSettings) -> Duration {
    let own = limits.ruler_remote_evaluation_timeout;
    if own.is_zero() { limits.query_timeout.to_std() } else { own.to_std() }
}

/// Names the limit behind a timeout.
fn with_limit(error: CallError, timeout: Duration) -> CallError {
    if error.kind() != ErrorKind::Timeout {
        return error;
    }
    let text = format!(
        "remote rule evaluation exceeded deadline of {:.6}s (defined by ruler_remote_evaluation_timeout)",
        timeout.as_secs_f64()
    );
    CallError::new(ErrorKind::Timeout, text)
}

fn read(response: InstantResponse, limits: &LimitsSettings) -> Result<Vec<Sample>, CallError> {
    let mut bytes = 0;
    let mut samples = Vec::with_capacity(response.samples.len());
    for InstantSample { labels, value } in response.samples {
        let labels = labels.iter().map(|pair| (pair.name.as_str(), pair.value.as_str()));
        bytes += 8 + labels.clone().map(|(name, value)| name.len() + value.len()).sum::<usize>();
        check_size(bytes, limits)?;
        samples.push(Sample { labels: Arc::new(LabelSet::from_pairs(labels)), value });
    }
    Ok(samples)
}

fn check_size(bytes: usize, limits: &LimitsSettings) -> Result<(), CallError> {
    let max_bytes = limits.ruler_remote_evaluation_max_response_size.as_u64();
    if max_bytes > 0 && bytes as u64 > max_bytes {
        let text = format!(
            "the result is larger than {max_bytes} bytes (ruler_remote_evaluation_max_response_size)"
        );
        return Err(CallError::new(ErrorKind::TooLarge, text));
    }
    Ok(())
}
