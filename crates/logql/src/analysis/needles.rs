//! Derives needles from the filters of a pipeline: facts about the stored row that must hold if the row passes.
//!
//! ```text
//! |= "refused"               the line contains refused
//! | trace_id="4bf9"          the stream or the metadata has trace_id=4bf9
//! | json | user="ann"        the stream or the metadata has user=ann, or the line has the value ann
//! | json | msg=~".*disk.*"   the same for a value that contains disk
//! ```

use std::collections::BTreeSet;

use larch_types::{MatchOp, Matcher, ORIGINAL_TENANT_LABEL};

use crate::analysis::line_search::{ip_needles, pattern_needles};
use crate::ast::{LabelFilter, LineFilter, LineOp, LineOperand, Stage};
use crate::compile::single_label;
use crate::regex::{self, Needle, RequiredNeedles};

/// Each value costs lookups in every segment and a search in every chunk that is read. Links between dashboards
/// name a few values.
const MAX_VALUES: usize = 16;

/// Limit for the name and the value or regex of a condition. Each needle of `a=~"(0|1|2)text"` has a copy of the name and
/// of the text. Sixteen SHA-256 hashes need half of this.
const MAX_CONDITION_BYTES: usize = 2 << 10;

/// Shorter parts of values are in nearly every chunk.
const MIN_PART_BYTES: usize = 4;

/// Further conditions on labels rule out few rows more.
const MAX_GROUPS: usize = 4;

/// A value that a label must have, and the places where a stored row can have it. The labels of its stream and its
/// metadata are always among them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LabelNeedle {
    pub name: String,
    /// Never empty.
    pub value: String,
    /// `pattern` or `regexp` may copy the value from any part of the line.
    pub may_be_capture: bool,
    /// `json` or `logfmt` may decode the value from a field of the line. The value then has no backslash.
    pub may_be_field: bool,
    /// The label must only contain the value, in any case of its ASCII letters.
    pub is_part: bool,
}

/// The needles of one filter.
#[derive(Debug, Clone, PartialEq)]
pub struct FilterNeedles<'a> {
    pub filter: &'a Stage,
    pub needles: Result<NeedleKind, NoNeedle>,
}

/// Neither kind is ever empty.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum NeedleKind {
    Line(RequiredNeedles),
    /// A row must have one value of every group.
    Labels(Vec<Vec<LabelNeedle>>),
}

/// Why a filter has no needle. Users read these texts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum NoNeedle {
    #[error("it is negated; add a filter for a text that the wanted rows contain")]
    Negated,
    #[error("it requires no fixed text; add a filter such as |= \"text\"")]
    NoLiteral,
    #[error("only = with a value, or =~ with a fixed text, can be looked up")]
    NoValue,
    #[error("it accepts more than {} values; split the query", MAX_VALUES)]
    ManyValues,
    #[error("it is longer than {} bytes; add a line filter for a part of the value", MAX_CONDITION_BYTES)]
    Long,
    #[error("only the first {} conditions on labels are looked up; move the rarest to the front", MAX_GROUPS)]
    ManyFilters,
    #[error("it depends on the output of {0}; filter before that stage")]
    Rewritten(&'static str),
    #[error("the label is computed and not indexed; filter by a stream label, metadata or field instead")]
    Computed,
    #[error("the value is blank, or has a backslash or U+FFFD; add a line filter for a part of it")]
    Encoded,
}

/// Effects of the stages before a filter.
#[derive(Default)]
struct EarlierStages<'a> {
    has_captures: bool,
    has_fields: bool,
    /// The stage that has changed the line.
    line_rewriter: Option<&'static str>,
    /// The label whose stored value the line has become.
    line_label: Option<String>,
    /// The stage after which labels can have values that the stored row does not have.
    label_rewriter: Option<&'static str>,
    /// Labels that `label_format` has set.
    formatted: BTreeSet<&'a str>,
}

impl LabelNeedle {
    /// Names of metadata that can become the label. Metadata `a` becomes `a_extracted` if the stream has an `a`.
    pub fn metadata_names(&self) -> impl Iterator<Item = &str> {
        std::iter::once(self.name.as_str()).chain(self.name.strip_suffix("_extracted"))
    }
}

