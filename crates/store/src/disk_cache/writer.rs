//! Creates, appends, finishes and deletes cache files. All calls block.

use std::io;
use std::sync::Arc;

use larch_wal::DirFile;
use tracing::warn;

use super::entry::{EntryHeader, encode_range, encode_removed};
use super::index::EvictedSlab;
use super::slab::{
    HEADER_BYTES, ROW_BYTES, Row, SlabContent, TRAILER_BYTES, encode_header, encode_table, find_entries,
    number_at, number_of, slab_name,
};
use super::state::{Job, OpenCache};

/// Size of an append.
const BUFFER_BYTES: usize = 1 << 20;

/// Reserve for the blocks and inode of a new file.
const NEW_SLAB_BYTES: u64 = 16 << 10;

/// Maximum number of files. Each restart can leave a small one.
const MAX_SLABS: usize = 4096;

pub(super) struct Writer {
    shared: Arc<OpenCache>,
    active: Option<ActiveSlab>,
    /// Lowest number for the next file.
    next: u32,
}

/// The newest file, which is appended to.
struct ActiveSlab {
    file: Box<dyn DirFile>,
    /// Size of header and entries, including buffered ones.
    bytes: u64,
    rows: Vec<Row>,
    buffer: Vec<u8>,
    /// Buffered entries.
    unpublished: Vec<(Row, Origin)>,
}

/// Source of an entry. An entry with a ticket becomes readable after it is written, unless it was forgotten.
enum Origin {
    Offered {
        ticket: u64,
    },
    /// Moved from an evicted file.
    CopiedForward {
        ticket: u64,
    },
    /// Records the removal of a range.
    Removal,
}

impl Writer {
    /// Reads the existing files. Ignores files with other names.
    pub(super) fn begin(shared: Arc<OpenCache>) -> io::Result<Self> {
        let mut numbers: Vec<u32> = shared.dir.list()?.iter().filter_map(number_of).collect();
        numbers.sort_unstable();
        let mut writer = Self { shared, active: None, next: 0 };
        for number in numbers {
            writer.next = number.saturating_add(1);
            writer.take_over(number)?;
        }
        writer.expire()?;
        writer.make_room(0)?;
        Ok(writer)
    }

    /// Adds a file of an earlier process. Useless files are deleted.
    fn take_over(&mut self, number: u32) -> io::Result<()> {
        let name = slab_name(number);
        let is_damaged = match self.read_slab(number) {
            Ok((size, found)) if !found.rows.is_empty() => {
                let mut state = self.shared.state.lock();
                state.index.add_slab(number, size);
                for row in found.rows {
                    state.index.put(row);
                }
                found.is_damaged
            }
            Ok((_, found)) => {
                self.shared.dir.remove(&name)?;
                found.is_damaged
            }
            Err(error) => {
                warn!(file = %name, %error, "cannot read a file of the segment cache on disk");
                // Its size is not counted. If it cannot be deleted either, the disk needs attention anyway.
                drop(self.shared.dir.remove(&name));
                true
            }
        };
        if is_damaged {
            self.shared.metrics.damaged.inc();
        }
        Ok(())
    }

    fn read_slab(&self, number: u32) -> io::Result<(u64, SlabContent)> {
        let file = self.shared.dir.open(&slab_name(number))?;
        Ok((file.size()?, find_entries(&*file, number, self.shared.bounds.entries)?))
    }

    /// Writes wanted ranges. After an error, the file is closed and the remaining ranges are dropped.
    pub(super) fn write(&mut self, jobs: Vec<Job>) -> io::Result<()> {
        self.expire()?;
        for job in jobs {
            self.write_one(job)?;
        }
        self.flush()
    }

