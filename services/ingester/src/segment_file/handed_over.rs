//! Segments that this node has uploaded a short while ago.
//!
//! A planner may work with a view of the catalog from before the upload. The ingester therefore names such segments
//! in its answers until every view of the catalog has them (`ingester.keep_handed_over`).

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering};

use larch_proto::{SegmentEntry, WalPosition};
use larch_types::{Monotonic, SegmentId};

use super::SegmentFile;

/// An uploaded segment, with the file that it came from.
pub(crate) struct HandedOverSegment {
    pub(crate) file: Arc<SegmentFile>,
    pub(crate) entry: SegmentEntry,
    pub(crate) since: Monotonic,
    /// Position of the log record about it.
    logged: AtomicU64,
    is_file_removed: AtomicBool,
    /// Neither the store nor the file has its rows.
    is_lost: AtomicBool,
    /// Failed tries to upload it again.
    failures: AtomicU32,
}

impl HandedOverSegment {
    pub(crate) fn new(
        file: Arc<SegmentFile>,
        entry: SegmentEntry,
        since: Monotonic,
        logged: WalPosition,
    ) -> Self {
        Self {
            file,
            entry,
            since,
            logged: AtomicU64::new(logged.0),
            is_file_removed: AtomicBool::new(false),
            is_lost: AtomicBool::new(false),
            failures: AtomicU32::new(0),
        }
    }

    pub(crate) fn file_id(&self) -> SegmentId {
        self.file.id()
    }

    pub(crate) fn logged(&self) -> WalPosition {
        WalPosition(self.logged.load(Ordering::Acquire))
    }

    /// Notes the new position of the record.
    pub(crate) fn move_record(&self, logged: WalPosition) {
        self.logged.store(logged.0, Ordering::Release);
    }

    pub(crate) fn is_file_removed(&self) -> bool {
        self.is_file_removed.load(Ordering::Acquire)
    }

    /// Returns `false` if it was set already.
    pub(crate) fn set_file_removed(&self) -> bool {
        !self.is_file_removed.swap(true, Ordering::AcqRel)
    }

    /// Returns the number of failures so far.
    pub(crate) fn add_failure(&self) -> u32 {
        self.failures.fetch_add(1, Ordering::Relaxed) + 1
    }

    pub(crate) fn is_lost(&self) -> bool {
        self.is_lost.load(Ordering::Relaxed)
    }

    pub(crate) fn set_lost(&self) {
        self.is_lost.store(true, Ordering::Relaxed);
    }

    /// Whether a query that started before the upload still reads the file.
    pub(crate) fn is_file_in_use(&self) -> bool {
        Arc::strong_count(&self.file) > 1
    }
}
