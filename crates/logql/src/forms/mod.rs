//! Parses one line on behalf of all lines with the same form.
//!
//! Most log lines are printed by a few statements and differ only in numbers and ids. Segments store the
//! common text as a form with slots:
//!
//! ```text
//! form    level=info status=▯ took=▯ms
//! slots   200 35 | 404 2 | 200 17
//! ```
//!
//! For `sum by (status) (rate(... | logfmt [5m]))`, a parser runs once per form and finds that `status` is
//! slot 0. All rows with the same form, stream, metadata and slot 0 belong to the same series, so nothing
//! else has to be parsed.
//!
//! This is only valid if the parser finds its labels at the same places for any content of the slots. Each
//! parser has a rule for it: [`json`], [`logfmt`], [`pattern`].

mod instance;
mod json;
mod logfmt;
mod pattern;

use std::collections::BTreeSet;

use larch_types::Timestamp;

use crate::analysis::{LabelNeed, range_scan};
use crate::ast::{Conversion, FormatValue, LabelFilter, LabelTarget, Stage};
use crate::compile;
use crate::eval::{EvalError, RangeQuery};
use crate::order::{front_filters, needed_stages};
use crate::stage::{self, Hints, Row, Unwrap};
use crate::{build, pattern::Pattern};
use instance::Instance;
use logfmt::LogfmtKeysRule;

/// The common text of some lines, with slots in between.
#[derive(Debug, Clone, Copy)]
pub struct LineForm<'a> {
    /// The text between the slots: one piece more than there are slots.
    pub pieces: &'a [&'a [u8]],
    pub slots: &'a [SlotBytes],
}

/// The bytes that a slot may contain. It has at least one, and the bytes beside it are of another kind.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SlotBytes {
    /// Digits.
    Digits,
    /// A whole word of digits and letters from a to f, with at least one of each.
    Hex,
}

/// A part of a label value.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum FormPart {
    Text(Vec<u8>),
    /// The content of the slot with this number.
    Slot(u32),
}

/// The labels that a range needs, as they are in lines of one form.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct FormReading {
    /// The needed labels with their text. Rows with equal signatures and equal slots belong to the same
    /// series, even if their forms differ.
    pub signature: Vec<u8>,
    /// The slots in needed labels, in the order of the signature.
    pub slots: Vec<u32>,
    /// The value of the unwrapped label, if it is used for nothing else.
    pub value: Option<Vec<FormPart>>,
    /// Whether no stage tests or changes a label with a slot. The slots then only change the text of the series' labels.
    pub is_verbatim: bool,
}

impl FormReading {
    /// The slots in needed labels and in the value.
    pub fn all_slots(&self) -> impl Iterator<Item = u32> {
        let slot_of = |part: &FormPart| if let FormPart::Slot(slot) = part { Some(*slot) } else { None };
        self.slots.iter().copied().chain(self.value.iter().flatten().filter_map(slot_of))
    }
}

/// Finds the labels that a range needs in forms.
#[derive(Debug)]
pub struct FormReader {
    parsers: Vec<Parser>,
    names: BTreeSet<String>,
    /// The needed labels whose values no stage tests or changes.
    verbatim: BTreeSet<String>,
    /// The unwrapped label, if it is used for nothing else.
    value: Option<String>,
    unwrap: Option<Unwrap>,
    /// Whether a needed name ends in `_extracted`, and so may mean two labels of a line.
    has_extracted: bool,
}

#[derive(Debug)]
struct Parser {
    /// Without hints, so that it finds all labels.
    stage: stage::CompiledStage,
    rule: Rule,
}

#[derive(Debug)]
enum Rule {
    Json,
    JsonPaths,
    Logfmt { is_strict: bool },
    LogfmtKeys { rule: LogfmtKeysRule, is_strict: bool },
    Pattern(Vec<Vec<u8>>),
}

