//! The plan of one range aggregation, such as `rate({app="a"} | json [5m])`: the columns it reads and how it
//! accumulates rows.

use std::collections::BTreeSet;
use std::sync::Arc;

use larch_logql::stage::{self, Hints};
use larch_logql::{
    EvalError, FormatValue, Grouping, LabelFilter, LabelMatcher, LabelNeed, LabelSet, ParseError, RangeOp,
    RangeQuery, Sampler, Scan, SemanticError, Stage, Steps, Summary, front_filters, run_order,
};
use larch_segment::{Chunk, Decoder, LinePages, ReadError};
use larch_types::Span;

use super::windows::Windows;
use crate::operators::label_needles::LabelNeedles;
use crate::plan::condition::{Condition, add_conditions, order_conditions};
use crate::plan::line_filter::LineFilters;
use crate::plan::stages::{StagePlan, is_parser, reads_row};
use crate::scan::chunk_rows::ChunkRows;
use crate::scan::column_set::ColumnSet;
use crate::scan::metadata::{MetadataNames, MetadataUse, is_error_label, is_needed};
use crate::scan::rebuilt::RebuildReason;

#[derive(Debug)]
pub(crate) struct RangePlan {
    pub(crate) op: RangeOp,
    /// Only for `quantile_over_time`.
    pub(crate) quantile: f64,
    pub(crate) range: Span,
    pub(crate) offset: Span,
    pub(crate) windows: Windows,
    /// The labels that `absent_over_time` returns.
    pub(crate) absent: Arc<LabelSet>,
    pub(crate) filters: LineFilters,
    pub(crate) label_needles: LabelNeedles,
    pub(crate) sampler: Sampler,
    /// For volumes, these labels of the stream replace the sampler.
    pub(crate) volume: Option<VolumeLabels>,
    /// `None` if the stages cannot run on columns.
    pub(super) columns: Option<ColumnPlan>,
    pub(super) grouping: Option<Grouping>,
    pub(super) summary: Option<Summary>,
    pub(crate) labels: LabelNeed,
    pub(crate) accumulation: Accumulation,
    /// Whether a stage after the filters reads the line or the timestamp.
    pub(crate) reads_line: bool,
    /// Whether a stage can add an error to a row. Such a row keeps all its labels.
    pub(crate) may_fail: bool,
    /// Whether all labels are read in case a row has an error. If not, such a row is left out, and the query must be repeated.
    pub(crate) expects_errors: bool,
    /// The query fails as soon as the range has more series.
    pub(crate) max_series: usize,
}

/// How a frame computes the samples of a range. Numbers are labels of the stages.
#[derive(Debug)]
pub(super) struct ColumnPlan {
    pub(super) stages: StagePlan,
    pub(super) unwrap: Option<UnwrapPlan>,
    /// The labels of a series, ascending.
    pub(super) grouped: Vec<usize>,
    /// Rows with this label count as failed.
    pub(super) failing: Option<usize>,
}

#[derive(Debug)]
pub(super) struct UnwrapPlan {
    pub(super) label: usize,
    pub(super) conversion: stage::Unwrap,
    pub(super) conditions: Vec<Condition>,
}

/// How a volume groups streams. Unlike LogQL, it ignores metadata.
#[derive(Debug, Clone, Default)]
pub struct VolumeLabels {
    /// `None` means all labels.
    pub names: Option<BTreeSet<String>>,
    /// Streams without one of these names are left out. They must be among `names`.
    pub required: Vec<String>,
    /// Replaces all values by the empty text.
    pub omits_values: bool,
}

/// The data that a range accumulates from its rows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Accumulation {
    /// The number of rows in the window of each step.
    Rows,
    /// The number of rows and the bytes of their lines.
    LineBytes,
    /// Every sample with its time.
    Points,
    /// The values in the window of each step, without times or order.
    Values,
}

impl Accumulation {
    /// Whether samples are kept until `finish`, which then removes copies. Counts must leave out copies at
    /// once.
    pub(crate) fn keeps_samples(self) -> bool {
        matches!(self, Self::Points | Self::Values)
    }
}

