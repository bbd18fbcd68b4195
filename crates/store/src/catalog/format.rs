//! Encoding of facts, as described in `docs/formats/catalog.md`. A test reads sample files.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use larch_proto::{EmbeddedLocation, LabelSummary, Partition, SegmentEntry};
use larch_types::{DeleteRequestId, FactId, NodeId, SegmentId, Timestamp};
use xxhash_rust::xxh3::xxh3_64;

use super::entry_format::encode_entry;
use super::fact::{Fact, FactBody};
use super::sets::{CatalogSets, Input, Removal};
use super::wire::{Cursor, DecodeError, VERSION, put_count, put_text};
use crate::key::{FactKind, FactName};

const MAGIC: [u8; 8] = *b"LARCHCAT";
/// Magic, version, kind, zero and length of the body.
const HEADER_BYTES: usize = 16;
const CHECKSUM_BYTES: usize = 8;

/// Twice the size of a partition with 100,000 live segments and usual summaries.
pub const MAX_FACT_BYTES: u64 = 128 << 20;

/// Minimum sizes of entries and list items.
const ENTRY_BYTES: usize = 4 + 95;
const ID_BYTES: usize = 16;
const INPUT_BYTES: usize = 17;
const SUMMARY_BYTES: usize = 8;
const TEXT_BYTES: usize = 4;
const NAME_BYTES: usize = 17;
const REMOVAL_BYTES: usize = 24;

impl Fact {
    /// Encodes the fact without embedded segments, which follow it in the object.
    pub fn encode(&self) -> Vec<u8> {
        let mut body = Vec::new();
        body.extend_from_slice(&self.id.as_u128().to_le_bytes());
        put_text(&mut body, &self.partition.to_string());
        match &self.body {
            FactBody::Add { entries, earlier } => {
                put_entries(&mut body, entries.iter());
                put_fact_ids(&mut body, earlier.iter());
            }
            FactBody::Swap { outputs, inputs } => {
                put_entries(&mut body, outputs.iter());
                put_inputs(&mut body, inputs.iter());
            }
            FactBody::Snap { sets, folds, missing } => {
                put_entries(&mut body, sets.live());
                put_removals(&mut body, sets.removals());
                put_count(&mut body, folds.len());
                for name in folds {
                    body.push(code(name.kind));
                    body.extend_from_slice(&name.id.as_u128().to_le_bytes());
                }
                put_fact_ids(&mut body, missing.iter());
            }
        }
        let mut out = Vec::with_capacity(HEADER_BYTES + body.len() + CHECKSUM_BYTES);
        out.extend_from_slice(&MAGIC);
        out.extend_from_slice(&VERSION.to_le_bytes());
        out.extend_from_slice(&[code(self.name().kind), 0]);
        put_count(&mut out, body.len());
        out.extend_from_slice(&body);
        let checksum = xxh3_64(&out);
        out.extend_from_slice(&checksum.to_le_bytes());
        out
    }

    /// Decodes an object. Embedded segments are not read; they have their own checksums.
    pub fn decode(name: FactName, bytes: &[u8]) -> Result<Self, DecodeError> {
        Self::decode_of(name, bytes, bytes.len() as u64)
    }

    /// Like [`Fact::decode`], for the first bytes of an object of this size.
    pub(super) fn decode_of(name: FactName, bytes: &[u8], object_bytes: u64) -> Result<Self, DecodeError> {
        let mut header = Cursor(bytes);
        if header.array()? != MAGIC {
            return Err(DecodeError::Magic);
        }
        let version = u16::from_le_bytes(header.array()?);
        let kind = header.u8()?;
        let _zero = header.u8()?;
        let length = header.u32()? as usize;
        let mut body = Cursor(header.take(length)?);
        let checksum = header.u64()?;
        if xxh3_64(&bytes[..HEADER_BYTES + length]) != checksum {
            return Err(DecodeError::Checksum);
        }
        // Only now, because a damaged version is no other format.
        if version != VERSION {
            return Err(DecodeError::Version(version));
        }
        let kind = kind_of(kind)?;
        let id = FactId::from_u128(body.u128()?);
        let said = FactName { kind, id };
        if said != name {
            return Err(DecodeError::Name(said.to_string()));
        }
        let partition = body.text()?.parse().map_err(|_| DecodeError::Invalid("its partition is invalid"))?;
        let within = EntryContext { id, partition, bytes: object_bytes };
        let body = within.body(kind, &mut body)?;
        Ok(Self { id, partition, body })
    }
}

