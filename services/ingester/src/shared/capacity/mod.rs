//! Limits on the memory and disk of this node.
//!
//! Pushes check them here, and the same numbers wake the tasks that free space: the flush loop frees memory and log
//! files, and the cleanup of uploaded segment files frees disk.

mod disk;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use larch_rpc::CallError;
use larch_types::ErrorKind;
use tokio::sync::Notify;

use crate::shared::log::IngesterLog;
use crate::tenants::{Tenant, Tenants};

pub(crate) use disk::DiskUsage;

/// Log files that may stay because few rows of them are not flushed. If there are more, the rows of the oldest files
/// are flushed or copied to the end of the log.
pub(crate) const MAX_LOG_FILES: usize = 8;

/// The rows of a tenant may take this many times the memory that remains free: seven eighths for a single tenant. It
/// must be well above the half at which flushes begin.
const TENANT_FACTOR: usize = 7;

pub(crate) struct Capacity {
    tenants: Arc<Tenants>,
    log: Arc<IngesterLog>,
    pub(crate) disk: DiskUsage,
    /// For rows and tenants together.
    max_memory_bytes: usize,
    /// Wakes the flush loop.
    pub(crate) wake_flush: Notify,
    /// Wakes the cleanup of uploaded segment files.
    pub(crate) wake_cleanup: Notify,
    /// Whether the flush loop knows of the current shortage.
    is_shortage_known: AtomicBool,
}

impl Capacity {
    pub(crate) fn new(
        tenants: Arc<Tenants>,
        log: Arc<IngesterLog>,
        disk: DiskUsage,
        max_memory_bytes: usize,
    ) -> Self {
        Self {
            tenants,
            log,
            disk,
            max_memory_bytes,
            wake_flush: Notify::new(),
            wake_cleanup: Notify::new(),
            is_shortage_known: AtomicBool::new(false),
        }
    }

    /// Checks that there is room for a push that needs `memory_bytes`. Pushes that are still on their way through the
    /// log are not counted; the queue of the log bounds them.
    pub(crate) fn check_memory(&self, memory_bytes: usize) -> Result<(), CallError> {
        let used = self.tenants.memory_bytes();
        if used.saturating_add(memory_bytes) > self.max_memory_bytes {
            let text = format!(
                "the memory for rows is full ({used} of {} bytes): try again when some rows are flushed",
                self.max_memory_bytes
            );
            return Err(CallError::new(ErrorKind::TooMany, text));
        }
        Ok(())
    }

    /// Checks that a push leaves memory for other tenants.
    pub(crate) fn check_share(&self, tenant: &Tenant, memory_bytes: usize) -> Result<(), CallError> {
        let free = self.max_memory_bytes.saturating_sub(self.tenants.memory_bytes() + memory_bytes);
        let own = tenant.memory_bytes();
        if own + memory_bytes > free.saturating_mul(TENANT_FACTOR) {
            let text = format!(
                "the tenant's share of the memory for rows is full ({own} of {} bytes): try again when some rows are flushed",
                self.max_memory_bytes
            );
            return Err(CallError::new(ErrorKind::TooMany, text));
        }
        Ok(())
    }

    /// Checks that the disk budget has room for a push.
    pub(crate) fn check_disk(&self) -> Result<(), CallError> {
        self.disk.check_push(self.log.used_bytes()).inspect_err(|_| self.signal_shortage())
    }

    /// Wakes the cleanup if the disk is short of space and uploaded files could go, and wakes the flush loop if memory
    /// or log files are newly short.
    pub(crate) fn signal_shortage(&self) {
        if self.disk.uploaded() > 0 && self.is_short_of_disk() {
            self.wake_cleanup.notify_one();
        }
        if self.is_short() && !self.is_shortage_known.swap(true, Ordering::Relaxed) {
            self.wake_flush.notify_one();
        }
    }

    /// For the flush loop: whether memory or log files are short. Later shortages wake the loop only after it has seen
    /// the end of this one.
    pub(crate) fn check_shortage(&self) -> bool {
        let is_short = self.is_short();
        self.is_shortage_known.store(is_short, Ordering::Relaxed);
        is_short
    }

    fn is_short(&self) -> bool {
        self.excess_memory() > 0 || self.log.files().len() > self.max_log_files() || self.log.is_deleted()
    }

    /// Memory that flushes should free now. Half of the limit is for rows that arrive during the flushes.
    pub(crate) fn excess_memory(&self) -> usize {
        self.tenants.memory_bytes().saturating_sub(self.max_memory_bytes / 2)
    }

    /// Log files that may stay. On a nearly full disk this is only the file that is being written: a segment file needs
    /// a tenth of the space of its log records.
    pub(crate) fn max_log_files(&self) -> usize {
        if self.is_short_of_disk() { 1 } else { MAX_LOG_FILES }
    }

    /// Whether pushes are refused for lack of disk space, or soon will be. If other programs fill the disk, this is
    /// true only once the log refuses pushes: flushes could not keep such a disk below its threshold.
    pub(crate) fn is_short_of_disk(&self) -> bool {
        self.log.full().is_some() || self.disk.excess_of_budget(self.log.used_bytes()) > 0
    }
}
