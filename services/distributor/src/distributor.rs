//! Handles a push from request to response.

mod finish;

use std::fmt::Display;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use axum::extract::ConnectInfo;
use bytes::Bytes;
use http::request::Parts;
use http::{HeaderMap, Request};
use larch_api::{Tenancy, TenantAccess};
use larch_proto::AccessPolicy;
use larch_role::{Host, TenantLimits};
use larch_routes::pushes::ImportLimits;
use larch_rpc::CallContext;
use larch_runtime::{BufferPool, Env};
use larch_telemetry::{Throttle, outgoing_trace};
use larch_types::{ErrorKind, RequestId, TenantId};
use tracing::{Span, debug, warn};

use crate::activity::{Activity, INVALID_PUSH};
use crate::body::read_body;
use crate::compiled_limits::{LimitDefaults, LimitsCache};
use crate::decode::RecordOptions;
use crate::decompress::SizeBound;
use crate::error::PushError;
use crate::failures::{FailureLog, shortened};
use crate::head::{Endpoint, Head};
use crate::import::{self, ImportRefusal};
use crate::inflight::{HeldBytes, Inflight};
use crate::ingest_rules::HIDDEN;
use crate::label_cache::LabelCache;
use crate::label_rules::LabelValues;
use crate::metrics::{Account, Metrics, Reason, Volume, show_ingesters};
use crate::outcome::{PushOutcome, Receipt};
use crate::push_log::{agent_address, log_push, needs_address};
use crate::rate::RateLimiter;
use crate::send::{Origin, Sender};
use crate::settings::DistributorSettings;
use crate::stamp::Stamps;
use crate::stream_rates::StreamRates;
use crate::task::PushTask;
use crate::usage::{PushUsage, UsageTracker};
use crate::workers::Workers;
use crate::write_policy::WritePolicies;

/// A received push.
struct Arrival {
    origin: Origin,
    granted: AccessPolicy,
    usage: PushUsage,
    head: Head,
    body: Bytes,
    /// Address of the client, if it is logged.
    address: String,
    /// Memory accounted to the push.
    held: HeldBytes,
}

pub(crate) struct Distributor {
    env: Env,
    pub(crate) tenancy: Tenancy,
    write_policies: WritePolicies,
    limits: TenantLimits,
    pub(crate) settings: DistributorSettings,
    inflight: Inflight,
    /// Without tenants, there is nobody to leave room for.
    has_tenants: bool,
    workers: Workers,
    limits_cache: LimitsCache,
    rates: RateLimiter,
    stamps: Stamps,
    pub(crate) sender: Sender,
    /// Time for the message of a gRPC push to arrive.
    pub(crate) read_timeout: Duration,
    metrics: Metrics,
    buffers: BufferPool,
    usage: Arc<UsageTracker>,
    pub(crate) activity: Arc<Activity>,
    label_values: Arc<LabelValues>,
    label_cache: Arc<LabelCache>,
    stream_rates: StreamRates,
    failures: Throttle,
    refusals: FailureLog,
}

/// Memory kept for reuse between pushes: a few typical bodies of about a megabyte.
const IDLE_BUFFER_BYTES: usize = 4 << 20;

/// Maximum number of logged failures per second. A broken backend fails every push.
const FAILURES_LOGGED_A_SECOND: u32 = 5;

impl Distributor {
    pub(crate) fn new(host: &Host, settings: DistributorSettings) -> Self {
        let metrics = Metrics::new(&host.metrics);
        let factor = host.settings.common.replication_factor;
        metrics.replication_factor.set(i64::from(factor));
        show_ingesters(&host.metrics, host.members.clone());
        let has_tenants = host.settings.top.auth_enabled;
        Self {
            env: host.env.clone(),
            tenancy: host.tenancy.clone(),
            write_policies: WritePolicies::default(),
            limits: host.limits.clone(),
            inflight: Inflight::new(
                settings.max_inflight_bytes.as_u64(),
                settings.max_inflight_pushes,
                &host.metrics,
            ),
            has_tenants,
            workers: Workers::new(&host.env),
            limits_cache: LimitsCache::new(LimitDefaults {
                policies: settings.default_policy_stream_mappings.clone(),
                label_attributes: settings.otlp_config.default_resource_attributes_as_index_labels.clone(),
            }),
            rates: RateLimiter::new(host.members.clone()),
            stamps: Stamps::new(&host.env),
            sender: Sender::new(host, metrics.clone(), settings.push_worker_count as usize),
            read_timeout: host.settings.server.http_server_read_timeout.to_std(),
            usage: Arc::new(UsageTracker::new(host.usage.clone(), has_tenants, &host.metrics)),
            activity: Arc::new(Activity::new(host.env.clone())),
            label_values: Arc::new(LabelValues::new(metrics.denied_labels.clone())),
            label_cache: Arc::default(),
            stream_rates: StreamRates::new(
                settings.rate_store.stream_rate_update_interval.to_std(),
                has_tenants,
                Arc::clone(&host.env.clock),
                &host.metrics,
            ),
            refusals: FailureLog::new(&settings.write_failures_logging, &host.metrics),
            metrics,
            buffers: BufferPool::new(IDLE_BUFFER_BYTES),
            settings,
            failures: Throttle::new(FAILURES_LOGGED_A_SECOND, Duration::from_secs(1)),
        }
    }

