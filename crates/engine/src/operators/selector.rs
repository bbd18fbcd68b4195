//! Selects the rows that pass the stages of a log query, as far as columns can tell.

use std::sync::Arc;

use larch_logql::stage::Hints;
use larch_logql::{EvalError, LabelNeed, QueryBudget, Stage, labels_read};
use larch_segment::Decoder;
use larch_types::Timestamp;

use crate::operators::frame::{Frame, FrameInput};
use crate::operators::label_needles::NeedlePages;
use crate::operators::marked::Readings;
use crate::operators::source::Halt;
use crate::plan::stages::{Operator, StagePlan, has_operator};
use crate::scan::chunk_rows::ChunkRows;
use crate::scan::error::ReadFailure;
use crate::scan::metadata::{MetadataNames, MetadataUse};

/// Fewer rows are cheaper to rebuild and parse.
const MIN_ROWS: usize = 8;

#[derive(Debug)]
pub(crate) struct RowSelector {
    /// `None` if no filter can run on columns.
    plan: Option<StagePlan>,
    labels: LabelNeed,
    /// Whether the plan has all filters.
    is_complete: bool,
    now: Timestamp,
}

/// Both lists ascend.
#[derive(Debug, Default)]
pub(crate) struct Selection {
    pub(crate) passed: Vec<u32>,
    /// The stages must still run on these rows.
    pub(crate) undecided: Vec<u32>,
}

impl RowSelector {
    /// `stages` are those behind the first line filters. With `is_lazy`, templates are left to the caller, which needs only
    /// some of the rows.
    pub(crate) fn new(stages: &[&Stage], is_lazy: bool, now: Timestamp) -> Result<Self, EvalError> {
        let all = up_to_last_filter(stages);
        let mut stages =
            up_to_last_filter(&all[..all.iter().take_while(|stage| has_operator(stage)).count()]);
        let mut labels = labels_read(stages);
        let mut plan = plan_of(stages, &labels)?;
        let runs_stage =
            |plan: &StagePlan| plan.operators.iter().any(|one| matches!(one, Operator::Stage(_)));
        if is_lazy && plan.as_ref().is_some_and(runs_stage) {
            let formats = |stage: &&Stage| {
                matches!(stage, Stage::LineFormat(_) | Stage::LabelFormat(_) | Stage::Decolorize)
            };
            stages = up_to_last_filter(&stages[..stages.iter().position(formats).unwrap_or(stages.len())]);
            labels = labels_read(stages);
            plan = plan_of(stages, &labels)?;
        }
        let is_complete = stages.len() == all.len() && (plan.is_some() || all.is_empty());
        Ok(Self { plan, labels, is_complete, now })
    }

    /// `rows` must ascend.
    pub(crate) fn select(
        &self,
        rows: Vec<u32>,
        (planned, pages): (&ChunkRows, NeedlePages<'_>),
        readings: &mut Readings,
        budget: &Arc<QueryBudget>,
        decoder: &mut Decoder,
    ) -> Result<Selection, ReadFailure> {
        let Some(plan) = &self.plan else { return Ok(self.selection(rows, Vec::new())) };
        if rows.len() < MIN_ROWS {
            return Ok(Selection { passed: Vec::new(), undecided: rows });
        }
        let uses = MetadataUse {
            names: MetadataNames::For(&self.labels),
            level: plan.position("detected_level").is_some(),
        };
        let metadata = uses.decode(pages.metadata, Some(&rows), decoder)?;
        let input =
            FrameInput { plan, planned, chunk: pages.lines, metadata: &metadata, now: self.now, budget };
        let run = Frame::new(input, rows.clone(), decoder).and_then(|mut frame| {
            frame.undecided = Some(Vec::new());
            frame.run(readings)?;
            let undecided = frame.undecided.take().unwrap_or_default();
            Ok(self.selection(frame.into_rows(), undecided))
        });
        match run {
            Ok(selection) => Ok(selection),
            Err(Halt::NeedsRows) => Ok(Selection { passed: Vec::new(), undecided: rows }),
            Err(Halt::Failed(failure)) => Err(failure),
        }
    }

    fn selection(&self, mut passed: Vec<u32>, mut undecided: Vec<u32>) -> Selection {
        if !self.is_complete {
            undecided.append(&mut passed);
        }
        // The stable sort merges ascending runs.
        undecided.sort();
        Selection { passed, undecided }
    }
}

impl Selection {
    /// The rows that have passed, with some more.
    pub(crate) fn passed_and(mut self, more: Vec<u32>) -> Vec<u32> {
        self.passed.extend(more);
        self.passed.sort();
        self.passed
    }
}

/// Later stages drop no rows.
pub(crate) fn up_to_last_filter<'s, 'q>(stages: &'s [&'q Stage]) -> &'s [&'q Stage] {
    let is_filter = |stage: &&Stage| match stage {
        Stage::LineFilter(filter) => !filter.keeps_all(),
        _ => matches!(stage, Stage::LabelFilter(_)),
    };
    &stages[..stages.iter().rposition(is_filter).map_or(0, |last| last + 1)]
}

fn plan_of(stages: &[&Stage], labels: &LabelNeed) -> Result<Option<StagePlan>, EvalError> {
    match labels {
        LabelNeed::Only(names) if !stages.is_empty() => StagePlan::new(stages, names.clone(), &Hints::all()),
        _ => Ok(None),
    }
}
