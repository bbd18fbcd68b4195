//! A parser of a query, and what decides whether it can read skeletons instead of lines.

use larch_logql::stage::{CompiledStage, Hints, JsonPath};
use larch_logql::{EvalError, Pattern, PatternPart, Stage, build_stage};

#[derive(Debug)]
pub(crate) struct Parser {
    pub(crate) kind: ParserKind,
    pub(crate) stage: CompiledStage,
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum ParserKind {
    Json,
    /// `json a="b.c"`.
    JsonPaths,
    /// `json a="b[0].c"`. An array is one value of a skeleton. These are the first members of the paths.
    JsonElements(Vec<Box<[u8]>>),
    /// It ignores faults and words without a value, so it finds nothing in a line without `=`.
    PlainLogfmt,
    /// `logfmt` with flags or keys.
    Logfmt,
    Pattern(Vec<PatternPart>),
    Other,
}

impl Parser {
    pub(super) fn new(written: &Stage, hints: &Hints) -> Result<Self, EvalError> {
        let stage = build_stage(written, hints)?;
        let kind = match written {
            Stage::Json(extractions) if extractions.is_empty() => ParserKind::Json,
            Stage::Json(extractions) => {
                let paths: Vec<JsonPath> =
                    extractions.iter().filter_map(|one| JsonPath::parse(&one.path).ok()).collect();
                if paths.iter().any(JsonPath::has_index) {
                    ParserKind::JsonElements(
                        paths.iter().filter_map(|path| path.names().first().cloned()).collect(),
                    )
                } else {
                    ParserKind::JsonPaths
                }
            }
            Stage::Logfmt(logfmt) if logfmt.strict || logfmt.keep_empty || !logfmt.extractions.is_empty() => {
                ParserKind::Logfmt
            }
            Stage::Logfmt(_) => ParserKind::PlainLogfmt,
            Stage::Pattern(text) => Pattern::for_parser(text)
                .map_or(ParserKind::Other, |pattern| ParserKind::Pattern(pattern.parts().to_vec())),
            _ => ParserKind::Other,
        };
        Ok(Self { kind, stage })
    }
}