    /// Handles a push over HTTP.
    ///
    /// # Cancel safety
    /// After cancellation, parts of the push may or may not be stored.
    pub(crate) async fn push(
        &self,
        request: Request<Body>,
        endpoint: Endpoint,
    ) -> Result<Receipt, PushError> {
        let (mut parts, body) = request.into_parts();
        let TenantAccess { tenant, policy: granted, authority } = match endpoint {
            Endpoint::Import => self.tenancy.whole_tenant(&parts.headers, &parts.extensions)?,
            _ => self.tenancy.write_access(&parts.headers, &parts.extensions)?,
        };
        let usage = PushUsage::new(&self.usage, &tenant, authority.credential_name(), self.env.clock.now());
        let process = async {
            if endpoint == Endpoint::Import && self.limits.limits(&tenant).import_rate_mb <= 0.0 {
                return Err(ImportRefusal::Off(tenant.clone()).into());
            }
            let mut records: RecordOptions = parts.extensions.remove().unwrap_or_default();
            if matches!(endpoint, Endpoint::Records(_)) && self.limits.limits(&tenant).keep_equal_records {
                records.push_id = Some(format!("{:016x}", self.env.random.next_u64()).into());
            }
            let head = Head { records, ..Head::read(&parts.headers, endpoint)? };
            let held = self.hold(&tenant)?;
            let max = self.settings.max_recv_msg_size.as_u64();
            let body = read_body(&parts.headers, body, max, &held).await?;
            let origin = self.origin(tenant.clone(), parts.extensions.get::<RequestId>());
            let peer = parts.extensions.get::<ConnectInfo<SocketAddr>>().map(|info| info.0);
            let address = self.address(&tenant, &parts.headers, peer);
            self.process(Arrival { origin, granted, usage: usage.clone(), head, body, address, held }).await
        };
        self.watch(&tenant, &usage, endpoint, process).await
    }

    /// Handles a push over gRPC.
    ///
    /// # Cancel safety
    /// After cancellation, parts of the push may or may not be stored.
    pub(crate) async fn push_message(
        &self,
        TenantAccess { tenant, policy: granted, authority }: TenantAccess,
        headers: &HeaderMap,
        request: Option<RequestId>,
        peer: Option<SocketAddr>,
        message: Bytes,
    ) -> Result<Receipt, PushError> {
        let usage = PushUsage::new(&self.usage, &tenant, authority.credential_name(), self.env.clock.now());
        let process = async {
            let head = Head::read(headers, Endpoint::Pusher)?;
            let held = self.hold(&tenant)?;
            held.grow(message.len())?;
            let origin = self.origin(tenant.clone(), request.as_ref());
            let address = self.address(&tenant, headers, peer);
            self.process(Arrival {
                origin,
                granted,
                usage: usage.clone(),
                head,
                body: message,
                address,
                held,
            })
            .await
        };
        self.watch(&tenant, &usage, Endpoint::Pusher, process).await
    }

    /// Returns the limits that decide what the tenant can import, as JSON.
    pub(crate) fn import_limits(&self, head: &Parts) -> Result<ImportLimits, PushError> {
        let access = self.tenancy.whole_tenant(&head.headers, &head.extensions)?;
        Ok(import::describe_limits(&access.tenant, &self.limits))
    }

    /// Registers a push, so that its memory can be counted.
    pub(crate) fn hold(&self, tenant: &TenantId) -> Result<HeldBytes, PushError> {
        Ok(if self.has_tenants { self.inflight.hold_for(tenant) } else { self.inflight.hold() }?)
    }

