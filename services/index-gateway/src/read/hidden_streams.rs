//! Finds the streams of a segment whose rows in a time range have all expired or are all deleted.
//!
//! The index decides about most streams. The rows of the others are read until one is visible. Lines are read only
//! if the filter of the segment cannot rule out that a delete request matches them.

use std::collections::BTreeMap;
use std::sync::Arc;

use larch_engine::{HiddenRows, ReadFailure, RowHider, StreamRules};
use larch_proto::SegmentEntry;
use larch_rpc::CallError;
use larch_runtime::Env;
use larch_segment::{Columns, Corrupt, Decoder, OrdinalSet, RowFinder, Segment};
use larch_store::{SegmentError, SegmentPlace, Segments, needle_groups};
use larch_types::{ErrorKind, Span, StreamId, TenantId, Timestamp, TombstoneId};

use crate::failure::{corrupt, failed};
use crate::needles::possible_chunks;

/// The streams that only their rows can decide about, by chunk.
type OpenStreams = BTreeMap<u32, Vec<(u32, Arc<StreamRules>)>>;

pub(super) struct HiddenStreams<'a> {
    pub(super) env: &'a Env,
    pub(super) segments: &'a Segments,
    pub(super) tenant: &'a TenantId,
    pub(super) entry: &'a SegmentEntry,
    pub(super) segment: &'a Arc<Segment>,
    pub(super) hidden: &'a Arc<HiddenRows>,
    /// The start is included, the end is not.
    pub(super) range: (Timestamp, Timestamp),
}

impl HiddenStreams<'_> {
    /// Takes streams with rows in the range, and removes those without a visible one.
    pub(super) async fn remove_from(&self, streams: &mut OrdinalSet) -> Result<(), CallError> {
        let (first, last) = self.clip(self.entry.first, self.entry.last);
        let has_open_delete = self.hidden.deletes().any(|id| !self.entry.tombstones_applied.contains(&id));
        let may_be_deleted = has_open_delete && self.hidden.may_be_deleted(first, last);
        if !may_be_deleted && !self.hidden.may_expire(first) {
            return Ok(());
        }
        let mut hider = RowHider::new(Arc::clone(self.hidden));
        let open =
            self.ask_index(&mut hider, streams).map_err(|error| corrupt(self.tenant, self.entry, error))?;
        if open.is_empty() {
            return Ok(());
        }
        let filters = self.ask_filter(first, last).await?;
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
    ) -> Result<Vec<(TombstoneId, OrdinalSet)>, CallError> {
        let Self { segments, tenant, entry, segment, .. } = *self;
        let mut filters = Vec::new();
        for (id, needles) in self.hidden.line_filters(first, last).collect::<Vec<_>>() {
            if !entry.tombstones_applied.contains(&id) {
                let groups = needle_groups(needles);
                filters.push((id, possible_chunks(segments, tenant, entry, segment, &groups).await?));
            }
        }
        Ok(filters)
    }

    /// Keeps the streams that certainly have a visible row.
    fn ask_index(&self, hider: &mut RowHider, streams: &mut OrdinalSet) -> Result<OpenStreams, Corrupt> {
        let (index, (start, end)) = (self.segment.index(), self.range);
        let (mut walk, mut spans, mut open) = (index.walk(), Vec::new(), OpenStreams::new());
        for stream in streams.iter().collect::<Vec<u32>>() {
            let rules =
                hider.stream(StreamId::of_canonical(&walk.canonical(stream)?), || index.labels(stream))?;
            walk.spans(stream, &mut spans)?;
            let is_visible = |time| start <= time && time < end && !rules.touches(self.hidden, time, time);
            if spans.iter().any(|span| is_visible(span.first_time) || is_visible(span.last_time)) {
                continue;
            }
            streams.remove(stream);
            for span in &spans {
                let (first, last) = self.clip(span.first_time, span.last_time);
                if first <= last && !rules.hides_all(self.hidden, first, last) {
                    open.entry(span.chunk).or_default().push((stream, Arc::clone(&rules)));
                }
            }
        }
        Ok(open)
    }

    /// Adds the open streams that have a visible row in this chunk. Another thread decodes it, and returns the hider.
    async fn ask_rows(
        &self,
        mut hider: RowHider,
        number: u32,
        filters: &[(TombstoneId, OrdinalSet)],
        open: Vec<(u32, Arc<StreamRules>)>,
        streams: &mut OrdinalSet,
    ) -> Result<RowHider, CallError> {
        let Self { env, segments, tenant, entry, segment, range: (start, end), .. } = *self;
        let (mut skipped, mut columns) = (entry.tombstones_applied.clone(), Columns::default());
        for (id, possible) in filters {
            if possible.contains(number) {
                columns = Columns::ALL;
            } else {
                skipped.push(*id);
            }
        }
        let ordinals: Vec<u32> = open.iter().map(|(stream, _)| *stream).collect();
        let rows =
            RowFinder::new(segment).rows(number, &ordinals).map_err(|error| corrupt(tenant, entry, error))?;
        let pages = segment.pages(number, columns);
        let ranges: Vec<_> = pages.iter().map(|page| page.range.clone()).collect();
        let fetched = segments.pages(tenant, entry, &ranges).await.map_err(|error| failed(&error))?;
        let segment = Arc::clone(segment);
        let read = move || {
            let chunk = segment.chunk(number, pages.into_iter().zip(fetched.pages).collect());
            let (mut decoder, mut visible) = (Decoder::new(), Vec::new());
            for ((stream, rules), rows) in open.iter().zip(rows) {
                let first = rows.start as usize;
                let times = chunk.times()?.get(first..rows.end as usize).ok_or(ReadFailure::Plan)?;
                let before = |time: Timestamp| first + times.partition_point(|row| *row < time.nanos());
                let rows = before(start)..before(end);
                hider.visible(rules, &chunk, rows, &skipped, &mut decoder, &mut |_| visible.push(*stream))?;
            }
            Ok::<_, ReadFailure>((hider, visible))
        };
        let error = match env.compute(read).await {
            Ok(Ok((hider, visible))) => {
                visible.into_iter().for_each(|stream| streams.insert(stream));
                return Ok(hider);
            }
            Ok(Err(ReadFailure::Query(error))) => {
                return Err(CallError::new(error.kind(), error.to_string()));
            }
            Ok(Err(ReadFailure::Chunk(error))) => failed(&SegmentError::in_page(tenant, entry, error)),
            Ok(Err(error @ ReadFailure::Plan)) => {
                let key = SegmentPlace::of(tenant, entry).key;
                CallError::new(
                    ErrorKind::Corrupt,
                    format!("read {key}: {error}; run `larchctl repair {key}`"),
                )
            }
            Err(error) => {
                return Err(CallError::new(ErrorKind::Internal, format!("decode a chunk: {error}")));
            }
        };
        segments.forget(tenant, entry, &ranges).await;
        Err(error)
    }

    /// The part of some times, both inclusive, that is in the range.
    fn clip(&self, first: Timestamp, last: Timestamp) -> (Timestamp, Timestamp) {
        (first.max(self.range.0), last.min(self.range.1.minus(Span::from_nanos(1))))
    }
}
