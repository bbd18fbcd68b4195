//! The functions that a statement may call. Others of DataFusion, such as `repeat`, exist only to make large values.

use datafusion::error::Result;
use datafusion::sql::sqlparser::ast::{
    Expr, Function, FunctionArg, FunctionArgExpr, FunctionArgumentClause, FunctionArguments, Ident,
    ObjectName, Spanned, Value,
};
use datafusion::sql::sqlparser::tokenizer::Span;
use larch_logql::parse_any_log;
use larch_proto::sql::SourceKind;
use larch_values::Number;

use super::operators::check_regex;
use super::scope::Scopes;
use super::tree::{as_text, ascending, call, is_number, take, to_condition};
use crate::error::{mistake, unknown};

const AGGREGATES: &str = "approx_distinct avg bool_and bool_or count first_value last_value max median min percentile stddev \
    stddev_pop string_agg sum var var_pop";

const WINDOWS: &str = "cume_dist dense_rank lag lead nth_value ntile percent_rank rank row_number";

const OTHERS: &str = "abs ceil exp floor ln log10 log2 number power round sqrt trunc \
    concat concat_ws contains ends_with left length lower ltrim octet_length regexp_extract regexp_like regexp_replace replace \
    right rtrim split_part starts_with strpos substr trim upper \
    current_date current_timestamp date_bin date_part date_trunc from_unixtime now time to_char to_timestamp to_unixtime \
    coalesce field greatest has json_get label least logql meta nullif";

/// Other names of functions, mostly from Seq.
const SYNONYMS: [[&str; 2]; 9] = [
    ["char_length", "length"],
    ["endswith", "ends_with"],
    ["first", "first_value"],
    ["last", "last_value"],
    ["mean", "avg"],
    ["startswith", "starts_with"],
    ["tolower", "lower"],
    ["tonumber", "number"],
    ["toupper", "upper"],
];

pub(super) fn is_aggregate(expr: &Expr) -> bool {
    matches!(expr, Expr::Function(function) if function.over.is_none() && is_in(AGGREGATES, &name_of(function)))
}

/// Its arguments are rewritten already.
pub(super) fn rewrite_call(expr: &mut Expr, scopes: &mut Scopes) -> Result<()> {
    let Expr::Function(function) = expr else { return Ok(()) };
    let name = name_of(function);
    let span = function.name.span();
    check_name(function, &name)?;
    order_by_time(function, scopes)?;
    function.name = ObjectName::from(vec![Ident::with_span(span, &name)]);
    function.filter.iter_mut().for_each(|filter| to_condition(filter));
    let mut arguments = list_arguments(&mut function.args, &name, span)?;
    let wrong = |expected: &str| mistake(span, format!("{name} takes {expected}"));
    match (name.as_str(), arguments.as_mut_slice()) {
        ("has", [value]) => *expr = Expr::IsNotNull(Box::new(take(value))),
        ("time", [length]) if is_number(length) => return Err(wrong("a length of time, such as 5m")),
        ("time", [length]) => {
            *expr = call("date_bin", [take(length), scopes.resolve(&[Ident::with_span(span, "timestamp")])?])
        }
        ("has" | "time", _) => return Err(wrong("one argument")),
        ("logql", [query]) if as_text(query).is_some() => {
            parse_any_log(as_text(query).unwrap_or_default())
                .map_err(|error| mistake(query.span(), error))?;
            let anchor = scopes.columns.add_anchor();
            *expr = call("logql", [take(query), scopes.resolve_added(anchor, span)?]);
        }
        ("label" | "meta" | "field", [key]) if as_text(key).is_some() => {
            let kind = match name.as_str() {
                "label" => SourceKind::Label,
                "meta" => SourceKind::Metadata,
                _ => SourceKind::Field,
            };
            let column = scopes.columns.add_from(kind, as_text(key).unwrap_or_default());
            *expr = scopes.resolve_added(column, span)?;
        }
        ("logql" | "label" | "meta" | "field", _) => return Err(wrong("one text in single quotes")),
        ("regexp_like", [_, regex]) => check_regex(regex).map(|_| ())?,
        ("regexp_extract", [value, regex]) => {
            let regex = check_regex(regex)?;
            if extract_in_scan(value, regex, scopes).is_some() {
                *expr = take(value);
            }
        }
        ("regexp_like" | "regexp_extract", _) => return Err(wrong("a text and a regular expression")),
        ("percentile", [_, rank]) if is_rank(rank) => {}
        ("percentile", _) => return Err(wrong("a value and a rank in percent, such as 95")),
        ("split_part", [_, separator, _]) if as_text(separator) == Some("") => {
            return Err(wrong("a separator that is not empty"));
        }
        ("to_char", [_, format]) if as_text(format).is_some_and(|format| !format.contains('%')) => {
            return Err(wrong("a format as for strftime, such as '%Y-%m-%d %H:%M'"));
        }
        _ => {}
    }
    Ok(())
}