impl RangePlan {
    pub(crate) fn new(query: &RangeQuery, steps: Steps, max_series: usize) -> Result<Self, EvalError> {
        let aggregation = &query.aggregation;
        let log = &aggregation.range.log;
        // The caller selects the streams. Invalid regexes must fail even if there are none.
        for matcher in &log.matchers {
            LabelMatcher::new(matcher)
                .map_err(|error| ParseError::Semantic(SemanticError::Regex(error.to_string())))?;
        }
        let Scan { labels, label_needles, .. } = query.scan();
        let stages = run_order(&log.pipeline);
        let needed = query.stages();
        let needed = &needed[front_filters(&needed)..];
        // Parsers do not run if no label is needed.
        let skips_parsers = query.hints() == Hints::only(&[]);
        let reads_line = needed.iter().any(|stage| reads_row(stage) && !(skips_parsers && is_parser(stage)));
        let may_fail = aggregation.range.unwrap.is_some() || stages.iter().any(|stage| may_fail(stage));
        let range = aggregation.range.range;
        let offset = aggregation.range.offset;
        let windows = Windows::new(steps, range, offset);
        let accumulation = match aggregation.op {
            RangeOp::QuantileOverTime if windows.are_disjoint() => Accumulation::Values,
            _ if aggregation.range.unwrap.is_some() => Accumulation::Points,
            RangeOp::BytesOverTime | RangeOp::BytesRate => Accumulation::LineBytes,
            RangeOp::CountOverTime | RangeOp::Rate | RangeOp::AbsentOverTime => Accumulation::Rows,
            _ => Accumulation::Points,
        };
        Ok(Self {
            op: aggregation.op,
            quantile: aggregation.quantile.unwrap_or(f64::NAN),
            range,
            offset,
            windows,
            absent: Arc::new(query.absent_labels()),
            filters: LineFilters::new(log)?,
            label_needles: LabelNeedles::new(label_needles),
            sampler: Sampler::new(query)?,
            volume: None,
            columns: ColumnPlan::new(query, needed, &labels)?,
            grouping: query.grouping().cloned(),
            summary: query.summary.clone(),
            expects_errors: labels == LabelNeed::All,
            labels,
            accumulation,
            reads_line,
            may_fail,
            max_series,
        })
    }

    /// Whether lines must be rebuilt or searched, so that some of their fields are not enough.
    pub(crate) fn needs_whole_lines(&self) -> bool {
        (self.reads_line && self.columns.is_none()) || !self.filters.is_empty()
    }

    /// Why no row of a chunk was evaluated by its columns.
    pub(super) fn rebuild_reason(&self) -> RebuildReason {
        match (&self.labels, &self.columns) {
            (LabelNeed::All, _) => RebuildReason::AllLabels,
            (_, None) => RebuildReason::Stage,
            (_, Some(_)) => RebuildReason::Chunk,
        }
    }

    fn needs_lines(&self) -> bool {
        self.reads_line || !self.filters.is_empty()
    }

    /// The columns to fetch first. The names of the metadata may then show that more are needed.
    pub(crate) fn columns(&self, rows: &ChunkRows) -> ColumnSet {
        // Identities are hashes of the whole row, and the order of pushes decides which copy of a sample remains.
        let is_contested = rows.is_contested();
        let may_show_all = self.may_fail && self.expects_errors;
        ColumnSet {
            times: true,
            lines: match (self.needs_whole_lines() || is_contested, self.reads_line) {
                (true, _) => LinePages::ALL,
                (false, true) => LinePages::FIRST,
                (false, false) => LinePages::NONE,
            },
            lengths: self.accumulation == Accumulation::LineBytes
                && (self.columns.is_some() || !self.reads_line),
            metadata_names: self.volume.is_none(),
            metadata: if self.labels == LabelNeed::All || may_show_all || is_contested {
                u64::MAX
            } else {
                0
            },
            levels: may_show_all || self.needs_metadata("detected_level") || is_contested,
            stamps: is_contested && self.accumulation.keeps_samples(),
        }
    }