/// Encodes an add with embedded segments, in the order of their entries. Returns the entries with their locations.
pub(super) fn encode_add(
    id: FactId,
    partition: Partition,
    segments: &[(SegmentEntry, Option<Bytes>)],
    earlier: &[FactId],
) -> (Vec<u8>, Vec<SegmentEntry>) {
    let encode = |entries: &[SegmentEntry]| {
        let body = FactBody::Add { entries: entries.to_vec(), earlier: earlier.to_vec() };
        Fact { id, partition, body }.encode()
    };
    let mut entries: Vec<SegmentEntry> = segments.iter().map(|(entry, _)| entry.clone()).collect();
    for ((_, embedded), entry) in segments.iter().zip(&mut entries) {
        entry.embedded = embedded.is_some().then_some(EmbeddedLocation { add_id: id.as_u128(), offset: 0 });
    }
    // Offsets have a fixed width, so zeros give the right length.
    let mut offset = encode(&entries).len() as u64;
    for ((_, embedded), entry) in segments.iter().zip(&mut entries) {
        if let (Some(bytes), Some(place)) = (embedded, &mut entry.embedded) {
            place.offset = offset;
            offset += bytes.len() as u64;
        }
    }
    let mut out = encode(&entries);
    for (_, embedded) in segments {
        out.extend_from_slice(embedded.as_deref().unwrap_or_default());
    }
    (out, entries)
}

/// Length of the fact at the start of an object, or `None` if the header is invalid. Embedded segments follow the fact.
pub(crate) fn fact_length(object: &[u8]) -> Option<usize> {
    let mut header = Cursor(object);
    let is_known = header.array() == Ok(MAGIC) && header.array().map(u16::from_le_bytes) == Ok(VERSION);
    if !is_known || header.take(2).is_err() {
        return None;
    }
    Some(HEADER_BYTES + header.u32().ok()? as usize + CHECKSUM_BYTES)
}

/// Fuzz target: valid facts must decode to the same fact after encoding. Corrects the checksum first, because a wrong
/// one would end every test early.
pub fn fuzz_fact(bytes: &[u8]) {
    let mut bytes = bytes.to_vec();
    if let Some(most) = bytes.len().checked_sub(HEADER_BYTES + CHECKSUM_BYTES) {
        let said = u32::from_le_bytes([bytes[12], bytes[13], bytes[14], bytes[15]]) as usize;
        let length = said.min(most);
        bytes[12..HEADER_BYTES].copy_from_slice(&(length as u32).to_le_bytes());
        let checksum = xxh3_64(&bytes[..HEADER_BYTES + length]);
        bytes[HEADER_BYTES + length..][..CHECKSUM_BYTES].copy_from_slice(&checksum.to_le_bytes());
    }
    for kind in FactKind::ALL {
        let id = bytes.get(HEADER_BYTES..HEADER_BYTES + ID_BYTES).and_then(|id| id.try_into().ok());
        let name = FactName { kind, id: FactId::from_u128(u128::from_le_bytes(id.unwrap_or_default())) };
        if let Ok(fact) = Fact::decode(name, &bytes) {
            // Appends the embedded segments again.
            let again = Fact::decode(name, &[&fact.encode(), &bytes[..]].concat());
            assert_eq!(again.as_ref(), Ok(&fact), "it reads otherwise than it was written");
        }
    }
}

const fn code(kind: FactKind) -> u8 {
    match kind {
        FactKind::Add => 1,
        FactKind::Swap => 2,
        FactKind::Snap => 3,
    }
}

fn kind_of(number: u8) -> Result<FactKind, DecodeError> {
    let known = FactKind::ALL.into_iter().find(|kind| code(*kind) == number);
    known.ok_or(DecodeError::Invalid("its kind is unknown"))
}

