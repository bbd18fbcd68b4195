//! Creates the catalog entry of a segment.

use larch_proto::{LabelSummary, Partition, SegmentEntry};
use larch_segment::{Corrupt, FORMAT_VERSION, Index, LabelTest, Segment, Selector};
use larch_types::Timestamp;

/// Labels with more values have no summary. They usually identify containers or requests, and do not help planners.
const MOST_VALUES: usize = 16;

/// Maximum size of all summaries of a segment. Thousands of entries are kept in memory, in snapshots and in responses.
const MOST_BYTES: usize = 512;

/// The day of all rows, or `wide`. Both times are inclusive.
pub fn partition_of(first: Timestamp, last: Timestamp) -> Partition {
    if first.day() == last.day() { Partition::Day(first.day()) } else { Partition::Wide }
}

/// The entry of a separate segment object with this size.
pub fn entry_of(segment: &Segment, object_bytes: u64) -> Result<SegmentEntry, Corrupt> {
    Ok(SegmentEntry {
        label_summaries: label_summaries(segment.index())?,
        ..plain_entry_of(segment, object_bytes)
    })
}

/// Like [`entry_of`], without summaries of labels. Only the catalog needs them.
pub fn plain_entry_of(segment: &Segment, object_bytes: u64) -> SegmentEntry {
    let provenance = segment.provenance();
    let totals = segment.totals();
    let footer_offset = segment.tail_offset();
    let footer_bytes = u32::try_from(object_bytes.saturating_sub(footer_offset)).unwrap_or(u32::MAX);
    SegmentEntry {
        id: provenance.id,
        partition: partition_of(totals.first_time, totals.last_time),
        first: totals.first_time,
        last: totals.last_time,
        rows: totals.rows,
        raw_bytes: totals.raw_bytes,
        uploader: provenance.uploader,
        object_bytes,
        footer_offset,
        footer_bytes,
        embedded: None,
        label_summaries: Vec::new(),
        deletes_applied: provenance.applied_deletes.clone(),
        format_version: FORMAT_VERSION,
    }
}

/// All values of labels with few values.
fn label_summaries(index: &Index) -> Result<Vec<LabelSummary>, Corrupt> {
    let mut summaries = Vec::new();
    let mut bytes = 0;
    for name in index.label_names()? {
        let mut values = index.label_values(&name)?;
        if values.len() > MOST_VALUES {
            continue;
        }
        let without = index.select(&[Selector { name: &name, test: LabelTest::Is("") }])?;
        if !without.is_empty() {
            values.push(String::new());
        }
        values.sort_unstable();
        values.dedup();
        let taken = name.len() + values.iter().map(String::len).sum::<usize>();
        if bytes + taken <= MOST_BYTES {
            bytes += taken;
            summaries.push(LabelSummary { name, values });
        }
    }
    Ok(summaries)
}

#[cfg(test)]
mod tests {
    use larch_segment::{Effort, Provenance, Row, SegmentBuilder};
    use larch_types::{NodeId, SegmentId};

    use super::*;

    fn segment(streams: &[&str], nanos: &[i64]) -> (Segment, u64) {
        let mut builder = SegmentBuilder::new();
        for labels in streams {
            let stream = builder.stream(&labels.parse().unwrap()).unwrap();
            for nanos in nanos {
                let timestamp = Timestamp::from_nanos(*nanos);
                let row = Row { timestamp, line: b"line", metadata: &[], level: None };
                builder.push(stream, &row, None).unwrap();
            }
        }
        let id = SegmentId::from_u128(7);
        let uploader = NodeId::from_u128(9);
        let provenance = Provenance::fresh(id, uploader);
        let bytes = builder.finish(provenance, Effort::Fresh).unwrap().bytes;
        let length = bytes.len() as u64;
        (Segment::open(&bytes.into(), length).unwrap(), length)
    }

    #[test]
    fn says_what_a_plan_needs() {
        let (segment, bytes) = segment(&[r#"{app="b", env="x"}"#, r#"{app="a"}"#], &[5, 7]);
        let entry = entry_of(&segment, bytes).unwrap();
        assert_eq!((entry.id.as_u128(), entry.uploader.as_u128(), entry.rows), (7, 9, 4));
        assert_eq!((entry.first.nanos(), entry.last.nanos()), (5, 7));
        assert_eq!(entry.partition.to_string(), "19700101");
        assert_eq!(entry.footer_offset + u64::from(entry.footer_bytes), bytes);
        let summary = |name: &str, values: &[&str]| LabelSummary {
            name: name.to_owned(),
            values: values.iter().map(|value| (*value).to_owned()).collect(),
        };
        // A stream without the label counts as an empty value.
        assert_eq!(entry.label_summaries, [summary("app", &["a", "b"]), summary("env", &["", "x"])]);
    }

    #[test]
    fn rows_of_two_days_are_wide() {
        let (segment, bytes) = segment(&[r#"{app="a"}"#], &[-1, 0]);
        assert_eq!(entry_of(&segment, bytes).unwrap().partition, Partition::Wide);
    }

    #[test]
    fn labels_with_many_values_are_left_out() {
        let streams: Vec<String> =
            (0..=MOST_VALUES).map(|pod| format!("{{app=\"a\", pod=\"{pod:02}\"}}")).collect();
        let streams: Vec<&str> = streams.iter().map(String::as_str).collect();
        let (segment, bytes) = segment(&streams, &[1]);
        let names: Vec<String> =
            entry_of(&segment, bytes).unwrap().label_summaries.into_iter().map(|one| one.name).collect();
        assert_eq!(names, ["app"]);
    }
}
