//! Segments as listed by catalog and ingesters, and delete requests.

use std::fmt;
use std::str::FromStr;

use larch_types::{Day, DeleteRequestId, InvalidDay, NodeId, SegmentId, Timestamp};

use crate::check::{
    delete_ids, id, list, missing, node_id, optional, required, to_delete_ids, to_id, to_list,
};
use crate::matching::range;
use crate::{InvalidMessage, wire};

const SECONDS_PER_DAY: i64 = 86_400;

/// Partition of a tenant's catalog.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Partition {
    Day(Day),
    /// Segments with rows of many days. Every plan includes them.
    Wide,
}

/// Location of a small segment that is stored within a catalog object.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct EmbeddedLocation {
    /// ULID of the catalog object.
    pub add_id: u128,
    pub offset: u64,
}

/// All values of a label in a segment, sorted. The empty value stands for streams without the label.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LabelSummary {
    pub name: String,
    pub values: Vec<String>,
}

/// A segment in the catalog, with all that a planner needs before reading it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SegmentEntry {
    pub id: SegmentId,
    pub partition: Partition,
    /// Time of the oldest row.
    pub first: Timestamp,
    /// Time of the newest row, inclusive.
    pub last: Timestamp,
    pub rows: u64,
    /// Bytes of lines and pushed metadata.
    pub raw_bytes: u64,
    pub uploader: NodeId,
    pub object_bytes: u64,
    pub footer_offset: u64,
    pub footer_bytes: u32,
    /// `None` if the segment has an object of its own.
    pub embedded: Option<EmbeddedLocation>,
    /// Labels that are not listed can have any value.
    pub label_summaries: Vec<LabelSummary>,
    /// Delete requests whose rows are already missing from the segment.
    pub deletes_applied: Vec<DeleteRequestId>,
    /// The version of the segment's format.
    pub format_version: u16,
}

/// A delete request as a plan lists it: only what a reader needs to hide its rows.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PlannedDelete {
    pub id: DeleteRequestId,
    /// LogQL query: a stream selector with optional line filters.
    pub query: String,
    /// Inclusive.
    pub start: Timestamp,
    /// Exclusive.
    pub end: Timestamp,
}

/// Text used in object names: `20260701` or `wide`.
impl fmt::Display for Partition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Day(day) => fmt::Display::fmt(day, f),
            Self::Wide => f.write_str("wide"),
        }
    }
}

impl FromStr for Partition {
    type Err = InvalidDay;

    /// Accepts only canonical text.
    fn from_str(text: &str) -> Result<Self, InvalidDay> {
        if text == "wide" { Ok(Self::Wide) } else { text.parse().map(Self::Day) }
    }
}

// === conversions ===

fn day(number: i32) -> Result<Day, InvalidMessage> {
    let start = Timestamp::from_secs(i64::from(number).saturating_mul(SECONDS_PER_DAY));
    let day = start.day();
    if to_day(day) != number {
        return Err(InvalidMessage::new("day", "beyond the range of timestamps"));
    }
    Ok(day)
}

fn to_day(day: Day) -> i32 {
    let seconds = day.start().nanos().div_euclid(1_000_000_000);
    // Timestamps cover 106,752 days in either direction.
    seconds.div_euclid(SECONDS_PER_DAY) as i32
}

impl From<Partition> for wire::types::Partition {
    fn from(partition: Partition) -> Self {
        use wire::types::partition::Kind;
        let kind = match partition {
            Partition::Day(day) => Kind::Day(to_day(day)),
            Partition::Wide => Kind::Wide(true),
        };
        Self { kind: Some(kind) }
    }
}

impl TryFrom<wire::types::Partition> for Partition {
    type Error = InvalidMessage;

    fn try_from(partition: wire::types::Partition) -> Result<Self, InvalidMessage> {
        use wire::types::partition::Kind;
        match partition.kind {
            Some(Kind::Day(number)) => day(number).map(Self::Day),
            Some(Kind::Wide(true)) => Ok(Self::Wide),
            Some(Kind::Wide(false)) | None => Err(missing("kind")),
        }
    }
}

impl From<EmbeddedLocation> for wire::types::Embedded {
    fn from(embedded: EmbeddedLocation) -> Self {
        Self { add_id: to_id(embedded.add_id), offset: embedded.offset }
    }
}

impl TryFrom<wire::types::Embedded> for EmbeddedLocation {
    type Error = InvalidMessage;

    fn try_from(embedded: wire::types::Embedded) -> Result<Self, InvalidMessage> {
        Ok(Self { add_id: id("add_id", &embedded.add_id)?, offset: embedded.offset })
    }
}

