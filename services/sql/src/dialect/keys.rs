//! Shows the keys of `GROUP BY` that a statement does not select, as Seq does.
//!
//! ```text
//! select count(*) from stream group by @Level    SELECT level AS "@Level", count(*) FROM stream GROUP BY level
//! ```

use datafusion::sql::sqlparser::ast::{Expr, GroupByExpr, OrderBy, OrderByKind, Select, SelectItem, Value};
use datafusion::sql::sqlparser::tokenizer::Span;

use super::expression::Alias;
use super::tree::quoted;
use crate::columns::unique_name;

/// The name of the key `time(1h)`.
pub(super) const TIME_SLICE: &str = "time";

/// Puts them in front of the other columns. The statement is rewritten up to its keys, and `names` has one for each key.
pub(super) fn show_keys(
    select: &mut Select,
    order: Option<&mut OrderBy>,
    names: Vec<String>,
    aliases: &mut Vec<Alias>,
) {
    let GroupByExpr::Expressions(keys, _) = &mut select.group_by else { return };
    let mut added = 0;
    for (key, name) in keys.iter().zip(names) {
        // `IS NULL` stands in for the alias of a constant.
        let is_plain =
            !matches!(key, Expr::Value(_) | Expr::Rollup(_) | Expr::Cube(_) | Expr::GroupingSets(_))
                && !matches!(key, Expr::IsNull(inner) if matches!(**inner, Expr::Value(_)));
        if !is_plain || aliases.iter().any(|alias| alias.expr == *key) {
            continue;
        }
        let name = unique_name(&name, |name| aliases.iter().any(|alias| alias.name == name));
        let item = SelectItem::ExprWithAlias { expr: key.clone(), alias: quoted(&name, Span::empty()) };
        select.projection.insert(added, item);
        aliases.push(Alias { name, expr: key.clone() });
        added += 1;
    }
    let mut positions: Vec<&mut Expr> = keys.iter_mut().collect();
    if let Some(OrderBy { kind: OrderByKind::Expressions(order), .. }) = order {
        positions.extend(order.iter_mut().map(|key| &mut key.expr));
    }
    for position in positions {
        if let Expr::Value(value) = position
            && let Value::Number(digits, _) = &mut value.value
            && let Ok(number @ 1..) = digits.parse::<u32>()
        {
            *digits = (number as usize + added).to_string();
        }
    }
}
