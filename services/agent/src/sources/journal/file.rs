//! Reads one file of systemd's journal. The format is described at <https://systemd.io/JOURNAL_FILE_FORMAT/>.
//!
//! The header points to a chain of arrays, which list the entries in the order of their sequence numbers. An entry
//! points to its fields. journald counts an entry in the header only after it is complete.

use std::fs::File;
use std::io::{self, Read};
use std::os::unix::fs::FileExt;

use crate::sources::lines::MAX_LINE_BYTES;

const SIGNATURE: &[u8] = b"LPKSHHRH";
/// The part of the header that all versions have.
pub(super) const HEADER_BYTES: usize = 208;

/// The flags for xz, LZ4, keyed hashes, zstd, and offsets of 32 bits.
const KNOWN_FLAGS: u64 = 0b1_1111;
const COMPACT_FLAG: u64 = 0b1_0000;

const DATA_OBJECT: u8 = 1;
const ENTRY_OBJECT: u8 = 3;
const ARRAY_OBJECT: u8 = 6;

/// Each array is about twice as long as all before it.
const MAX_ARRAYS: usize = 64;
/// journald's own limit.
const MAX_FIELDS: usize = 1024;
/// A line and the name of its field. Longer fields, such as core dumps, are cut.
const MAX_FIELD_BYTES: usize = MAX_LINE_BYTES + 64;
/// Further fields of an entry are left out.
const MAX_ENTRY_BYTES: usize = 4 * MAX_LINE_BYTES;
/// LZ4 cannot decompress only the start of a field, and zstd needs its window. Larger fields count as damaged.
const MAX_EXPANDED_LOG: u32 = 24;

/// A file, or bytes in memory.
pub(super) trait Storage {
    fn fill(&self, buffer: &mut [u8], offset: u64) -> io::Result<()>;
}

impl Storage for File {
    fn fill(&self, buffer: &mut [u8], offset: u64) -> io::Result<()> {
        self.read_exact_at(buffer, offset)
    }
}

impl Storage for &[u8] {
    fn fill(&self, buffer: &mut [u8], offset: u64) -> io::Result<()> {
        let rest = usize::try_from(offset).ok().and_then(|offset| self.get(offset..));
        rest.unwrap_or_default().read_exact(buffer)
    }
}

/// Files with the same id share one sequence of numbers.
pub(super) type SequenceId = u128;

pub(super) struct JournalFile<S> {
    storage: S,
    is_compact: bool,
    first_array: u64,
    pub(super) sequence: SequenceId,
    pub(super) entries: u64,
    /// Number of the newest entry, which may not be counted in `entries` yet.
    pub(super) last_number: u64,
    pub(super) last_micros: u64,
}

/// The start of an entry.
#[derive(Debug, Clone, Copy)]
pub(super) struct EntryHead {
    offset: u64,
    size: u64,
    pub(super) number: u64,
    /// Time since 1970.
    pub(super) micros: u64,
}

/// Finds entries by their index in the file.
pub(super) struct EntryIndex {
    /// The offset of the first item of each array, and the number of its items.
    arrays: Vec<(u64, u64)>,
}

#[derive(Debug, Default)]
pub(super) struct Fields {
    /// Names and values.
    pub(super) pairs: Vec<(String, Vec<u8>)>,
    pub(super) is_damaged: bool,
}

impl<S: Storage> JournalFile<S> {
    pub(super) fn open(storage: S) -> io::Result<Self> {
        let mut header = [0; HEADER_BYTES];
        storage.fill(&mut header, 0)?;
        let flags = number(&header[12..16]);
        if !header.starts_with(SIGNATURE) || flags & !KNOWN_FLAGS != 0 {
            return Err(damaged("it is not a journal file of a known version"));
        }
        let at = |offset: usize| number(&header[offset..offset + 8]);
        Ok(Self {
            storage,
            is_compact: flags & COMPACT_FLAG != 0,
            first_array: at(176),
            // Big-endian, so that it prints as in systemd's cursors.
            sequence: (u128::from(at(72).swap_bytes()) << 64) | u128::from(at(80).swap_bytes()),
            entries: at(152),
            last_number: at(160),
            last_micros: at(192),
        })
    }

    pub(super) fn index(&self) -> EntryIndex {
        let mut arrays = Vec::new();
        let mut offset = self.first_array;
        while arrays.len() < MAX_ARRAYS
            && let Ok((head, size)) = self.object::<24>(offset, ARRAY_OBJECT)
        {
            arrays.push((offset + 24, (size - 24) / self.offset_bytes() as u64));
            offset = number(&head[16..]);
        }
        EntryIndex { arrays }
    }