/// The needles of each filter, in the order of the pipeline.
pub fn filter_needles(pipeline: &[Stage]) -> Vec<FilterNeedles<'_>> {
    let mut all = Vec::new();
    let mut earlier = EarlierStages::default();
    let mut groups_left = MAX_GROUPS;
    for stage in pipeline {
        let mut needles = match stage {
            Stage::LineFilter(filter) if filter.keeps_all() => continue,
            Stage::LineFilter(filter) => of_line_filter(filter, &earlier),
            Stage::LabelFilter(filter) => of_label_filter(filter, &earlier).map(NeedleKind::Labels),
            _ => {
                earlier.add(stage);
                continue;
            }
        };
        match &mut needles {
            Ok(NeedleKind::Labels(_)) if groups_left == 0 => needles = Err(NoNeedle::ManyFilters),
            Ok(NeedleKind::Labels(groups)) => {
                groups.sort_by_key(|group| group.iter().any(|needle| needle.is_part));
                groups.truncate(groups_left);
                groups_left -= groups.len();
            }
            _ => {}
        }
        all.push(FilterNeedles { filter: stage, needles });
    }
    all
}

/// The needles of all filters: texts of the line, and groups of label values.
pub fn pipeline_needles(pipeline: &[Stage]) -> (RequiredNeedles, Vec<Vec<LabelNeedle>>) {
    let mut line = RequiredNeedles::default();
    let mut labels = Vec::new();
    for filter in filter_needles(pipeline) {
        match filter.needles {
            Ok(NeedleKind::Line(required)) => line.0.extend(required.0),
            Ok(NeedleKind::Labels(groups)) => labels.extend(groups),
            Err(_) => {}
        }
    }
    (line, labels)
}

impl<'a> EarlierStages<'a> {
    fn add(&mut self, stage: &'a Stage) {
        match stage {
            Stage::Json(_) | Stage::Logfmt(_) => {
                self.has_fields = true;
                self.label_rewriter = self.label_rewriter.or(self.line_rewriter);
            }
            Stage::Pattern(_) | Stage::Regexp(_) => {
                self.has_captures = true;
                self.label_rewriter = self.label_rewriter.or(self.line_rewriter);
            }
            Stage::Unpack => {
                self.line_label = None;
                self.line_rewriter = Some("unpack");
                self.label_rewriter = Some("unpack");
            }
            Stage::LineFormat(template) => {
                self.line_label = single_label(template).filter(|name| self.check_stored(name).is_ok());
                self.line_rewriter = Some("line_format");
            }
            Stage::Decolorize => {
                self.line_label = None;
                self.line_rewriter = Some("decolorize");
            }
            Stage::LabelFormat(formats) => {
                self.formatted.extend(formats.iter().map(|format| format.label.as_str()));
            }
            Stage::LineFilter(_) | Stage::LabelFilter(_) | Stage::Drop(_) | Stage::Keep(_) => {}
        }
    }

    /// Fails unless the label can only have a value of the stored row.
    fn check_stored(&self, name: &str) -> Result<(), NoNeedle> {
        // Errors, tenants and detected levels are neither stored labels nor metadata.
        if name.starts_with("__") || name == ORIGINAL_TENANT_LABEL || name.starts_with("detected_level") {
            return Err(NoNeedle::Computed);
        }
        if let Some(stage) = self.label_rewriter {
            return Err(NoNeedle::Rewritten(stage));
        }
        if self.formatted.contains(name) { Err(NoNeedle::Rewritten("label_format")) } else { Ok(()) }
    }

    /// The needles of a label that must have these literals: those of the group with the longest ones.
    fn parts(&self, name: &str, required: &RequiredNeedles) -> Option<Vec<LabelNeedle>> {
        let part_of = |needle: &Needle| {
            // Parsers keep some backslashes and decode others. They make U+FFFD from invalid bytes.
            let parts = str::from_utf8(&needle.bytes).ok()?.split(['\\', char::REPLACEMENT_CHARACTER]);
            let value = parts.max_by_key(|part| part.len())?.to_owned();
            let is_useful =
                value.trim().len() >= MIN_PART_BYTES && name.len() + value.len() <= MAX_CONDITION_BYTES;
            is_useful.then(|| LabelNeedle {
                name: name.to_owned(),
                value,
                may_be_capture: self.has_captures,
                may_be_field: self.has_fields,
                is_part: true,
            })
        };
        let few = required.0.iter().filter(|any| any.0.len() <= MAX_VALUES);
        let groups = few.filter_map(|any| any.0.iter().map(part_of).collect()).collect();
        Some(rarest(groups)).filter(|group| !group.is_empty())
    }
}

