//! Where the rows of one tenant are on this node.
//!
//! The *arena* takes new pushes. Sealing moves its rows into compressed *parts*. A flush *freezes* both, and writes the
//! frozen rows to *segment files*. An uploaded file becomes a *handed-over* segment, which answers name but do not contain.
//! All changes happen under one lock, so each query sees every row exactly once.

use std::ops::RangeInclusive;
use std::sync::{Arc, OnceLock};

use larch_proto::{Attempt, AttemptSet, WalPosition};
use larch_segment::{Arena, ArenaBudget, ArenaLimits, ArenaUsage, PushError, PushPart, RowPart, RowParts};
use larch_types::{Monotonic, NodeId, SegmentId};
use larch_wal::{FileName, Position};
use parking_lot::Mutex;

use super::unsettled::{FlushedAttempts, UnsettledAttempts};
use crate::record::{FlushRecord, PushOrigin};
use crate::segment_file::SegmentFile;
use crate::segment_file::handed_over::HandedOverSegment;
use crate::selection::source::Source;

/// A tenant is flushed at this many raw bytes. They make a segment of about a tenth of the size.
pub(crate) const FLUSH_BYTES: usize = 64 << 20;

/// The primaries of a tenant share `FLUSH_BYTES`. Each has only a part of the streams, so their chunks are as large as on a
/// single ingester. With more shares than this, segments would get too small.
const MAX_FLUSH_SHARES: u32 = 4;

/// Hard limits of the arena. They apply only while flushes fail, and keep frozen rows within one segment.
const ARENA: ArenaLimits = ArenaLimits { row_bytes: 1 << 30, stream_bytes: 128 << 20 };

pub(crate) struct TenantRows {
    arena: Arena,
    places: Mutex<RowPlaces>,
}

#[derive(Default)]
struct RowPlaces {
    /// The pushes in the arena and in `parts`; `None` if both are empty.
    pushes: Option<PushRange>,
    /// `None` if the arena is empty.
    plain_times: Option<PushTimes>,
    last_query: Option<Monotonic>,
    /// Rows that are sealed or being sealed.
    parts: RowParts,
    /// Position of the last applied push.
    last: WalPosition,
    /// Rows that are not in segment files yet, the oldest first.
    frozen: Vec<Arc<FrozenRows>>,
    /// Files that are not uploaded yet.
    files: Vec<Arc<SegmentFile>>,
    /// Position of the log record that lists `files`; `None` if there are no files or no record lists them yet.
    files_logged: Option<WalPosition>,
    handed_over: Vec<Arc<HandedOverSegment>>,
    /// Set-aside files whose rows are now in segment files.
    obsolete: Vec<Arc<SetAsideFile>>,
    attempts: UnsettledAttempts,
    /// Number of primaries in the last attempt; 0 without a cluster.
    primaries: u32,
}

/// Consecutive pushes.
#[derive(Debug, Clone, Copy)]
struct PushRange {
    first: WalPosition,
    /// When the first one was applied.
    since: Monotonic,
    count: u64,
}

/// When the first and the last of some pushes were applied.
#[derive(Debug, Clone, Copy)]
pub(crate) struct PushTimes {
    pub(crate) first: Monotonic,
    pub(crate) last: Monotonic,
}

/// Rows that a flush has taken.
pub(crate) struct FrozenRows {
    pub(crate) rows: RowParts,
    first: WalPosition,
    /// All pushes up to this position are in these rows or were frozen before.
    pub(crate) upto: WalPosition,
    /// Number of pushes in these rows.
    pub(crate) pushes: u64,
    /// A copy of the log records of these rows. With it, the log is not needed for them.
    copy: OnceLock<Arc<SetAsideFile>>,
    /// Segment files of an earlier flush that could not log their names.
    written: OnceLock<Vec<Arc<SegmentFile>>>,
}

/// A file with the log records of rows that cannot be flushed.
#[derive(Debug)]
pub(crate) struct SetAsideFile {
    pub(crate) name: FileName,
    pub(crate) bytes: u64,
    /// A damaged file is kept after its readable rows were flushed, for manual recovery.
    pub(crate) is_damaged: bool,
}

