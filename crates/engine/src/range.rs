//! The plan of one range aggregation, such as `rate({app="a"} | json [5m])`: the columns it reads and how it
//! accumulates rows.

use std::collections::BTreeSet;
use std::sync::Arc;

use larch_logql::{
    EvalError, FieldPlan, FormatValue, LabelFilter, LabelMatcher, LabelNeed, LabelSet, ParseError, RangeOp,
    RangeQuery, Sampler, Scan, SemanticError, Stage, Steps, range_scan, run_order,
};
use larch_segment::{Chunk, Decoder, ReadError};
use larch_types::Span;

use crate::chunk_rows::ChunkRows;
use crate::column_set::ColumnSet;
use crate::filter::LineFilters;
use crate::label_needles::LabelNeedles;
use crate::metadata::{MetadataNames, MetadataUse, is_error_label, is_needed};
use crate::windows::Windows;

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
    /// `None` if all rows must take the row path.
    pub(crate) fields: Option<FieldPlan>,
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
        let Scan { labels, label_needles, .. } = range_scan(aggregation, query.pushed.as_ref());
        let stages = run_order(&log.pipeline);
        let fields = FieldPlan::of_range(query)?;
        let reads_line = fields.as_ref().is_none_or(|plan| !plan.parsers.is_empty());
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
            fields,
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
        self.fields.is_none() || !self.filters.is_empty()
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
            lines: self.needs_lines() || is_contested,
            wide: self.needs_whole_lines() || is_contested,
            lengths: self.accumulation == Accumulation::LineBytes && self.fields.is_some(),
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
