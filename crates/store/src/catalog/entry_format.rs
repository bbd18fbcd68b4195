//! Encodes the entry of a segment. `format` decodes it as a part of its fact.

use larch_proto::{EmbeddedLocation, SegmentEntry};

use super::wire::{put_count, put_text};

/// The order of these bytes also defines which of two entries with the same id all readers keep.
pub(super) fn encode_entry(entry: &SegmentEntry) -> Vec<u8> {
    let mut out = Vec::new();
    out.extend_from_slice(&entry.id.as_u128().to_le_bytes());
    out.extend_from_slice(&entry.first.nanos().to_le_bytes());
    out.extend_from_slice(&entry.last.nanos().to_le_bytes());
    out.extend_from_slice(&entry.rows.to_le_bytes());
    out.extend_from_slice(&entry.raw_bytes.to_le_bytes());
    out.extend_from_slice(&entry.uploader.as_u128().to_le_bytes());
    out.extend_from_slice(&entry.object_bytes.to_le_bytes());
    out.extend_from_slice(&entry.footer_offset.to_le_bytes());
    out.extend_from_slice(&entry.footer_bytes.to_le_bytes());
    match entry.embedded {
        None => out.push(0),
        Some(EmbeddedLocation { add_id, offset }) => {
            out.push(1);
            out.extend_from_slice(&add_id.to_le_bytes());
            out.extend_from_slice(&offset.to_le_bytes());
        }
    }
    put_count(&mut out, entry.deletes_applied.len());
    for id in &entry.deletes_applied {
        out.extend_from_slice(&id.as_u128().to_le_bytes());
    }
    put_count(&mut out, entry.label_summaries.len());
    for summary in &entry.label_summaries {
        put_text(&mut out, &summary.name);
        put_count(&mut out, summary.values.len());
        for value in &summary.values {
            put_text(&mut out, value);
        }
    }
    out.extend_from_slice(&entry.format_version.to_le_bytes());
    out
}
