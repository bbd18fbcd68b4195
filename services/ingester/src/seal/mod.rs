//! Seals rows while they wait for their flush: encodes them as small segments in memory.
//!
//! Sealing changes nothing on disk. It costs about as much CPU as a flush, so it runs only where it pays: when a query
//! reads the tenant, and for rows that will stay in memory for a while.

use std::collections::BTreeMap;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::select;
use larch_runtime::Env;
use larch_segment::{Provenance, RowPart, RowParts};
use larch_telemetry::{Counter, Registry, Spec};
use larch_types::{Monotonic, NodeId, TenantId};
use parking_lot::Mutex;
use tokio::sync::Notify;
use tracing::error;

use crate::settings::SealingSettings;
use crate::tenants::rows::RowStats;
use crate::tenants::{Tenant, Tenants};

/// Without a query, rows are sealed at this size or age. Smaller parts compress worse and are slower to read.
const FULL_BYTES: usize = 8 << 20;
const MAX_AGE: Duration = Duration::from_mins(1);

/// If nobody has queried a tenant for this long, sealing only saves memory. That does not pay if it is flushed every minute.
const WATCHED_FOR: Duration = Duration::from_mins(15);

/// Bytes per second at which a tenant is flushed every four seconds. Without a query, its rows are sealed only if its
/// pushes pause.
const FAST_RATE: f64 = (16 << 20) as f64;
const PAUSE: Duration = Duration::from_millis(500);

/// Each part has its own index, so rows of many tiny streams would only grow.
const STREAMS_PER_MIN_SIZE: usize = 256;

/// Frequent queries leave many small parts. This many of a similar size are sealed again together with new rows.
const SIMILAR_PARTS: usize = 3;

/// Limits the rest after a seal, whose time also counts while the process is suspended.
const MAX_REST_SECONDS: f64 = 60.0;

pub(crate) struct Sealer {
    env: Env,
    node: NodeId,
    tenants: Arc<Tenants>,
    settings: SealingSettings,
    metrics: SealMetrics,
    /// At most one entry for each tenant.
    waiting: Mutex<BTreeMap<TenantId, Turn>>,
    wake: Notify,
}

#[derive(Debug, Clone, Copy)]
struct Turn {
    due: Monotonic,
    is_queried: bool,
}

#[derive(Clone)]
pub(crate) struct SealMetrics {
    seals: Counter,
    bytes: Counter,
}

impl SealMetrics {
    pub(crate) fn new(registry: &Registry) -> Self {
        let counter = |name, help| registry.counter(Spec { name, help, labels: [] }).with([]);
        Self {
            seals: counter(
                "larch_ingester_seals_total",
                "Times that rows of a tenant were compressed in memory.",
            ),
            bytes: counter(
                "larch_ingester_sealed_bytes_total",
                "Raw bytes of rows that were compressed in memory. Small parts count again when they are merged.",
            ),
        }
    }
}

impl Sealer {
    pub(crate) fn new(
        env: Env,
        node: NodeId,
        tenants: Arc<Tenants>,
        settings: SealingSettings,
        metrics: SealMetrics,
    ) -> Self {
        Self { env, node, tenants, settings, metrics, waiting: Mutex::default(), wake: Notify::new() }
    }

    pub(crate) fn note_push(&self, tenant: &TenantId, stats: &RowStats) {
        if let Some(due) = self.due(stats) {
            self.schedule(tenant, Turn { due, is_queried: false });
        }
    }

    /// Queries come in series, so the next ones profit. This one does not wait.
    pub(crate) fn note_query(&self, tenant: &Tenant) {
        tenant.rows.note_query(self.env.clock.monotonic());
        if self.due(&tenant.rows.stats()).is_some() {
            self.schedule(&tenant.id, Turn { due: self.env.clock.monotonic(), is_queried: true });
        }
    }