fn of_line_filter(filter: &LineFilter, earlier: &EarlierStages<'_>) -> Result<NeedleKind, NoNeedle> {
    if filter.op.is_negative() {
        return Err(NoNeedle::Negated);
    }
    let required = match filter.operands.as_slice() {
        [only] => of_operand(filter.op, only),
        several => RequiredNeedles::either(several.iter().map(|operand| of_operand(filter.op, operand))),
    };
    if let Some(stage) = earlier.line_rewriter {
        let parts = earlier.line_label.as_ref().and_then(|name| earlier.parts(name, &required));
        return parts.map(|parts| NeedleKind::Labels(vec![parts])).ok_or(NoNeedle::Rewritten(stage));
    }
    if required.0.is_empty() { Err(NoNeedle::NoLiteral) } else { Ok(NeedleKind::Line(required)) }
}

fn of_operand(op: LineOp, operand: &LineOperand) -> RequiredNeedles {
    let text = match operand {
        LineOperand::Text(text) => text,
        LineOperand::Ip(pattern) => return ip_needles(pattern),
    };
    match op {
        LineOp::Contains => RequiredNeedles::any_of(&[text.as_bytes()]),
        LineOp::Regex => text.as_str().and_then(|regex| regex::required(regex).ok()).unwrap_or_default(),
        LineOp::Pattern => pattern_needles(text.as_bytes()),
        LineOp::NotContains | LineOp::NotRegex | LineOp::NotPattern => RequiredNeedles::default(),
    }
}

/// Returns at least one group. Comparisons of numbers and addresses have none, because they keep rows with errors.
fn of_label_filter(
    filter: &LabelFilter,
    earlier: &EarlierStages<'_>,
) -> Result<Vec<Vec<LabelNeedle>>, NoNeedle> {
    match filter {
        LabelFilter::Text(matcher) => Ok(vec![of_matcher(matcher, earlier)?]),
        LabelFilter::And(left, right) => {
            match (of_label_filter(left, earlier), of_label_filter(right, earlier)) {
                (Ok(mut left), Ok(right)) => {
                    left.extend(right);
                    Ok(left)
                }
                (left, right) => right.or(left),
            }
        }
        LabelFilter::Or(left, right) => {
            let mut either = rarest(of_label_filter(left, earlier)?);
            either.extend(rarest(of_label_filter(right, earlier)?));
            if either.len() > MAX_VALUES { Err(NoNeedle::ManyValues) } else { Ok(vec![either]) }
        }
        LabelFilter::Number { .. }
        | LabelFilter::Duration { .. }
        | LabelFilter::Bytes { .. }
        | LabelFilter::Ip { .. } => Err(NoNeedle::NoValue),
    }
}

/// The group with the longest values.
fn rarest(groups: Vec<Vec<LabelNeedle>>) -> Vec<LabelNeedle> {
    groups
        .into_iter()
        .max_by_key(|group| group.iter().map(|needle| needle.value.len()).min())
        .unwrap_or_default()
}

