//! Finds the streams of a segment whose rows in a time range have all expired or are all deleted.
//!
//! The index decides about most streams. The rows of the others are read until one is visible.

use std::collections::BTreeMap;
use std::sync::Arc;

use larch_engine::{HiddenRows, ReadFailure, RowHider, StreamRules};
use larch_proto::SegmentEntry;
use larch_rpc::CallError;
use larch_segment::{Columns, Corrupt, Decoder, OrdinalSet, RowFinder, Segment};
use larch_store::Segments;
use larch_types::{ErrorKind, Span, StreamId, TenantId, Timestamp};

use crate::failure::{corrupt, failed};

/// The streams that only their rows can decide about, by chunk.
type OpenStreams = BTreeMap<u32, Vec<(u32, Arc<StreamRules>)>>;

pub(super) struct HiddenStreams<'a> {
    pub(super) segments: &'a Segments,
    pub(super) tenant: &'a TenantId,
    pub(super) entry: &'a SegmentEntry,
    pub(super) segment: &'a Segment,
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
        let open = self.ask_index(&mut hider, streams).map_err(|error| corrupt(self.entry, &error))?;
        let columns = if may_be_deleted { Columns::ALL } else { Columns::default() };
        for (chunk, mut open) in open {
            open.retain(|(stream, _)| !streams.contains(*stream));
            if !open.is_empty() {
                self.ask_rows(&mut hider, chunk, columns, &open, streams).await?;
            }
        }
        Ok(())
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

    /// Adds the open streams that have a visible row in this chunk.
    async fn ask_rows(
        &self,
        hider: &mut RowHider,
        number: u32,
        columns: Columns,
        open: &[(u32, Arc<StreamRules>)],
        streams: &mut OrdinalSet,
    ) -> Result<(), CallError> {
        let Self { segments, tenant, entry, segment, range: (start, end), .. } = *self;
        let ordinals: Vec<u32> = open.iter().map(|(stream, _)| *stream).collect();
        let rows = RowFinder::new(segment).rows(number, &ordinals).map_err(|error| corrupt(entry, &error))?;
        let pages = segment.pages(number, columns);
        let ranges: Vec<_> = pages.iter().map(|page| page.range.clone()).collect();
        let fetched = segments.pages(tenant, entry, &ranges).await.map_err(|error| failed(&error))?;
        let read = || {
            let chunk = segment.chunk(number, pages.into_iter().zip(fetched.pages).collect());
            let mut decoder = Decoder::new();
            for ((stream, rules), rows) in open.iter().zip(rows) {
                let first = rows.start as usize;
                let times = chunk.times()?.get(first..rows.end as usize).ok_or(ReadFailure::Plan)?;
                let before = |time: Timestamp| first + times.partition_point(|row| *row < time.nanos());
                let (rows, applied) = (before(start)..before(end), &entry.tombstones_applied);
                hider
                    .visible(rules, &chunk, rows, applied, &mut decoder, &mut |_| streams.insert(*stream))?;
            }
            Ok::<(), ReadFailure>(())
        };
        let error = match read() {
            Ok(()) => return Ok(()),
            Err(ReadFailure::Query(error)) => return Err(CallError::new(error.kind(), error.to_string())),
            Err(error) => CallError::new(ErrorKind::Corrupt, format!("segment {}: {error}", entry.id)),
        };
        segments.forget(tenant, entry, &ranges).await;
        Err(error)
    }

    /// The part of some times, both inclusive, that is in the range.
    fn clip(&self, first: Timestamp, last: Timestamp) -> (Timestamp, Timestamp) {
        (first.max(self.range.0), last.min(self.range.1.minus(Span::from_nanos(1))))
    }
}