fn put_fact_ids<'a>(out: &mut Vec<u8>, ids: impl ExactSizeIterator<Item = &'a FactId>) {
    put_count(out, ids.len());
    for id in ids {
        out.extend_from_slice(&id.as_u128().to_le_bytes());
    }
}

fn put_entries<'a>(out: &mut Vec<u8>, entries: impl ExactSizeIterator<Item = &'a SegmentEntry>) {
    put_count(out, entries.len());
    for entry in entries {
        let bytes = encode_entry(entry);
        put_count(out, bytes.len());
        out.extend_from_slice(&bytes);
    }
}

fn put_inputs<'a>(out: &mut Vec<u8>, inputs: impl ExactSizeIterator<Item = &'a Input>) {
    put_count(out, inputs.len());
    for input in inputs {
        out.extend_from_slice(&input.id.as_u128().to_le_bytes());
        out.push(u8::from(input.embedded_in.is_some()));
        if let Some(add) = input.embedded_in {
            out.extend_from_slice(&add.as_u128().to_le_bytes());
        }
    }
}

fn put_removals(out: &mut Vec<u8>, removals: &BTreeMap<FactId, Removal>) {
    put_count(out, removals.len());
    for (by, removal) in removals {
        out.extend_from_slice(&by.as_u128().to_le_bytes());
        put_count(out, removal.outputs.len());
        for output in &removal.outputs {
            out.extend_from_slice(&output.as_u128().to_le_bytes());
        }
        put_inputs(out, removal.inputs.iter());
    }
}

/// The fact that contains an entry.
struct EntryContext {
    id: FactId,
    partition: Partition,
    /// Size of the whole object.
    bytes: u64,
}

impl EntryContext {
    fn body(&self, kind: FactKind, cursor: &mut Cursor<'_>) -> Result<FactBody, DecodeError> {
        let entries = self.entries(cursor)?;
        let body = match kind {
            FactKind::Add => FactBody::Add { entries, earlier: fact_ids(cursor)? },
            FactKind::Swap => FactBody::Swap { outputs: entries, inputs: inputs(cursor)? },
            FactKind::Snap => {
                let sets = CatalogSets::of(entries, removals(cursor)?);
                let folds = names(cursor)?;
                FactBody::Snap { sets, folds, missing: fact_ids(cursor)?.into_iter().collect() }
            }
        };
        cursor.finish()?;
        Ok(body)
    }

    fn entries(&self, cursor: &mut Cursor<'_>) -> Result<Vec<SegmentEntry>, DecodeError> {
        let count = cursor.count(ENTRY_BYTES)?;
        let mut entries = Vec::with_capacity(count);
        for _ in 0..count {
            let length = cursor.count(1)?;
            entries.push(self.entry(&mut Cursor(cursor.take(length)?))?);
        }
        Ok(entries)
    }

    fn entry(&self, cursor: &mut Cursor<'_>) -> Result<SegmentEntry, DecodeError> {
        let entry = SegmentEntry {
            id: SegmentId::from_u128(cursor.u128()?),
            partition: self.partition,
            first: Timestamp::from_nanos(cursor.i64()?),
            last: Timestamp::from_nanos(cursor.i64()?),
            rows: cursor.u64()?,
            raw_bytes: cursor.u64()?,
            uploader: NodeId::from_u128(cursor.u128()?),
            object_bytes: cursor.u64()?,
            footer_offset: cursor.u64()?,
            footer_bytes: cursor.u32()?,
            embedded: embedded(cursor)?,
            deletes_applied: delete_ids(cursor)?,
            label_summaries: summaries(cursor)?,
            format_version: u16::from_le_bytes(cursor.array()?),
        };
        cursor.finish()?;
        let invalid = |what| Err(DecodeError::Invalid(what));
        let footer_end = entry.footer_offset.checked_add(u64::from(entry.footer_bytes));
        if entry.last < entry.first {
            return invalid("a segment ends before it begins");
        }
        if footer_end.is_none_or(|end| end > entry.object_bytes) {
            return invalid("a footer is not inside its segment");
        }
        if let Partition::Day(day) = self.partition
            && (entry.first.day() != day || entry.last.day() != day)
        {
            return invalid("a segment has rows of another day");
        }
        if let Some(place) = entry.embedded {
            let end = place.offset.checked_add(entry.object_bytes);
            let is_here = place.add_id == self.id.as_u128();
            if end.is_none() || (is_here && end.is_some_and(|end| end > self.bytes)) {
                return invalid("a segment is not inside the fact that embeds it");
            }
        }
        Ok(entry)
    }
}