    pub(super) fn head(&self, index: &EntryIndex, mut position: u64) -> io::Result<EntryHead> {
        for &(start, items) in &index.arrays {
            if position >= items {
                position -= items;
                continue;
            }
            let item = &mut [0; 8][..self.offset_bytes()];
            self.storage.fill(item, start.saturating_add(position * item.len() as u64))?;
            let offset = number(item);
            let (head, size) = self.object::<64>(offset, ENTRY_OBJECT)?;
            return Ok(EntryHead {
                offset,
                size,
                number: number(&head[16..24]),
                micros: number(&head[24..32]),
            });
        }
        Err(damaged("its list of entries ends early"))
    }

    pub(super) fn fields(&self, entry: EntryHead) -> Fields {
        // Without the compact flag, a hash follows each offset.
        let item_bytes = if self.is_compact { 4 } else { 16 };
        let mut items = vec![0; (entry.size - 64).min((MAX_FIELDS * item_bytes) as u64) as usize];
        if self.storage.fill(&mut items, entry.offset + 64).is_err() {
            return Fields { pairs: Vec::new(), is_damaged: true };
        }
        let mut fields = Fields::default();
        let mut bytes = 0;
        for item in items.chunks_exact(item_bytes) {
            match self.field(number(&item[..self.offset_bytes()])) {
                Ok((name, value)) if bytes < MAX_ENTRY_BYTES || name == "MESSAGE" => {
                    bytes += name.len() + value.len();
                    fields.pairs.push((name, value));
                }
                Ok(_) => {}
                Err(_) => fields.is_damaged = true,
            }
            if bytes >= 2 * MAX_ENTRY_BYTES {
                break;
            }
        }
        fields
    }

    fn field(&self, offset: u64) -> io::Result<(String, Vec<u8>)> {
        let (head, size) = self.object::<64>(offset, DATA_OBJECT)?;
        let start = if self.is_compact { 72 } else { 64 };
        let compression = head[1];
        let limit = if compression == 0 { MAX_FIELD_BYTES as u64 } else { 1 << MAX_EXPANDED_LOG };
        let mut payload = vec![0; size.saturating_sub(start).min(limit) as usize];
        self.storage.fill(&mut payload, offset + start)?;
        let payload = match compression {
            0 => payload,
            2 => expand_lz4(&payload)?,
            4 => expand_zstd(&payload)?,
            _ => return Err(damaged("a field has an unknown compression")),
        };
        let payload = &payload[..payload.len().min(MAX_FIELD_BYTES)];
        let equals = memchr::memchr(b'=', payload).ok_or_else(|| damaged("a field has no name"))?;
        Ok((String::from_utf8_lossy(&payload[..equals]).into_owned(), payload[equals + 1..].to_vec()))
    }

    /// Returns the first bytes of an object, and its size.
    fn object<const N: usize>(&self, offset: u64, kind: u8) -> io::Result<([u8; N], u64)> {
        let mut head = [0; N];
        self.storage.fill(&mut head, offset)?;
        let size = number(&head[8..16]);
        if head[0] != kind || size < N as u64 {
            return Err(damaged("an object is damaged"));
        }
        Ok((head, size))
    }

    fn offset_bytes(&self) -> usize {
        if self.is_compact { 4 } else { 8 }
    }
}

/// The block follows its expanded size.
fn expand_lz4(payload: &[u8]) -> io::Result<Vec<u8>> {
    match payload.split_at_checked(8) {
        Some((size, block)) if number(size) <= 1 << MAX_EXPANDED_LOG => {
            lz4_flex::block::decompress(block, number(size) as usize).map_err(io::Error::other)
        }
        _ => Err(damaged("a field is too large")),
    }
}

fn expand_zstd(payload: &[u8]) -> io::Result<Vec<u8>> {
    let mut decoder = zstd::stream::read::Decoder::with_buffer(payload)?;
    let mut expanded = Vec::new();
    decoder.window_log_max(MAX_EXPANDED_LOG)?;
    decoder.take(MAX_FIELD_BYTES as u64).read_to_end(&mut expanded)?;
    Ok(expanded)
}

/// Reads a little-endian number of up to eight bytes.
fn number(bytes: &[u8]) -> u64 {
    bytes.iter().rev().fold(0, |number, byte| (number << 8) | u64::from(*byte))
}

fn damaged(problem: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, problem)
}

/// Reads arbitrary bytes as a journal file.
pub fn fuzz_journal(data: &[u8]) {
    let Ok(file) = JournalFile::open(data) else { return };
    let index = file.index();
    for position in [0, 1, 2, file.entries / 2, file.entries.saturating_sub(1)] {
        if let Ok(head) = file.head(&index, position) {
            assert!(file.fields(head).pairs.iter().all(|(_, value)| value.len() <= MAX_FIELD_BYTES));
        }
    }
}