/// One place with rows.
pub(crate) enum RowLocation {
    Memory(Source),
    File(Arc<SegmentFile>),
}

/// All rows of the tenant at one moment. Each row is in one location or in a handed-over segment.
#[derive(Default)]
pub(crate) struct RowsView {
    pub(crate) locations: Vec<RowLocation>,
    pub(crate) handed_over: Vec<Arc<HandedOverSegment>>,
}

/// The files of a tenant that a start has found.
#[derive(Default)]
pub(crate) struct RecoveredFiles {
    pub(crate) files: Vec<Arc<SegmentFile>>,
    pub(crate) handed_over: Vec<Arc<HandedOverSegment>>,
    /// Position of the log record that lists all `files`, if there is one.
    pub(crate) files_logged: Option<WalPosition>,
    /// All pushes up to this position are in files or in the store.
    pub(crate) upto: WalPosition,
}

/// Sizes by which flushes are planned.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct RowStats {
    /// The rows in the arena.
    pub(crate) plain: ArenaUsage,
    pub(crate) plain_times: Option<PushTimes>,
    pub(crate) last_query: Option<Monotonic>,
    /// Raw bytes of the rows that wait for a flush.
    pub(crate) raw_bytes: usize,
    /// Memory of these rows, with their streams.
    waiting_bytes: usize,
    /// Rows in memory, frozen ones included.
    pub(crate) rows: u64,
    /// Streams in memory. A stream counts once for the waiting rows and once for each batch of frozen rows.
    pub(crate) streams: usize,
    /// Memory of all rows, frozen ones included.
    pub(crate) memory_bytes: usize,
    /// When the oldest waiting push was applied.
    pub(crate) since: Option<Monotonic>,
    /// The oldest log record whose rows are nowhere else on disk.
    pub(crate) oldest_unflushed: Option<WalPosition>,
    /// Segment files that are not uploaded yet.
    pub(crate) files: usize,
    /// Batches of frozen rows.
    pub(crate) frozen: usize,
    /// Batches of frozen rows that are set aside.
    pub(crate) set_aside: usize,
    flush_shares: usize,
}

impl RowStats {
    /// Whether enough rows wait for a segment of full size.
    pub(crate) fn fills_segment(&self) -> bool {
        self.bytes_toward_flush() >= FLUSH_BYTES
    }

    /// Usual rows take at most twice their bytes in memory. Very short rows and many streams take more, and count by
    /// their memory. Rows that arrive too fast to be sealed are flushed at three quarters of the size, at which they
    /// take about `FLUSH_BYTES` of memory.
    pub(crate) fn bytes_toward_flush(&self) -> usize {
        self.raw_bytes.max(self.waiting_bytes / 2).max(self.plain.raw_bytes * 4 / 3) * self.flush_shares
    }
}

impl FrozenRows {
    /// The part of the log that has the pushes, among those of other tenants.
    pub(crate) fn log_range(&self) -> RangeInclusive<Position> {
        Position(self.first.0)..=Position(self.upto.0)
    }

    /// Segment files that an earlier flush of these rows has written.
    pub(crate) fn written(&self) -> Option<&Vec<Arc<SegmentFile>>> {
        self.written.get()
    }

    pub(crate) fn set_written(&self, files: Vec<Arc<SegmentFile>>) -> &Vec<Arc<SegmentFile>> {
        self.written.get_or_init(|| files)
    }
}

impl RowPlaces {
    /// The oldest log record whose rows are in memory.
    fn oldest_in_memory(&self) -> Option<WalPosition> {
        self.frozen.first().map(|frozen| frozen.first).or(self.pushes.map(|pushes| pushes.first))
    }

    /// The same without rows that are set aside.
    fn oldest_unflushed(&self) -> Option<WalPosition> {
        let frozen = self.frozen.iter().find(|frozen| frozen.copy.get().is_none());
        frozen.map(|frozen| frozen.first).or(self.pushes.map(|pushes| pushes.first))
    }