fn embedded(cursor: &mut Cursor<'_>) -> Result<Option<EmbeddedLocation>, DecodeError> {
    match cursor.u8()? {
        0 => Ok(None),
        1 => Ok(Some(EmbeddedLocation { add_id: cursor.u128()?, offset: cursor.u64()? })),
        _ => Err(DecodeError::Invalid("the location of a segment is invalid")),
    }
}

fn delete_ids(cursor: &mut Cursor<'_>) -> Result<Vec<DeleteRequestId>, DecodeError> {
    let count = cursor.count(ID_BYTES)?;
    let mut ids = Vec::with_capacity(count);
    for _ in 0..count {
        ids.push(DeleteRequestId::from_u128(cursor.u128()?));
    }
    Ok(ids)
}

fn summaries(cursor: &mut Cursor<'_>) -> Result<Vec<LabelSummary>, DecodeError> {
    let count = cursor.count(SUMMARY_BYTES)?;
    let mut summaries = Vec::with_capacity(count);
    for _ in 0..count {
        let name = cursor.text()?.to_owned();
        let count = cursor.count(TEXT_BYTES)?;
        let mut values = Vec::with_capacity(count);
        for _ in 0..count {
            values.push(cursor.text()?.to_owned());
        }
        // Planners search the list to rule out segments, so it must be sorted.
        if !values.is_sorted_by(|a, b| a < b) {
            return Err(DecodeError::Invalid("the values of a label are not sorted"));
        }
        summaries.push(LabelSummary { name, values });
    }
    Ok(summaries)
}

fn inputs(cursor: &mut Cursor<'_>) -> Result<Vec<Input>, DecodeError> {
    let count = cursor.count(INPUT_BYTES)?;
    let mut inputs = Vec::with_capacity(count);
    for _ in 0..count {
        let id = SegmentId::from_u128(cursor.u128()?);
        let embedded_in = match cursor.u8()? {
            0 => None,
            1 => Some(FactId::from_u128(cursor.u128()?)),
            _ => return Err(DecodeError::Invalid("the location of an input is invalid")),
        };
        inputs.push(Input { id, embedded_in });
    }
    Ok(inputs)
}

fn removals(cursor: &mut Cursor<'_>) -> Result<BTreeMap<FactId, Removal>, DecodeError> {
    let count = cursor.count(REMOVAL_BYTES)?;
    let mut removals = BTreeMap::new();
    for _ in 0..count {
        let by = FactId::from_u128(cursor.u128()?);
        let outputs = cursor.count(ID_BYTES)?;
        let mut removal = Removal::default();
        for _ in 0..outputs {
            removal.outputs.insert(SegmentId::from_u128(cursor.u128()?));
        }
        removal.inputs = inputs(cursor)?.into_iter().collect();
        removals.insert(by, removal);
    }
    Ok(removals)
}

fn names(cursor: &mut Cursor<'_>) -> Result<BTreeSet<FactName>, DecodeError> {
    let count = cursor.count(NAME_BYTES)?;
    let mut names = BTreeSet::new();
    for _ in 0..count {
        let kind = kind_of(cursor.u8()?)?;
        names.insert(FactName { kind, id: FactId::from_u128(cursor.u128()?) });
    }
    Ok(names)
}

fn fact_ids(cursor: &mut Cursor<'_>) -> Result<Vec<FactId>, DecodeError> {
    let count = cursor.count(ID_BYTES)?;
    let mut ids = Vec::with_capacity(count);
    for _ in 0..count {
        ids.push(FactId::from_u128(cursor.u128()?));
    }
    Ok(ids)
}

#[cfg(test)]
mod tests;
