//! Parses a statement, and rewrites it into the SQL that DataFusion plans.
//!
//! ```text
//! select avg(details->>'ms') from stream where @t > now() - 5m and message like '%paid%'
//!
//! SELECT avg(`details.ms`) FROM logs
//! WHERE `timestamp` > now() - INTERVAL '300000000 microseconds' AND regexp_like(`message`, '(?is)paid')
//! ```
//!
//! Values of parameters become literals of the syntax tree. They are never parsed as SQL.

mod calls;
mod expression;
mod keys;
mod operators;
mod query;
mod scope;
mod seq;
mod tokens;
mod tree;
mod warnings;

use std::collections::BTreeSet;

use datafusion::error::Result;
use datafusion::sql::sqlparser::ast::{Query, Statement};
use datafusion::sql::sqlparser::tokenizer::Span;
use larch_proto::sql::Parameter;

use crate::columns::Columns;
use crate::error::mistake;
use query::{Place, Rewriter};

pub(crate) struct Rewritten {
    pub(crate) query: Box<Query>,
    pub(crate) is_explain: bool,
    pub(crate) columns: Columns,
    pub(crate) warnings: BTreeSet<&'static str>,
}

pub(crate) fn rewrite(text: &str, parameters: &[Parameter]) -> Result<Rewritten> {
    let (statement, is_explain) = match tokens::parse(text)? {
        Statement::Explain {
            statement, analyze: false, verbose: false, format: None, options: None, ..
        } => (*statement, true),
        other => (other, false),
    };
    let Statement::Query(mut query) = statement else {
        return Err(mistake(Span::empty(), "only SELECT and a plain EXPLAIN SELECT are allowed"));
    };
    tree::check_depth(&query)?;
    let mut rewriter = Rewriter::new(parameters);
    rewriter.query(&mut query, Place::Statement)?;
    Ok(Rewritten { query, is_explain, columns: rewriter.scopes.columns, warnings: rewriter.scopes.warnings })
}
