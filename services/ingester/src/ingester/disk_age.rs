//! Proves how old the data on the disks of this node is at most. Delete requests wait for this proof.
//!
//! A row only moves forward through four places: a copy in the backup log, memory, a segment file, and records that
//! nothing needs any more. One *pass* waits until each place, in this order, has lost all that it held when the wait
//! began. Afterwards the disks have no row or label that arrived before the pass.
//!
//! A pass causes no flush. It only closes the newest log file, which a quiet node would otherwise keep for ever.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use larch_runtime::Env;
use larch_types::{Monotonic, Span, TenantId, Timestamp};
use larch_wal::{FileName, Position};
use parking_lot::Mutex;
use tracing::warn;

use crate::backup::BackupLog;
use crate::segment_file::name;
use crate::shared::Shared;

/// A pass takes hours, and a check looks at every tenant.
const CHECK_EVERY: Duration = Duration::from_mins(1);

/// With the default settings, no place takes a quarter of this time.
const WARN_EVERY: Duration = Duration::from_hours(24);

#[derive(Default)]
pub(crate) struct DiskAge {
    /// Start of the last complete pass, on both clocks: the monotonic one stops while the machine is suspended.
    last: Mutex<Option<(Monotonic, Timestamp)>>,
}

/// The wait for one place.
struct Wait<'a> {
    env: &'a Env,
    since: Monotonic,
}

impl DiskAge {
    /// `None` before the first pass of this process is complete.
    pub(crate) fn get(&self, env: &Env) -> Option<Duration> {
        let (monotonic, wall) = (*self.last.lock())?;
        Some(env.clock.monotonic().since(monotonic).max(env.clock.now().since(wall).max(Span::ZERO).to_std()))
    }

    /// Runs passes until it is dropped.
    pub(crate) async fn run(&self, shared: &Shared, backups: Option<Arc<BackupLog>>) {
        let env = &shared.env;
        loop {
            let start = (env.clock.monotonic(), env.clock.now());
            if let Some(backups) = &backups {
                wait_for_copies(env, backups).await;
            }
            wait_for_flushes(shared).await;
            wait_for_files(shared).await;
            wait_for_logs(shared, backups.as_deref()).await;
            *self.last.lock() = Some(start);
            env.sleep(CHECK_EVERY).await;
        }
    }
}

/// A copy is settled, or adopted into memory.
async fn wait_for_copies(env: &Env, backups: &BackupLog) {
    let mut wait = Wait::new(env);
    let mut copies = backups.select(|_| true);
    while backups.retain_unsettled(&mut copies) {
        wait.pause("copies in the backup log").await;
    }
}

async fn wait_for_flushes(shared: &Shared) {
    let mut wait = Wait::new(&shared.env);
    let start = shared.env.clock.monotonic();
    let mut tenants: Vec<TenantId> = shared.tenants.all().iter().map(|tenant| tenant.id.clone()).collect();
    loop {
        tenants.retain(|tenant| {
            let stats = shared.tenants.find(tenant).map(|tenant| tenant.rows.stats()).unwrap_or_default();
            stats.frozen > 0 || stats.since.is_some_and(|since| since <= start)
        });
        let Some(tenant) = tenants.first() else { return };
        wait.pause(&format!("rows of tenant {tenant} in memory")).await;
    }
}

async fn wait_for_files(shared: &Shared) {
    let mut wait = Wait::new(&shared.env);
    let mut old = None::<BTreeSet<FileName>>;
    loop {
        let Some(files) = list_files(shared).await else {
            wait.pause("a directory that cannot be listed").await;
            continue;
        };
        let old = old.get_or_insert_with(|| files.clone());
        old.retain(|file| files.contains(file));
        let Some(file) = old.first() else { return };
        wait.pause(&format!("the file {file}")).await;
    }
}

/// Includes removed files whose segments are still named, because their labels are still logged.
async fn list_files(shared: &Shared) -> Option<BTreeSet<FileName>> {
    let listed = shared.files.run(|dir| dir.list()).await.ok()?.ok()?;
    let mut files: BTreeSet<FileName> = listed.into_iter().filter(name::has_rows).collect();
    for tenant in shared.tenants.all() {
        files.extend(tenant.rows.handed_over().iter().map(|segment| segment.file.name().clone()));
    }
    Some(files)
}

/// Both logs delete old files by themselves. Only records that are still needed move to newer files.
async fn wait_for_logs(shared: &Shared, backups: Option<&BackupLog>) {
    let mut wait = Wait::new(&shared.env);
    let log = &shared.log;
    let end = log.files().last().map_or(Position::START, |file| file.end);
    let backups = backups.map(|backups| (backups, backups.end()));
    while log.files().first().is_some_and(|oldest| oldest.first < end) {
        if log.files().last().is_some_and(|newest| newest.first < end) {
            log.rotate();
        }
        wait.pause("old files of the write-ahead log").await;
    }
    while backups.is_some_and(|(backups, end)| backups.has_files_before(end)) {
        wait.pause("old files of the backup log").await;
    }
}

impl<'a> Wait<'a> {
    fn new(env: &'a Env) -> Self {
        Self { env, since: env.clock.monotonic() }
    }

    async fn pause(&mut self, place: &str) {
        let now = self.env.clock.monotonic();
        if now.since(self.since) >= WARN_EVERY {
            self.since = now;
            warn!(
                place,
                "old data stays in ingester.wal.dir; delete requests are not processed until it is gone"
            );
        }
        self.env.sleep(CHECK_EVERY).await;
    }
}
