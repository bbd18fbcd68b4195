//! Segment files beside the log: the durable copy of rows that were flushed and are not uploaded yet.

pub(crate) mod footer_cache;
pub(crate) mod handed_over;
pub(crate) mod name;
pub(crate) mod upload_progress;

use std::io;
use std::ops::Range;
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use larch_rpc::CallError;
use larch_segment::{OpenError, Segment, TAIL_GUESS_BYTES};
use larch_types::{ErrorKind, Monotonic, SegmentId, TenantId, Timestamp};
use larch_wal::{Dir, DirFile, FileName};

use footer_cache::{CachedFooter, FooterCache};
use upload_progress::UploadProgress;

/// The directory of segment files, which is also the directory of the log.
pub(crate) struct SegmentFiles {
    pub(crate) dir: Arc<dyn Dir>,
    pub(crate) footers: FooterCache,
}

/// A finished segment file. It holds neither a file descriptor nor the footer, because there may be thousands of
/// files.
pub(crate) struct SegmentFile {
    id: SegmentId,
    name: FileName,
    pub(crate) bytes: u64,
    /// When this process finished the file or found it.
    pub(crate) since: Monotonic,
    /// Times of the first and the last row, both inclusive. Known once the footer was read.
    times: OnceLock<(Timestamp, Timestamp)>,
    pub(crate) upload: UploadProgress,
}

/// A segment file whose footer is in memory. While one exists, the file is not removed.
#[derive(Clone)]
pub(crate) struct OpenFile {
    file: Arc<SegmentFile>,
    footer: Arc<CachedFooter>,
    files: Arc<SegmentFiles>,
}

/// A segment file that is being written. It is written piece by piece, so that no segment is in memory as a whole.
pub(crate) struct NewFile {
    pub(crate) id: SegmentId,
    file: Box<dyn DirFile>,
    pub(crate) bytes: u64,
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum FileError {
    #[error("read segment file {file}")]
    Read { file: FileName, source: io::Error },
    #[error("open segment file {file}")]
    Open { file: FileName, source: OpenError },
}

impl NewFile {
    pub(crate) fn create(dir: &dyn Dir, tenant: &TenantId, id: SegmentId) -> io::Result<Self> {
        Ok(Self { id, file: dir.create(&name::unfinished(id, tenant))?, bytes: 0 })
    }

    pub(crate) fn append(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.file.append(bytes)?;
        self.bytes += bytes.len() as u64;
        Ok(())
    }

    pub(crate) fn sync(&mut self) -> io::Result<()> {
        self.file.sync()
    }
}

/// Renames synced files to their final names and syncs the directory. Call it after all files of a flush are
/// synced: a final name promises that the file is complete.
pub(crate) fn finish(
    dir: &dyn Dir,
    tenant: &TenantId,
    files: impl Iterator<Item = SegmentId>,
) -> io::Result<()> {
    for id in files {
        dir.rename(&name::unfinished(id, tenant), &name::finished(id, tenant))?;
    }
    dir.sync()
}

/// Removes the files of a failed flush as far as the disk allows. The next start removes the rest.
pub(crate) fn remove(dir: &dyn Dir, tenant: &TenantId, ids: &[SegmentId]) {
    for id in ids {
        drop(dir.remove(&name::unfinished(*id, tenant)));
        drop(dir.remove(&name::finished(*id, tenant)));
    }
}

impl SegmentFile {
    pub(crate) fn new(
        id: SegmentId,
        name: FileName,
        bytes: u64,
        since: Monotonic,
        upload: UploadProgress,
    ) -> Self {
        Self { id, name, bytes, since, times: OnceLock::new(), upload }
    }

    pub(crate) const fn id(&self) -> SegmentId {
        self.id
    }

    pub(crate) const fn name(&self) -> &FileName {
        &self.name
    }

    /// Whether the file may have rows from `start` on and before `end`.
    pub(crate) fn may_overlap(&self, start: Timestamp, end: Timestamp) -> bool {
        self.times.get().is_none_or(|(first, last)| *first < end && start <= *last)
    }

    /// Sets the times of the first and the last row.
    pub(crate) fn set_times(&self, first: Timestamp, last: Timestamp) {
        self.times.get_or_init(|| (first, last));
    }
}

impl SegmentFiles {
    pub(crate) fn new(dir: Arc<dyn Dir>, max_footer_bytes: usize) -> Self {
        Self { dir, footers: FooterCache::new(max_footer_bytes) }
    }

