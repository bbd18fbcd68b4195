//! Removes uploaded segment files, and stops naming their segments to queries.
//!
//! A segment is named for `ingester.keep_handed_over`, until every view of the catalog has it. Its file usually stays as
//! long. If the disk is short of space, the file goes earlier.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::select;
use larch_runtime::{Random, Scope};
use larch_types::{Monotonic, SegmentId, TenantId};
use larch_wal::Dir;
use parking_lot::Mutex;
use tracing::warn;

use super::Uploader;
use crate::record::encode_forget;
use crate::segment_file::handed_over::HandedOverSegment;
use crate::shared::Shared;
use crate::shared::log::LogError;
use crate::tenants::Tenant;

const CHECK_EVERY: Duration = Duration::from_secs(5);

#[derive(Default)]
pub(super) struct HandOverList {
    /// Segments that are named to queries, the oldest first.
    named: Mutex<VecDeque<Entry>>,
    /// Segments that are not named any more, and whose files could not be removed yet.
    unremoved: Mutex<Vec<Entry>>,
}

#[derive(Clone)]
pub(super) struct Entry {
    pub(super) tenant: Arc<Tenant>,
    pub(super) segment: Arc<HandedOverSegment>,
}

impl HandOverList {
    pub(super) fn add(&self, tenant: &Arc<Tenant>, segment: Arc<HandedOverSegment>) {
        self.named.lock().push_back(Entry { tenant: Arc::clone(tenant), segment });
    }

    pub(super) fn all(&self) -> Vec<Entry> {
        self.named.lock().iter().cloned().collect()
    }

    pub(super) fn newest(&self) -> Option<Entry> {
        self.named.lock().back().cloned()
    }

    pub(super) fn sample(&self, random: &Random) -> Option<Entry> {
        let all = self.named.lock();
        all.get(random.below(all.len().max(1) as u64) as usize).cloned()
    }

    /// The segments that were named for long enough, except those whose files queries still read.
    pub(super) fn due(&self, now: Monotonic, keep: Duration) -> Vec<Entry> {
        let all = self.named.lock();
        let old = all.iter().take_while(|entry| now.since(entry.segment.since) >= keep);
        old.filter(|entry| !entry.segment.is_file_in_use()).cloned().collect()
    }

    /// The oldest segments with files that can be removed, until their sizes add up to `bytes`.
    fn oldest_files(&self, mut bytes: u64) -> Vec<Entry> {
        let mut oldest = Vec::new();
        for entry in self.named.lock().iter() {
            if bytes == 0 {
                break;
            }
            let segment = &entry.segment;
            if !segment.is_file_removed() && !segment.is_file_in_use() {
                bytes = bytes.saturating_sub(segment.file.bytes);
                oldest.push(entry.clone());
            }
        }
        oldest
    }
}

/// Removes files early while the disk is short of space. Runs until the scope is cancelled.
pub(crate) async fn clean_up(uploader: Arc<Uploader>, scope: Scope) {
    let Shared { env, capacity, .. } = &*uploader.shared;
    loop {
        let woken = pin!(capacity.wake_cleanup.notified());
        let pause = pin!(env.sleep(CHECK_EVERY));
        if scope.until_cancelled(select(woken, pause)).await.is_none() {
            return;
        }
        free_disk(&uploader).await;
    }
}