    /// Logs failures for operators and rejections for the tenant's log.
    async fn watch(
        &self,
        tenant: &TenantId,
        usage: &PushUsage,
        endpoint: Endpoint,
        process: impl Future<Output = Result<Receipt, PushError>>,
    ) -> Result<Receipt, PushError> {
        Span::current().record("tenant", tenant.as_str());
        let outcome = process.await;
        let refusal = match outcome.as_ref().map(|receipt| &receipt.outcome) {
            Ok(PushOutcome::All) => return outcome,
            Ok(PushOutcome::Partly(text) | PushOutcome::Blocked { text, .. }) => text.clone(),
            Err(error) if error.is_failure() => {
                if let Some(suppressed) = self.failures.admit(self.env.clock.monotonic()) {
                    warn!(%error, suppressed, "push failed");
                }
                return outcome;
            }
            // Only the client gets the reason, because it has the content already.
            Err(error) if error.quotes_push() && self.limits.limits(tenant).hides_values() => {
                format!("the push cannot be parsed {HIDDEN}")
            }
            Err(error) => error.to_string(),
        };
        match &outcome {
            // Its lines are known, and counted already.
            Err(PushError::Oversize(_)) => {}
            Err(error) if error.kind() == ErrorKind::TooLarge => {
                self.count_too_large(tenant, usage, endpoint, error)
            }
            Err(error) if error.kind() == ErrorKind::Invalid && !matches!(error, PushError::Ingester(_)) => {
                self.activity.refused(
                    tenant,
                    INVALID_PUSH,
                    Volume { rows: 1, ..Volume::default() },
                    &refusal,
                );
            }
            _ => {}
        }
        if self.limits.operational(tenant).limited_log_push_errors {
            self.refusals.note(self.env.clock.monotonic(), tenant, &refusal);
        } else {
            debug!(error = shortened(&refusal), "push refused");
        }
        outcome
    }

    /// Counts a push that was too large to read as one row with its declared size.
    fn count_too_large(&self, tenant: &TenantId, usage: &PushUsage, endpoint: Endpoint, error: &PushError) {
        let compiled = self.limits_cache.get(self.limits.limits(tenant));
        let line_bytes = match error {
            PushError::BodyTooLarge { size, .. } => *size,
            _ => 0,
        };
        let volume = Volume { rows: 1, line_bytes, metadata_bytes: 0 };
        let account = Account {
            tenant,
            protocol: endpoint.protocol(),
            retention_hours: compiled.default_retention(),
            policy: "",
            internal: false,
        };
        self.discard(account, Reason::BodyTooLarge, volume, error);
        // Nobody is billed for bytes that a header only claims.
        usage.dropped(None, Reason::BodyTooLarge.label(), Volume { line_bytes: 0, ..volume });
    }

    /// Counts rejected rows.
    fn discard(&self, account: Account<'_>, reason: Reason, volume: Volume, error: &dyn Display) {
        self.activity.refused(account.tenant, reason.label(), volume, error);
        self.metrics.discarded(account, reason, volume);
    }

    async fn process(&self, arrival: Arrival) -> Result<Receipt, PushError> {
        let Arrival { origin, granted, usage, head, body, address, held } = arrival;
        head.check_grant(&granted)?;
        let granted = self.write_policies.get(&self.env, &granted).await?;
        // Invalid settings expire nothing.
        let retention = head.is_import().then(|| self.limits.retention(&origin.tenant).unwrap_or_default());
        let task = PushTask {
            retention: retention.flatten(),
            tenant: origin.tenant.clone(),
            operational: self.limits.operational(&origin.tenant),
            address,
            labels_hash: None,
            compiled: self.limits_cache.get(self.limits.limits(&origin.tenant)),
            head,
            granted,
            held,
            now: self.env.clock.now(),
            monotonic: self.env.clock.monotonic(),
            clock: Arc::clone(&self.env.clock),
            metrics: self.metrics.clone(),
            usage,
            activity: Arc::clone(&self.activity),
            label_values: Arc::clone(&self.label_values),
            label_cache: Arc::clone(&self.label_cache),
            buffers: self.buffers.clone(),
        };
        // Uncompressed bodies can be as large as decompressed ones.
        let largest = self.inflight.largest_push().max(self.settings.max_recv_msg_size.as_u64());
        let bound = SizeBound { max: largest.min(self.settings.max_decompressed_size.as_u64()) };
        let (task, checked) = self.workers.run(task, body, bound).await?;
        log_push(&task, &checked);
        let latency = task.compiled.limits.simulated_push_latency;
        if !latency.is_zero() {
            self.env.sleep(latency.to_std()).await;
        }
        self.finish(&origin, &task, checked).await
    }

    /// Returns the address of the client if it is logged.
    fn address(&self, tenant: &TenantId, headers: &HeaderMap, peer: Option<SocketAddr>) -> String {
        if needs_address(&self.limits.operational(tenant)) {
            agent_address(headers, peer)
        } else {
            String::new()
        }
    }

    fn origin(&self, tenant: TenantId, request: Option<&RequestId>) -> Origin {
        let new = CallContext::background(self.env.random.next_u128(), Duration::ZERO);
        let request = request.cloned().unwrap_or(new.request);
        Origin { tenant, request, trace: outgoing_trace(&Span::current()).unwrap_or(new.trace) }
    }
}