impl FormReader {
    /// `None` if the query needs more of a line than labels: for example its text, or its time in a template.
    pub fn new(query: &RangeQuery) -> Result<Option<Self>, EvalError> {
        let (aggregation, pushed) = (&query.aggregation, query.pushed.as_ref());
        let LabelNeed::Only(names) = range_scan(aggregation, pushed).labels else { return Ok(None) };
        let stages = needed_stages(aggregation);
        let behind = &stages[front_filters(&stages)..];
        let mut parsers = Vec::new();
        for stage in behind {
            match stage {
                Stage::Json(_) | Stage::Logfmt(_) | Stage::Pattern(_) => parsers.push(Parser::new(stage)?),
                Stage::LabelFilter(_) | Stage::Drop(_) | Stage::Keep(_) => {}
                Stage::LabelFormat(formats) => {
                    if formats.iter().any(|format| reads_row(&format.value)) {
                        return Ok(None);
                    }
                }
                Stage::LineFilter(_)
                | Stage::Regexp(_)
                | Stage::Unpack
                | Stage::LineFormat(_)
                | Stage::Decolorize => return Ok(None),
            }
        }
        if parsers.is_empty() || names.is_empty() {
            return Ok(None);
        }
        let unwrap = aggregation.range.unwrap.as_ref();
        let has_extracted = names.iter().any(|name| name.ends_with("_extracted"));
        let is_apart = parsers.len() == 1 && !has_extracted;
        let value = unwrap.map(|unwrap| unwrap.label.clone());
        let value = value.filter(|label| is_apart && !is_read_elsewhere(label, query, behind));
        let unwrap = unwrap.map(build::unwrap).transpose()?.map(|(unwrap, _)| unwrap);
        let is_verbatim =
            |name: &&String| is_apart && !name.starts_with("__") && !is_tested(name, query, behind);
        let verbatim = names.iter().filter(is_verbatim).cloned().collect();
        Ok(Some(Self { parsers, names, verbatim, value, unwrap, has_extracted }))
    }

    /// The needed labels. Streams and metadata may have them too.
    pub fn names(&self) -> &BTreeSet<String> {
        &self.names
    }

    /// The label of [`FormReading::value`]. If the stream or the metadata of a row has this label, that value
    /// counts.
    pub fn value_label(&self) -> Option<&str> {
        self.value.as_deref()
    }

    /// Converts the text of the unwrapped label to a sample. `None` if it causes an error or no sample.
    pub fn value_of(&self, text: &[u8]) -> Option<f64> {
        self.unwrap.as_ref()?.convert(text).ok().flatten()
    }

    /// Whether the sample is the plain number in the text, without a unit.
    pub fn value_is_number(&self) -> bool {
        self.unwrap.as_ref().is_some_and(|unwrap| unwrap.conversion() == Conversion::Number)
    }

    /// Finds the needed labels in a form. `None` if the lines must be parsed one by one.
    pub fn read(&self, form: LineForm<'_>) -> Option<FormReading> {
        let instance = Instance::new(form);
        let mut reading =
            FormReading { signature: Vec::new(), slots: Vec::new(), value: None, is_verbatim: true };
        let mut work = Row::new(Timestamp::EPOCH);
        for parser in &self.parsers {
            if !parser.rule.is_uniform(form, &instance) {
                return None;
            }
            instance.load_into(&mut work);
            parser.stage.run(&mut work);
            if !work.may_continue() {
                return None;
            }
            let has_error = work.labels().error().is_some();
            if has_error && parser.rule.is_strict() {
                // The details contain an offset in the line.
                return None;
            }
            reading.signature.push(u8::from(has_error));
            for label in work.labels().sorted() {
                if instance.has_slot(label.name.as_bytes()) {
                    return None;
                }
                if self.names.contains(label.name) {
                    self.add_label(&mut reading, label.name, &instance.parts(label.value));
                }
            }
        }
        if self.has_extracted {
            // The order of the labels in the line decides which one gets the name.
            instance.sign(&mut reading.signature);
        }
        Some(reading)
    }