fn of_matcher(matcher: &Matcher, earlier: &EarlierStages<'_>) -> Result<Vec<LabelNeedle>, NoNeedle> {
    let name = matcher.name.as_str();
    let values = match matcher.op {
        MatchOp::NotEqual | MatchOp::NotRegex => return Err(NoNeedle::Negated),
        _ if name.len() + matcher.value.len() > MAX_CONDITION_BYTES => return Err(NoNeedle::Long),
        MatchOp::Equal => vec![matcher.value.clone()],
        MatchOp::Regex => match regex::literals(&matcher.value) {
            Some(values) => values,
            None => {
                let required = regex::required(&matcher.value).unwrap_or_default();
                let parts = earlier.parts(name, &required).ok_or(NoNeedle::NoValue)?;
                return earlier.check_stored(name).map(|()| parts);
            }
        },
    };
    // A missing label has the empty value.
    if values.is_empty() || values.iter().any(String::is_empty) {
        return Err(NoNeedle::NoValue);
    }
    if values.len() > MAX_VALUES {
        return Err(NoNeedle::ManyValues);
    }
    earlier.check_stored(name)?;
    let may_be_capture = earlier.has_captures;
    let may_be_field = earlier.has_fields;
    let mut needles = Vec::with_capacity(values.len());
    for value in values {
        // Parsers make blanks and U+FFFD from invalid bytes. They keep some backslashes and decode others.
        let is_replaced =
            value.bytes().all(|byte| byte == b' ') || value.contains(char::REPLACEMENT_CHARACTER);
        if ((may_be_capture || may_be_field) && is_replaced) || (may_be_field && value.contains('\\')) {
            return Err(NoNeedle::Encoded);
        }
        needles.push(LabelNeedle {
            name: name.to_owned(),
            value,
            may_be_capture,
            may_be_field,
            is_part: false,
        });
    }
    Ok(needles)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::parse::parse_log;

    /// Describes the needles of the last filter.
    fn describe(pipeline: &str) -> String {
        let log = parse_log(&format!(r#"{{app="a"}} {pipeline}"#)).unwrap();
        let show = |needle: &LabelNeedle| {
            let capture = if needle.may_be_capture { "+capture" } else { "" };
            let field = if needle.may_be_field { "+field" } else { "" };
            format!(
                "{}{}{}{capture}{field}",
                needle.name,
                if needle.is_part { "~" } else { "=" },
                needle.value
            )
        };
        match filter_needles(&log.pipeline).pop().unwrap().needles {
            Ok(NeedleKind::Line(_)) => "line".to_owned(),
            Ok(NeedleKind::Labels(groups)) => {
                let any = |group: &Vec<LabelNeedle>| group.iter().map(show).collect::<Vec<_>>().join("|");
                groups.iter().map(any).collect::<Vec<_>>().join(" ")
            }
            Err(reason) => format!("{reason:?}"),
        }
    }

    #[test]
    fn filters_have_needles_or_a_reason() {
        let long = "x".repeat(MAX_CONDITION_BYTES);
        let long_name = format!(r#"| {long}=~"xx|yy""#);
        let long_regex = format!(r#"| a=~"(xx|yy){long}""#);
        for (pipeline, want) in [
            (r#"|= "x""#, "line"),
            (r#"!= "x""#, "Negated"),
            (r#"|~ "\\d+""#, "NoLiteral"),
            (r#"| decolorize |= "x""#, r#"Rewritten("decolorize")"#),
            (r#"| a="1""#, "a=1"),
            (r#"| json | a="1""#, "a=1+field"),
            (r#"| pattern "<a> <_>" | logfmt | a="1""#, "a=1+capture+field"),
            (r#"| a="1" and b>2 and c="3""#, "a=1 c=3"),
            (r#"| (a="1" and b="22") or c="3""#, "b=22|c=3"),
            (r#"| a="1" or b>2"#, "NoValue"),
            (r#"| a=~"xx|yy""#, "a=xx|a=yy"),
            (r#"| a=~"(xx|yy)(-)(z)""#, "a=xx-z|a=yy-z"),
            (r#"| a=~"xx|""#, "NoValue"),
            (r#"| a=~"xx.*""#, "NoValue"),
            (r#"| a=~"(?i)xx""#, "NoValue"),
            (r#"| json | a=~`(?i).*\\TOOL\.exe$`"#, "a~tool.exe+field"),
            (r#"| a=~".*(disk|floppy) full""#, "a~ full"),
            (r#"| json | line_format "{{.a}}" | json |= "disk""#, "a~disk+field"),
            (r#"| label_format a=b | line_format "{{.a}}" |= "disk""#, r#"Rewritten("line_format")"#),
            (r#"| line_format "{{.a}}" | decolorize |= "disk""#, r#"Rewritten("decolorize")"#),
            (r#"|= ip("10.1.2.0/24")"#, "line"),
            (r#"| a="""#, "NoValue"),
            (r#"| detected_level="error""#, "Computed"),
            (r#"| json | __error__="JSONParserErr""#, "Computed"),
            (r#"| json | a="x\\y""#, "Encoded"),
            (r#"| json | line_format "x" | a="1""#, "a=1+field"),
            (r#"| line_format "x" | json | a="1""#, r#"Rewritten("line_format")"#),
            (r#"| unpack | a="1""#, r#"Rewritten("unpack")"#),
            (r#"| label_format a=b | a="1""#, r#"Rewritten("label_format")"#),
            (r#"| label_format c=b | a="1""#, "a=1"),
            (r#"| a="1" | b="1" | c="1" | d="1" | e="1""#, "ManyFilters"),
            (long_name.as_str(), "Long"),
            (long_regex.as_str(), "Long"),
        ] {
            assert_eq!(describe(pipeline), want, "{pipeline}");
        }
    }
}
