//! Disk space of the log and of the segment files beside it.

use std::sync::atomic::{AtomicU64, Ordering};

use larch_rpc::CallError;
use larch_types::ErrorKind;
use larch_wal::Space;
use parking_lot::Mutex;

/// At this share of the usable space, uploaded files are removed early. It leaves time before pushes are refused.
const CLEANUP_SHARE: f64 = 0.9;

pub(crate) struct DiskUsage {
    /// Bytes of segment files that are not uploaded.
    waiting: AtomicU64,
    /// Bytes of segment files that are uploaded and not removed yet.
    uploaded: AtomicU64,
    /// Size of the backup log.
    backups: AtomicU64,
    /// `ingester.wal.disk_budget`: bytes for the log and the files; 0 means that only the disk limits them.
    budget: u64,
    /// `ingester.wal.disk_full_threshold`: share of the budget and of the disk at which pushes are refused; 0 means
    /// never.
    threshold: f64,
    /// Why the last upload failed; `None` if it succeeded.
    upload_failure: Mutex<Option<String>>,
}

impl DiskUsage {
    pub(crate) const fn new(budget: u64, threshold: f64) -> Self {
        Self {
            waiting: AtomicU64::new(0),
            uploaded: AtomicU64::new(0),
            backups: AtomicU64::new(0),
            budget,
            threshold,
            upload_failure: Mutex::new(None),
        }
    }

    pub(crate) fn waiting(&self) -> u64 {
        self.waiting.load(Ordering::Relaxed)
    }

    pub(crate) fn uploaded(&self) -> u64 {
        self.uploaded.load(Ordering::Relaxed)
    }

    /// Counts a file that waits for its upload.
    pub(crate) fn add_waiting(&self, bytes: u64) {
        self.waiting.fetch_add(bytes, Ordering::Relaxed);
    }

    /// Counts a file that an earlier process has uploaded.
    pub(crate) fn add_uploaded(&self, bytes: u64) {
        self.uploaded.fetch_add(bytes, Ordering::Relaxed);
    }

    pub(crate) fn finish_upload(&self, bytes: u64) {
        self.waiting.fetch_sub(bytes, Ordering::Relaxed);
        self.uploaded.fetch_add(bytes, Ordering::Relaxed);
    }

    pub(crate) fn remove_uploaded(&self, bytes: u64) {
        self.uploaded.fetch_sub(bytes, Ordering::Relaxed);
    }

    pub(crate) fn set_upload_failure(&self, failure: Option<String>) {
        *self.upload_failure.lock() = failure;
    }

    pub(crate) fn has_upload_failure(&self) -> bool {
        self.upload_failure.lock().is_some()
    }

    pub(crate) fn set_backups(&self, bytes: u64) {
        self.backups.store(bytes, Ordering::Relaxed);
    }

    fn used(&self, log_bytes: u64) -> u64 {
        log_bytes + self.backups.load(Ordering::Relaxed) + self.waiting() + self.uploaded()
    }

    /// Checks that the budget has room for another push.
    pub(super) fn check_push(&self, log_bytes: u64) -> Result<(), CallError> {
        let Some(limit) = self.push_limit() else { return Ok(()) };
        let waiting = self.waiting();
        let used = self.used(log_bytes);
        if used <= limit {
            return Ok(());
        }
        let mut text = format!(
            "the disk budget of the write-ahead log is used up ({used} of {limit} bytes): {waiting} bytes wait for \
             their upload"
        );
        if let Some(failure) = &*self.upload_failure.lock() {
            text.push_str(", and uploads fail: ");
            text.push_str(failure);
        }
        Err(CallError::new(ErrorKind::TooMany, text))
    }

    /// Bytes of the budget that pushes may fill. The rest is for flushes.
    fn push_limit(&self) -> Option<u64> {
        let share = if self.threshold > 0.0 { self.threshold.min(1.0) } else { 1.0 };
        (self.budget > 0).then_some((self.budget as f64 * share) as u64)
    }

    /// Bytes that should be freed now because the budget is nearly used up.
    pub(crate) fn excess_of_budget(&self, log_bytes: u64) -> u64 {
        let Some(limit) = self.push_limit() else { return 0 };
        let used = self.used(log_bytes);
        used.saturating_sub((limit as f64 * CLEANUP_SHARE) as u64)
    }

    /// Bytes that should be freed now because the disk is nearly full.
    pub(crate) fn excess_of_disk(&self, space: Space) -> u64 {
        if self.threshold <= 0.0 {
            return 0;
        }
        let used = space.total.saturating_sub(space.available);
        used.saturating_sub((space.total as f64 * self.threshold.min(1.0) * CLEANUP_SHARE) as u64)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn log_and_files_share_the_budget() {
        let disk = DiskUsage::new(1000, 0.8);
        disk.add_waiting(500);
        assert!(disk.check_push(300).is_ok());
        assert_eq!(disk.excess_of_budget(200), 0);
        assert_eq!(disk.excess_of_budget(300), 80);
        disk.set_upload_failure(Some("no bucket".to_owned()));
        let refused = disk.check_push(301).unwrap_err();
        assert_eq!(refused.kind(), ErrorKind::TooMany);
        assert_eq!(
            refused.text(),
            "the disk budget of the write-ahead log is used up (801 of 800 bytes): 500 bytes wait for their upload, \
             and uploads fail: no bucket"
        );
        disk.finish_upload(500);
        assert!(disk.check_push(301).is_err(), "uploaded files count until they are removed");
        disk.remove_uploaded(500);
        assert!(disk.check_push(301).is_ok());
    }

    #[test]
    fn without_a_budget_only_the_disk_counts() {
        let disk = DiskUsage::new(0, 0.5);
        disk.add_waiting(u64::MAX / 2);
        assert!(disk.check_push(u64::MAX / 2).is_ok());
        assert_eq!(disk.excess_of_disk(Space { total: 1000, available: 500 }), 50);
        assert_eq!(disk.excess_of_disk(Space { total: 1000, available: 900 }), 0);
        assert_eq!(DiskUsage::new(0, 0.0).excess_of_disk(Space { total: 1000, available: 0 }), 0);
    }
}
