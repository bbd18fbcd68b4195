//! The task of one client: builds pushes, sends them, and reacts to the answers.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use bytes::Bytes;
use http::Response;
use larch_http::Url;
use larch_runtime::Env;
use larch_telemetry::Throttle;
use larch_types::{Monotonic, write_canonical};
use parking_lot::Mutex;
use tokio::sync::Notify;
use tracing::{info, warn};

use super::chunk::{Chunk, write_stream};
use super::endpoint::Transport;
use super::queue::{Batch, MIN_LIMITED_BYTES, Retry, TenantQueue};
use super::settings::ClientSettings;
use super::verdict::{PushVerdict, describe, refused_rows};
use crate::metrics::ClientMetrics;

/// Each kind of refusal is logged this often.
const WARNING_PERIOD: Duration = Duration::from_secs(60);

/// A single line that a rate limit has refused this often is probably above its burst size.
const FAILURES_OF_LARGE_LINE: u32 = 2;

/// The collector's end of a client. It bounds the bytes that it hands over.
pub(crate) struct Outbox {
    pub(crate) settings: ClientSettings,
    /// Host and port of the server, for metrics.
    pub(crate) host: String,
    arrived: Mutex<Vec<Chunk>>,
    queued_bytes: AtomicUsize,
    parked_bytes: AtomicUsize,
    is_flushing: AtomicBool,
    wake: Notify,
}

pub(crate) struct Sender {
    outbox: Arc<Outbox>,
    transport: Arc<dyn Transport>,
    env: Env,
    metrics: ClientMetrics,
    /// Wakes the collector after rows have left the queue.
    progress: Arc<Notify>,
    /// Streams that may wait for one tenant. 0 means no limit.
    max_streams: usize,
    tenants: BTreeMap<String, TenantQueue>,
    last_tenant: String,
    /// By status, or another kind.
    warnings: BTreeMap<String, Throttle>,
    /// The uncompressed push, kept for its memory.
    encoded: Vec<u8>,
    compressor: snap::raw::Encoder,
}

impl Outbox {
    pub(crate) fn new(settings: &ClientSettings) -> Arc<Self> {
        Arc::new(Self {
            host: settings.url.parse::<Url>().map(|url| url.authority().to_owned()).unwrap_or_default(),
            settings: settings.clone(),
            arrived: Mutex::default(),
            queued_bytes: AtomicUsize::new(0),
            parked_bytes: AtomicUsize::new(0),
            is_flushing: AtomicBool::new(false),
            wake: Notify::new(),
        })
    }

    pub(crate) fn add(&self, chunks: Vec<Chunk>) {
        if !chunks.is_empty() {
            self.queued_bytes.fetch_add(chunks.iter().map(Chunk::bytes).sum(), Ordering::AcqRel);
            self.arrived.lock().extend(chunks);
            self.wake.notify_one();
        }
    }

    /// From now on, rows do not wait for a full batch.
    pub(crate) fn flush(&self) {
        if !self.is_flushing.swap(true, Ordering::AcqRel) {
            self.wake.notify_one();
        }
    }

    pub(crate) fn queued_bytes(&self) -> usize {
        self.queued_bytes.load(Ordering::Acquire)
    }

    /// The part of the queued bytes that waits because of its stream or tenant, and must not hold up others.
    pub(crate) fn parked_bytes(&self) -> usize {
        self.parked_bytes.load(Ordering::Acquire)
    }
}

impl Sender {
    pub(crate) fn new(
        outbox: &Arc<Outbox>,
        transport: Arc<dyn Transport>,
        env: &Env,
        metrics: &ClientMetrics,
        progress: &Arc<Notify>,
        max_streams: usize,
    ) -> Self {
        // With a 0 at the start, `increase()` sees the first drop.
        for reason in ["ingester_error", "rate_limited", "stream_limited", "line_too_long", "not_granted"] {
            metrics.count_dropped([&outbox.host, &outbox.settings.tenant_id, reason], 0, 0);
        }
        Self {
            outbox: Arc::clone(outbox),
            transport,
            env: env.clone(),
            metrics: metrics.clone(),
            progress: Arc::clone(progress),
            max_streams,
            tenants: BTreeMap::new(),
            last_tenant: String::new(),
            warnings: BTreeMap::new(),
            encoded: Vec::new(),
            compressor: snap::raw::Encoder::new(),
        }
    }