    /// Seals one tenant after the other, for ever.
    ///
    /// # Cancel safety
    /// The rows of an unfinished seal stay plain.
    pub(crate) async fn run(&self) {
        loop {
            let (id, turn) = self.next_turn().await;
            let Some(tenant) = self.tenants.find(&id) else { continue };
            let Some(due) = self.due(&tenant.rows.stats()) else { continue };
            let started = self.env.clock.monotonic();
            if due > started && !turn.is_queried {
                self.schedule(&id, Turn { due, ..turn });
                continue;
            }
            self.seal(&tenant).await;
            let seconds = self.env.clock.monotonic().since(started).as_secs_f64();
            let rest = seconds / self.settings.cpu_share - seconds;
            self.env.sleep(Duration::from_secs_f64(rest.min(MAX_REST_SECONDS))).await;
        }
    }

    /// When the rows in the arena are sealed if no query comes. `None` if sealing them does not pay.
    fn due(&self, stats: &RowStats) -> Option<Monotonic> {
        let plain = stats.plain;
        let times = stats.plain_times?;
        let min_bytes =
            self.settings.min_size.as_usize().saturating_mul(plain.streams.div_ceil(STREAMS_PER_MIN_SIZE));
        if self.settings.cpu_share == 0.0 || plain.raw_bytes < min_bytes || stats.fills_segment() {
            return None;
        }
        if plain.raw_bytes < FULL_BYTES {
            return Some(times.first.plus(MAX_AGE));
        }
        let is_watched = stats.last_query.is_some_and(|query| times.last < query.plus(WATCHED_FOR));
        let wait = if is_watched {
            Duration::from_secs_f64(stats.bytes_toward_flush() as f64 / FAST_RATE)
        } else {
            MAX_AGE
        };
        Some(stats.since?.plus(wait).min(times.last.plus(PAUSE)))
    }

    fn schedule(&self, tenant: &TenantId, turn: Turn) {
        let mut waiting = self.waiting.lock();
        if let Some(known) = waiting.get_mut(tenant) {
            known.is_queried |= turn.is_queried;
            if known.due <= turn.due {
                return;
            }
            known.due = turn.due;
        } else {
            waiting.insert(tenant.clone(), turn);
        }
        self.wake.notify_one();
    }

    async fn next_turn(&self) -> (TenantId, Turn) {
        loop {
            let first = self
                .waiting
                .lock()
                .iter()
                .min_by_key(|(_, turn)| turn.due)
                .map(|(id, turn)| (id.clone(), turn.due));
            let now = self.env.clock.monotonic();
            match first {
                None => self.wake.notified().await,
                Some((_, due)) if due > now => {
                    select(pin!(self.wake.notified()), pin!(self.env.sleep(due.since(now)))).await;
                }
                Some((id, _)) => {
                    if let Some(entry) = self.waiting.lock().remove_entry(&id) {
                        return entry;
                    }
                }
            }
        }
    }

    async fn seal(&self, tenant: &Tenant) {
        let Some(parts) = tenant.rows.begin_seal() else { return };
        let inputs = choose_inputs(parts);
        let rows = inputs.clone();
        let provenance = Provenance::fresh(self.env.new_segment_id(), self.node);
        match self.env.compute(move || rows.seal(provenance)).await {
            Ok(Ok(sealed)) => {
                tenant.rows.finish_seal(&inputs, sealed);
                self.tenants.update_memory(tenant);
                self.metrics.seals.inc();
                self.metrics.bytes.add(inputs.usage().raw_bytes as u64);
            }
            Ok(Err(error)) => error!(tenant = %tenant.id, %error, "sealing failed; the rows stay plain"),
            Err(error) => error!(tenant = %tenant.id, %error, "sealing panicked; the rows stay plain"),
        }
    }
}

/// Takes the last part, and the small parts before it if there are enough of them.
///
/// ```text
/// MiB of the parts   8 1 1 1   => 8 1 1 [1]
///                    8 1 1 1 1 => 8 [1 1 1 1]
/// ```
fn choose_inputs(RowParts(mut parts): RowParts) -> RowParts {
    let size = |part: &RowPart| part.usage().raw_bytes;
    let mut start = parts.len().saturating_sub(1);
    loop {
        let limit = (2 * parts[start..].iter().map(size).sum::<usize>()).min(FULL_BYTES / 2);
        let similar = parts[..start].iter().rev().take_while(|part| size(part) <= limit).count();
        if similar < SIMILAR_PARTS {
            return RowParts(parts.split_off(start));
        }
        start -= similar;
    }
}

#[cfg(test)]
mod tests;
