//! Builds the stages that run from the stages of the tree. Regexes and templates are compiled here only.

use larch_types::Matcher;

use crate::ast::{
    CompareOp, Conversion, Extraction, FormatValue, LabelFilter, LabelFormat, LabelTarget, LineFilter,
    LineOp, LineOperand, Logfmt, Stage, Unwrap,
};
use crate::error::ParseError;
use crate::pattern::{Pattern, PatternPart};
use crate::regex::LabelMatcher;
use crate::stage::{self, Hints, StageError};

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

/// Builds a single stage.
pub(crate) fn stage_of(written: &Stage, hints: &Hints) -> Result<stage::CompiledStage, ParseError> {
    stage(written, hints).map_err(|reason| refused(written.to_string(), reason))
}

/// Builds a single line filter, for callers that filter lines without rows.
pub fn build_line_filter(written: &LineFilter) -> Result<stage::LineFilter, ParseError> {
    line_filter(written).map_err(|reason| refused(Stage::LineFilter(written.clone()).to_string(), reason))
}

/// Builds the conversion of a label to a sample, and the filters behind it, which see its errors.
pub(crate) fn unwrap(unwrap: &Unwrap) -> Result<(stage::Unwrap, Vec<stage::LabelFilter>), ParseError> {
    let conversion = match unwrap.conversion {
        Conversion::Number => stage::Conversion::Number,
        Conversion::Bytes => stage::Conversion::Bytes,
        Conversion::Duration | Conversion::DurationSeconds => stage::Conversion::Duration,
    };
    let mut filters = Vec::with_capacity(unwrap.filters.len());
    for filter in &unwrap.filters {
        filters
            .push(label_filter(filter).map_err(|error| refused(format!("| {filter}"), error.to_string()))?);
    }
    Ok((stage::Unwrap::new(&unwrap.label, conversion), filters))
}

fn refused(stage: String, reason: String) -> ParseError {
    ParseError::Stage { stage, reason }
}

fn stage(written: &Stage, hints: &Hints) -> Result<stage::CompiledStage, String> {
    let hints = || hints.clone();
    Ok(match written {
        Stage::LineFilter(filter) => stage::CompiledStage::LineFilter(line_filter(filter)?),
        Stage::Json(extractions) if extractions.is_empty() => {
            stage::CompiledStage::Json(stage::Json::new(hints()))
        }
        Stage::Json(extractions) => {
            let paths = json_paths(extractions).map_err(|error| error.to_string())?;
            stage::CompiledStage::JsonPaths(stage::JsonPaths::new(paths, hints()))
        }
        Stage::Logfmt(logfmt) if logfmt.extractions.is_empty() => {
            stage::CompiledStage::Logfmt(stage::Logfmt::new(flags(logfmt), hints()))
        }
        Stage::Logfmt(logfmt) => {
            let keys = logfmt_keys(logfmt, hints()).map_err(|error| error.to_string())?;
            stage::CompiledStage::LogfmtKeys(keys)
        }
        Stage::Regexp(regex) => {
            let regexp = stage::Regexp::new(regex, hints()).map_err(|error| error.to_string())?;
            stage::CompiledStage::Regexp(Box::new(regexp))
        }
        Stage::Pattern(pattern) => {
            let pattern = Pattern::for_parser(pattern).map_err(|error| error.to_string())?;
            stage::CompiledStage::Pattern(stage::Pattern::new(&pattern_parts(&pattern), hints()))
        }
        Stage::Unpack => stage::CompiledStage::Unpack(stage::Unpack::new(hints())),
        Stage::LabelFilter(filter) => {
            stage::CompiledStage::LabelFilter(label_filter(filter).map_err(|error| error.to_string())?)
        }
        Stage::LineFormat(template) => {
            let format = stage::LineFormat::new(template).map_err(|error| error.to_string())?;
            stage::CompiledStage::LineFormat(format)
        }
        Stage::LabelFormat(formats) => {
            let items: Vec<stage::LabelFormatItem> = formats.iter().map(label_format_item).collect();
            let format = stage::LabelFormat::new(&items).map_err(|error| error.to_string())?;
            stage::CompiledStage::LabelFormat(format)
        }
        Stage::Decolorize => stage::CompiledStage::Decolorize(stage::Decolorize),
        Stage::Drop(targets) => stage::CompiledStage::Drop(stage::DropLabels::new(label_targets(targets)?)),
        Stage::Keep(targets) => stage::CompiledStage::Keep(stage::KeepLabels::new(label_targets(targets)?)),
    })
}