    /// Never returns.
    ///
    /// # Cancel safety
    /// Unacknowledged rows stay in the ledger.
    pub(crate) async fn run(mut self) {
        loop {
            self.receive();
            let now = self.env.clock.monotonic();
            match self.next_push(now) {
                Some((due, tenant)) if due <= now => self.push(tenant).await,
                Some((due, _)) => {
                    drop(tokio::time::timeout(due.since(now), self.outbox.wake.notified()).await)
                }
                None => self.outbox.wake.notified().await,
            }
        }
    }

    fn receive(&mut self) {
        let outbox = &self.outbox;
        let settings = &self.outbox.settings;
        let arrived = std::mem::take(&mut *outbox.arrived.lock());
        for chunk in arrived {
            let tenant = chunk.stream.tenant().unwrap_or(&settings.tenant_id);
            let queue = self.tenants.entry(tenant.to_owned());
            let queue = queue.or_insert_with(|| TenantQueue::new(settings.batchsize.as_usize()));
            if self.max_streams > 0
                && queue.stream_count() >= self.max_streams
                && !queue.has_stream_of(&chunk)
            {
                let labels = [&*outbox.host, tenant, "stream_limited"];
                self.metrics.count_dropped(labels, chunk.rows, chunk.bytes() as u64);
                outbox.queued_bytes.fetch_sub(chunk.bytes(), Ordering::AcqRel);
                chunk.settle();
                continue;
            }
            queue.add(chunk, |chunk| label_text(chunk, &settings.external_labels));
        }
    }

    /// The earliest push. Tenants whose pushes are due take turns.
    fn next_push(&self, now: Monotonic) -> Option<(Monotonic, String)> {
        let is_flushing = self.outbox.is_flushing.load(Ordering::Acquire);
        let wait = if is_flushing { Duration::ZERO } else { self.outbox.settings.batchwait.to_std() };
        let pushes =
            self.tenants.iter().filter_map(|(tenant, queue)| Some((queue.due(wait)?.max(now), tenant)));
        let (due, tenant) = pushes.min_by_key(|(due, tenant)| (*due, **tenant <= self.last_tenant))?;
        Some((due, tenant.clone()))
    }

    async fn push(&mut self, tenant: String) {
        let Some(mut queue) = self.tenants.remove(&tenant) else { return };
        let start = self.env.clock.monotonic();
        let batch = queue.take(start);
        let body = self.encode(&batch);
        let body_bytes = body.len() as u64;
        let answer = self.transport.push(&tenant, body).await;

        let host = self.outbox.host.as_str();
        let metrics = &self.metrics;
        let status = answer.as_ref().map_or(-1, |response| i32::from(response.status().as_u16())).to_string();
        metrics
            .request_duration
            .with([&status, host])
            .observe_duration(self.env.clock.monotonic().since(start));
        metrics.encoded_bytes.with([host]).add(body_bytes);
        let verdict = PushVerdict::of(&answer);
        if verdict == PushVerdict::Accepted {
            metrics.sent_bytes.with([host]).add(body_bytes);
        } else {
            self.warn(&tenant, status, verdict, &answer);
        }
        if verdict == PushVerdict::TooLarge && batch.rows <= 1 {
            self.warn_of_dropped_line(&tenant, &batch);
        }
        self.warn_of_large_line(&tenant, &queue, &batch, verdict);
        queue.lacks_tenant = verdict == PushVerdict::NoTenant;
        self.react(&tenant, &mut queue, batch, verdict, &answer);

        if queue.stream_count() > 0 {
            self.tenants.insert(tenant.clone(), queue);
        }
        self.last_tenant = tenant;
        self.report_parked();
        self.progress.notify_one();
    }

    fn encode(&mut self, batch: &Batch) -> Bytes {
        self.encoded.clear();
        for part in &batch.parts {
            write_stream(&mut self.encoded, &part.labels, &part.chunks);
        }
        // Only an input of 4 GiB fails, and the queues hold far less.
        self.compressor.compress_vec(&self.encoded).unwrap_or_default().into()
    }