/// Logs that the segments are not named any more, and then removes their files. In the other order, a start could miss
/// a file that the log still lists.
pub(super) async fn forget(uploader: &Uploader, due: Vec<Entry>) {
    let mut by_tenant: BTreeMap<TenantId, Vec<Entry>> = BTreeMap::new();
    for entry in due {
        by_tenant.entry(entry.tenant.id.clone()).or_default().push(entry);
    }
    let mut forgotten = Vec::new();
    for entries in by_tenant.into_values() {
        match log_forget(uploader, &entries).await {
            Ok(()) => forgotten.extend(entries),
            Err(problem) => {
                warn!(tenant = %entries[0].tenant.id, error = %problem, "uploaded segment files stay for now");
            }
        }
    }
    let files: BTreeSet<SegmentId> = forgotten.iter().map(|entry| entry.segment.file_id()).collect();
    if !files.is_empty() {
        uploader.handed_over.named.lock().retain(|entry| !files.contains(&entry.segment.file_id()));
    }
    for Entry { tenant, segment } in &forgotten {
        tenant.rows.forget_handed_over(segment.file_id());
        uploader.shared.files.footers.remove(segment.file_id());
    }
    forgotten.append(&mut uploader.handed_over.unremoved.lock());
    remove_files(uploader, &forgotten).await;
    forgotten.retain(|entry| !entry.segment.is_file_removed());
    uploader.handed_over.unremoved.lock().append(&mut forgotten);
}

/// The entries are of one tenant.
async fn log_forget(uploader: &Uploader, entries: &[Entry]) -> Result<(), LogError> {
    let Some(first) = entries.first() else { return Ok(()) };
    let files: Vec<SegmentId> = entries.iter().map(|entry| entry.segment.file_id()).collect();
    let record = encode_forget(&first.tenant.id, &files);
    // The record must follow every other record about these files.
    let pending = first.tenant.rows.in_order(|| uploader.shared.log.submit(record))?;
    pending.written().await.map(|_| ())
}

/// Removes uploaded files early if the budget or the disk is nearly full. Their segments are still named.
async fn free_disk(uploader: &Uploader) {
    let Shared { log, files, capacity, .. } = &*uploader.shared;
    let excess_of_disk = match files.run(|dir| dir.space()).await {
        Ok(Ok(space)) => capacity.disk.excess_of_disk(space),
        // The log checks the space too, and reports the error.
        Ok(Err(_)) | Err(_) => 0,
    };
    let excess = excess_of_disk.max(capacity.disk.excess_of_budget(log.used_bytes()));
    if excess > 0 {
        remove_files(uploader, &uploader.handed_over.oldest_files(excess)).await;
    }
}

/// Removes the files of these segments. Files that cannot be removed are tried again at the next check or start.
async fn remove_files(uploader: &Uploader, entries: &[Entry]) {
    let segments = entries.iter().map(|entry| &entry.segment).filter(|segment| !segment.is_file_removed());
    let segments: Vec<Arc<HandedOverSegment>> = segments.cloned().collect();
    if segments.is_empty() {
        return;
    }
    uploader.metrics.file_removals.inc();
    let problem = match uploader.shared.files.run(move |dir| remove_durably(dir, segments)).await {
        Ok(Removal { removed, problem }) => {
            for segment in removed.iter().filter(|segment| segment.set_file_removed()) {
                uploader.shared.capacity.disk.remove_uploaded(segment.file.bytes);
            }
            problem.map(|problem| problem.to_string())
        }
        Err(problem) => Some(problem.to_string()),
    };
    if let Some(problem) = problem {
        uploader.metrics.failed_file_removals.inc();
        warn!(error = %problem, "uploaded segment files cannot be removed");
    }
}

struct Removal {
    removed: Vec<Arc<HandedOverSegment>>,
    /// The first problem. It does not keep the other files from being removed.
    problem: Option<io::Error>,
}

/// Blocks.
fn remove_durably(dir: &dyn Dir, segments: Vec<Arc<HandedOverSegment>>) -> Removal {
    let mut removal = Removal { removed: Vec::with_capacity(segments.len()), problem: None };
    for segment in segments {
        match dir.remove(segment.file.name()) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => {
                removal.problem.get_or_insert(error);
            }
            _ => removal.removed.push(segment),
        }
    }
    match dir.sync() {
        Ok(()) => removal,
        Err(error) => Removal { removed: Vec::new(), problem: Some(error) },
    }
}
