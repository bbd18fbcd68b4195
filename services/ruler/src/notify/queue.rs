//! The notifications that wait for one Alertmanager.

use std::collections::BTreeMap;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use larch_runtime::{Env, Scope};
use larch_types::{Span, TenantId, Timestamp};
use parking_lot::Mutex;
use tokio::sync::Notify;
use tracing::warn;

use super::alertmanager::{Alertmanager, is_temporary};
use super::{Notification, NotifierMetrics};

/// As in Prometheus.
const MAX_BATCH: usize = 256;
/// A batch ends with the notification that exceeds this, so that encoding it takes milliseconds.
const MAX_BATCH_BYTES: usize = 1 << 20;
/// Memory for waiting notifications. Ordinary ones take 2 KB, so their number is the lower limit.
const MAX_WAITING_BYTES: usize = 32 << 20;
/// Memory of a label or an annotation besides its text.
const PAIR_BYTES: usize = 64;
/// Delay after a failed request. It doubles with each failure.
const FIRST_DELAY: Duration = Duration::from_secs(1);
const LONGEST_DELAY: Duration = Duration::from_secs(30);
/// A resolved alert is sent for this long, if no Alertmanager takes it.
const RESOLVED_LIFETIME: Span = Span::from_mins(15);

pub(super) struct Queue {
    env: Env,
    user: String,
    target: Alertmanager,
    capacity: usize,
    metrics: NotifierMetrics,
    waiting: Mutex<Backlog>,
    wake: Notify,
}

#[derive(Default)]
struct Backlog {
    /// In the order of arrival.
    by_number: BTreeMap<u64, Notification>,
    /// The number of the notification with these labels.
    numbers: BTreeMap<BTreeMap<String, String>, u64>,
    next: u64,
    bytes: usize,
}

impl Queue {
    pub(super) fn new(
        env: Env,
        tenant: &TenantId,
        target: Alertmanager,
        capacity: usize,
        metrics: NotifierMetrics,
    ) -> Self {
        let waiting = Mutex::default();
        let wake = Notify::new();
        Self { env, user: tenant.to_string(), target, capacity: capacity.max(1), metrics, waiting, wake }
    }

    pub(super) fn name(&self) -> &str {
        self.target.name()
    }

    /// Replaces an older notification of the same alert. If the queue is full, the oldest ones are dropped.
    pub(super) fn push(&self, notification: Notification) {
        let mut waiting = self.waiting.lock();
        waiting.push(notification);
        while (waiting.by_number.len() > self.capacity || waiting.bytes > MAX_WAITING_BYTES)
            && waiting.pop().is_some()
        {
            self.metrics.dropped.with([&self.user]).inc();
        }
        self.show_length(&waiting);
        drop(waiting);
        self.wake.notify_one();
    }

    /// The next batch. Removes alerts that are over.
    fn take(&self) -> Vec<Notification> {
        let now = self.env.clock.now();
        let mut waiting = self.waiting.lock();
        let mut batch = Vec::new();
        let mut bytes = 0;
        while batch.len() < MAX_BATCH
            && bytes < MAX_BATCH_BYTES
            && let Some(notification) = waiting.pop()
        {
            if notification.is_over(now) {
                self.metrics.dropped.with([&self.user]).inc();
            } else {
                bytes += notification.bytes();
                batch.push(notification);
            }
        }
        self.show_length(&waiting);
        batch
    }

    /// Returns a failed batch to the queue, without alerts for which a newer notification has arrived.
    fn put_back(&self, batch: Vec<Notification>) {
        let mut waiting = self.waiting.lock();
        for notification in batch {
            let has_room = waiting.by_number.len() < self.capacity
                && waiting.bytes + notification.bytes() <= MAX_WAITING_BYTES;
            if has_room && !waiting.numbers.contains_key(&notification.labels) {
                waiting.push(notification);
            }
        }
        self.show_length(&waiting);
    }