    /// Evicts the files that are too old, and copies their used entries forward.
    fn expire(&mut self) -> io::Result<()> {
        while self.shared.has_expired_slab() {
            let Some(evicted) = self.take_oldest(false)? else { break };
            let used = self.read_used(&evicted);
            self.shared.dir.remove(&slab_name(evicted.number))?;
            if self.shared.state.lock().index.slabs() == 0 {
                // The numbers may have been ahead of the clock.
                self.next = 0;
            }
            for (digest, entry) in used {
                let Some(ticket) = self.shared.state.lock().ticket_to_copy_forward(digest) else { continue };
                self.append(digest, &entry, Origin::CopiedForward { ticket })?;
            }
        }
        Ok(())
    }

    fn write_one(&mut self, job: Job) -> io::Result<()> {
        let mut entry = Vec::new();
        let (digest, origin) = match &job {
            Job::Keep { ticket, digest, range, bytes } => {
                if !self.shared.state.lock().is_wanted(*digest, *ticket) {
                    return Ok(());
                }
                let Some(key) = range.key() else { return Ok(()) };
                entry.reserve_exact(key.entry_bytes() as usize);
                encode_range(&mut entry, &key, bytes);
                (*digest, Origin::Offered { ticket: *ticket })
            }
            Job::Remove { digest, range } => {
                let Some(key) = range.key() else { return Ok(()) };
                encode_removed(&mut entry, &key);
                (*digest, Origin::Removal)
            }
        };
        self.make_room(entry.len() as u64 + ROW_BYTES)?;
        self.append(digest, &entry, origin)
    }

    /// Evicts the oldest files until there is space, and copies their used entries forward.
    fn make_room(&mut self, bytes: u64) -> io::Result<()> {
        let mut copied = Vec::new();
        let mut needed = bytes;
        while self.is_over(needed, copied.len()) {
            let Some(evicted) = self.take_oldest(true)? else { break };
            for (digest, entry) in self.read_used(&evicted) {
                let Some(ticket) = self.shared.state.lock().ticket_to_copy_forward(digest) else { continue };
                needed += entry.len() as u64 + ROW_BYTES;
                copied.push((digest, entry, ticket));
            }
            self.shared.dir.remove(&slab_name(evicted.number))?;
        }
        for (digest, entry, ticket) in copied {
            self.append(digest, &entry, Origin::CopiedForward { ticket })?;
        }
        Ok(())
    }

    fn is_over(&self, needed: u64, copied: usize) -> bool {
        let buffered = self.active.as_ref().map_or(0, |active| active.unpublished.len());
        let bounds = &self.shared.bounds;
        let state = self.shared.state.lock();
        let entries = state.index.entries() + (buffered + copied) as u64 + u64::from(needed > 0);
        state.index.bytes() + needed + NEW_SLAB_BYTES > bounds.bytes
            || entries > bounds.entries
            || state.index.slabs() >= MAX_SLABS
    }

    /// `None` if there is only the active file, which is finished first.
    fn take_oldest(&mut self, frees_space: bool) -> io::Result<Option<EvictedSlab>> {
        if self.shared.state.lock().index.slabs() <= 1 {
            self.finish()?;
        }
        let evicted = self.shared.state.lock().index.take_oldest(frees_space);
        if let Some(evicted) = &evicted {
            self.shared.metrics.evicted.add(evicted.unused);
        }
        Ok(evicted)
    }