    /// Opens a file for a query. Refuses if the footers in use take too much memory: during an outage of the
    /// object store a query may open thousands of files.
    pub(crate) async fn open_for_query(
        self: &Arc<Self>,
        file: &Arc<SegmentFile>,
    ) -> Result<OpenFile, CallError> {
        self.footers.check_room()?;
        self.open(file).await
    }

    /// Reads the footer, or finds it in the cache.
    pub(crate) async fn open(self: &Arc<Self>, file: &Arc<SegmentFile>) -> Result<OpenFile, CallError> {
        let footer = match self.footers.find(file.id) {
            Some(footer) => footer,
            None => {
                let name = file.name.clone();
                let (segment, bytes) = self
                    .run(move |dir| read_footer(dir, &name))
                    .await?
                    .map_err(|error| CallError::new(error.kind(), error.to_string()))?;
                self.footers.insert(file.id, segment, bytes)
            }
        };
        let totals = footer.totals();
        file.set_times(totals.first_time, totals.last_time);
        Ok(OpenFile { file: Arc::clone(file), footer, files: Arc::clone(self) })
    }

    /// Runs disk work on a thread that may block. A simulated directory never blocks and runs the work at once,
    /// which keeps a simulation in one thread.
    pub(crate) async fn run<T: Send + 'static>(
        &self,
        work: impl FnOnce(&dyn Dir) -> T + Send + 'static,
    ) -> Result<T, CallError> {
        if !self.dir.blocks() {
            return Ok(work(&*self.dir));
        }
        let dir = Arc::clone(&self.dir);
        tokio::task::spawn_blocking(move || work(&*dir)).await.map_err(|failure| match failure.is_panic() {
            true => CallError::new(ErrorKind::Internal, "work on a file panicked"),
            false => CallError::new(ErrorKind::Unavailable, "the process is stopping"),
        })
    }
}

/// Returns the parsed footer and its size in bytes. Blocks.
pub(crate) fn read_footer(dir: &dyn Dir, name: &FileName) -> Result<(Segment, usize), FileError> {
    let failed = |source| FileError::Read { file: name.clone(), source };
    let file = dir.open(name).map_err(failed)?;
    let bytes = file.size().map_err(failed)?;
    let mut from = bytes.saturating_sub(TAIL_GUESS_BYTES);
    loop {
        let footer = read_range(&*file, from, bytes).map_err(failed)?;
        match Segment::open(&footer, bytes) {
            Ok(segment) => return Ok((segment, footer.len())),
            // The guess was too short. The error says where the footer starts.
            Err(OpenError::Short { from: needed }) if needed < from => from = needed,
            Err(source) => return Err(FileError::Open { file: name.clone(), source }),
        }
    }
}

impl FileError {
    const fn kind(&self) -> ErrorKind {
        match self {
            Self::Read { .. } => ErrorKind::Internal,
            Self::Open { source, .. } if source.is_other_format() => ErrorKind::Unprocessable,
            Self::Open { .. } => ErrorKind::Corrupt,
        }
    }
}

impl OpenFile {
    pub(crate) fn id(&self) -> SegmentId {
        self.file.id
    }

    pub(crate) fn segment(&self) -> &Segment {
        &self.footer
    }

    pub(crate) fn file(&self) -> &SegmentFile {
        &self.file
    }

    pub(crate) async fn read(&self, ranges: Vec<Range<u64>>) -> Result<Vec<Bytes>, CallError> {
        let file = Arc::clone(&self.file);
        let read = move |dir: &dyn Dir| -> io::Result<Vec<Bytes>> {
            let file = dir.open(&file.name)?;
            ranges.iter().map(|range| read_range(&*file, range.start, range.end)).collect()
        };
        let failed = |error: io::Error| {
            CallError::new(ErrorKind::Internal, format!("read segment file {}: {error}", self.file.name))
        };
        self.files.run(read).await?.map_err(failed)
    }
}

pub(crate) fn read_range(file: &dyn DirFile, start: u64, end: u64) -> io::Result<Bytes> {
    let length = usize::try_from(end - start).map_err(io::Error::other)?;
    let mut buffer = vec![0; length];
    let read = file.read_at(start, &mut buffer)?;
    if read < length {
        return Err(io::ErrorKind::UnexpectedEof.into());
    }
    Ok(Bytes::from(buffer))
}