fn check_name(function: &Function, name: &str) -> Result<()> {
    let span = function.name.span();
    let lists = [AGGREGATES, WINDOWS, OTHERS];
    if !lists.iter().any(|list| is_in(list, name)) {
        return Err(unknown(span, "function", name, lists.iter().flat_map(|list| list.split(' '))));
    }
    if is_in(WINDOWS, name) && function.over.is_none() {
        return Err(mistake(span, format!("{name} needs OVER, such as OVER (ORDER BY timestamp)")));
    }
    Ok(())
}

/// If the value is a field, makes it the column in which queriers return only the match.
fn extract_in_scan(value: &mut Expr, regex: &str, scopes: &mut Scopes) -> Option<()> {
    let column = match value {
        Expr::Identifier(column) => column,
        Expr::CompoundIdentifier(path) => path.last_mut()?,
        _ => return None,
    };
    column.value = scopes.columns.add_extract(&column.value, regex)?;
    Some(())
}

/// In Seq, `first(x)` is the value of the oldest row.
fn order_by_time(function: &mut Function, scopes: &mut Scopes) -> Result<()> {
    let written = function.name.to_string().to_lowercase();
    let span = function.name.span();
    if let FunctionArguments::List(list) = &mut function.args
        && matches!(written.as_str(), "first" | "last")
        && list.clauses.is_empty()
        && function.over.is_none()
    {
        let time = scopes.resolve(&[Ident::with_span(span, "timestamp")])?;
        list.clauses.push(FunctionArgumentClause::OrderBy(vec![ascending(time)]));
    }
    Ok(())
}

/// With a rank below 1, such as 0.95, the author most likely means a fraction.
fn is_rank(expr: &Expr) -> bool {
    let written = as_text(expr).map_or_else(|| expr.to_string(), str::to_owned);
    Number::parse(&written)
        .map(Number::to_float)
        .is_some_and(|rank| rank == 0.0 || (1.0..=100.0).contains(&rank))
}

/// `count(*)` becomes `count(1)`.
fn list_arguments<'a>(
    arguments: &'a mut FunctionArguments,
    name: &str,
    span: Span,
) -> Result<Vec<&'a mut Expr>> {
    let FunctionArguments::List(list) = arguments else { return Ok(Vec::new()) };
    let mut all = Vec::new();
    for argument in &mut list.args {
        if name == "count" && *argument == FunctionArg::Unnamed(FunctionArgExpr::Wildcard) {
            *argument = FunctionArg::Unnamed(FunctionArgExpr::Expr(Expr::value(Value::Number(
                "1".to_owned(),
                false,
            ))));
        }
        let FunctionArg::Unnamed(FunctionArgExpr::Expr(expr)) = argument else {
            return Err(mistake(span, format!("{name} takes only expressions as arguments")));
        };
        all.push(expr);
    }
    Ok(all)
}

pub(super) fn name_of(function: &Function) -> String {
    let written = function.name.to_string().to_lowercase();
    SYNONYMS.iter().find(|[synonym, _]| *synonym == written).map_or(written, |[_, name]| (*name).to_owned())
}

fn is_in(list: &str, name: &str) -> bool {
    list.split(' ').any(|one| one == name)
}