    /// The oldest log record about a file. 0 if a file has no record yet.
    fn oldest_file_record(&self) -> Option<WalPosition> {
        let list = (!self.files.is_empty()).then(|| self.files_logged.unwrap_or_default());
        let uploads = self.files.iter().filter_map(|file| file.upload.start()).map(|start| start.logged);
        let handed_over = self.handed_over.iter().map(|segment| segment.logged());
        list.into_iter().chain(uploads).chain(handed_over).min()
    }
}

impl TenantRows {
    pub(crate) fn new() -> Self {
        Self { arena: Arena::new(ARENA), places: Mutex::new(RowPlaces::default()) }
    }

    /// Remaining space in the arena. Pushes that are still on their way through the log are not subtracted.
    pub(crate) fn room(&self) -> ArenaBudget {
        self.arena.budget()
    }

    /// Checks that a part of a push fits into a segment and into `room`, and takes its share of `room`.
    pub(crate) fn check(&self, part: &PushPart<'_>, room: &mut ArenaBudget) -> Result<(), PushError> {
        self.arena.admit(part, room)
    }

    /// Runs `push` on the arena. A flush takes either all rows of a push or none.
    pub(crate) fn apply<T>(
        &self,
        origin: &PushOrigin,
        position: WalPosition,
        now: Monotonic,
        push: impl FnOnce(&Arena) -> T,
    ) -> T {
        let mut places = self.places.lock();
        let result = push(&self.arena);
        if let PushOrigin::Primary(attempt) = origin {
            places.attempts.apply(attempt);
            places.primaries = attempt.primaries;
        }
        places.pushes.get_or_insert(PushRange { first: position, since: now, count: 0 }).count += 1;
        places.plain_times.get_or_insert(PushTimes { first: now, last: now }).last = now;
        places.last = places.last.max(position);
        result
    }

    pub(crate) fn view(&self) -> RowsView {
        let places = self.places.lock();
        let mut locations: Vec<RowLocation> =
            places.files.iter().map(|file| RowLocation::File(Arc::clone(file))).collect();
        let parts = places.frozen.iter().flat_map(|frozen| &frozen.rows.0).chain(&places.parts.0);
        locations.extend(parts.map(|part| RowLocation::Memory(part.into())));
        if places.plain_times.is_some() {
            locations.push(RowLocation::Memory(Source::Plain(self.arena.snapshot())));
        }
        RowsView { locations, handed_over: places.handed_over.clone() }
    }

    pub(crate) fn stats(&self) -> RowStats {
        let places = self.places.lock();
        let plain = self.arena.usage();
        let parts = places.parts.usage();
        let waiting_bytes = plain.memory_bytes + parts.memory_bytes;
        let mut stats = RowStats {
            plain,
            plain_times: places.plain_times,
            last_query: places.last_query,
            raw_bytes: plain.raw_bytes + parts.raw_bytes,
            waiting_bytes,
            rows: plain.rows + parts.rows,
            streams: plain.streams.max(parts.streams),
            memory_bytes: waiting_bytes,
            since: places.pushes.map(|pushes| pushes.since),
            oldest_unflushed: places.oldest_unflushed(),
            files: places.files.len(),
            frozen: places.frozen.len(),
            set_aside: 0,
            flush_shares: places.primaries.clamp(1, MAX_FLUSH_SHARES) as usize,
        };
        for frozen in &places.frozen {
            let held = frozen.rows.usage();
            stats.rows += held.rows;
            stats.streams += held.streams;
            stats.memory_bytes += held.memory_bytes;
            stats.set_aside += usize::from(frozen.copy.get().is_some());
        }
        stats
    }

    /// Whether there are no rows, no files, no handed-over segments and nothing to clean up.
    pub(crate) fn is_empty(&self) -> bool {
        let RowPlaces { pushes, frozen, files, handed_over, obsolete, .. } = &*self.places.lock();
        pushes.is_none()
            && frozen.is_empty()
            && files.is_empty()
            && handed_over.is_empty()
            && obsolete.is_empty()
    }

