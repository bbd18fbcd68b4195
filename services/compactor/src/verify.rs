//! Reads all stored objects slowly and verifies their checksums, so that an alert reports damage before a query meets it.
//!
//! A pass visits tenants and their days in random order. It remembers nothing across restarts, and a fixed order would
//! never reach its end in a large store. Tenants take turns, so that a large one does not delay the others for days.
//! Damaged objects are checked again every few minutes, until they are repaired.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use larch_proto::{Partition, SegmentEntry};
use larch_store::{
    CatalogError, Depth, Failure, Finding, ObjectError, Problem, check_documents, check_segment,
    list_partition, partitions_of, read_facts,
};
use larch_types::{Monotonic, TenantId};
use tracing::{error, warn};

use crate::compact::CompactContext;
use crate::metrics::VerifyMetrics;

/// Each request counts as at least this many bytes, so that the rate also limits the requests for small objects.
const MIN_REQUEST_BYTES: u64 = 256 << 10;

/// How often damaged objects are checked again. An alert ends about this long after the repair.
const RECHECK_INTERVAL: Duration = Duration::from_secs(300);

/// Maximum number of remembered tasks with damage. More would only confirm that the store needs a repair.
const MAX_DAMAGED: usize = 1_000;

/// Tenants that take turns. Each keeps the segments of one day in memory.
const ACTIVE_TENANTS: usize = 16;

#[derive(Clone)]
pub(crate) struct VerifyOptions {
    /// 0 turns verification off.
    pub(crate) bytes_per_second: u64,
    /// Least time between the starts of two passes.
    pub(crate) interval: Duration,
    pub(crate) metrics: VerifyMetrics,
}

pub(crate) struct Verifier {
    context: CompactContext,
    options: VerifyOptions,
    /// The rest of the current pass, by tenant, last task first: its days, and the segments of one day.
    pass: VecDeque<Vec<Task>>,
    has_pass_failed: bool,
    next_pass: Option<Monotonic>,
    /// Tasks that found damage, by name, with the number of their damaged objects.
    damaged: BTreeMap<String, (Task, usize)>,
    rechecks: Vec<Task>,
    next_recheck: Option<Monotonic>,
}

#[derive(Debug, Clone)]
enum Task {
    /// Lists the tenants of this compactor.
    Store,
    /// Checks delete requests and lists days.
    Tenant(TenantId),
    /// Checks facts and lists live segments.
    Day(TenantId, Partition),
    Segment(TenantId, Box<SegmentEntry>),
}

#[derive(Default)]
struct TaskResult {
    findings: Vec<Finding>,
    subtasks: Vec<Task>,
    /// Bytes that count against the rate.
    cost: u64,
}

impl Verifier {
    pub(crate) fn new(context: CompactContext, options: VerifyOptions) -> Self {
        Self {
            context,
            options,
            pass: VecDeque::new(),
            has_pass_failed: false,
            next_pass: None,
            damaged: BTreeMap::new(),
            rechecks: Vec::new(),
            next_recheck: None,
        }
    }

    /// Runs until it is dropped. It only reads, so that is safe at any time.
    pub(crate) async fn run(mut self) {
        let recheck_interval = self.options.interval.min(RECHECK_INTERVAL);
        // The first pause also lets the compactors find each other.
        let mut pause = recheck_interval;
        loop {
            self.context.env.sleep(pause).await;
            self.start_due_work(recheck_interval);
            // One task of each kind, so that neither delays the other for long.
            let cost = self.recheck().await + self.continue_pass().await;
            let seconds = cost as f64 / self.options.bytes_per_second as f64;
            pause = if cost == 0 { recheck_interval } else { Duration::from_secs_f64(seconds) };
        }
    }

    fn start_due_work(&mut self, recheck_interval: Duration) {
        let now = self.context.env.clock.monotonic();
        if self.pass.is_empty() && self.next_pass.is_none_or(|next| now >= next) {
            self.pass.push_back(vec![Task::Store]);
            self.has_pass_failed = false;
            self.next_pass = Some(now.plus(self.options.interval));
        }
        if self.rechecks.is_empty() && self.next_recheck.is_none_or(|next| now >= next) {
            self.rechecks = self.damaged.values().map(|(task, _)| task.clone()).collect();
            self.next_recheck = Some(now.plus(recheck_interval));
        }
    }

    /// Returns the cost.
    async fn recheck(&mut self) -> u64 {
        let Some(task) = self.rechecks.pop() else { return 0 };
        self.run_task(task).await.map_or(MIN_REQUEST_BYTES, |result| result.cost)
    }