    /// The labels of streams that can change the outcome of a row without an error. `None` means all.
    pub(crate) fn stream_labels(&self) -> Option<&BTreeSet<String>> {
        match (&self.volume, &self.labels) {
            (Some(volume), _) => volume.names.as_ref(),
            // Whether error details are shown depends on whether a stage has removed any label.
            (None, LabelNeed::Only(names)) => {
                let has_stems = || {
                    names
                        .iter()
                        .filter_map(|name| name.strip_suffix("_extracted"))
                        .all(|stem| names.contains(stem))
                };
                Some(names).filter(|names| !names.contains("__error_details__") && has_stems())
            }
            (None, LabelNeed::All) => None,
        }
    }

    /// Whether rows without metadata only need to be counted.
    pub(crate) fn only_counts(&self) -> bool {
        let needs_rows = self.needs_lines() || self.may_fail || self.needs_metadata("detected_level");
        !needs_rows && !self.accumulation.keeps_samples()
    }

    /// Whether metadata with this name can change the answer.
    pub(crate) fn needs_metadata(&self, name: &str) -> bool {
        self.volume.is_none() && is_needed(&self.labels, name)
    }

    pub(crate) fn metadata_use(
        &self,
        chunk: &Chunk,
        decoder: &mut Decoder,
    ) -> Result<MetadataUse<'_>, ReadError> {
        let names = if self.volume.is_some() { &[] } else { chunk.metadata_names(decoder)? };
        if names.iter().any(|name| is_error_label(name)) {
            return Ok(MetadataUse::ALL);
        }
        let needs_any = names.iter().any(|name| self.needs_metadata(name));
        let names = if needs_any { MetadataNames::For(&self.labels) } else { MetadataNames::None };
        Ok(MetadataUse { names, level: self.needs_metadata("detected_level") })
    }
}

impl ColumnPlan {
    fn new(query: &RangeQuery, stages: &[&Stage], labels: &LabelNeed) -> Result<Option<Self>, EvalError> {
        let LabelNeed::Only(names) = labels else { return Ok(None) };
        let Some(stages) = StagePlan::new(stages, names.clone(), &query.hints())? else { return Ok(None) };
        let is_grouped =
            |name: &String| query.grouping().is_some_and(|grouping| grouping.labels.contains(name));
        let grouped = (0..stages.labels.len()).filter(|label| is_grouped(&stages.labels[*label])).collect();
        let mut unwrap = None;
        if let Some(written) = &query.aggregation.range.unwrap {
            let Some(label) = stages.position(&written.label) else { return Ok(None) };
            let mut conditions = Vec::new();
            for filter in &written.filters {
                add_conditions(&mut conditions, filter, &stages.labels)?;
            }
            order_conditions(&mut conditions);
            let conversion = stage::Unwrap::new(&written.label, written.conversion);
            unwrap = Some(UnwrapPlan { label, conversion, conditions });
        }
        let failing = stages.position("__error__").filter(|_| query.fails_by_label());
        Ok(Some(Self { stages, unwrap, grouped, failing }))
    }
}

fn may_fail(stage: &Stage) -> bool {
    match stage {
        Stage::Json(_) | Stage::Unpack | Stage::LineFormat(_) => true,
        Stage::Logfmt(logfmt) => logfmt.strict,
        Stage::LabelFormat(formats) => {
            formats.iter().any(|format| matches!(format.value, FormatValue::Template(_)))
        }
        Stage::LabelFilter(filter) => {
            let mut compares_text = true;
            filter.for_each_leaf(&mut |leaf| {
                compares_text &= matches!(leaf, LabelFilter::Text(_) | LabelFilter::Ip { .. });
            });
            !compares_text
        }
        Stage::LineFilter(_)
        | Stage::Regexp(_)
        | Stage::Pattern(_)
        | Stage::Decolorize
        | Stage::Drop(_)
        | Stage::Keep(_) => false,
    }
}