    /// The oldest log record that a restart needs.
    pub(crate) fn oldest_needed_record(&self) -> Option<WalPosition> {
        let places = self.places.lock();
        [places.oldest_unflushed(), places.oldest_file_record()].into_iter().flatten().min()
    }

    pub(crate) fn oldest_file_record(&self) -> Option<WalPosition> {
        self.places.lock().oldest_file_record()
    }

    /// Moves the rows of the arena into a new last part, and returns all parts. `None` if the arena is empty.
    pub(crate) fn begin_seal(&self) -> Option<RowParts> {
        let mut places = self.places.lock();
        places.plain_times = None;
        places.parts.0.push(self.arena.freeze()?.into());
        Some(places.parts.clone())
    }

    /// Replaces the last parts, unless a flush has taken them meanwhile.
    pub(crate) fn finish_seal(&self, inputs: &RowParts, sealed: RowPart) {
        self.places.lock().parts.replace(inputs, sealed);
    }

    /// Begins a flush: takes all waiting rows. Queries still see them.
    pub(crate) fn freeze(&self) {
        self.freeze_with(OnceLock::new());
    }

    /// As [`TenantRows::freeze`], for rows that a start has read from a set-aside file.
    pub(crate) fn freeze_set_aside(&self, file: &Arc<SetAsideFile>) {
        self.freeze_with(OnceLock::from(Arc::clone(file)));
    }

    fn freeze_with(&self, copy: OnceLock<Arc<SetAsideFile>>) {
        let mut places = self.places.lock();
        let Some(PushRange { first, count, .. }) = places.pushes.take() else { return };
        places.plain_times = None;
        let mut rows = std::mem::take(&mut places.parts);
        rows.0.extend(self.arena.freeze().map(RowPart::from));
        if !rows.0.is_empty() {
            let upto = places.last;
            let frozen = FrozenRows { rows, first, upto, pushes: count, copy, written: OnceLock::new() };
            places.frozen.push(Arc::new(frozen));
            places.attempts.freeze();
        }
    }

    pub(crate) fn oldest_frozen(&self) -> Option<Arc<FrozenRows>> {
        self.places.lock().frozen.first().cloned()
    }

    /// Frozen rows that are neither in segment files nor set aside.
    pub(crate) fn frozen_only_in_log(&self) -> Vec<Arc<FrozenRows>> {
        self.places.lock().frozen.iter().filter(|frozen| frozen.copy.get().is_none()).cloned().collect()
    }

    /// Notes that a file has the log records of these rows, so that the log is not needed for them.
    pub(crate) fn set_aside(&self, frozen: &FrozenRows, file: Arc<SetAsideFile>) {
        let _places = self.places.lock();
        // Only one flush of a tenant runs at a time, so it is not set yet.
        drop(frozen.copy.set(file));
    }

    /// Takes out the set-aside files that may be removed: the log lists segment files with their rows.
    pub(crate) fn take_obsolete(&self) -> Vec<Arc<SetAsideFile>> {
        let mut places = self.places.lock();
        if places.files_logged.is_none() && !places.files.is_empty() {
            return Vec::new();
        }
        let mut taken: Vec<Arc<SetAsideFile>> = Vec::new();
        for file in &places.obsolete {
            // Frozen rows may share a file, and some of them may still need it.
            let is_needed = places
                .frozen
                .iter()
                .any(|frozen| frozen.copy.get().is_some_and(|needed| needed.name == file.name));
            if !is_needed && taken.iter().all(|other| other.name != file.name) {
                taken.push(Arc::clone(file));
            }
        }
        places.obsolete.retain(|file| taken.iter().all(|other| other.name != file.name));
        taken
    }

