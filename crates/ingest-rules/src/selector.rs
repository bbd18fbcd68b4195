//! Decides whether a rule selects a row: exactly if its selector, as a query, would return the row.

use std::borrow::Cow;

use larch_limits::LimitsSettings;
use larch_logql::stage::{LineFilter, Pipeline, Row};
use larch_logql::{
    LabelMatcher, LabelNeedle, LevelDetector, LogExpr, QueryBudget, Stage, build_line_filter, build_pipeline,
    front_filters, normalized_name, pipeline_needles, readable_value, run_order,
};
use larch_types::{ByteSize, Labels, Timestamp};

use crate::gate::{Literals, best_literals};

const DETECTED_LEVEL: &str = "detected_level";

/// Memory for the fields that parsers extract from one row, as much as the longest line that an ingester takes.
const MAX_ROW_MEMORY: ByteSize = ByteSize::mib(16);

/// A row as it arrived.
#[derive(Debug, Clone, Copy)]
pub struct IncomingRow<'r> {
    pub timestamp: Timestamp,
    pub line: &'r [u8],
    /// Names and values.
    pub metadata: &'r [(&'r [u8], &'r [u8])],
}

#[derive(Debug)]
pub(crate) struct Selector {
    matchers: Vec<LabelMatcher>,
    /// The first stages, which need only the line.
    line_filters: Vec<LineFilter>,
    stages: Pipeline,
    /// Set if the stages read the level, which the distributor detects only after the rules.
    levels: Option<LevelDetector>,
    /// A selected row contains one of these.
    pub(crate) literals: Literals,
    /// Whether they may be in a label or in metadata instead of the line.
    pub(crate) has_label_literals: bool,
}

/// The stages need too much memory for a row.
pub(crate) struct RowTooLarge;

impl Selector {
    /// The error is the text to show.
    pub(crate) fn new(query: &LogExpr, limits: &LimitsSettings) -> Result<Self, String> {
        let ordered = run_order(&query.pipeline);
        let (front, rest) = ordered.split_at(front_filters(&ordered));
        let mut line_filters = Vec::new();
        for stage in front {
            if let Stage::LineFilter(filter) = stage {
                line_filters.push(build_line_filter(filter).map_err(|error| error.to_string())?);
            }
        }
        let reads_level = rest.iter().any(|stage| stage.to_string().contains(DETECTED_LEVEL));
        let depth = i64::from(limits.log_level_from_json_max_depth);
        let (of_line, of_labels) = pipeline_needles(&query.pipeline);
        let of_line = best_literals(of_line);
        let matchers = query.matchers.iter().map(LabelMatcher::new);
        Ok(Self {
            matchers: matchers.collect::<Result<_, _>>().map_err(|error| error.to_string())?,
            line_filters,
            stages: build_pipeline(rest).map_err(|error| error.to_string())?,
            levels: reads_level.then(|| LevelDetector::new(&limits.log_level_fields, depth)),
            has_label_literals: of_line.is_empty(),
            literals: if of_line.is_empty() { label_literals(&of_labels) } else { of_line },
        })
    }

    pub(crate) fn has_filters(&self) -> bool {
        !self.line_filters.is_empty() || !self.stages.is_empty()
    }

    pub(crate) fn selects_stream(&self, labels: &Labels) -> bool {
        self.matchers
            .iter()
            .all(|matcher| matcher.matches(labels.get(matcher.name()).unwrap_or_default().as_bytes()))
    }

    /// Takes a row of a selected stream.
    pub(crate) fn selects_row(&self, labels: &Labels, row: IncomingRow<'_>) -> Result<bool, RowTooLarge> {
        if !self.line_filters.iter().all(|filter| filter.keeps(row.line)) {
            return Ok(false);
        }
        if self.stages.is_empty() {
            return Ok(true);
        }
        let mut metadata: Vec<(String, Cow<'_, str>)> = Vec::with_capacity(row.metadata.len());
        for (name, value) in row.metadata {
            // A name without a normal form fails the whole push later.
            if let Ok(name) = normalized_name(&String::from_utf8_lossy(name)) {
                metadata.push((name.into_owned(), readable_value(value)));
            }
        }
        let mut work = Row::within(row.timestamp, &QueryBudget::new(MAX_ROW_MEMORY));
        work.load(labels, row.timestamp, row.line);
        for (name, value) in metadata.iter().filter(|(name, _)| name != DETECTED_LEVEL) {
            work.add_metadata(name, value.as_bytes());
        }
        if let Some(levels) = &self.levels {
            let value_of =
                |wanted: &str| metadata.iter().rfind(|(name, _)| name == wanted).map(|(_, value)| &**value);
            work.add_metadata(
                DETECTED_LEVEL,
                levels.of_row(levels.of_stream(labels), value_of, row.line).as_bytes(),
            );
        }
        let is_selected = self.stages.run(&mut work);
        work.check().map(|()| is_selected).map_err(|_| RowTooLarge)
    }
}

/// The values of one condition on labels, if a row can only contain them as they are.
fn label_literals(groups: &[Vec<LabelNeedle>]) -> Literals {
    let is_plain = |byte: u8| matches!(byte, b' '..=b'~') && !b"\"'/\\".contains(&byte);
    let is_literal = |needle: &LabelNeedle| {
        !needle.is_part && !needle.name.starts_with(DETECTED_LEVEL) && needle.value.bytes().all(is_plain)
    };
    let usable = groups.iter().filter(|group| group.iter().all(is_literal));
    let Some(best) = usable.max_by_key(|group| group.iter().map(|needle| needle.value.len()).min()) else {
        return Literals::new();
    };
    // JSON may escape any character in this way.
    best.iter()
        .map(|needle| needle.value.as_str())
        .chain(["\\u00"])
        .map(|text| text.as_bytes().into())
        .collect()
}
