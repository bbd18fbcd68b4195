//! Finds the streams of a segment whose rows in a time range have all expired or are all deleted.
//!
//! The index decides about most streams. The rows of the others are read until one is visible. Lines are read only
//! if the filter of the segment cannot rule out that a delete request matches them.

use std::collections::BTreeMap;
use std::sync::Arc;

use larch_engine::{HiddenRows, ReadFailure, RowHider, StreamVisibility};
use larch_logql::QueryBudget;
use larch_proto::SegmentEntry;
use larch_rpc::CallError;
use larch_segment::{Columns, Corrupt, Decoder, OrdinalSet, Presence, RowFinder, Segment};
use larch_store::{SegmentPlace, needle_groups};
use larch_types::{DeleteRequestId, ErrorKind, Span, StreamId, Timestamp};

use crate::failure::failed;
use crate::reader::{OpenSegment, SegmentReader};
use crate::selection::VisibleSelection;

/// The streams that only their rows can decide about, by chunk.
type OpenStreams = BTreeMap<u32, Vec<(u32, Arc<StreamVisibility>)>>;

pub(super) struct HiddenStreams<'a> {
    pub(super) reader: SegmentReader<'a>,
    pub(super) source: &'a OpenSegment<'a>,
    pub(super) hidden: &'a Arc<HiddenRows>,
}

pub(super) struct VisibleStreams {
    pub(super) streams: OrdinalSet,
    /// The number of chunks in the range.
    pub(super) chunks: u64,
}

impl HiddenStreams<'_> {
    /// The streams of the source that have a visible row in the range.
    pub(super) async fn find_visible(&self) -> Result<VisibleStreams, CallError> {
        let OpenSegment { entry, segment, streams } = self.source;
        let (start, end) = self.reader.selection.range();
        let presence =
            segment.presence(streams, start, end).map_err(|error| self.reader.corrupt(entry, error))?;
        let chunks = presence.chunks;
        let mut streams = streams_with_rows(self.reader, entry, segment, presence).await?;
        self.remove_from(&mut streams).await?;
        Ok(VisibleStreams { streams, chunks })
    }

    /// Takes streams with rows in the range, and removes those without a visible one.
    async fn remove_from(&self, streams: &mut OrdinalSet) -> Result<(), CallError> {
        let OpenSegment { entry, segment, .. } = self.source;
        let (first, last) = clip(self.reader.selection.range(), entry.first, entry.last);
        let has_open_delete =
            self.hidden.deletes().any(|id| entry.deletes_applied.binary_search(&id).is_err());
        let may_be_deleted = has_open_delete && self.hidden.may_be_deleted(first, last);
        if !may_be_deleted && !self.hidden.may_expire(first) {
            return Ok(());
        }
        let hidden = Arc::clone(self.hidden);
        let segment = Arc::clone(segment);
        let mut kept = streams.clone();
        let asked = self.reader.selection.run_if(true, move |selection, budget| {
            ask_index(&segment, &hidden, selection.range(), &mut kept, budget).map(|open| (kept, open))
        });
        let (kept, open) = asked.await?.map_err(|error| self.reader.corrupt(entry, error))?;
        *streams = kept;
        if open.is_empty() {
            return Ok(());
        }
        let filters = self.ask_filter(first, last).await?;
        let mut hider = RowHider::new(Arc::clone(self.hidden));
        for (chunk, mut open) in open {
            open.retain(|(stream, _)| !streams.contains(*stream));
            if !open.is_empty() {
                hider = self.ask_rows(hider, chunk, &filters, open, streams).await?;
            }
        }
        Ok(())
    }

    /// The delete requests that need lines, each with the chunks that can contain its needles.
    async fn ask_filter(
        &self,
        first: Timestamp,
        last: Timestamp,
    ) -> Result<Vec<(DeleteRequestId, OrdinalSet)>, CallError> {
        let mut filters = Vec::new();
        for (id, needles) in self.hidden.line_filters(first, last).collect::<Vec<_>>() {
            if self.source.entry.deletes_applied.binary_search(&id).is_err() {
                tokio::task::consume_budget().await;
                let groups = needle_groups(needles, &[]);
                filters.push((id, self.reader.possible_chunks(self.source, &groups).await?.chunks));
            }
        }
        Ok(filters)
    }

    /// Adds the open streams that have a visible row in this chunk. Another thread decodes it, and returns the hider.
    async fn ask_rows(
        &self,
        hider: RowHider,
        number: u32,
        filters: &[(DeleteRequestId, OrdinalSet)],
        open: Vec<(u32, Arc<StreamVisibility>)>,
        streams: &mut OrdinalSet,
    ) -> Result<RowHider, CallError> {
        let SegmentReader { segments, tenant, selection } = self.reader;
        let OpenSegment { entry, segment, .. } = self.source;
        let (start, end) = selection.range();
        let mut skipped = entry.deletes_applied.clone();
        let mut columns = Columns::default();
        for (id, possible) in filters {
            if possible.contains(number) {
                columns = Columns::ALL;
            } else {
                skipped.push(*id);
            }
        }
        skipped.sort_unstable();
        let ordinals: Vec<u32> = open.iter().map(|(stream, _)| *stream).collect();
        let rows = RowFinder::new(segment)
            .rows(number, &ordinals)
            .map_err(|error| self.reader.corrupt(entry, error))?;
        let pages = segment.pages(number, columns);
        let ranges: Vec<_> = pages.iter().map(|page| page.range.clone()).collect();
        let fetched = segments.pages(tenant, entry, &ranges).await.map_err(|error| failed(&error))?;
        let segment = Arc::clone(segment);
        let read = move |_: &VisibleSelection, budget: &Arc<QueryBudget>| {
            let mut hider = hider.within(budget);
            let chunk = segment.chunk(number, pages.into_iter().zip(fetched.pages).collect());
            let mut decoder = Decoder::new();
            let mut visible = Vec::new();
            for ((stream, rules), rows) in open.iter().zip(rows) {
                let first = rows.start as usize;
                let times = chunk.times()?.get(first..rows.end as usize).ok_or(ReadFailure::Plan)?;
                let before = |time: Timestamp| first + times.partition_point(|row| *row < time.nanos());
                let rows = before(start)..before(end);
                hider.visible(rules, &chunk, rows, &skipped, &mut decoder, &mut |_| visible.push(*stream))?;
            }
            Ok::<_, ReadFailure>((hider, visible))
        };
        let error = match selection.run_if(true, read).await? {
            Ok((hider, visible)) => {
                visible.into_iter().for_each(|stream| streams.insert(stream));
                return Ok(hider);
            }
            Err(ReadFailure::Query(error)) => return Err(CallError::new(error.kind(), error.to_string())),
            Err(ReadFailure::Chunk(error)) => self.reader.corrupt(entry, error),
            Err(error @ ReadFailure::Plan) => {
                let key = SegmentPlace::of(tenant, entry).key;
                CallError::new(
                    ErrorKind::Corrupt,
                    format!("read {key}: {error}; run `larchctl repair {key}`"),
                )
            }
        };
        segments.forget(tenant, entry, &ranges).await;
        Err(error)
    }
}

