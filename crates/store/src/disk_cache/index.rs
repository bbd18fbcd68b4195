//! Index of the cached ranges, and the choice of slabs to evict. No IO.

use std::collections::{HashMap, VecDeque};

use super::slab::{ROW_BYTES, Row};

/// Location of an entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Place {
    pub(super) slab: u32,
    pub(super) offset: u32,
    /// Size of the whole entry.
    pub(super) bytes: u32,
    /// Used since it was written.
    was_used: bool,
}

#[derive(Default)]
pub(super) struct Index {
    places: HashMap<u128, Place>,
    /// Oldest first.
    slabs: VecDeque<Slab>,
    bytes: u64,
}

struct Slab {
    number: u32,
    /// Size of header, entries, table and trailer, including those that are not written yet.
    bytes: u64,
    /// Entries that were written here. `places` contains their current location.
    digests: Vec<u128>,
}

/// A slab that was removed from the index.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct EvictedSlab {
    pub(super) number: u32,
    /// Used entries, in the order of the file.
    pub(super) used: Vec<(u128, Place)>,
    /// Number of unused entries.
    pub(super) unused: u64,
}

/// Block size of common file systems.
const BLOCK_BYTES: u64 = 4096;

/// Size of a file's directory entry and inode.
const FILE_OVERHEAD_BYTES: u64 = 4096;

/// Disk space of a file.
pub(super) const fn on_disk(bytes: u64) -> u64 {
    bytes.next_multiple_of(BLOCK_BYTES) + FILE_OVERHEAD_BYTES
}

impl Index {
    pub(super) fn bytes(&self) -> u64 {
        self.bytes
    }

    pub(super) fn entries(&self) -> u64 {
        self.places.len() as u64
    }

    pub(super) fn has(&self, digest: u128) -> bool {
        self.places.contains_key(&digest)
    }

    /// Finds a range and marks it as used.
    pub(super) fn use_entry(&mut self, digest: u128) -> Option<Place> {
        let place = self.places.get_mut(&digest)?;
        place.was_used = true;
        Some(*place)
    }

    /// Adds a new file with this size.
    pub(super) fn add_slab(&mut self, number: u32, bytes: u64) {
        self.bytes += on_disk(bytes);
        self.slabs.push_back(Slab { number, bytes, digests: Vec::new() });
    }

    /// Adds the size of an entry to the newest file, even if the entry is not readable.
    pub(super) fn grow(&mut self, entry_bytes: u64) {
        let Some(slab) = self.slabs.back_mut() else { return };
        self.bytes -= on_disk(slab.bytes);
        slab.bytes += entry_bytes + ROW_BYTES;
        self.bytes += on_disk(slab.bytes);
    }

    /// Adds an entry of the newest file.
    pub(super) fn put(&mut self, row: Row) {
        let Some(slab) = self.slabs.back_mut() else { return };
        if row.bytes == 0 {
            self.places.remove(&row.digest);
            return;
        }
        let place = Place { slab: slab.number, offset: row.offset, bytes: row.bytes, was_used: false };
        self.places.insert(row.digest, place);
        slab.digests.push(row.digest);
    }

    pub(super) fn remove(&mut self, digest: u128) -> bool {
        self.places.remove(&digest).is_some()
    }

    /// Removes an entry if it is still at this location.
    pub(super) fn remove_at(&mut self, digest: u128, place: Place) -> bool {
        let is_there = self
            .places
            .get(&digest)
            .is_some_and(|now| (now.slab, now.offset, now.bytes) == (place.slab, place.offset, place.bytes));
        is_there && self.remove(digest)
    }

    /// Number of files.
    pub(super) fn slabs(&self) -> usize {
        self.slabs.len()
    }

    /// Number of the oldest file.
    pub(super) fn oldest(&self) -> Option<u32> {
        self.slabs.front().map(|slab| slab.number)
    }

    /// Removes the oldest file and its entries, and returns the used ones. With `frees_space`, these are at most half of
    /// the file's size and number.
    pub(super) fn take_oldest(&mut self, frees_space: bool) -> Option<EvictedSlab> {
        let slab = self.slabs.pop_front()?;
        self.bytes -= on_disk(slab.bytes);
        let mut used = Vec::new();
        let mut unused = 0;
        let mut bytes = 0;
        let most = slab.digests.len() / 2;
        for digest in slab.digests {
            let Some(place) = self.places.get(&digest).copied().filter(|place| place.slab == slab.number)
            else {
                continue;
            };
            self.places.remove(&digest);
            let with_it = bytes + u64::from(place.bytes) + ROW_BYTES;
            if place.was_used && (!frees_space || (with_it <= slab.bytes / 2 && used.len() < most)) {
                bytes = with_it;
                used.push((digest, place));
            } else {
                unused += 1;
            }
        }
        Some(EvictedSlab { number: slab.number, used, unused })
    }
}
