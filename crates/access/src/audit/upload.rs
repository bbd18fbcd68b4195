//! Moves closed files from the disk to the object store, and writes the checkpoints of their chains.
//!
//! A file is removed after its checkpoint is stored, and before the next file is uploaded. So after a crash, the upload
//! is repeated with the same bytes, and no checkpoint falls behind a file that has left the disk.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use larch_runtime::Env;
use larch_store::{MAX_ACCESS_OBJECT_BYTES, Store, StoreError};
use larch_telemetry::Throttle;
use larch_types::with_causes;
use larch_wal::{Dir, FileName};
use tracing::warn;

use super::chain::{Checkpoint, FileId, lines, signing_key};
use super::directory::{Slot, files_in};
use super::journal::Journal;
use super::spool::Spool;
use crate::file::CurrentFile;

/// A process that loses its disk loses the records of this time. Each upload adds an object and takes two requests.
const UPLOAD_EVERY: Duration = Duration::from_mins(1);
/// After a change, so that its outcome and further changes share the file.
const CHANGE_DELAY: Duration = Duration::from_secs(2);
const RETRY_EVERY: Duration = Duration::from_secs(10);
const LOG_EVERY: Duration = Duration::from_mins(1);

pub(super) struct Uploader {
    env: Env,
    pub(super) store: Store,
    access_file: CurrentFile,
    journal: Arc<Journal>,
    /// The directories of processes that have ended. Its lock keeps two uploads from overtaking each other.
    abandoned: tokio::sync::Mutex<Vec<Slot>>,
}

impl Uploader {
    pub(super) fn new(
        env: &Env,
        store: Store,
        access_file: &CurrentFile,
        journal: &Arc<Journal>,
        abandoned: Vec<Slot>,
    ) -> Self {
        let access_file = Arc::clone(access_file);
        let journal = Arc::clone(journal);
        Self { env: env.clone(), store, access_file, journal, abandoned: abandoned.into() }
    }

    /// Uploads until the future is dropped.
    pub(super) async fn run(self: Arc<Self>) {
        let throttle = Throttle::new(1, LOG_EVERY);
        loop {
            self.env.sleep(CHANGE_DELAY).await;
            if let Err(error) = self.upload_all().await {
                if throttle.admit(self.env.clock.monotonic()).is_some() {
                    warn!(error, "cannot upload the audit log yet; its records wait on the disk");
                }
                self.env.sleep(RETRY_EVERY).await;
                continue;
            }
            drop(tokio::time::timeout(UPLOAD_EVERY - CHANGE_DELAY, self.journal.has_change.notified()).await);
        }
    }

    /// Uploads all records that were written before the call. Can be dropped at any time.
    pub(super) async fn upload_all(&self) -> Result<(), String> {
        let mut abandoned = self.abandoned.lock().await;
        // The open file is closed only after older ones are gone, so that an outage does not leave many small files.
        self.upload_closed().await?;
        self.journal.with_spool(Spool::close).await?;
        self.upload_closed().await?;
        while let Some(dir) = abandoned.last().map(|slot| Arc::clone(&slot.dir)) {
            for (id, name) in self.on_disk(&dir, files_in).await? {
                self.upload(&dir, id, name).await?;
            }
            abandoned.pop();
        }
        Ok(())
    }

    async fn upload_closed(&self) -> Result<(), String> {
        let (dir, files) = self.journal.with_spool(|spool| (spool.dir(), spool.closed_files())).await?;
        for (id, name) in files.map_err(disk_error)? {
            self.upload(&dir, id, name).await?;
            self.journal.with_spool(Spool::measure_again).await?;
            self.journal.wake();
        }
        Ok(())
    }

    async fn upload(&self, dir: &Arc<dyn Dir>, id: FileId, name: FileName) -> Result<(), String> {
        let source = name.clone();
        let bytes = self.on_disk(dir, move |dir| read_whole_lines(dir, &source)).await?;
        if !bytes.is_empty() {
            Box::pin(self.put(id, bytes)).await.map_err(|error| with_causes(&error))?;
        }
        self.on_disk(dir, move |dir| dir.remove(&name).and_then(|()| dir.sync())).await
    }

    async fn put(&self, id: FileId, bytes: Bytes) -> Result<(), StoreError> {
        let key = signing_key(&self.access_file.load().secrets);
        let checkpoint = Checkpoint::key(id.chain);
        let before = id.first.saturating_sub(1);
        // With this, every chain in the store has a checkpoint, and a missing one was deleted.
        if before == 0 {
            self.store.put(&checkpoint, Checkpoint::sign(&key, id, 0).into()).await?;
        }
        let last = before.saturating_add(lines(&bytes).count() as u64);
        self.store.put(&id.key(), bytes).await?;
        self.store.put(&checkpoint, Checkpoint::sign(&key, id, last).into()).await
    }

    async fn on_disk<T: Send + 'static>(
        &self,
        dir: &Arc<dyn Dir>,
        work: impl FnOnce(&dyn Dir) -> io::Result<T> + Send + 'static,
    ) -> Result<T, String> {
        let dir = Arc::clone(dir);
        self.env.compute(move || work(&*dir)).await.map_err(|error| error.to_string())?.map_err(disk_error)
    }
}

/// Leaves out a last line that a crash has cut short.
fn read_whole_lines(dir: &dyn Dir, name: &FileName) -> io::Result<Bytes> {
    let file = dir.open(name)?;
    let mut bytes = vec![0; file.size()?.min(MAX_ACCESS_OBJECT_BYTES) as usize];
    let read = file.read_at(0, &mut bytes)?;
    let whole = bytes[..read].iter().rposition(|byte| *byte == b'\n').map_or(0, |end| end + 1);
    bytes.truncate(whole);
    Ok(bytes.into())
}

fn disk_error(error: io::Error) -> String {
    format!("use access.audit.directory: {error}")
}