    /// Entries with valid checksums.
    fn read_used(&self, evicted: &EvictedSlab) -> Vec<(u128, Vec<u8>)> {
        if evicted.used.is_empty() {
            return Vec::new();
        }
        let mut entries = Vec::new();
        let file = self.shared.dir.open(&slab_name(evicted.number));
        for (digest, place) in &evicted.used {
            let mut entry = vec![0; place.bytes as usize];
            let read = file.as_ref().map(|file| file.read_at(u64::from(place.offset), &mut entry));
            let is_whole = matches!(read, Ok(Ok(read)) if read == entry.len());
            let is_right = |head: EntryHeader<'_>| {
                head.key.digest() == *digest && super::entry::check_range(&entry, &head.key).is_some()
            };
            if is_whole && EntryHeader::parse(&entry).is_some_and(is_right) {
                entries.push((*digest, entry));
            } else {
                self.shared.metrics.damaged.inc();
            }
        }
        entries
    }

    /// Appends an entry, in a new file if the current one would become too large.
    fn append(&mut self, digest: u128, entry: &[u8], origin: Origin) -> io::Result<()> {
        let bytes = entry.len() as u64;
        if let Some(active) = &self.active
            && active.bytes + bytes > self.shared.bounds.slab_bytes + HEADER_BYTES
        {
            self.finish()?;
        }
        let active = match &mut self.active {
            Some(active) => active,
            none => none.insert(begin_slab(&self.shared, &mut self.next)?),
        };
        // Slabs are far below 4 GiB.
        let length = if matches!(origin, Origin::Removal) { 0 } else { bytes as u32 };
        let row = Row { digest, offset: active.bytes as u32, bytes: length };
        active.bytes += bytes;
        active.buffer.extend_from_slice(entry);
        active.unpublished.push((row, origin));
        self.shared.state.lock().index.grow(bytes);
        if active.buffer.len() >= BUFFER_BYTES { self.flush() } else { Ok(()) }
    }

    /// Writes the buffer and makes its entries readable.
    fn flush(&mut self) -> io::Result<()> {
        let Some(active) = &mut self.active else { return Ok(()) };
        if active.buffer.is_empty() {
            return Ok(());
        }
        active.file.append(&active.buffer)?;
        active.buffer.clear();
        let mut state = self.shared.state.lock();
        let mut written = 0;
        let mut copied = 0;
        for (row, origin) in active.unpublished.drain(..) {
            let is_readable = match origin {
                Origin::Offered { ticket } | Origin::CopiedForward { ticket } => {
                    state.end(row.digest, ticket)
                }
                Origin::Removal => false,
            };
            match origin {
                // The table does not contain it, so the next process does not find it either.
                Origin::Offered { .. } | Origin::CopiedForward { .. } if !is_readable => continue,
                Origin::Offered { .. } => written += 1,
                Origin::CopiedForward { .. } => copied += 1,
                Origin::Removal => {}
            }
            if is_readable {
                state.index.put(row);
            }
            active.rows.push(row);
        }
        drop(state);
        self.shared.metrics.written(written);
        self.shared.metrics.copied_forward(copied);
        Ok(())
    }

    /// Writes the table. The next entry creates a new file.
    pub(super) fn finish(&mut self) -> io::Result<()> {
        self.flush()?;
        let Some(mut active) = self.active.take() else { return Ok(()) };
        active.file.append(&encode_table(&active.rows, active.bytes as u32))
    }

    /// Closes the file after an error, because the end of its content is unknown.
    pub(super) fn abandon_slab(&mut self) {
        self.active = None;
    }

    /// Frees space on a full disk for others.
    pub(super) fn free_space(&mut self) -> io::Result<()> {
        let evicted = self.shared.state.lock().index.take_oldest(true);
        let Some(evicted) = evicted else { return Ok(()) };
        self.shared.metrics.evicted.add(evicted.unused + evicted.used.len() as u64);
        self.shared.dir.remove(&slab_name(evicted.number))
    }
}

fn begin_slab(shared: &OpenCache, next: &mut u32) -> io::Result<ActiveSlab> {
    let number = number_at(shared.env.clock.now()).max(*next);
    // The file may exist even if its creation failed.
    *next = number.checked_add(1).ok_or_else(|| io::Error::other("file numbers are used up"))?;
    let file = shared.dir.create(&slab_name(number))?;
    shared.state.lock().index.add_slab(number, HEADER_BYTES + TRAILER_BYTES);
    Ok(ActiveSlab {
        file,
        bytes: HEADER_BYTES,
        rows: Vec::new(),
        buffer: encode_header(number),
        unpublished: Vec::new(),
    })
}
