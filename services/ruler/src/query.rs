//! Runs the queries of rules on query-frontends.

use std::sync::Arc;
use std::time::Duration;

use larch_limits::LimitsSettings;
use larch_logql::{LabelSet, Sample};
use larch_membership::ServiceKind;
use larch_proto::{InstantRequest, InstantResponse, InstantSample};
use larch_role::TenantLimits;
use larch_rpc::{CallError, Deadline};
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

/// The owner of a rule, and the tenants whose logs it reads.
#[derive(Debug, Clone, Copy)]
pub(crate) struct QueryOrigin<'a> {
    pub(crate) tenant: &'a TenantId,
    /// Empty means the tenant itself.
    pub(crate) sources: &'a [TenantId],
    /// Value of `X-Query-Tags`, which the log lines of queries show.
    pub(crate) tags: &'a str,
}

impl RuleQueries {
    /// Evaluates a metric query at a time. The error is the text to show.
    ///
    /// # Cancel safety
    /// Dropping the future cancels the query.
    pub(crate) async fn instant(
        &self,
        origin: QueryOrigin<'_>,
        query: &str,
        time: Timestamp,
    ) -> Result<Vec<Sample>, String> {
        let begun = self.services.env.clock.monotonic();
        self.metrics.queries.inc();
        let limits = self.limits.limits(origin.tenant);
        let result = self.send(origin, query, time, &limits).await;
        let took = self.services.env.clock.monotonic().since(begun);
        self.metrics.query_seconds.with([origin.tenant.as_str()]).add(took.as_secs_f64());
        if result.is_err() {
            self.metrics.failed_queries.inc();
        }
        result
    }

    async fn send(
        &self,
        origin: QueryOrigin<'_>,
        query: &str,
        time: Timestamp,
        limits: &LimitsSettings,
    ) -> Result<Vec<Sample>, String> {
        let timeout = timeout(limits);
        let deadline = Deadline::after(timeout);
        let mut last = "no query-frontend is known".to_owned();
        let addresses = match &self.configured {
            Some(address) => vec![address.clone()],
            None => self.services.addresses(ServiceKind::WorkQueue),
        };
        for address in addresses {
            let request = InstantRequest {
                query: query.to_owned(),
                time,
                tenants: origin.sources.to_vec(),
                query_tags: origin.tags.to_owned(),
            };
            let context = self.services.context(origin.tenant, deadline);
            match self.services.transport.queries(&address).instant(context, request).await {
                Ok(response) => return read(response, limits),
                Err(error) if error.kind() == ErrorKind::Unavailable => last = error.to_string(),
                Err(error) => return Err(error_text(&error, timeout)),
            }
        }
        Err(last)
    }
}

fn timeout(limits: &LimitsSettings) -> Duration {
    let own = limits.ruler_remote_evaluation_timeout;
    if own.is_zero() { limits.query_timeout.to_std() } else { own.to_std() }
}

fn error_text(error: &CallError, timeout: Duration) -> String {
    match error.kind() {
        ErrorKind::Timeout => format!(
            "remote rule evaluation exceeded deadline of {:.6}s (defined by ruler_remote_evaluation_timeout)",
            timeout.as_secs_f64()
        ),
        _ => error.to_string(),
    }
}

fn read(response: InstantResponse, limits: &LimitsSettings) -> Result<Vec<Sample>, String> {
    let max_bytes = limits.ruler_remote_evaluation_max_response_size.as_u64();
    let (mut bytes, mut samples) = (0, Vec::with_capacity(response.samples.len()));
    for InstantSample { labels, value } in response.samples {
        bytes += 8 + labels
            .iter()
            .map(|pair| pair.name.as_str().len() as u64 + pair.value.as_str().len() as u64)
            .sum::<u64>();
        if max_bytes > 0 && bytes > max_bytes {
            return Err(format!(
                "the result is larger than {max_bytes} bytes (ruler_remote_evaluation_max_response_size)"
            ));
        }
        let labels = labels.iter().map(|pair| (pair.name.as_str(), pair.value.as_str()));
        samples.push(Sample { labels: Arc::new(LabelSet::from_pairs(labels)), value });
    }
    Ok(samples)
}
