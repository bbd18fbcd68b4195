//! A parser of a query, for lines that have markers instead of values.

use std::sync::Arc;

use larch_types::{Labels, Timestamp};

use crate::ast::Stage;
use crate::budget::QueryBudget;
use crate::build;
use crate::error::ParseError;
use crate::pattern::{Pattern, PatternPart};
use crate::stage::{CompiledStage, Hints, JsonPath, Row};
use crate::watch::record_evaluation;

/// The value of an extraction whose path is not in the line. That differs from an empty value if the label exists already.
const MISSING: &[u8] = b"\xffmissing";

#[derive(Debug)]
pub struct FieldParser {
    pub kind: ParserKind,
    /// Without hints, so that it finds all labels.
    stage: CompiledStage,
    /// The labels of its extractions.
    extracted: Vec<String>,
}

#[derive(Debug, PartialEq, Eq)]
pub enum ParserKind {
    Json,
    /// `json a="b.c"`.
    JsonPaths,
    /// It ignores faults and words without a value, so it finds nothing in a line without `=`.
    PlainLogfmt,
    /// `logfmt` with flags or keys.
    Logfmt,
    Pattern(Vec<PatternPart>),
}

impl FieldParser {
    /// `None` unless the stage is a parser that can read skeletons.
    pub(super) fn new(written: &Stage) -> Result<Option<Self>, ParseError> {
        let (kind, extractions) = match written {
            Stage::Json(extractions) if extractions.is_empty() => (ParserKind::Json, &[][..]),
            // An array is one value.
            Stage::Json(extractions) => {
                let has_index = |path: &str| JsonPath::parse(path).is_ok_and(|path| path.has_index());
                if extractions.iter().any(|extraction| has_index(&extraction.path)) {
                    return Ok(None);
                }
                (ParserKind::JsonPaths, &extractions[..])
            }
            Stage::Logfmt(logfmt) if logfmt.strict || logfmt.keep_empty || !logfmt.extractions.is_empty() => {
                (ParserKind::Logfmt, &logfmt.extractions[..])
            }
            Stage::Logfmt(_) => (ParserKind::PlainLogfmt, &[][..]),
            Stage::Pattern(text) => {
                let Ok(pattern) = Pattern::for_parser(text) else { return Ok(None) };
                (ParserKind::Pattern(pattern.parts().to_vec()), &[][..])
            }
            _ => return Ok(None),
        };
        let extracted = extractions.iter().map(|extraction| extraction.label.clone()).collect();
        Ok(Some(Self { kind, stage: build::stage_of(written, &Hints::all())?, extracted }))
    }

    /// The names and values of the labels in a line. `None` if the line causes an error.
    pub fn labels(&self, line: &[u8], budget: &Arc<QueryBudget>) -> Option<Vec<(String, Vec<u8>)>> {
        record_evaluation(line);
        let stream = Labels::default();
        let mut row = Row::within(Timestamp::EPOCH, budget);
        row.load(&stream, Timestamp::EPOCH, line);
        self.extracted.iter().for_each(|name| row.labels.set(name, MISSING));
        self.stage.run(&mut row);
        if !row.may_continue() || row.labels.error().is_some() {
            return None;
        }
        Some(row.labels.sorted().iter().map(|label| (label.name.to_owned(), label.value.to_vec())).collect())
    }
}