    /// Returns the cost.
    async fn continue_pass(&mut self) -> u64 {
        let mut tasks = self.pass.pop_front().unwrap_or_default();
        let Some(task) = tasks.pop() else { return 0 };
        let result = self.run_task(task).await;
        self.has_pass_failed |= result.is_none();
        let TaskResult { mut subtasks, cost, .. } = result.unwrap_or_default();
        while !subtasks.is_empty() {
            let index = self.context.env.random.below(subtasks.len() as u64);
            match subtasks.swap_remove(index as usize) {
                tenant @ Task::Tenant(_) => self.pass.push_back(vec![tenant]),
                task => tasks.push(task),
            }
        }
        if !tasks.is_empty() {
            self.pass.insert(self.pass.len().min(ACTIVE_TENANTS - 1), tasks);
        }
        if self.pass.is_empty() && !self.has_pass_failed {
            self.options.metrics.last_success.set(self.context.env.clock.now().nanos() / 1_000_000_000);
        }
        cost.max(MIN_REQUEST_BYTES)
    }

    /// Runs a task and records its findings. `None` if the store failed, which proves neither damage nor a repair.
    async fn run_task(&mut self, task: Task) -> Option<TaskResult> {
        let name = task.name();
        let result = match self.check(&task).await {
            Ok(result) => result,
            // A bad sector. If the cause passes, the next check ends the alert.
            Err(ObjectError::Store(error) | ObjectError::Catalog(CatalogError::Store(error)))
                if error.failure() == Failure::Local =>
            {
                let object = error.key().to_owned();
                let problem = Problem::Corrupt(error.to_string());
                let findings = vec![Finding { object, problem }];
                TaskResult { findings, subtasks: Vec::new(), cost: MIN_REQUEST_BYTES }
            }
            Err(error) => {
                warn!(objects = name, %error, "cannot verify stored objects");
                return None;
            }
        };
        if self.damaged.remove(&name).is_none() {
            for Finding { object, problem } in &result.findings {
                let problem = if let Problem::Corrupt(text) = problem { text } else { "it is missing" };
                error!(object, problem, "a stored object is damaged: run `larchctl repair`");
            }
        }
        if !result.findings.is_empty() && self.damaged.len() < MAX_DAMAGED {
            self.damaged.insert(name, (task, result.findings.len()));
        }
        let damaged: usize = self.damaged.values().map(|(_, objects)| objects).sum();
        self.options.metrics.damaged.set(i64::try_from(damaged).unwrap_or(i64::MAX));
        Some(result)
    }

    async fn check(&self, task: &Task) -> Result<TaskResult, ObjectError> {
        let CompactContext { store, catalog, .. } = &self.context;
        let mut result = TaskResult::default();
        match task {
            Task::Store => {
                let owned = catalog.tenants().await?.into_iter().filter(|tenant| self.context.owns(tenant));
                result.subtasks = owned.map(Task::Tenant).collect();
                result.cost = MIN_REQUEST_BYTES;
            }
            Task::Tenant(tenant) => {
                for (key, _, problem) in check_documents(store, tenant).await? {
                    result.findings.push(Finding { object: key.to_string(), problem });
                }
                let days = partitions_of(store, tenant).await?;
                result.subtasks = days.into_iter().map(|day| Task::Day(tenant.clone(), day)).collect();
                // Three listings. Delete requests are few.
                result.cost = 3 * MIN_REQUEST_BYTES;
            }
            Task::Day(tenant, partition) => {
                let listed = list_partition(store, tenant, *partition).await?;
                let facts = read_facts(catalog, tenant, *partition, &listed).await?;
                result.findings = facts.findings(tenant, *partition);
                let segment = |entry: &SegmentEntry| Task::Segment(tenant.clone(), Box::new(entry.clone()));
                result.subtasks = facts.sets.live().map(segment).collect();
                let of_facts: u64 = listed.facts.values().map(|info| info.size.max(MIN_REQUEST_BYTES)).sum();
                result.cost = 2 * MIN_REQUEST_BYTES + of_facts;
            }
            Task::Segment(tenant, entry) => {
                result.findings.extend(check_segment(store, catalog, tenant, entry, Depth::Checksums).await?);
                result.cost = entry.object_bytes.max(MIN_REQUEST_BYTES);
                self.options.metrics.bytes.add(entry.object_bytes);
            }
        }
        Ok(result)
    }
}

impl Task {
    fn name(&self) -> String {
        match self {
            Self::Store => "all tenants".to_owned(),
            Self::Tenant(tenant) => format!("tenant {tenant}"),
            Self::Day(tenant, partition) => format!("tenant {tenant}, day {partition}"),
            Self::Segment(tenant, entry) => format!("tenant {tenant}, segment {}", entry.id),
        }
    }
}
