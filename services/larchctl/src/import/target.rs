//! Checks that Larch can take an import, before anything is read.

use larch_client::{Client, ClientError};
use larch_ingest_rules::IngestRules;
use larch_limits::{LimitsSettings, Retention, StreamRetention};
use larch_types::{Secret, Span};
use serde::Deserialize;

use super::peer::Peer;
use super::prediction::Predictor;
use crate::failure::Failure;
use crate::ingest_rules::effect::STAND_IN_KEY;
use crate::process::now;
use crate::rows::lacks_endpoint;
use crate::times::{Range, format_time};

/// Allows for the clocks of the two machines, and for `--since 30d` with a retention of 30 days.
pub(super) const CLOCK_MARGIN: Span = Span::from_mins(1);

/// The limits of the tenant in Larch. Zero means off or unlimited.
#[derive(Deserialize)]
pub(super) struct TargetLimits {
    /// As the server resolves it: without authentication, it ignores the tenant of a request.
    tenant: String,
    import_rate_mb: f64,
    max_query_lookback: Span,
    retention_period: Span,
    retention_stream: Vec<StreamRetention>,
    /// The ingest rules with the limits that they depend on, if there are any.
    rules: Option<LimitsSettings>,
}

impl TargetLimits {
    /// Does not retry, so that a wrong address fails at once.
    pub(super) async fn read(target: &Peer) -> Result<Self, Failure> {
        fetch(&target.client).await.map_err(|error| {
            let is_missing = lacks_endpoint(&error);
            match target.failure(error) {
                Failure::Server(_) if is_missing => Failure::Server(format!(
                    "{} has no /larch/api/v1/import: check that --addr or LARCH_ADDR names a current Larch",
                    target.client.endpoint()
                )),
                failure => failure,
            }
        })
    }

    /// A copy of a tenant to itself would be verified without moving a line.
    pub(super) async fn check_distinct(&self, source: &Peer, target: &Peer) -> Result<(), Failure> {
        if source.client.endpoint().is_same_server(target.client.endpoint())
            && fetch(&source.client).await.is_ok_and(|source| source.tenant == self.tenant)
        {
            return Err(Failure::Usage(format!(
                "source and target are both the tenant {} at {}: name Loki with --source, and Larch with --addr",
                self.tenant,
                target.client.endpoint()
            )));
        }
        Ok(())
    }

    pub(super) fn check_enabled(&self) -> Result<(), Failure> {
        if self.import_rate_mb > 0.0 {
            return Ok(());
        }
        Err(Failure::Denied(format!(
            "imports are off for tenant {}: set import_rate_mb in Larch's limits_config or overrides, for example to 50",
            self.tenant
        )))
    }

    pub(super) fn retention(&self) -> Result<Retention, Failure> {
        let retention_period = self.retention_period;
        let retention_stream = self.retention_stream.clone();
        let limits = LimitsSettings { retention_period, retention_stream, ..LimitsSettings::default() };
        Retention::new(&limits).map_err(|error| Failure::Server(format!("Larch: {error}")))
    }

    pub(super) fn predictor(&self) -> Result<Predictor, Failure> {
        let Some(limits) = self.rules.clone() else { return Ok(Predictor(None)) };
        let rules =
            IngestRules::new(&LimitsSettings { ingest_rules_key: Secret::new(STAND_IN_KEY), ..limits });
        Ok(Predictor(Some(rules.map_err(|error| Failure::Server(format!("Larch: {error}")))?)))
    }

    /// Refuses times whose lines Larch would delete in every stream, or would not return.
    pub(super) fn check_range(&self, range: Range, retention: &Retention) -> Result<(), Failure> {
        let lookback = Some(self.max_query_lookback).filter(|lookback| !lookback.is_zero());
        for (name, age, margin) in
            [("retention", retention.longest(), CLOCK_MARGIN), ("max_query_lookback", lookback, Span::ZERO)]
        {
            if let Some(age) = age.filter(|age| range.start.plus(margin) < now().minus(*age)) {
                return Err(Failure::Usage(format!(
                    "the range starts at {}, beyond Larch's {name} of {}: start later, or raise that limit first",
                    format_time(range.start),
                    age.to_prometheus()
                )));
            }
        }
        Ok(())
    }
}

async fn fetch(client: &Client) -> Result<TargetLimits, ClientError> {
    Ok(serde_json::from_str(client.import_limits().await?.text())?)
}