    /// Passes the record that lists all files, and some new ones, to `submit`. The lock is held meanwhile, so records
    /// get into the log in the order of the changes that they describe.
    pub(crate) fn with_flush_record<T>(
        &self,
        upto: Option<WalPosition>,
        new: &[Arc<SegmentFile>],
        submit: impl FnOnce(&FlushRecord) -> T,
    ) -> T {
        let places = self.places.lock();
        // Without rows in memory, everything applied so far is in files.
        let before = |first: WalPosition| WalPosition(first.0.saturating_sub(1));
        let flushed = places.oldest_in_memory().map_or(places.last, before);
        let files = places.files.iter().chain(new).map(|file| file.id()).collect::<Vec<SegmentId>>();
        submit(&FlushRecord { upto: upto.unwrap_or(flushed), files })
    }

    /// Runs `submit` under the lock, so that its record follows those of earlier changes.
    pub(crate) fn in_order<T>(&self, submit: impl FnOnce() -> T) -> T {
        let _places = self.places.lock();
        submit()
    }

    /// Ends the flush of the oldest frozen rows. `logged` is the position of the record that lists their files, if it
    /// is written already.
    pub(crate) fn finish_flush(&self, files: Vec<Arc<SegmentFile>>, logged: Option<WalPosition>) {
        let mut places = self.places.lock();
        if !places.frozen.is_empty() {
            let copy = places.frozen.remove(0).copy.get().cloned();
            places.obsolete.extend(copy);
            places.attempts.finish_flush(files.iter().map(|file| file.id()).collect());
        }
        places.files.extend(files);
        places.files_logged = logged;
    }

    /// Notes that a push in the arena was logged again at this position.
    pub(crate) fn note_copied_push(&self, position: WalPosition) {
        let mut places = self.places.lock();
        places.last = places.last.max(position);
    }

    /// Notes that the arena needs no log record before this position: all were logged again.
    pub(crate) fn release_log_before(&self, position: WalPosition) {
        if let Some(pushes) = &mut self.places.lock().pushes {
            pushes.first = pushes.first.max(position);
        }
    }

    /// Notes that the record at this position lists all files.
    pub(crate) fn set_files_logged(&self, position: WalPosition) {
        self.places.lock().files_logged = Some(position);
    }

    /// From now on, queries get the name of the segment instead of the rows of its file. Returns the attempts that are
    /// now completely in the object store.
    pub(crate) fn hand_over(&self, segment: Arc<HandedOverSegment>) -> Option<FlushedAttempts> {
        let mut places = self.places.lock();
        places.files.retain(|file| file.id() != segment.file_id());
        let uploaded = places.attempts.hand_over(segment.file_id(), &segment.entry);
        places.handed_over.push(segment);
        uploaded
    }

    /// Notes a replayed attempt whose rows are in segments already.
    pub(crate) fn note_flushed_earlier(&self, attempt: &Attempt) {
        self.places.lock().attempts.note_flushed_earlier(attempt);
    }

    /// Attempts that the node has, and of which this backup may keep copies.
    pub(crate) fn unsettled(&self, backup: NodeId) -> Vec<AttemptSet> {
        self.places.lock().attempts.of_backup(backup)
    }

    pub(crate) fn note_query(&self, now: Monotonic) {
        self.places.lock().last_query = Some(now);
    }

    /// Stops naming a segment.
    pub(crate) fn forget_handed_over(&self, file: SegmentId) {
        self.places.lock().handed_over.retain(|segment| segment.file_id() != file);
    }

    /// Files that are not uploaded yet.
    pub(crate) fn files(&self) -> Vec<Arc<SegmentFile>> {
        self.places.lock().files.clone()
    }

    pub(crate) fn handed_over(&self) -> Vec<Arc<HandedOverSegment>> {
        self.places.lock().handed_over.clone()
    }

    /// Adds the files that a start has found.
    pub(crate) fn restore(&self, recovered: RecoveredFiles) {
        let mut places = self.places.lock();
        places.files = recovered.files;
        places.handed_over = recovered.handed_over;
        places.files_logged = recovered.files_logged;
        places.last = places.last.max(recovered.upto);
    }
}
