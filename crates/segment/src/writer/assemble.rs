//! Writes rows in arbitrary order as a segment: sorts them and drops duplicates.

use std::collections::HashMap;
use std::sync::Arc;

use larch_types::Timestamp;

use crate::batch::{Batch, RowView};
use crate::footer::Totals;
use crate::row::RowIdentity;
use crate::writer::input::{Input, Run};
use crate::writer::{SegmentWriter, WriteError};

/// Position of a row in a list of batches.
#[derive(Clone, Copy)]
struct RowRef {
    time: i64,
    batch: u32,
    row: u32,
}

/// Writes all rows whose times pass. `put` receives the segment in pieces, in order.
pub(crate) fn assemble<E: From<WriteError>>(
    mut inputs: Vec<Input<'_>>,
    passes: impl Fn(Timestamp) -> bool,
    mut writer: SegmentWriter,
    mut put: impl FnMut(&[u8]) -> Result<(), E>,
) -> Result<Totals, E> {
    let mut runs = Vec::new();
    let mut rows = Vec::new();
    let mut batches = Vec::new();
    while let Some(rank) = inputs.iter().filter_map(Input::next_rank).min().cloned() {
        let mut labels = None;
        for (number, input) in inputs.iter_mut().enumerate() {
            if input.next_rank() == Some(&rank) {
                labels = input.take_stream(|run| runs.push((number, run)))?;
            }
        }
        runs.sort_by_key(|(_, run)| run.first);
        let mut rest = runs.as_slice();
        // Only runs that overlap in time must be in memory together.
        while !rest.is_empty() {
            let overlapping;
            (overlapping, rest) = rest.split_at(count_overlapping(rest));
            for (input, run) in overlapping {
                let batch = inputs[*input].batch(run.batch)?;
                for row in run.rows.clone() {
                    let time = batch.times()[row as usize];
                    if passes(Timestamp::from_nanos(time)) {
                        rows.push(RowRef { time, batch: batches.len() as u32, row });
                    }
                }
                batches.push(batch);
            }
            if let Some(labels) = labels.take_if(|_| !rows.is_empty()) {
                writer.start_stream(&labels)?;
            }
            put_rows(&mut rows, &batches, &mut writer, &mut put)?;
            rows.clear();
            batches.clear();
        }
        runs.clear();
    }
    writer.end_pages();
    writer.drain(&mut put)?;
    let built = writer.finish();
    put(&built.bytes)?;
    Ok(built.totals)
}

/// Number of runs before the first gap in time. The runs must be sorted by their first times.
fn count_overlapping(runs: &[(usize, Run)]) -> usize {
    let mut last = None;
    for (count, (_, run)) in runs.iter().enumerate() {
        if last.is_some_and(|last| last < run.first) {
            return count;
        }
        last = last.max(Some(run.last));
    }
    runs.len()
}

/// Writes rows of one stream in order of time.
fn put_rows<E: From<WriteError>>(
    rows: &mut [RowRef],
    batches: &[Arc<Batch>],
    writer: &mut SegmentWriter,
    put: &mut impl FnMut(&[u8]) -> Result<(), E>,
) -> Result<(), E> {
    // Stable, and almost free if rows arrived in order.
    rows.sort_by_key(|row| row.time);
    let mut kept = Vec::with_capacity(rows.len());
    for tied in rows.chunk_by_mut(|one, next| one.time == next.time) {
        match tied {
            [row] => kept.push(*row),
            _ => keep_distinct(tied, batches, &mut kept),
        }
    }
    for adjacent in kept.chunk_by(|one, next| one.batch == next.batch && one.row + 1 == next.row) {
        let batch = &batches[adjacent[0].batch as usize];
        let first = adjacent[0].row as usize;
        writer.push_rows(batch, first..first + adjacent.len())?;
        writer.drain(put)?;
    }
    Ok(())
}

/// Sorts rows with equal timestamps by stamp, and keeps the first of each set of duplicates.
fn keep_distinct(rows: &mut [RowRef], batches: &[Arc<Batch>], kept: &mut Vec<RowRef>) {
    let view = |row: &RowRef| -> RowView<'_> { batches[row.batch as usize].row(row.row as usize) };
    rows.sort_by_key(|row| view(row).stamp);
    let mut seen: HashMap<RowIdentity, Vec<RowRef>> = HashMap::with_capacity(rows.len());
    for row in rows.iter() {
        let candidate = view(row);
        let same = seen.entry(candidate.identity).or_default();
        if !same.iter().any(|other| view(other).has_same_content(&candidate)) {
            same.push(*row);
            kept.push(*row);
        }
    }
}