fn line_filter(filter: &LineFilter) -> Result<stage::LineFilter, String> {
    let op = match filter.op {
        LineOp::Contains => stage::LineFilterOp::Contains,
        LineOp::NotContains => stage::LineFilterOp::NotContains,
        LineOp::Regex => stage::LineFilterOp::Matches,
        LineOp::NotRegex => stage::LineFilterOp::NotMatches,
        LineOp::Pattern => stage::LineFilterOp::Fits,
        LineOp::NotPattern => stage::LineFilterOp::NotFits,
    };
    let mut operands = Vec::with_capacity(filter.operands.len());
    for operand in &filter.operands {
        operands.push(match operand {
            LineOperand::Ip(pattern) => stage::LineOperand::Ip(pattern.clone()),
            LineOperand::Text(text) if matches!(filter.op, LineOp::Pattern | LineOp::NotPattern) => {
                let pattern = Pattern::for_filter(text.as_bytes()).map_err(|error| error.to_string())?;
                stage::LineOperand::Pattern(pattern_parts(&pattern))
            }
            LineOperand::Text(text) => stage::LineOperand::Text(text.as_bytes().to_vec()),
        });
    }
    stage::LineFilter::new(op, &operands).map_err(|error| error.to_string())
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

fn pattern_parts(pattern: &Pattern) -> Vec<stage::PatternPart> {
    let mut parts = Vec::with_capacity(pattern.parts().len());
    for part in pattern.parts() {
        parts.push(match part {
            PatternPart::Literal(bytes) => stage::PatternPart::Literal(bytes.clone()),
            PatternPart::Capture(name) => stage::PatternPart::Capture(name.clone()),
            PatternPart::Unnamed => stage::PatternPart::Unnamed,
        });
    }
    parts
}

/// Chains of one operator become lists. In the tree a chain is as deep as it is long.
fn label_filter(filter: &LabelFilter) -> Result<stage::LabelFilter, StageError> {
    match filter {
        LabelFilter::Text(Matcher { name, op, value }) => stage::LabelFilter::text(name, *op, value),
        LabelFilter::Number { name, op, value } => Ok(compared(name, *op, stage::Quantity::Number(*value))),
        LabelFilter::Duration { name, op, value } => {
            Ok(compared(name, *op, stage::Quantity::Duration(*value)))
        }
        LabelFilter::Bytes { name, op, value } => Ok(compared(name, *op, stage::Quantity::Bytes(*value))),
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

fn compared(name: &str, op: CompareOp, with: stage::Quantity) -> stage::LabelFilter {
    let comparison = match op {
        CompareOp::Equal => stage::Comparison::Equal,
        CompareOp::NotEqual => stage::Comparison::NotEqual,
        CompareOp::Less => stage::Comparison::Less,
        CompareOp::LessOrEqual => stage::Comparison::LessOrEqual,
        CompareOp::Greater => stage::Comparison::Greater,
        CompareOp::GreaterOrEqual => stage::Comparison::GreaterOrEqual,
    };
    stage::LabelFilter::quantity(name, comparison, with)
}

fn label_format_item(format: &LabelFormat) -> stage::LabelFormatItem {
    let to = format.label.clone();
    match &format.value {
        FormatValue::Rename(from) => stage::LabelFormatItem::Rename { to, from: from.clone() },
        FormatValue::Template(text) => stage::LabelFormatItem::Template { to, text: text.clone() },
    }
}

fn label_targets(targets: &[LabelTarget]) -> Result<Vec<stage::LabelTarget>, String> {
    let mut built = Vec::with_capacity(targets.len());
    for target in targets {
        built.push(match target {
            LabelTarget::Name(name) => stage::LabelTarget::Name(name.as_str().into()),
            LabelTarget::Matching(matcher) => {
                stage::LabelTarget::Matching(LabelMatcher::new(matcher).map_err(|error| error.to_string())?)
            }
        });
    }
    Ok(built)
}
