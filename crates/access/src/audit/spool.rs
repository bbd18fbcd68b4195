//! Signs records and appends them to files on the local disk. All calls can block.

use std::io;
use std::sync::Arc;

use larch_runtime::Env;
use larch_wal::{Dir, DirFile, FileName};

use super::chain::{Chain, FileId, signing_key};
use super::directory::{Slot, files_in};
use crate::file::CurrentFile;

/// A file of this size is closed before the next write. Uploads and verification hold whole files in memory.
const FULL_FILE_BYTES: u64 = 1 << 20;

pub(super) struct Spool {
    env: Env,
    access_file: CurrentFile,
    process: String,
    slot: Slot,
    chain: Chain,
    open: Option<OpenFile>,
    /// The size of all files. `None` if it must be measured again.
    used: Option<u64>,
}

struct OpenFile {
    id: FileId,
    file: Box<dyn DirFile>,
    bytes: u64,
}

impl Spool {
    pub(super) fn new(env: &Env, access_file: &CurrentFile, process: &str, slot: Slot) -> Self {
        let chain = Chain::new(env.new_fact_id(), process);
        let process = process.to_owned();
        Self {
            env: env.clone(),
            access_file: Arc::clone(access_file),
            process,
            slot,
            chain,
            open: None,
            used: None,
        }
    }

    pub(super) fn dir(&self) -> Arc<dyn Dir> {
        Arc::clone(&self.slot.dir)
    }

    /// Bytes on the disk. If they cannot be measured, the next write tells why.
    pub(super) fn used(&mut self) -> u64 {
        let dir = &*self.slot.dir;
        let size = |name: &FileName| dir.open(name).and_then(|file| file.size()).unwrap_or(0);
        let measure = || files_in(dir).unwrap_or_default().iter().map(|(_, name)| size(name)).sum();
        *self.used.get_or_insert_with(measure)
    }

    /// Returns the signed lines. After an error, any first part of them may be in the file.
    pub(super) fn append(&mut self, records: &[&str], syncs: bool) -> io::Result<Vec<String>> {
        let today = self.env.clock.now().day();
        let is_over = |open: &OpenFile| {
            open.bytes >= FULL_FILE_BYTES || open.id.day < today || !open.file.is_in_place().unwrap_or(false)
        };
        if self.open.as_ref().is_some_and(is_over) {
            self.close();
        }
        let mut open = match self.open.take() {
            Some(open) => open,
            None => self.create(self.chain.next_file(today))?,
        };
        let key = signing_key(&self.access_file.load().secrets);
        let lines: Vec<String> = records.iter().map(|record| self.chain.sign(&key, record)).collect();
        let text = lines.join("\n") + "\n";
        let written =
            open.file.append(text.as_bytes()).and_then(|()| if syncs { open.file.sync() } else { Ok(()) });
        written.inspect_err(|_| self.begin_chain())?;
        open.bytes += text.len() as u64;
        self.used = self.used.map(|used| used + text.len() as u64);
        self.open = Some(open);
        Ok(lines)
    }

    /// Ends the open file, so that it can be uploaded.
    pub(super) fn close(&mut self) {
        if self.open.take().is_some_and(|mut open| open.file.sync().is_err()) {
            self.begin_chain();
        }
    }

    /// The files that get no more records, oldest first. They include those of earlier processes.
    pub(super) fn closed_files(&self) -> io::Result<Vec<(FileId, FileName)>> {
        let mut files = files_in(&*self.slot.dir)?;
        files.retain(|(id, _)| self.open.as_ref().is_none_or(|open| open.id != *id));
        Ok(files)
    }

    /// Call it after files were removed.
    pub(super) fn measure_again(&mut self) {
        self.used = None;
    }

    fn create(&mut self, id: FileId) -> io::Result<OpenFile> {
        let file = self.slot.dir.create(&id.name_on_disk().parse().map_err(io::Error::other)?);
        // Whatever has the name, it must not block all later records.
        let file = file.inspect_err(|error| {
            if error.kind() == io::ErrorKind::AlreadyExists {
                self.begin_chain();
            }
        })?;
        self.slot.dir.sync().inspect_err(|_| self.begin_chain())?;
        self.chain.begin_file(id);
        Ok(OpenFile { id, file, bytes: 0 })
    }

    /// After a failed write, the last record on the disk is unknown. Any number for the next one could look like a gap
    /// or like a repetition, so the chain ends there, as after a crash.
    fn begin_chain(&mut self) {
        self.chain = Chain::new(self.env.new_fact_id(), &self.process);
        self.used = None;
    }
}
