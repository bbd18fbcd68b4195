//! Feeds a report with the stored usage, and with that in the memory of this process.

use std::time::Duration;

use futures_util::{StreamExt, stream};
use larch_api::{Form, TenantError};
use larch_role::{OTHER_TENANTS, TenantUsage};
use larch_routes::usage::UsageReport;
use larch_runtime::{Env, FairQueue, Turn};
use larch_store::Store;
use larch_types::{Day, Span, TenantId};
use serde::Serialize;

use super::error::ReportError;
use super::selection::{Selection, date};
use crate::ledger::Ledger;
use crate::objects::{Fetched, PartId, current, fetch, list_days};
use crate::recorder::Recorder;

/// Reports that run at once. Each uses one thread, and a tenant gets one of them.
const MAX_REPORTS: usize = 4;
/// Long enough for the few reports of one page to run in turn.
const MAX_WAIT: Duration = Duration::from_secs(20);
/// A year then takes about two seconds from a store with a latency of 50 ms.
const PARALLEL_READS: usize = 8;
/// More warnings tell nothing new.
const MAX_WARNINGS: usize = 20;
/// Reports on all tenants wait in the queue under this name.
const ALL_TENANTS: &str = "(all)";

pub(crate) trait Report: Sized + Send + 'static {
    type Body: Serialize;

    /// Reads the parameters of this kind of report.
    fn new(form: &Form) -> Result<Self, ReportError>;

    /// Adds counts. A tenant and a day can come several times.
    fn add(&mut self, day: Day, tenant: &str, usage: &TenantUsage) -> Result<(), ReportError>;

    /// The members of the response.
    fn finish(self) -> Self::Body;
}

pub(crate) struct Reader {
    pub(crate) env: Env,
    store: Store,
    recorder: Recorder,
    queue: FairQueue,
    /// 0 keeps all days.
    retention: Span,
}

/// A running report. It moves to a thread for each step.
struct Run<R> {
    report: R,
    selection: Selection,
    /// The parts that were added from memory. Their stored forms are older.
    own_parts: Vec<PartId>,
    warnings: Vec<String>,
    /// Stays with the work, so that a client that hangs up cannot start more of it.
    _turn: Turn,
}

impl Reader {
    pub(crate) fn new(env: Env, store: Store, recorder: Recorder, retention: Span) -> Self {
        Self { env, store, recorder, queue: FairQueue::new(MAX_REPORTS, 1), retention }
    }

    /// Returns the JSON of a report.
    pub(crate) async fn run<R: Report>(
        &self,
        selection: Selection,
        report: R,
    ) -> Result<String, ReportError> {
        let turn = self.wait_for_turn(&selection).await?;
        let days = selection.from..=selection.to;
        let warnings = Vec::from_iter(self.expiry_warning(selection.from));
        let run = Run { report, selection, own_parts: Vec::new(), warnings, _turn: turn };
        // Memory comes first. A part that leaves it afterwards is known, and one that has left it is in the store.
        let mut run = self.recorder.with_ledger(move |ledger| run.add_memory(ledger)).await??;
        let mut wanted = Vec::new();
        for (day, objects) in list_days(&self.store).await?.range(days) {
            for (name, info) in current(objects) {
                if name.part().is_none_or(|part| !run.own_parts.contains(&part)) {
                    wanted.push((*day, name.key(*day), info));
                }
            }
        }
        let store = &self.store;
        let read = |(day, key, info)| async move { (day, fetch(store, key, info).await) };
        let mut objects = stream::iter(wanted).map(read).buffered(PARALLEL_READS);
        while let Some((day, object)) = objects.next().await {
            let object = object?;
            run = self.env.compute(move || run.add_object(day, &object)).await??;
        }
        self.env.compute(move || run.finish()).await?
    }

    /// Without it, the bill of a month that has partly expired would look complete.
    fn expiry_warning(&self, from: Day) -> Option<String> {
        let oldest = self.env.clock.now().minus(self.retention).day();
        (!self.retention.is_zero() && from < oldest).then(|| {
            format!(
                "the usage before {} has expired; ask for later days, or raise usage.retention",
                date(oldest)
            )
        })
    }

    async fn wait_for_turn(&self, selection: &Selection) -> Result<Turn, ReportError> {
        let lane: TenantId = match &selection.tenant {
            Some(tenant) => tenant.clone(),
            None => ALL_TENANTS.parse().map_err(TenantError::Invalid)?,
        };
        tokio::time::timeout(MAX_WAIT, self.queue.turn(&lane)).await.map_err(|_| ReportError::Busy)
    }
}

impl<R: Report> Run<R> {
    fn add_memory(mut self, ledger: &mut Ledger) -> Result<Self, ReportError> {
        let days = self.selection.from..=self.selection.to;
        for part in ledger.collect().iter().filter(|part| days.contains(&part.day)) {
            self.own_parts.push(part.id);
            for (tenant, usage) in part.usage.tenants() {
                self.add_tenant(part.day, tenant, usage)?;
            }
        }
        Ok(self)
    }

    fn add_object(mut self, day: Day, object: &Fetched) -> Result<Self, ReportError> {
        match object.decode(self.selection.only_tenant()) {
            Ok(content) => {
                for (tenant, usage) in &content.tenants {
                    self.add_tenant(day, tenant, usage)?;
                }
            }
            Err(damage) => self.warn(day, &format!("{} cannot be read: {damage}", object.key)),
        }
        Ok(self)
    }

    fn add_tenant(&mut self, day: Day, tenant: &str, usage: &TenantUsage) -> Result<(), ReportError> {
        if tenant == OTHER_TENANTS {
            self.warn(day, &format!("too many tenants were active, and some count as {OTHER_TENANTS}"));
        }
        if self.selection.only_tenant().is_none_or(|only| only == tenant) {
            self.report.add(day, tenant, usage)?;
        }
        Ok(())
    }

    fn warn(&mut self, day: Day, cause: &str) {
        let warning = format!("the usage of {} may be incomplete, because {cause}", date(day));
        if self.warnings.len() < MAX_WARNINGS && !self.warnings.contains(&warning) {
            self.warnings.push(warning);
        }
    }

    fn finish(self) -> Result<String, ReportError> {
        let from = date(self.selection.from);
        let to = date(self.selection.to);
        Ok(serde_json::to_string(&UsageReport {
            from,
            to,
            report: self.report.finish(),
            warnings: self.warnings,
        })?)
    }
}