/// Finds the streams with rows in the range. A stream whose first or last row in a chunk lies in the range qualifies. If a
/// stream starts before and ends after the range, its timestamps must be read.
async fn streams_with_rows(
    reader: SegmentReader<'_>,
    entry: &SegmentEntry,
    segment: &Segment,
    presence: Presence,
) -> Result<OrdinalSet, CallError> {
    let SegmentReader { segments, tenant, selection } = reader;
    let Presence { mut with_rows, undecided, .. } = presence;
    let mut finder = RowFinder::new(segment);
    for (chunk, mut open) in undecided {
        open.retain(|stream| !with_rows.contains(*stream));
        if open.is_empty() {
            continue;
        }
        let rows = finder.rows(chunk, &open).map_err(|error| reader.corrupt(entry, error))?;
        let pages = segment.pages(chunk, Columns::default());
        let ranges: Vec<_> = pages.iter().map(|page| page.range.clone()).collect();
        let fetched = segments.pages(tenant, entry, &ranges).await.map_err(|error| failed(&error))?;
        let read = segment.chunk(chunk, pages.into_iter().zip(fetched.pages).collect());
        let times = match read.times() {
            Ok(times) => times,
            Err(error) => {
                segments.forget(tenant, entry, &ranges).await;
                return Err(reader.corrupt(entry, error));
            }
        };
        for (stream, rows) in open.into_iter().zip(rows) {
            let times = times.get(rows.start as usize..rows.end as usize).unwrap_or_default();
            let first = times.partition_point(|time| Timestamp::from_nanos(*time) < selection.start);
            if times.get(first).is_some_and(|time| selection.has_time(Timestamp::from_nanos(*time))) {
                with_rows.insert(stream);
            }
        }
    }
    Ok(with_rows)
}

/// Keeps the streams that certainly have a visible row. The result is incomplete if the budget is stopped.
fn ask_index(
    segment: &Segment,
    hidden: &Arc<HiddenRows>,
    (start, end): (Timestamp, Timestamp),
    streams: &mut OrdinalSet,
    budget: &Arc<QueryBudget>,
) -> Result<OpenStreams, Corrupt> {
    let index = segment.index();
    let mut hider = RowHider::new(Arc::clone(hidden)).within(budget);
    let mut walk = index.walk();
    let mut spans = Vec::new();
    let mut open = OpenStreams::new();
    for stream in streams.iter().collect::<Vec<u32>>().into_iter().take_while(|_| !budget.is_stopped()) {
        let rules =
            hider.stream(StreamId::of_canonical(&walk.canonical(stream)?), || index.labels(stream))?;
        walk.spans(stream, &mut spans)?;
        let is_visible = |time| start <= time && time < end && !rules.touches(hidden, time, time);
        if spans.iter().any(|span| is_visible(span.first_time) || is_visible(span.last_time)) {
            continue;
        }
        streams.remove(stream);
        for span in &spans {
            let (first, last) = clip((start, end), span.first_time, span.last_time);
            if first <= last && !rules.hides_all(hidden, first, last) {
                open.entry(span.chunk).or_default().push((stream, Arc::clone(&rules)));
            }
        }
    }
    Ok(open)
}

/// The part of some times, both inclusive, that is in the range. The range does not include its end.
fn clip((start, end): (Timestamp, Timestamp), first: Timestamp, last: Timestamp) -> (Timestamp, Timestamp) {
    (first.max(start), last.min(end.minus(Span::from_nanos(1))))
}
