//! The saved form of a runner's state: for each stage that has any, its name, its numbers and its held entries.
//!
//! Numbers are little-endian. A text is its length and its bytes.

use std::collections::BTreeMap;

use larch_types::{Labels, Timestamp};

use crate::entry::Entry;
use crate::fields::Fields;
use crate::stage::{Held, Memory};
use crate::stream::Stream;

/// The first byte of each stage.
const VERSION: u8 = 1;

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the saved state of a pipeline is damaged, or another build of Larch wrote it")]
pub struct DamagedState;

pub(crate) struct SavedStage {
    pub(crate) name: String,
    /// The number of earlier stages with the same name. Unlike an index, it stays when other stages are added.
    pub(crate) ordinal: usize,
    pub(crate) memory: Memory,
}

pub(crate) fn encode(
    out: &mut Vec<u8>,
    name: &str,
    ordinal: usize,
    held: &[Held],
    numbers: &BTreeMap<u128, i64>,
) {
    out.push(VERSION);
    put_text(out, name.as_bytes());
    put_count(out, ordinal);
    put_count(out, numbers.len());
    for (key, number) in numbers {
        out.extend(key.to_le_bytes());
        out.extend(number.to_le_bytes());
    }
    put_count(out, held.len());
    for Held { key, entry, lines, deadline, state } in held {
        out.extend(key.to_le_bytes());
        put_entry(out, entry);
        out.extend(lines.to_le_bytes());
        out.extend(deadline.nanos().to_le_bytes());
        out.push(*state);
    }
}

fn put_entry(out: &mut Vec<u8>, entry: &Entry) {
    put_count(out, entry.source.labels().len());
    for label in entry.source.labels() {
        put_text(out, label.name.as_bytes());
        put_text(out, label.value.as_bytes());
    }
    for fields in [&entry.labels, &entry.extracted, &entry.metadata] {
        put_text(out, fields.as_bytes());
    }
    put_text(out, &entry.text);
    out.extend(entry.timestamp.nanos().to_le_bytes());
    out.push(entry.has_own_timestamp.into());
    out.extend(entry.position.to_le_bytes());
    out.extend(entry.now.nanos().to_le_bytes());
}

fn put_count(out: &mut Vec<u8>, count: usize) {
    out.extend((count as u32).to_le_bytes());
}

fn put_text(out: &mut Vec<u8>, text: &[u8]) {
    put_count(out, text.len());
    out.extend_from_slice(text);
}

pub(crate) fn decode(saved: &[u8]) -> Result<Vec<SavedStage>, DamagedState> {
    let mut reader = Reader(saved);
    let mut stages = Vec::new();
    while !reader.0.is_empty() {
        stages.push(reader.stage().ok_or(DamagedState)?);
    }
    Ok(stages)
}

struct Reader<'a>(&'a [u8]);

impl<'a> Reader<'a> {
    fn stage(&mut self) -> Option<SavedStage> {
        if self.array()? != [VERSION] {
            return None;
        }
        let name = self.string()?.to_owned();
        let ordinal = self.count()?;
        let mut memory = Memory::default();
        for _ in 0..self.count()? {
            memory.numbers.insert(u128::from_le_bytes(self.array()?), i64::from_le_bytes(self.array()?));
        }
        for _ in 0..self.count()? {
            memory.held.push(Held {
                key: u128::from_le_bytes(self.array()?),
                entry: self.entry()?,
                lines: u32::from_le_bytes(self.array()?),
                deadline: self.timestamp()?,
                state: u8::from_le_bytes(self.array()?),
            });
        }
        Some(SavedStage { name, ordinal, memory })
    }

    fn entry(&mut self) -> Option<Entry> {
        let mut pairs = Vec::new();
        for _ in 0..self.count()? {
            pairs.push((self.string()?, self.string()?));
        }
        Some(Entry {
            source: Stream::new(Labels::from_pairs(pairs).ok()?),
            labels: Fields::from_bytes(self.text()?),
            extracted: Fields::from_bytes(self.text()?),
            metadata: Fields::from_bytes(self.text()?),
            text: self.text()?.to_vec(),
            timestamp: self.timestamp()?,
            has_own_timestamp: self.array()? != [0],
            position: u64::from_le_bytes(self.array()?),
            now: self.timestamp()?,
        })
    }

    fn timestamp(&mut self) -> Option<Timestamp> {
        Some(Timestamp::from_nanos(i64::from_le_bytes(self.array()?)))
    }

    fn string(&mut self) -> Option<&'a str> {
        str::from_utf8(self.text()?).ok()
    }

    fn text(&mut self) -> Option<&'a [u8]> {
        let len = self.count()?;
        self.0.split_off(..len)
    }

    fn count(&mut self) -> Option<usize> {
        Some(u32::from_le_bytes(self.array()?) as usize)
    }

    fn array<const N: usize>(&mut self) -> Option<[u8; N]> {
        self.0.split_off(..N)?.try_into().ok()
    }
}
