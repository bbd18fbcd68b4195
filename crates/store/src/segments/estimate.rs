//! Estimates how much a query would read of a segment, from its footer.

use larch_proto::Estimate;
use larch_segment::{Corrupt, OrdinalSet, Segment, SeriesSpan};
use larch_types::{StreamId, Timestamp};

/// Returns the streams that may have rows from `start` on and before `end`, and the size of these rows.
pub fn estimate_rows(
    segment: &Segment,
    streams: &OrdinalSet,
    start: Timestamp,
    end: Timestamp,
) -> Result<(Vec<StreamId>, Estimate), Corrupt> {
    let mut ids = Vec::new();
    let mut sum = Estimate::default();
    let mut chunks = OrdinalSet::none(segment.chunks().len() as u32);
    let mut walk = segment.index().walk();
    let mut spans = Vec::new();
    for stream in streams.iter() {
        walk.spans(stream, &mut spans)?;
        spans.retain(|span| span.first_time < end && span.last_time >= start);
        if spans.is_empty() {
            continue;
        }
        ids.push(segment.index().stream_id(stream)?);
        for span in &spans {
            chunks.insert(span.chunk);
            sum.rows = sum.rows.saturating_add(share(u64::from(span.rows), span, start, end));
            sum.bytes = sum.bytes.saturating_add(share(span.raw_bytes, span, start, end));
        }
    }
    sum.chunks = chunks.len() as u64;
    Ok((ids, sum))
}

/// Scales an amount to the part of the span that lies in the time range, assuming an even distribution.
fn share(amount: u64, span: &SeriesSpan, start: Timestamp, end: Timestamp) -> u64 {
    let nanos = |from: Timestamp, to: Timestamp| u128::from(to.nanos().abs_diff(from.nanos()));
    let first = span.first_time.max(start);
    let last = span.last_time.min(end);
    let whole = nanos(span.first_time, span.last_time).max(1);
    let inside = if first == span.first_time && last == span.last_time { whole } else { nanos(first, last) };
    u64::try_from(u128::from(amount) * inside / whole).unwrap_or(u64::MAX)
}