impl From<LabelSummary> for wire::types::LabelSummary {
    fn from(summary: LabelSummary) -> Self {
        Self { name: summary.name, values: summary.values }
    }
}

impl TryFrom<wire::types::LabelSummary> for LabelSummary {
    type Error = InvalidMessage;

    fn try_from(summary: wire::types::LabelSummary) -> Result<Self, InvalidMessage> {
        // Planners search this list to rule out segments, so it must be sorted.
        if !summary.values.is_sorted_by(|a, b| a < b) {
            return Err(InvalidMessage::new("values", "not sorted"));
        }
        Ok(Self { name: summary.name, values: summary.values })
    }
}

impl From<SegmentEntry> for wire::types::SegmentEntry {
    fn from(entry: SegmentEntry) -> Self {
        Self {
            id: to_id(entry.id.as_u128()),
            partition: Some(entry.partition.into()),
            first_ns: entry.first.nanos(),
            last_ns: entry.last.nanos(),
            rows: entry.rows,
            raw_bytes: entry.raw_bytes,
            uploader: to_id(entry.uploader.as_u128()),
            object_bytes: entry.object_bytes,
            footer_offset: entry.footer_offset,
            footer_bytes: entry.footer_bytes,
            embedded: entry.embedded.map(Into::into),
            label_summaries: to_list(entry.label_summaries),
            deletes_applied: to_delete_ids(&entry.deletes_applied),
            format_version: entry.format_version.into(),
        }
    }
}

impl TryFrom<wire::types::SegmentEntry> for SegmentEntry {
    type Error = InvalidMessage;

    fn try_from(entry: wire::types::SegmentEntry) -> Result<Self, InvalidMessage> {
        if entry.last_ns < entry.first_ns {
            return Err(InvalidMessage::new("last_ns", "before first_ns"));
        }
        let footer_end = entry.footer_offset.checked_add(entry.footer_bytes.into());
        if footer_end.is_none_or(|end| end > entry.object_bytes) {
            return Err(InvalidMessage::new("footer_offset", "footer exceeds the segment"));
        }
        Ok(Self {
            id: SegmentId::from_u128(id("id", &entry.id)?),
            partition: required("partition", entry.partition)?,
            first: Timestamp::from_nanos(entry.first_ns),
            last: Timestamp::from_nanos(entry.last_ns),
            rows: entry.rows,
            raw_bytes: entry.raw_bytes,
            uploader: node_id("uploader", &entry.uploader)?,
            object_bytes: entry.object_bytes,
            footer_offset: entry.footer_offset,
            footer_bytes: entry.footer_bytes,
            embedded: optional("embedded", entry.embedded)?,
            label_summaries: list("label_summaries", entry.label_summaries)?,
            deletes_applied: delete_ids("deletes_applied", &entry.deletes_applied)?,
            format_version: u16::try_from(entry.format_version)
                .map_err(|_| InvalidMessage::new("format_version", "exceeds 16 bits"))?,
        })
    }
}

impl From<PlannedDelete> for wire::types::PlannedDelete {
    fn from(delete: PlannedDelete) -> Self {
        Self {
            id: to_id(delete.id.as_u128()),
            query: delete.query,
            start_ns: delete.start.nanos(),
            end_ns: delete.end.nanos(),
        }
    }
}

impl TryFrom<wire::types::PlannedDelete> for PlannedDelete {
    type Error = InvalidMessage;

    fn try_from(delete: wire::types::PlannedDelete) -> Result<Self, InvalidMessage> {
        let (start, end) = range(delete.start_ns, delete.end_ns)?;
        Ok(Self { id: DeleteRequestId::from_u128(id("id", &delete.id)?), query: delete.query, start, end })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn partition_names_are_canonical() {
        for text in ["wide", "20260701", "16770921"] {
            assert_eq!(text.parse::<Partition>().unwrap().to_string(), text);
        }
        for text in ["", "Wide", "2026-07-01", "wide "] {
            assert!(text.parse::<Partition>().is_err(), "{text}");
        }
    }

    #[test]
    fn days_round_trip_at_the_limits_of_timestamps() {
        for time in [Timestamp::MIN, Timestamp::from_nanos(-1), Timestamp::EPOCH, Timestamp::MAX] {
            assert_eq!(day(to_day(time.day())), Ok(time.day()));
        }
        assert_eq!(to_day(Timestamp::EPOCH.day()), 0);
        for number in [i32::MIN, -106_753, 106_752, i32::MAX] {
            assert!(day(number).is_err(), "{number}");
        }
    }
}
