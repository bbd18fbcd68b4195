//! Finds segments with deleted rows.

use larch_segment::{Corrupt, Segment};
use larch_types::TombstoneId;

use super::rules::Rules;

/// Whether the segment has streams with rows that a delete request may match.
pub(crate) fn may_have_deleted_rows(
    segment: &Segment,
    rules: &Rules,
    applied: &[TombstoneId],
) -> Result<bool, Corrupt> {
    let index = segment.index();
    let (mut walk, mut spans) = (index.walk(), Vec::new());
    for stream in 0..index.streams() {
        walk.spans(stream, &mut spans)?;
        let first = spans.iter().map(|span| span.first_time).min();
        let last = spans.iter().map(|span| span.last_time).max();
        let Some((first, last)) = first.zip(last) else { continue };
        if rules.hidden.may_be_deleted(first, last)
            && rules.hidden.has_delete_for(&index.labels(stream)?, (first, last), applied)
        {
            return Ok(true);
        }
    }
    Ok(false)
}
