//! Drops the rows of a log query that cannot pass its label filters, before their lines are rebuilt.

use std::sync::Arc;

use larch_logql::stage::{Pipeline, Row};
use larch_logql::{EvalError, FieldPlan, LogExpr, QueryBudget};
use larch_segment::{Chunk, Decoder};
use larch_types::Timestamp;

use crate::chunk_rows::ChunkRows;
use crate::columns::combinations::{ChunkColumns, Combinations};
use crate::columns::outcomes::{OutcomeTable, codes_of};
use crate::columns::reading::Readings;
use crate::columns::selected::SelectedRows;
use crate::error::ReadFailure;
use crate::label_needles::NeedlePages;
use crate::metadata::{ChunkMetadata, is_error_label};
use crate::outcome_key::RowKey;
use crate::streams::input_row;

const DROPPED: u32 = 0;
const KEPT: u32 = 1;

/// Fewer rows are cheaper to rebuild and parse.
const MIN_ROWS: usize = 32;

/// The first stages of a log query, up to a label filter.
#[derive(Debug)]
pub(crate) struct ColumnFilter {
    plan: FieldPlan,
    stages: Pipeline,
    now: Timestamp,
}

impl ColumnFilter {
    /// `None` if no label filter can run on columns.
    pub(crate) fn new(expr: &LogExpr, now: Timestamp) -> Result<Option<Self>, EvalError> {
        Ok(FieldPlan::of_label_filters(expr)?.map(|(plan, stages)| Self { plan, stages, now }))
    }

    /// Returns those of the ascending rows that may pass.
    pub(crate) fn select_rows(
        &self,
        mut rows: Vec<u32>,
        planned: &ChunkRows,
        pages: NeedlePages<'_>,
        readings: &mut Readings,
        budget: &Arc<QueryBudget>,
        decoder: &mut Decoder,
    ) -> Result<Vec<u32>, ReadFailure> {
        if rows.len() < MIN_ROWS {
            return Ok(rows);
        }
        let metadata = self.metadata(pages.metadata, decoder)?;
        let columns = ChunkColumns { plan: &self.plan, chunk: pages.lines, metadata: &metadata, budget };
        let Some(mut all) = Combinations::new(columns, SelectedRows::Listed(&rows), readings, decoder)?
        else {
            return Ok(rows);
        };
        let mut codes =
            all.codes.take().map_or_else(|| vec![0; rows.len()], |codes| codes_of(codes, Some(&rows)));
        let mut table = OutcomeTable::new(all.count);
        let mut end = 0;
        for one in &planned.streams {
            let start = end;
            end += rows[start..].partition_point(|row| *row < one.first_row.saturating_add(one.rows));
            table.start_stream(&one.stream, || {
                RowKey::of_stream(&one.stream, |name, value| self.plan.position(name).map(|_| value))
            });
            table.replace(&mut codes[start..end], |index| {
                let row = rows[start + index] as usize;
                if all.key(0, row).is_none() {
                    return Ok(KEPT);
                }
                let example = all.example(row);
                let mut work = Row::within(self.now, budget);
                input_row(&one.stream, Timestamp::EPOCH, &example.line, &example.metadata, example.level)
                    .load_into(&mut work);
                let is_kept = self.stages.run(&mut work);
                work.check()?;
                Ok(if is_kept { KEPT } else { DROPPED })
            })?;
        }
        let mut outcomes = codes[..end].iter();
        rows.retain(|_| outcomes.next() != Some(&DROPPED));
        Ok(rows)
    }

    fn metadata<'c>(
        &self,
        chunk: &'c Chunk,
        decoder: &mut Decoder,
    ) -> Result<ChunkMetadata<'c>, ReadFailure> {
        let is_needed = |name: &str| {
            self.plan.depends_on_all_names || is_error_label(name) || self.plan.position(name).is_some()
        };
        let levels = if is_needed("detected_level") { Some(chunk.levels(decoder)?) } else { None };
        Ok(ChunkMetadata { columns: Some(chunk.metadata(is_needed, None, decoder)?), levels })
    }
}
