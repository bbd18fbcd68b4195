//! The samples that wait for one remote-write target.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use bytes::Bytes;
use larch_limits::QueueSettings;
use larch_runtime::{Env, Scope};
use parking_lot::Mutex;
use tokio::sync::Notify;
use tracing::warn;

use super::client::{RemoteClient, RemoteWriteError};
use super::log::{MAX_WAITING_BYTES, Record, SampleLog};
use super::metrics::TargetMetrics;

/// Typical size of a sample before compression.
const BYTES_PER_SAMPLE: usize = 250;

/// A remote-write endpoint with its settings.
pub(super) struct Target {
    pub(super) client: RemoteClient,
    pub(super) settings: QueueSettings,
    pub(super) metrics: TargetMetrics,
}

pub(super) struct Queue {
    env: Env,
    /// Replaced when the settings change, so that waiting samples go to a corrected address.
    target: Mutex<Arc<Target>>,
    is_closed: AtomicBool,
    log: SampleLog,
    waiting: Mutex<Backlog>,
    wake: Notify,
}

#[derive(Default)]
struct Backlog {
    records: VecDeque<Record>,
    bytes: usize,
    samples: u64,
}

impl Queue {
    pub(super) fn new(env: Env, target: Target, log: SampleLog) -> Self {
        let target = Mutex::new(Arc::new(target));
        let is_closed = AtomicBool::new(false);
        Self { env, target, is_closed, log, waiting: Mutex::default(), wake: Notify::new() }
    }

    pub(super) fn set_target(&self, target: Target) {
        *self.target.lock() = Arc::new(target);
    }

    /// A closed queue drops its samples, so that a target that left the settings does not fill the log.
    pub(super) fn set_closed(&self, is_closed: bool) {
        self.is_closed.store(is_closed, Ordering::Relaxed);
    }

    pub(super) fn is_closed(&self) -> bool {
        self.is_closed.load(Ordering::Relaxed)
    }

    fn target(&self) -> Arc<Target> {
        Arc::clone(&self.target.lock())
    }

    pub(super) fn push(&self, record: Record) {
        self.target().metrics.highest.set(record.time.as_secs_f64());
        let mut waiting = self.waiting.lock();
        waiting.bytes += record.bytes();
        waiting.samples += u64::from(record.samples);
        waiting.records.push_back(record);
        let mut dropped = Vec::new();
        while waiting.bytes > MAX_WAITING_BYTES
            && let Some(oldest) = waiting.pop()
        {
            dropped.push(oldest);
        }
        self.target().metrics.pending.set(i64::try_from(waiting.samples).unwrap_or(i64::MAX));
        drop(waiting);
        if !dropped.is_empty() {
            self.target().metrics.dropped.add(count(&dropped));
            self.log.sent(dropped.iter().map(|record| record.position));
        }
        self.wake.notify_one();
    }

    fn take(&self) -> Vec<Record> {
        let limit = self.target().settings.max_samples_per_send as usize * BYTES_PER_SAMPLE;
        let mut waiting = self.waiting.lock();
        let mut batch = Vec::new();
        let mut bytes = 0;
        while let Some(next) = waiting.records.front()
            && (batch.is_empty() || bytes + next.request.len() <= limit)
            && let Some(record) = waiting.pop()
        {
            bytes += record.request.len();
            batch.push(record);
        }
        self.target().metrics.pending.set(i64::try_from(waiting.samples).unwrap_or(i64::MAX));
        batch
    }

    /// Prometheus refuses a whole request for one old sample, and after a crash some samples are sent twice. So the
    /// records of a refused batch are sent again one by one.
    async fn deliver(&self, batch: &[Record]) {
        if batch.len() > 1 && self.send(batch).await.is_ok() {
            return;
        }
        for record in batch.chunks(1) {
            if let Err(error) = self.send(record).await {
                let target = self.target();
                target.metrics.failed.add(count(record));
                warn!(url = target.client.url, %error, "the target refuses samples; they are dropped");
            }
        }
    }

    /// Sends records until the target takes or refuses them.
    async fn send(&self, batch: &[Record]) -> Result<(), RemoteWriteError> {
        let age_limit = self.target().settings.sample_age_limit;
        let oldest = self.env.clock.now().minus(age_limit);
        let mut body = Vec::new();
        for record in batch.iter().filter(|record| age_limit.is_zero() || record.time >= oldest) {
            body.extend_from_slice(&record.request);
        }
        let body = Bytes::from(body);
        let mut delay = self.target().settings.min_backoff.to_std();
        while !self.is_closed() {
            let target = self.target();
            match self.send_once(&target, body.clone()).await {
                Ok(()) => {
                    target.metrics.sent.add(count(batch));
                    target.metrics.bytes.add(body.len() as u64);
                    if let Some(last) = batch.last() {
                        target.metrics.highest_sent.set(last.time.as_secs_f64());
                    }
                    return Ok(());
                }
                Err(error) if target.client.is_temporary(&error) => {
                    target.metrics.retried.add(count(batch));
                    warn!(url = target.client.url, %error, "cannot write samples, trying again");
                }
                Err(error) => return Err(error),
            }
            self.env.sleep(self.env.random.jitter(delay, 0.2)).await;
            delay = (delay * 2).min(target.settings.max_backoff.to_std());
        }
        self.target().metrics.dropped.add(count(batch));
        Ok(())
    }

    async fn send_once(&self, target: &Arc<Target>, body: Bytes) -> Result<(), RemoteWriteError> {
        let encoder = Arc::clone(target);
        match self.env.compute(move || encoder.client.encode(&body)).await?? {
            Some(encoded) => Ok(target.client.endpoint.post(encoded).await?),
            None => Ok(()),
        }
    }
}

impl Backlog {
    fn pop(&mut self) -> Option<Record> {
        let record = self.records.pop_front()?;
        self.bytes -= record.bytes();
        self.samples -= u64::from(record.samples);
        Some(record)
    }
}

fn count(records: &[Record]) -> u64 {
    records.iter().map(|record| u64::from(record.samples)).sum()
}

/// Sends samples in order until the scope stops. Those that are left stay in the log.
pub(super) async fn run(queue: Arc<Queue>, scope: Scope) {
    loop {
        let batch = queue.take();
        if batch.is_empty() {
            if scope.until_cancelled(queue.wake.notified()).await.is_none() {
                return;
            }
            continue;
        }
        if scope.until_cancelled(queue.deliver(&batch)).await.is_none() {
            return;
        }
        queue.log.sent(batch.iter().map(|record| record.position));
        queue.target().metrics.disk.set(i64::try_from(queue.log.used_bytes()).unwrap_or(i64::MAX));
    }
}
