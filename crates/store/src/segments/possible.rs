//! Finds the chunks of a segment that can have rows with the needles of a query.
//!
//! It reads only the directory, the postings and pages of the filter. Callers then look at the streams of these chunks
//! alone, so a segment without a match costs nothing per stream.

use larch_proto::{Estimate, LabelNeedle, Needle, NeedleGroup};
use larch_segment::{ChunkInfo, Corrupt, DayIndex, Filter, LabelTest, OrdinalSet, Probe, Segment, Selector};
use larch_types::Timestamp;

use super::needles::query_needle;

/// The rows of a segment that a query selects, before its needles apply.
#[derive(Clone, Copy)]
pub struct SelectedRows<'a> {
    pub segment: &'a Segment,
    pub streams: &'a OrdinalSet,
    /// Includes its start and excludes its end.
    pub range: (Timestamp, Timestamp),
}

/// No matching row is outside of these chunks and streams.
#[derive(Debug)]
pub struct PossibleChunks {
    pub chunks: OrdinalSet,
    /// A subset of the selected streams.
    pub streams: OrdinalSet,
    /// Number of chunks that may have selected rows, but none with the needles.
    pub ruled_out: u64,
}

/// The places where a segment can have one of the needles of a group.
pub(super) struct GroupSearch {
    /// Chunks that the filter cannot rule out.
    pub(super) certain: OrdinalSet,
    pub(super) probes: Vec<Probe>,
}

/// `resolve` completes a probe with the pages of the segment's filter. `corrupt` converts an error of its index.
pub async fn possible_chunks<E, F>(
    selected: SelectedRows<'_>,
    groups: &[NeedleGroup],
    resolve: impl Fn(Probe) -> F,
    corrupt: impl Fn(Corrupt) -> E,
) -> Result<PossibleChunks, E>
where
    F: Future<Output = Result<OrdinalSet, E>>,
{
    let SelectedRows { segment, streams, range: (start, end) } = selected;
    let Some(filter) = segment.filter().filter(|_| !groups.is_empty()) else {
        let chunks = OrdinalSet::all(segment.totals().chunks);
        return Ok(PossibleChunks { chunks, streams: streams.clone(), ruled_out: 0 });
    };
    let mut chunks = chunks_where(segment, |_, info| {
        info.first_time < end && info.last_time >= start && has_any(info, streams)
    });
    let before = chunks.len();
    for group in groups {
        if chunks.is_empty() {
            break;
        }
        let search = match group {
            NeedleGroup::Line(any_of) => search_line(segment.totals().chunks, filter, any_of),
            NeedleGroup::Labels(any_of) => search_labels(selected, filter, any_of).map_err(&corrupt)?,
        };
        let mut any = search.certain;
        for probe in search.probes {
            if probe.possible().intersects(&chunks) {
                any.add(&resolve(probe).await?);
            }
        }
        chunks.keep(&any);
    }
    let ruled_out = (before - chunks.len()) as u64;
    let mut in_chunks = OrdinalSet::none(streams.count());
    for chunk in chunks.iter() {
        let info = segment.directory(chunk).info();
        in_chunks.insert_range(info.first_stream..info.last_stream.saturating_add(1));
    }
    in_chunks.keep(streams);
    Ok(PossibleChunks { chunks, streams: in_chunks, ruled_out })
}

impl PossibleChunks {
    /// Limits an estimate for the streams to the size of the chunks, because a stream can have many other chunks.
    pub fn limit(&self, segment: &Segment, estimate: &mut Estimate) {
        let mut rows = 0_u64;
        let mut bytes = 0_u64;
        for chunk in self.chunks.iter() {
            let info = segment.directory(chunk).info();
            rows += info.rows as u64;
            bytes = bytes.saturating_add(info.raw_bytes);
        }
        estimate.chunks = estimate.chunks.min(self.chunks.len() as u64);
        estimate.rows = estimate.rows.min(rows);
        estimate.bytes = estimate.bytes.min(bytes);
    }
}

