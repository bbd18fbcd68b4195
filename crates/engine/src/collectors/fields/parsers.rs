//! Finds the fields of rows with the parsers `json` and `logfmt`, so that both give the same names and values.

use std::borrow::Cow;
use std::sync::Arc;

use larch_logql::stage::{
    Category, CompiledStage, Hints, Json, LabelRef, Logfmt, LogfmtFlags, Pipeline, Row, json_fields,
};
use larch_logql::{EvalError, InputRow, QueryBudget};
use larch_types::{Labels, Timestamp};

use super::counter::{FieldCounter, FieldSource};

#[derive(Debug)]
pub(super) struct Parsers {
    json: Pipeline,
    logfmt: Pipeline,
    budget: Arc<QueryBudget>,
}

/// How a value is written in its line.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Syntax {
    Json,
    QuotedLogfmt,
    BareLogfmt,
}

/// A line and the parser that has read it.
pub(super) struct ParsedLine<'l> {
    line: &'l [u8],
    pub(super) parser: FieldSource,
    /// Names of labels with their JSON paths. Listed only if a field is new.
    paths: Option<Vec<(String, Vec<String>)>>,
}

impl Parsers {
    pub(super) fn new(budget: &Arc<QueryBudget>) -> Self {
        let logfmt = Logfmt::new(LogfmtFlags::default(), Hints::all());
        Self {
            json: Pipeline::new(vec![CompiledStage::Json(Json::new(Hints::all()))]),
            logfmt: Pipeline::new(vec![CompiledStage::Logfmt(logfmt)]),
            budget: Arc::clone(budget),
        }
    }

    pub(super) fn new_row<'r>(&self) -> Row<'r> {
        Row::within(Timestamp::EPOCH, &self.budget)
    }

    /// Counts the labels of the category `first` and of all later ones.
    pub(super) fn count(
        &self,
        rows: &[InputRow<'_>],
        first: Category,
        counter: &mut FieldCounter,
    ) -> Result<(), EvalError> {
        let mut work = self.new_row();
        for row in rows {
            if first == Category::Parsed && memchr::memchr2(b'{', b'=', row.line).is_none() {
                continue;
            }
            let mut line = self.parse(row, &mut work)?;
            for label in work.labels().sorted().iter().filter(|label| label.category >= first) {
                if let Some(field) = line.find_field(label, counter) {
                    counter.add(field, label.value, 1);
                }
            }
        }
        Ok(())
    }

    /// Loads a row into `work`, and runs `json` on it. If that fails, it runs `logfmt` instead.
    pub(super) fn parse<'r>(
        &self,
        row: &InputRow<'r>,
        work: &mut Row<'r>,
    ) -> Result<ParsedLine<'r>, EvalError> {
        let mut is_json = row.line.trim_ascii_start().starts_with(b"{");
        if is_json {
            row.load_into(work);
            // Metadata can set the error too.
            let error = work.labels().error().map(<[u8]>::to_vec);
            is_json = self.json.run(work) && work.labels().error() == error.as_deref();
        }
        if !is_json {
            row.load_into(work);
            self.logfmt.run(work);
        }
        work.check()?;
        let parser = if is_json { FieldSource::Json } else { FieldSource::Logfmt };
        Ok(ParsedLine { line: row.line, parser, paths: None })
    }

    /// Converts the text of a value in a line to the value of its label: `caf\u00e9` becomes `café`.
    pub(super) fn unescape<'t>(&self, text: &'t [u8], syntax: Syntax) -> Cow<'t, [u8]> {
        if text.is_ascii() && !text.contains(&b'\\') {
            return Cow::Borrowed(text);
        }
        let (parser, before, after) = match syntax {
            Syntax::Json => (&self.json, r#"{"v":""#, r#""}"#),
            Syntax::QuotedLogfmt => (&self.logfmt, "v=\"", "\""),
            Syntax::BareLogfmt => (&self.logfmt, "v=", ""),
        };
        let labels = Labels::default();
        let line = [before.as_bytes(), text, after.as_bytes()].concat();
        let mut work = self.new_row();
        work.load(&labels, Timestamp::EPOCH, &line);
        parser.run(&mut work);
        Cow::Owned(work.labels().get("v").unwrap_or_default().to_vec())
    }
}

impl ParsedLine<'_> {
    /// Returns the number of the field that a label of this row belongs to, or `None` if it is not counted.
    pub(super) fn find_field(&mut self, label: &LabelRef<'_>, counter: &mut FieldCounter) -> Option<usize> {
        let source = match label.category {
            Category::Stream => FieldSource::Stream,
            Category::Metadata => FieldSource::Metadata,
            Category::Parsed => self.parser,
        };
        counter.find_field(label.name, source, || {
            let line = self.line;
            let paths = self.paths.get_or_insert_with(|| json_fields(line));
            let path_of =
                |name: &str| paths.iter().find(|(other, _)| other == name).map(|(_, path)| path.clone());
            path_of(label.name)
                .or_else(|| path_of(label.name.strip_suffix("_extracted")?))
                .unwrap_or_default()
        })
    }
}