    fn show_length(&self, waiting: &Backlog) {
        let length = i64::try_from(waiting.by_number.len()).unwrap_or(i64::MAX);
        self.metrics.length.with([&self.user]).set(length);
    }
}

impl Backlog {
    fn push(&mut self, notification: Notification) {
        let number = self.next;
        self.next += 1;
        if let Some(old) = self.numbers.insert(notification.labels.clone(), number) {
            self.bytes -= self.by_number.remove(&old).map_or(0, |old| old.bytes());
        }
        self.bytes += notification.bytes();
        self.by_number.insert(number, notification);
    }

    fn pop(&mut self) -> Option<Notification> {
        let (_, notification) = self.by_number.pop_first()?;
        self.numbers.remove(&notification.labels);
        self.bytes -= notification.bytes();
        Some(notification)
    }
}

impl Notification {
    /// Its memory in the queue, which has the labels twice.
    fn bytes(&self) -> usize {
        let pairs = self.labels.iter().chain(&self.labels).chain(&self.annotations);
        self.generator_url.len()
            + pairs.map(|(name, value)| PAIR_BYTES + name.len() + value.len()).sum::<usize>()
    }

    /// An Alertmanager would take a firing alert for a resolved one after its end. The ruler sends it again with a new
    /// end.
    fn is_over(&self, now: Timestamp) -> bool {
        if self.is_resolved { now.since(self.ends_at) > RESOLVED_LIFETIME } else { now >= self.ends_at }
    }
}

/// Sends batches until the scope stops.
pub(super) async fn run(queue: Arc<Queue>, scope: Scope) {
    let mut delay = FIRST_DELAY;
    loop {
        let batch = queue.take();
        if batch.is_empty() {
            if scope.until_cancelled(queue.wake.notified()).await.is_none() {
                return;
            }
            continue;
        }
        let user = queue.user.as_str();
        let url = queue.name();
        let begun = queue.env.clock.monotonic();
        let sent = scope.until_cancelled(queue.target.send(&batch)).await;
        let took = queue.env.clock.monotonic().since(begun);
        let count = u64::try_from(batch.len()).unwrap_or(u64::MAX);
        match sent {
            None => return,
            Some(Ok(())) => {
                queue.metrics.latency.with([user, url]).observe_duration(took);
                queue.metrics.sent.with([user, url]).add(count);
                delay = FIRST_DELAY;
                continue;
            }
            Some(Err(error)) => {
                queue.metrics.errors.with([user, url]).add(count);
                warn!(tenant = user, alertmanager = url, alerts = count, %error, "cannot send alerts");
                if is_temporary(&error) {
                    queue.put_back(batch);
                }
            }
        }
        let wait = pin!(queue.env.sleep(queue.env.random.jitter(delay, 0.2)));
        if scope.until_cancelled(wait).await.is_none() {
            return;
        }
        delay = (delay * 2).min(LONGEST_DELAY);
    }
}

#[cfg(test)]
mod tests {
    use larch_telemetry::Registry;

    use super::*;

    #[tokio::test]
    async fn large_notifications_are_limited_by_their_size() {
        let env = Env::system();
        let tenant = "t".parse().unwrap();
        let target = Alertmanager::new("http://a", &Default::default(), &tenant).unwrap();
        let queue =
            Queue::new(env.clone(), &tenant, target, 10_000, NotifierMetrics::new(&Registry::default()));
        for number in 0..100 {
            queue.push(Notification {
                labels: BTreeMap::from([("number".to_owned(), (number / 2).to_string())]),
                annotations: BTreeMap::from([("text".to_owned(), "x".repeat(1 << 20))]),
                starts_at: env.clock.now(),
                ends_at: env.clock.now().plus(Span::from_hours(1)),
                is_resolved: false,
                generator_url: String::new(),
            });
        }
        assert_eq!(queue.waiting.lock().by_number.len(), 31);
        let numbers: Vec<String> = queue.take().iter().map(|first| first.labels["number"].clone()).collect();
        assert_eq!(numbers, ["19"]);
    }
}
