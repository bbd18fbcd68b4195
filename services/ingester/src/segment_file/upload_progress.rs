//! How far the upload of one segment file has come.

use std::time::Duration;

use larch_proto::{SegmentEntry, WalPosition};
use larch_rpc::CallError;
use larch_types::{Monotonic, SegmentId};
use parking_lot::Mutex;

/// How long after the start of an upload the segment may still be added to the catalog. The sweeper deletes objects
/// that no catalog entry names two days after they were written. One hour leaves a wide margin.
pub(crate) const UPLOAD_VALID_FOR: Duration = Duration::from_secs(3600);

/// An upload that was started, and the id under which the segment is uploaded.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct UploadStart {
    pub(crate) segment: SegmentId,
    /// `None` if an earlier process started the upload.
    pub(crate) at: Option<Monotonic>,
    /// Position of the log record about it.
    pub(crate) logged: WalPosition,
}

#[derive(Debug, Default)]
pub(crate) struct UploadProgress(Mutex<Steps>);

/// The failed tries to upload one file.
#[derive(Debug, Clone, Default)]
pub(crate) struct UploadFailures {
    pub(crate) count: u64,
    pub(crate) last: Option<CallError>,
}

#[derive(Debug, Default)]
struct Steps {
    start: Option<UploadStart>,
    /// Set once the segment is in the catalog.
    entry: Option<SegmentEntry>,
    is_finished: bool,
    failures: UploadFailures,
}

impl UploadStart {
    /// Until when the segment may be added to the catalog; `None` if it is too late.
    pub(crate) fn deadline(&self, now: Monotonic) -> Option<Monotonic> {
        let deadline = self.at?.plus(UPLOAD_VALID_FOR);
        (now <= deadline).then_some(deadline)
    }
}

impl UploadProgress {
    /// For a file of an earlier process, which may have started an upload.
    pub(crate) fn recovered(start: Option<UploadStart>) -> Self {
        Self(Mutex::new(Steps { start, ..Steps::default() }))
    }

    pub(crate) fn start(&self) -> Option<UploadStart> {
        self.0.lock().start
    }

    pub(crate) fn set_start(&self, start: UploadStart) {
        self.0.lock().start = Some(start);
    }

    /// Notes the new position of the record about the start, if it still is about this segment.
    pub(crate) fn move_start_record(&self, segment: SegmentId, logged: WalPosition) {
        if let Some(start) = &mut self.0.lock().start
            && start.segment == segment
        {
            start.logged = start.logged.max(logged);
        }
    }

    /// The catalog entry, once the segment is in the catalog.
    pub(crate) fn entry(&self) -> Option<SegmentEntry> {
        self.0.lock().entry.clone()
    }

    pub(crate) fn set_entry(&self, entry: SegmentEntry) {
        self.0.lock().entry = Some(entry);
    }

    /// Marks the end of the upload: readers now get the name of the segment instead of its rows.
    pub(crate) fn finish(&self) {
        self.0.lock().is_finished = true;
    }

    pub(crate) fn is_finished(&self) -> bool {
        self.0.lock().is_finished
    }

    pub(crate) fn add_failure(&self, failure: CallError) {
        let failures = &mut self.0.lock().failures;
        failures.count += 1;
        failures.last = Some(failure);
    }

    pub(crate) fn failures(&self) -> UploadFailures {
        self.0.lock().failures.clone()
    }
}
