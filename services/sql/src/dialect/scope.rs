//! Finds out what a name refers to: a column of a subquery, or else a field of the rows.

use std::collections::BTreeSet;

use datafusion::error::Result;
use datafusion::sql::sqlparser::ast::{Expr, Ident};
use datafusion::sql::sqlparser::tokenizer::Span;
use larch_proto::sql::SourceKind;

use super::tree::{call, quoted, text};
use crate::columns::Columns;
use crate::error::{mistake, unknown};

/// Standard fields of Seq: their names in its queries, in CLEF, and in the lines that Larch makes of its events.
const SEQ_FIELDS: [[&str; 3]; 10] = [
    ["@MessageTemplate", "@mt", "message_template"],
    ["@Exception", "@x", "exception"],
    ["@EventType", "@i", "event_id"],
    ["@TraceId", "@tr", "trace_id"],
    ["@SpanId", "@sp", "span_id"],
    ["@ParentId", "@ps", "parent_span_id"],
    ["@Start", "@st", "span_start"],
    ["@SpanKind", "@sk", "span_kind"],
    ["@Resource", "@ra", "resource"],
    ["@Scope", "@sc", "scope"],
];

/// A table or subquery.
#[derive(Debug, Clone, Default)]
pub(super) struct Relation {
    pub(super) name: String,
    pub(super) columns: Vec<String>,
    /// Whether it is `logs`, or passes on its `*`. It then has every field.
    pub(super) has_fields: bool,
    /// Names that `USING` has made equal on both sides of a join.
    pub(super) joined: Vec<String>,
}

pub(super) struct Scopes {
    /// The relations of each enclosing `SELECT`, outermost first.
    pub(super) stack: Vec<Vec<Relation>>,
    pub(super) columns: Columns,
    /// Whether the statement has named the table `stream`, as users of Seq do.
    pub(super) is_seq: bool,
    pub(super) warnings: BTreeSet<&'static str>,
}

impl Scopes {
    pub(super) fn new() -> Self {
        Self { stack: Vec::new(), columns: Columns::new(), is_seq: false, warnings: BTreeSet::new() }
    }

    /// Splits a path into the relation that it begins with, if any, and its names.
    pub(super) fn split<'p>(&self, path: &'p [Ident]) -> (Option<&'p Ident>, Vec<&'p str>) {
        let is_relation =
            |first: &&Ident| self.stack.iter().flatten().any(|relation| relation.name == first.value);
        let qualifier = path.first().filter(|first| path.len() > 1 && is_relation(first));
        (
            qualifier,
            path.iter().skip(usize::from(qualifier.is_some())).map(|name| name.value.as_str()).collect(),
        )
    }

    pub(super) fn resolve(&mut self, path: &[Ident]) -> Result<Expr> {
        let (qualifier, names) = self.split(path);
        let span = Span::union_iter(path.iter().map(|name| name.span));
        let dotted = names.join(".");
        let is_meant =
            |relation: &&Relation| qualifier.is_none_or(|qualifier| qualifier.value == relation.name);
        for scope in self.stack.iter().rev() {
            let has = |name: &str| {
                scope.iter().filter(is_meant).any(|one| one.columns.iter().any(|column| column == name))
            };
            let (column, used) = if has(&dotted) {
                // Any alias could be a field of the other table too. It is taken for one if the statement has such a field.
                let may_have = |one: &Relation| {
                    one.has_fields && !one.columns.contains(&dotted) && !one.joined.contains(&dotted)
                };
                if qualifier.is_none() && scope.iter().any(may_have) && self.columns.has_name(&dotted) {
                    return Err(mistake(
                        span,
                        format!("{dotted} is ambiguous; put the name of its table in front"),
                    ));
                }
                (dotted, names.len())
            } else if has(names[0]) {
                (names[0].to_owned(), 1)
            } else if scope.iter().filter(is_meant).any(|relation| relation.has_fields) {
                add_field(&mut self.columns, &names)
            } else {
                continue;
            };
            let column = match qualifier {
                Some(qualifier) => Expr::CompoundIdentifier(vec![qualifier.clone(), quoted(column, span)]),
                None => Expr::Identifier(quoted(column, span)),
            };
            return Ok(names[used..].iter().fold(column, |value, key| call("json_get", [value, text(*key)])));
        }
        let known = self.stack.iter().flatten().filter(is_meant).flat_map(|relation| &relation.columns);
        Err(unknown(span, "column", &dotted, known.map(String::as_str)))
    }

    /// For a column that a function has added.
    pub(super) fn resolve_added(&self, column: String, span: Span) -> Result<Expr> {
        if !self.stack.iter().flatten().any(|relation| relation.has_fields) {
            return Err(mistake(
                span,
                "this function needs the table logs, or a subquery that selects its *",
            ));
        }
        Ok(Expr::Identifier(quoted(column, span)))
    }
}

/// Returns the column, and the number of names that it stands for. Queriers follow keys, but no indexes of arrays.
fn add_field(columns: &mut Columns, names: &[&str]) -> (String, usize) {
    let first = match names[0] {
        "@t" | "@Timestamp" => "timestamp",
        "@l" | "@Level" => "level",
        "@m" | "@Message" => "message",
        "@Data" | "@Document" => "line",
        other => other,
    };
    let keys: Vec<&str> =
        names[1..].iter().copied().take_while(|key| key.parse::<usize>().is_err()).collect();
    if let Some([_, clef, stored]) = SEQ_FIELDS.iter().find(|names| names[..2].contains(&first)) {
        return (columns.add_from_seq(stored, clef, &keys.join(".")), 1 + keys.len());
    }
    let column = match (first, keys.join(".").as_str()) {
        (_, "") => columns.add(first),
        ("labels", rest) => columns.add_member(SourceKind::Label, first, rest),
        ("line", rest) => columns.add_from(SourceKind::Field, rest),
        ("metadata", rest) => columns.add_member(SourceKind::Metadata, first, rest),
        ("@Properties", rest) => columns.add_property(rest),
        (_, rest) => columns.add(&format!("{first}.{rest}")),
    };
    (column, 1 + keys.len())
}
