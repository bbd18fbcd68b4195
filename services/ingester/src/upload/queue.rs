//! Queue of segment files to upload. The disk that holds the files bounds its length.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use larch_runtime::OrderedWatch;
use larch_types::Monotonic;
use parking_lot::Mutex;
use tokio::sync::{Notify, watch};

use crate::segment_file::SegmentFile;
use crate::tenants::Tenant;

pub(super) struct Task {
    pub(super) tenant: Arc<Tenant>,
    pub(super) file: Arc<SegmentFile>,
    /// Failed tries.
    pub(super) tries: u32,
}

pub(super) struct Queue {
    tasks: Mutex<Tasks>,
    wake: Notify,
    /// Number of tries that have ended.
    tries: OrderedWatch<u64>,
}

#[derive(Default)]
struct Tasks {
    ready: VecDeque<Task>,
    /// Failed tasks by the time of their retry. The number makes keys unique.
    retries: BTreeMap<(Monotonic, u64), Task>,
    next_number: u64,
}

impl Default for Queue {
    fn default() -> Self {
        Self { tasks: Mutex::default(), wake: Notify::new(), tries: OrderedWatch::new(0) }
    }
}

impl Queue {
    pub(super) fn add(&self, tenant: &Arc<Tenant>, files: &[Arc<SegmentFile>]) {
        let task = |file| Task { tenant: Arc::clone(tenant), file: Arc::clone(file), tries: 0 };
        self.tasks.lock().ready.extend(files.iter().map(task));
        self.wake.notify_one();
    }

    /// The next task that is due. Retries come first.
    pub(super) fn take(&self, now: Monotonic) -> Option<Task> {
        let mut tasks = self.tasks.lock();
        if tasks.retries.first_key_value().is_some_and(|((due, _), _)| *due <= now) {
            return tasks.retries.pop_first().map(|(_, task)| task);
        }
        tasks.ready.pop_front()
    }

    /// Ends a failed try.
    pub(super) fn put_back(&self, task: Task, due: Monotonic) {
        let mut tasks = self.tasks.lock();
        let number = tasks.next_number;
        tasks.next_number += 1;
        tasks.retries.insert((due, number), task);
        drop(tasks);
        self.tries.modify(|count| *count += 1);
    }

    /// Ends a successful try.
    pub(super) fn finish(&self) {
        self.tries.modify(|count| *count += 1);
    }

    /// When the first retry is due.
    pub(super) fn next_due(&self) -> Option<Monotonic> {
        self.tasks.lock().retries.first_key_value().map(|((due, _), _)| *due)
    }

    /// Makes all retries due now.
    pub(super) fn retry_now(&self) {
        let mut tasks = self.tasks.lock();
        let retries = std::mem::take(&mut tasks.retries);
        tasks.ready.extend(retries.into_values());
        drop(tasks);
        self.wake.notify_one();
    }

    /// Resolves when a new task may be due.
    pub(super) async fn woken(&self) {
        self.wake.notified().await;
    }

    pub(super) fn tries(&self) -> watch::Receiver<u64> {
        self.tries.subscribe()
    }
}