/// The same search in a day index, whose filter has segments in place of chunks.
pub(super) fn search_day(index: &DayIndex, group: &NeedleGroup) -> GroupSearch {
    let count = index.segments().len() as u32;
    let filter = index.filter();
    let any_of = match group {
        NeedleGroup::Line(any_of) => return search_line(count, filter, any_of),
        NeedleGroup::Labels(any_of) => any_of,
    };
    let mut search = GroupSearch { certain: OrdinalSet::none(count), probes: Vec::new() };
    for needle in any_of.iter().map(query_needle) {
        // The index of a day has neither the names of metadata nor the words in its values.
        if needle.is_part {
            return GroupSearch { certain: OrdinalSet::all(count), probes: Vec::new() };
        }
        search.certain.add(&index.with_label(&needle.name));
        for name in needle.metadata_names() {
            search.probes.push(filter.metadata(name, &needle.value, OrdinalSet::all(count)));
        }
        search.probe_lines(filter, &needle);
    }
    search
}

impl GroupSearch {
    /// Adds the probes for values that a parser takes from lines. The hashes of the filter ignore case, so they hold for parts too.
    fn probe_lines(&mut self, filter: &Filter, needle: &larch_logql::LabelNeedle) {
        if needle.may_be_capture {
            self.probes.push(filter.substring(needle.value.as_bytes()));
        }
        if needle.may_be_field {
            let value = needle.value.as_bytes();
            self.probes.push(if needle.is_part { filter.field_part(value) } else { filter.field(value) });
        }
    }
}

fn search_line(count: u32, filter: &Filter, any_of: &[Needle]) -> GroupSearch {
    let mut probes = Vec::with_capacity(any_of.len());
    for needle in any_of {
        let probe = if needle.ignore_case {
            filter.substring_without_case(&needle.text)
        } else {
            Some(filter.substring(&needle.text))
        };
        let Some(probe) = probe else {
            return GroupSearch { certain: OrdinalSet::all(count), probes: Vec::new() };
        };
        probes.push(probe);
    }
    GroupSearch { certain: OrdinalSet::none(count), probes }
}

fn search_labels(
    selected: SelectedRows<'_>,
    filter: &Filter,
    any_of: &[LabelNeedle],
) -> Result<GroupSearch, Corrupt> {
    let segment = selected.segment;
    let mut search = GroupSearch { certain: OrdinalSet::none(segment.totals().chunks), probes: Vec::new() };
    for needle in any_of.iter().map(query_needle) {
        let part = needle.value.to_ascii_lowercase();
        let has_part = |value: &str| value.to_ascii_lowercase().contains(&part);
        let test = if needle.is_part { LabelTest::Passes(&has_part) } else { LabelTest::Is(&needle.value) };
        let mut labelled = segment.index().select(&[Selector { name: &needle.name, test }])?;
        labelled.keep(selected.streams);
        if !labelled.is_empty() {
            search.certain.add(&chunks_where(segment, |_, info| has_any(info, &labelled)));
        }
        for name in needle.metadata_names() {
            let with_name = chunks_where(segment, |chunk, _| may_have_metadata(segment, chunk, name));
            if needle.is_part {
                search.certain.add(&with_name);
            } else {
                search.probes.push(filter.metadata(name, &needle.value, with_name));
            }
        }
        search.probe_lines(filter, &needle);
    }
    Ok(search)
}

fn may_have_metadata(segment: &Segment, chunk: u32, name: &str) -> bool {
    let names = segment.metadata_names().and_then(|names| names.of_chunk(chunk));
    names.is_none_or(|mut names| names.any(|known| known == name))
}

/// Whether the chunk may have rows of one of the streams.
fn has_any(chunk: &ChunkInfo, streams: &OrdinalSet) -> bool {
    (chunk.first_stream..=chunk.last_stream.min(streams.count())).any(|stream| streams.contains(stream))
}

fn chunks_where(segment: &Segment, holds: impl Fn(u32, &ChunkInfo) -> bool) -> OrdinalSet {
    let mut chunks = OrdinalSet::none(segment.totals().chunks);
    for (chunk, info) in (0..).zip(segment.chunks()) {
        if holds(chunk, &info) {
            chunks.insert(chunk);
        }
    }
    chunks
}