    fn add_label(&self, reading: &mut FormReading, name: &str, parts: &[FormPart]) {
        let signature = &mut reading.signature;
        sign(signature, 2, name.as_bytes());
        let has_slot = parts.iter().any(|part| matches!(part, FormPart::Slot(_)));
        if has_slot && self.value.as_deref() == Some(name) {
            signature.push(3);
            reading.value = Some(parts.to_vec());
            return;
        }
        reading.is_verbatim &= !has_slot || self.verbatim.contains(name);
        for part in parts {
            match part {
                FormPart::Text(text) => sign(signature, 4, text),
                FormPart::Slot(slot) => {
                    signature.push(5);
                    reading.slots.push(*slot);
                }
            }
        }
    }
}

/// Appends a text so that different lists of texts give different signatures.
fn sign(signature: &mut Vec<u8>, kind: u8, text: &[u8]) {
    signature.push(kind);
    signature.extend_from_slice(&(text.len() as u64).to_le_bytes());
    signature.extend_from_slice(text);
}

impl Parser {
    fn new(written: &Stage) -> Result<Self, EvalError> {
        let rule = match written {
            Stage::Logfmt(logfmt) if logfmt.extractions.is_empty() => {
                Rule::Logfmt { is_strict: logfmt.strict }
            }
            Stage::Logfmt(logfmt) => {
                Rule::LogfmtKeys { rule: LogfmtKeysRule::new(), is_strict: logfmt.strict }
            }
            Stage::Pattern(text) => {
                let parsed = Pattern::for_parser(text);
                Rule::Pattern(parsed.map(|pattern| pattern::literals(&pattern)).unwrap_or_default())
            }
            Stage::Json(extractions) if !extractions.is_empty() => Rule::JsonPaths,
            _ => Rule::Json,
        };
        Ok(Self { stage: build::stage_of(written, &Hints::all())?, rule })
    }
}

impl Rule {
    fn is_uniform(&self, form: LineForm<'_>, instance: &Instance) -> bool {
        match self {
            Self::Json => json::is_uniform(form, false),
            Self::JsonPaths => json::is_uniform(form, true),
            Self::Logfmt { .. } => logfmt::is_uniform(form),
            Self::LogfmtKeys { rule, .. } => logfmt::is_uniform(form) && rule.is_uniform(instance),
            Self::Pattern(literals) => pattern::is_uniform(form, literals),
        }
    }

    const fn is_strict(&self) -> bool {
        matches!(self, Self::Logfmt { is_strict: true } | Self::LogfmtKeys { is_strict: true, .. })
    }
}

/// Whether a template may read the line or the time of the row.
fn reads_row(value: &FormatValue) -> bool {
    match value {
        FormatValue::Rename(_) => false,
        FormatValue::Template(text) => compile::template_uses(text).line || text.contains("timestamp"),
    }
}

/// Whether the query uses the label for more than `unwrap`.
fn is_read_elsewhere(label: &str, query: &RangeQuery, stages: &[&Stage]) -> bool {
    let groupings = [query.aggregation.grouping.as_ref(), query.pushed.as_ref()];
    let is_grouped =
        groupings.into_iter().flatten().any(|grouping| grouping.labels.iter().any(|one| one == label));
    let is_target = |stage: &&Stage| matches!(stage, Stage::Drop(targets) | Stage::Keep(targets) if targets.iter().any(|target| target.name() == label));
    is_grouped || stages.iter().any(is_target) || is_tested(label, query, stages)
}

/// Whether a stage or a filter of `unwrap` may look at the value of the label.
fn is_tested(label: &str, query: &RangeQuery, stages: &[&Stage]) -> bool {
    let filters = |filter: &LabelFilter| {
        let mut is_read = false;
        filter.for_each_leaf(&mut |leaf| is_read |= leaf.name() == Some(label));
        is_read
    };
    let matches = |target: &LabelTarget| matches!(target, LabelTarget::Matching(_)) && target.name() == label;
    let is_read = |stage: &&Stage| match stage {
        Stage::LabelFilter(filter) => filters(filter),
        Stage::Drop(targets) | Stage::Keep(targets) => targets.iter().any(matches),
        Stage::LabelFormat(_) => true,
        _ => false,
    };
    query.aggregation.range.unwrap.as_ref().is_some_and(|unwrap| unwrap.filters.iter().any(filters))
        || stages.iter().any(is_read)
}

#[cfg(test)]
mod tests;