    fn react(
        &self,
        tenant: &str,
        queue: &mut TenantQueue,
        batch: Batch,
        verdict: PushVerdict,
        answer: &Result<Response<Bytes>, String>,
    ) {
        let host = self.outbox.host.as_str();
        let settings = &self.outbox.settings;
        let give_up = |reason, rows: u64| {
            let bytes = batch.bytes as u64 * rows / batch.rows.max(1);
            self.metrics.count_dropped([host, tenant, reason], rows, bytes);
        };
        let is_limited = matches!(verdict, PushVerdict::RateLimited | PushVerdict::StreamLimited);
        match verdict {
            PushVerdict::Accepted => {
                self.metrics.sent_entries.with([host]).add(batch.rows);
                let grown = queue.batch_bytes + queue.batch_bytes.div_ceil(16);
                queue.batch_bytes = grown.min(settings.batchsize.as_usize());
                if queue.retry.failures > 1 {
                    info!(host, tenant, attempts = queue.retry.failures + 1, "pushes succeed again");
                }
            }
            PushVerdict::Blocked => self.metrics.count_blocked([host, tenant], batch.rows),
            PushVerdict::Refused => {
                let text = answer.as_ref().map(|response| String::from_utf8_lossy(response.body()));
                let refused = refused_rows(&text.unwrap_or_default()).unwrap_or(u64::MAX).min(batch.rows);
                give_up("ingester_error", refused);
                self.metrics.sent_entries.with([host]).add(batch.rows - refused);
            }
            PushVerdict::NotGranted(refused) => {
                give_up("not_granted", refused.min(batch.rows));
                self.metrics.sent_entries.with([host]).add(batch.rows.saturating_sub(refused));
            }
            PushVerdict::TooLarge if batch.rows <= 1 => give_up("line_too_long", batch.rows),
            PushVerdict::TooLarge => {
                queue.batch_bytes = batch.bytes.div_ceil(2);
                return queue.put_back(batch, None);
            }
            PushVerdict::StreamLimited if batch.parts.len() > 1 && !settings.drop_rate_limited_batches => {
                return queue.put_back(batch, Some(Retry::default()));
            }
            PushVerdict::RateLimited
            | PushVerdict::StreamLimited
            | PushVerdict::NoTenant
            | PushVerdict::Failed => {
                let is_of_stream = verdict == PushVerdict::StreamLimited;
                let earlier = if is_of_stream { queue.retry_of_stream(&batch) } else { Some(queue.retry) };
                let retry = self.after_failure(earlier.unwrap_or_default());
                let is_exhausted = (1..=retry.failures).contains(&settings.backoff_config.max_retries);
                let is_given_up = is_exhausted || (is_limited && settings.drop_rate_limited_batches);
                if !is_given_up {
                    self.metrics.retries.with([host, tenant]).inc();
                    return queue.postpone(batch, retry, verdict);
                }
                give_up(if is_limited { "rate_limited" } else { "ingester_error" }, batch.rows);
            }
        }
        queue.retry = Retry::default();
        let bytes = batch.bytes;
        queue.settle(batch);
        self.outbox.queued_bytes.fetch_sub(bytes, Ordering::AcqRel);
    }

    /// Doubles the wait. Jitter keeps the agents of a cluster from returning at once.
    fn after_failure(&self, earlier: Retry) -> Retry {
        let backoff = &self.outbox.settings.backoff_config;
        let wait = backoff.min_period.to_std().saturating_mul(1 << earlier.failures.min(20));
        let wait = self.env.random.jitter(wait.min(backoff.max_period.to_std()) * 3 / 4, 1.0 / 3.0);
        let not_before = Some(self.env.clock.monotonic().plus(wait));
        Retry { failures: earlier.failures.saturating_add(1), not_before }
    }

