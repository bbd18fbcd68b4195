//! Builds the stages that run from the stages of the tree. Regexes and templates are compiled here only.

use larch_types::Matcher;

use crate::ast::{Extraction, LabelFilter, LabelTarget, LineFilter, Logfmt, Stage, Unwrap};
use crate::error::ParseError;
use crate::pattern::Pattern;
use crate::regex::LabelMatcher;
use crate::stage::{self, CompiledStage, Hints, Quantity, StageError};

/// Builds a pipeline. The stages are in the order in which they run. Parsers extract the labels that the
/// hints name.
pub(crate) fn pipeline<'q>(
    stages: impl IntoIterator<Item = &'q Stage>,
    hints: &Hints,
) -> Result<stage::Pipeline, ParseError> {
    let mut built = Vec::new();
    for written in stages {
        built.push(stage_of(written, hints)?);
    }
    Ok(stage::Pipeline::new(built))
}

/// Builds a pipeline whose parsers extract all labels. The stages are in the order in which they run.
pub fn build_pipeline(stages: &[&Stage]) -> Result<stage::Pipeline, ParseError> {
    pipeline(stages.iter().copied(), &Hints::all())
}

/// Builds a single stage.
pub fn stage_of(written: &Stage, hints: &Hints) -> Result<CompiledStage, ParseError> {
    stage(written, hints.clone()).map_err(|error| refused(written.to_string(), &error))
}

/// Builds a single line filter, for callers that filter lines without rows.
pub fn build_line_filter(written: &LineFilter) -> Result<stage::LineFilter, ParseError> {
    let built = stage::LineFilter::new(written.op, &written.operands);
    built.map_err(|error| refused(Stage::LineFilter(written.clone()).to_string(), &error))
}

/// Builds the conversion of a label to a sample, and the filters behind it, which see its errors.
pub(crate) fn unwrap(unwrap: &Unwrap) -> Result<(stage::Unwrap, Vec<stage::LabelFilter>), ParseError> {
    let filters = unwrap.filters.iter().map(filter).collect::<Result<_, _>>()?;
    Ok((stage::Unwrap::new(&unwrap.label, unwrap.conversion), filters))
}

/// Builds a single label filter.
pub fn filter(written: &LabelFilter) -> Result<stage::LabelFilter, ParseError> {
    label_filter(written).map_err(|error| refused(format!("| {written}"), &error))
}

fn refused(stage: String, error: &StageError) -> ParseError {
    ParseError::Stage { stage, reason: error.to_string() }
}

fn stage(written: &Stage, hints: Hints) -> Result<CompiledStage, StageError> {
    Ok(match written {
        Stage::LineFilter(filter) => {
            CompiledStage::LineFilter(stage::LineFilter::new(filter.op, &filter.operands)?)
        }
        Stage::Json(extractions) if extractions.is_empty() => CompiledStage::Json(stage::Json::new(hints)),
        Stage::Json(extractions) => {
            CompiledStage::JsonPaths(stage::JsonPaths::new(json_paths(extractions)?, hints))
        }
        Stage::Logfmt(logfmt) if logfmt.extractions.is_empty() => {
            CompiledStage::Logfmt(stage::Logfmt::new(flags(logfmt), hints))
        }
        Stage::Logfmt(logfmt) => CompiledStage::LogfmtKeys(logfmt_keys(logfmt, hints)?),
        Stage::Regexp(regex) => CompiledStage::Regexp(Box::new(stage::Regexp::new(regex, hints)?)),
        Stage::Pattern(text) => {
            CompiledStage::Pattern(stage::Pattern::new(Pattern::for_parser(text)?.parts(), hints))
        }
        Stage::Unpack => CompiledStage::Unpack(stage::Unpack::new(hints)),
        Stage::LabelFilter(filter) => CompiledStage::LabelFilter(label_filter(filter)?),
        Stage::LineFormat(template) => CompiledStage::LineFormat(stage::LineFormat::new(template)?),
        Stage::LabelFormat(formats) => CompiledStage::LabelFormat(stage::LabelFormat::new(formats)?),
        Stage::Decolorize => CompiledStage::Decolorize(stage::Decolorize),
        Stage::Drop(targets) => CompiledStage::Drop(stage::DropLabels::new(label_targets(targets)?)),
        Stage::Keep(targets) => CompiledStage::Keep(stage::KeepLabels::new(label_targets(targets)?)),
    })
}

pub(crate) fn json_paths(extractions: &[Extraction]) -> Result<Vec<(String, stage::JsonPath)>, StageError> {
    let mut paths = Vec::with_capacity(extractions.len());
    for extraction in extractions {
        paths.push((extraction.label.clone(), stage::JsonPath::parse(&extraction.path)?));
    }
    Ok(paths)
}

pub(crate) fn logfmt_keys(logfmt: &Logfmt, hints: Hints) -> Result<stage::LogfmtKeys, StageError> {
    let mut keys = Vec::with_capacity(logfmt.extractions.len());
    for extraction in &logfmt.extractions {
        keys.push((extraction.label.clone(), extraction.path.clone()));
    }
    stage::LogfmtKeys::new(flags(logfmt), keys, hints)
}

fn flags(logfmt: &Logfmt) -> stage::LogfmtFlags {
    stage::LogfmtFlags { strict: logfmt.strict, keep_empty: logfmt.keep_empty }
}

/// Chains of one operator become lists. In the tree a chain is as deep as it is long.
fn label_filter(filter: &LabelFilter) -> Result<stage::LabelFilter, StageError> {
    let compared = stage::LabelFilter::quantity;
    match filter {
        LabelFilter::Text(Matcher { name, op, value }) => stage::LabelFilter::text(name, *op, value),
        LabelFilter::Number { name, op, value } => Ok(compared(name, *op, Quantity::Number(*value))),
        LabelFilter::Duration { name, op, value } => Ok(compared(name, *op, Quantity::Duration(*value))),
        LabelFilter::Bytes { name, op, value } => Ok(compared(name, *op, Quantity::Bytes(*value))),
        LabelFilter::Ip { name, negated, pattern } => stage::LabelFilter::ip(name, *negated, pattern),
        LabelFilter::And(..) => Ok(stage::LabelFilter::and(chain(filter, |filter| match filter {
            LabelFilter::And(left, right) => Some((left, right)),
            _ => None,
        })?)),
        LabelFilter::Or(..) => Ok(stage::LabelFilter::or(chain(filter, |filter| match filter {
            LabelFilter::Or(left, right) => Some((left, right)),
            _ => None,
        })?)),
    }
}

/// The operands of a chain of one operator, left to right.
fn chain(
    filter: &LabelFilter,
    sides: impl Fn(&LabelFilter) -> Option<(&LabelFilter, &LabelFilter)>,
) -> Result<Vec<stage::LabelFilter>, StageError> {
    let mut waiting = vec![filter];
    let mut operands = Vec::new();
    while let Some(filter) = waiting.pop() {
        match sides(filter) {
            Some((left, right)) => waiting.extend([right, left]),
            None => operands.push(label_filter(filter)?),
        }
    }
    Ok(operands)
}

fn label_targets(targets: &[LabelTarget]) -> Result<Vec<stage::LabelTarget>, StageError> {
    let mut built = Vec::with_capacity(targets.len());
    for target in targets {
        built.push(match target {
            LabelTarget::Name(name) => stage::LabelTarget::Name(name.as_str().into()),
            LabelTarget::Matching(matcher) => stage::LabelTarget::Matching(LabelMatcher::new(matcher)?),
        });
    }
    Ok(built)
}