    fn warn(
        &mut self,
        tenant: &str,
        status: String,
        verdict: PushVerdict,
        answer: &Result<Response<Bytes>, String>,
    ) {
        let kind =
            if matches!(verdict, PushVerdict::NotGranted(_)) { "not granted".to_owned() } else { status };
        let throttle = self.warnings.entry(kind).or_insert_with(|| Throttle::new(1, WARNING_PERIOD));
        let Some(suppressed) = throttle.admit(self.env.clock.monotonic()) else { return };
        let host = self.outbox.host.as_str();
        let error = describe(answer);
        match verdict {
            PushVerdict::Refused | PushVerdict::NotGranted(_) | PushVerdict::Blocked => {
                warn!(host, tenant, error, suppressed, "the server refused lines; they are dropped");
            }
            _ => warn!(host, tenant, error, suppressed, "a push failed"),
        }
    }

    fn warn_of_dropped_line(&mut self, tenant: &str, batch: &Batch) {
        let throttle = self
            .warnings
            .entry("dropped line".to_owned())
            .or_insert_with(|| Throttle::new(1, WARNING_PERIOD));
        let Some(suppressed) = throttle.admit(self.env.clock.monotonic()) else { return };
        warn!(
            host = self.outbox.host,
            tenant,
            stream = batch.parts.first().map(|part| part.labels.as_str()),
            bytes = batch.bytes,
            suppressed,
            "one line is larger than the server takes at once, and is dropped: raise its ingestion_burst_size_mb or per_stream_rate_limit_burst, or cut lines with the agent's limits_config.max_line_size_truncate"
        );
    }

    /// Servers other than Larch do not say that a push is above the burst size, so nothing proves that it cannot pass.
    fn warn_of_large_line(&mut self, tenant: &str, queue: &TenantQueue, batch: &Batch, verdict: PushVerdict) {
        let (retry, limit) = match verdict {
            PushVerdict::RateLimited => (queue.retry, "ingestion_burst_size_mb"),
            PushVerdict::StreamLimited => {
                (queue.retry_of_stream(batch).unwrap_or_default(), "per_stream_rate_limit_burst")
            }
            _ => return,
        };
        let is_stuck =
            batch.rows == 1 && batch.bytes > MIN_LIMITED_BYTES && retry.failures >= FAILURES_OF_LARGE_LINE;
        let Some(part) = batch.parts.first().filter(|_| is_stuck) else { return };
        let throttle =
            self.warnings.entry(limit.to_owned()).or_insert_with(|| Throttle::new(1, WARNING_PERIOD));
        if let Some(suppressed) = throttle.admit(self.env.clock.monotonic()) {
            let host = self.outbox.host.as_str();
            let stream = part.labels.as_str();
            let bytes = batch.bytes;
            warn!(
                host,
                tenant,
                stream,
                bytes,
                suppressed,
                "a limit keeps refusing one line, which holds up its stream: raise the server's {limit} above its size, or drop it with the agent's limits_config.max_line_size"
            );
        }
    }

    fn report_parked(&self) {
        let mut streams = 0;
        let mut bytes = 0;
        for (tenant, queue) in &self.tenants {
            let (parked_streams, parked_bytes) = queue.parked();
            // A tenant that the lines name may be refused while others are not.
            let is_named = *tenant != self.outbox.settings.tenant_id;
            let is_parked = queue.retry.failures > 0 && (is_named || queue.lacks_tenant);
            streams += parked_streams;
            bytes += if is_parked { queue.bytes() } else { parked_bytes };
        }
        self.outbox.parked_bytes.store(bytes, Ordering::Release);
        self.metrics.parked_streams.with([&self.outbox.host]).set(streams as i64);
    }
}

/// The labels of a stream win over the external ones.
fn label_text(chunk: &Chunk, external: &BTreeMap<String, String>) -> String {
    if external.is_empty() {
        return chunk.stream.text().to_owned();
    }
    let mut labels: BTreeMap<&str, &str> = external.iter().map(|(name, value)| (&**name, &**value)).collect();
    labels.extend(chunk.stream.labels().iter().map(|label| (&*label.name, &*label.value)));
    let mut text = String::new();
    write_canonical(
        &mut text,
        labels.into_iter().filter(|(name, value)| !name.starts_with("__") && !value.is_empty()),
    );
    text
}
