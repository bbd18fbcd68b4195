//! Rewrites the clauses of a query, and tracks which names each of them can see.

use datafusion::error::Result;
use datafusion::sql::sqlparser::ast::{
    BinaryOperator, Distinct, Expr, GroupByExpr, Ident, JoinConstraint, JoinOperator, LimitClause,
    ObjectName, OrderBy, OrderByKind, Query, Select, SelectItem, SelectItemQualifiedWildcardKind, SetExpr,
    SetOperator, SetQuantifier, Spanned, TableAlias, TableFactor, TableWithJoins, Value, VisitMut,
};
use datafusion::sql::sqlparser::tokenizer::Span;
use larch_proto::sql::Parameter;

use super::calls::is_aggregate;
use super::expression::{Alias, ExprRewriter};
use super::keys::{TIME_SLICE, show_keys};
use super::scope::{Relation, Scopes};
use super::seq::{self, SEQ_TABLE};
use super::tree::{as_text, binary, is_number, quoted, to_condition, with_types};
use crate::columns::unique_name;
use crate::error::{mistake, unknown};
use crate::typing::SET_MEMBER;

const TABLES: [&str; 2] = ["logs", SEQ_TABLE];

/// Where a query stands.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Place {
    /// Its columns are the result.
    Statement,
    /// On one side of `UNION`, `EXCEPT` or `INTERSECT`.
    SetMember,
    Subquery,
}

pub(super) struct Rewriter<'p> {
    pub(super) scopes: Scopes,
    parameters: &'p [Parameter],
    /// The queries of the enclosing `WITH` clauses.
    named: Vec<Relation>,
}

impl<'p> Rewriter<'p> {
    pub(super) fn new(parameters: &'p [Parameter]) -> Self {
        Self { scopes: Scopes::new(), parameters, named: Vec::new() }
    }

    /// Returns the columns of its result.
    pub(super) fn query(&mut self, query: &mut Query, place: Place) -> Result<Relation> {
        let outer = self.named.len();
        if let Some(with) = query.with.as_ref().filter(|with| with.recursive) {
            return Err(mistake(with.with_token.0.span, "recursive queries are not allowed"));
        }
        for named in query.with.iter_mut().flat_map(|with| &mut with.cte_tables) {
            named.materialized = None;
            let relation = self.query(&mut named.query, Place::Subquery)?;
            self.named.push(rename(relation, &named.alias));
        }
        let result = self.body(&mut query.body, query.order_by.as_mut(), place)?;
        self.expressions(&mut query.limit_clause, &[])?;
        if let Some(LimitClause::LimitOffset { limit, offset, .. }) = &mut query.limit_clause {
            // Parameters are texts.
            for count in limit.iter_mut().chain(offset.iter_mut().map(|offset| &mut offset.value)) {
                if let Some(number) = as_text(count).and_then(|text| text.parse::<u32>().ok()) {
                    *count = Expr::value(Value::Number(number.to_string(), false));
                }
            }
        }
        self.expressions(&mut query.fetch, &[])?;
        self.named.truncate(outer);
        Ok(result)
    }

    fn body(&mut self, body: &mut SetExpr, order: Option<&mut OrderBy>, place: Place) -> Result<Relation> {
        let result = match body {
            SetExpr::Select(select) => return self.select(select, order, place),
            // Added keys would move the positions of this order.
            SetExpr::Query(query) if order.is_some() && place == Place::Statement => {
                self.query(query, Place::Subquery)?
            }
            SetExpr::Query(query) => self.query(query, place)?,
            // DataFusion would not count the copies of a row.
            SetExpr::SetOperation { op, set_quantifier: SetQuantifier::All, .. }
                if *op != SetOperator::Union =>
            {
                return Err(mistake(Span::empty(), format!("{op} ALL is not supported; leave out ALL")));
            }
            SetExpr::SetOperation { left, right, .. } => {
                let result = self.body(left, None, Place::SetMember)?;
                self.body(right, None, Place::SetMember)?;
                result
            }
            SetExpr::Values(values) => {
                self.expressions(values, &[])?;
                let count = values.rows.first().map_or(0, |row| row.len());
                Relation {
                    columns: (1..=count).map(|number| format!("column{number}")).collect(),
                    ..Relation::default()
                }
            }
            _ => return Err(mistake(body.span(), "only SELECT is allowed")),
        };
        self.scopes.stack.push(vec![result.clone()]);
        self.order_by(order, &[])?;
        self.scopes.stack.pop();
        Ok(result)
    }

    fn select(
        &mut self,
        select: &mut Select,
        mut order: Option<&mut OrderBy>,
        place: Place,
    ) -> Result<Relation> {
        if select.into.is_some() {
            return Err(mistake(select.select_token.0.span, "SELECT INTO is not allowed"));
        }
        self.scopes.stack.push(Vec::new());
        for table in &mut select.from {
            self.joins(table)?;
        }
        let (result, mut aliases) = self.projection(&mut select.projection, place)?;
        self.expressions(&mut select.selection, &[])?;
        self.expressions(&mut select.named_window, &[])?;
        if let Some(Distinct::On(keys)) = &select.distinct
            && let Some(number) = keys.iter().find(|key| is_number(key))
        {
            return Err(mistake(number.span(), "DISTINCT ON takes names, not positions"));
        }
        self.expressions(&mut select.distinct, &aliases)?;
        if let GroupByExpr::Expressions(keys, _) = &mut select.group_by {
            let is_seq = self.scopes.is_seq || keys.iter().any(seq::is_seq_key);
            let names = keys.iter().map(|key| self.key_name(key)).collect();
            self.group_by(keys, &aliases)?;
            if is_seq && place == Place::Statement && select.distinct.is_none() {
                show_keys(select, order.as_deref_mut(), names, &mut aliases);
            }
        }
        self.expressions(&mut select.having, &aliases)?;
        self.expressions(&mut select.qualify, &aliases)?;
        select
            .selection
            .iter_mut()
            .chain(&mut select.having)
            .chain(&mut select.qualify)
            .for_each(to_condition);
        self.order_by(order, &aliases)?;
        self.scopes.stack.pop();
        Ok(result)
    }

    /// Gives each expression an alias, because DataFusion would name it after its rewritten text.
    fn projection(&mut self, items: &mut [SelectItem], place: Place) -> Result<(Relation, Vec<Alias>)> {
        let mut result = Relation::default();
        let mut aliases = Vec::new();
        let mut short_aliases = Vec::new();
        for item in items {
            seq::restore_alias(item, self.scopes.is_seq);
            let (mut expr, name) = match item {
                SelectItem::UnnamedExpr(expr) => (expr.clone(), self.default_name(expr)),
                SelectItem::ExprWithAlias { expr, alias } => (expr.clone(), alias.value.clone()),
                SelectItem::Wildcard(_) => {
                    self.add_all_columns(&mut result, None);
                    continue;
                }
                SelectItem::QualifiedWildcard(SelectItemQualifiedWildcardKind::ObjectName(table), _) => {
                    self.add_all_columns(&mut result, Some(&single_name(table)?.value));
                    continue;
                }
                _ => return Err(mistake(item.span(), "expected an expression or *")),
            };
            // Seq names the column of `count(*)` after its function.
            let short_name = match &*item {
                SelectItem::UnnamedExpr(call @ Expr::Function(function))
                    if self.scopes.is_seq && is_aggregate(call) =>
                {
                    Some(function.name.to_string())
                }
                _ => None,
            };
            let name = unique_name(&name, |name| result.columns.iter().any(|taken| taken == name));
            self.expressions(&mut expr, &[])?;
            let shown =
                if place == Place::SetMember { with_types(expr.clone(), SET_MEMBER) } else { expr.clone() };
            *item = SelectItem::ExprWithAlias { expr: shown, alias: quoted(&name, Span::empty()) };
            result.columns.push(name.clone());
            short_aliases.extend(short_name.map(|name| Alias { name, expr: expr.clone() }));
            aliases.push(Alias { name, expr });
        }
        aliases.append(&mut short_aliases);
        Ok((result, aliases))
    }

    fn default_name(&self, expr: &Expr) -> String {
        match expr {
            Expr::Identifier(name) => name.value.clone(),
            Expr::CompoundIdentifier(path) => self.scopes.split(path).1.join("."),
            Expr::Cast { expr, .. } | Expr::Nested(expr) => self.default_name(expr),
            other => other.to_string(),
        }
    }

    fn key_name(&self, key: &Expr) -> String {
        match key {
            Expr::Collate { expr, .. } => self.default_name(expr),
            _ if seq::is_time_slice(key) => TIME_SLICE.to_owned(),
            _ => self.default_name(key),
        }
    }

    fn add_all_columns(&self, result: &mut Relation, table: Option<&str>) {
        for relation in self.scopes.stack.last().into_iter().flatten() {
            if table.is_none_or(|table| table == relation.name) {
                result.columns.extend(relation.columns.iter().cloned());
                result.has_fields |= relation.has_fields;
            }
        }
    }

    fn group_by(&mut self, keys: &mut [Expr], aliases: &[Alias]) -> Result<()> {
        for key in keys {
            let is_named = |alias: &&Alias| matches!(key, Expr::Identifier(name) if name.value == alias.name);
            match aliases.iter().find(is_named).map(|alias| &alias.expr) {
                // DataFusion would take a number for a position. Any other constant makes the same groups.
                Some(number) if is_number(number) => *key = Expr::IsNull(Box::new(number.clone())),
                _ => self.expressions(key, aliases)?,
            }
        }
        Ok(())
    }

    fn order_by(&mut self, order: Option<&mut OrderBy>, aliases: &[Alias]) -> Result<()> {
        let Some(OrderBy { kind: OrderByKind::Expressions(keys), .. }) = order else { return Ok(()) };
        for key in keys {
            let is_position = matches!(key.expr, Expr::Value(_));
            self.expressions(&mut key.expr, aliases)?;
            // After `DISTINCT`, only the columns of the result are left.
            if let Some(alias) = aliases.iter().find(|alias| !is_position && alias.expr == key.expr) {
                key.expr = Expr::Identifier(quoted(&alias.name, Span::empty()));
            }
        }
        Ok(())
    }

    /// Adds the relations to the current scope.
    fn joins(&mut self, table: &mut TableWithJoins) -> Result<()> {
        use JoinOperator as Op;
        self.table(&mut table.relation)?;
        for join in &mut table.joins {
            self.table(&mut join.relation)?;
            let is_inner = matches!(join.join_operator, Op::Join(_) | Op::Inner(_));
            let (Op::Join(constraint)
            | Op::Inner(constraint)
            | Op::Left(constraint)
            | Op::LeftOuter(constraint)
            | Op::Right(constraint)
            | Op::RightOuter(constraint)
            | Op::FullOuter(constraint)
            | Op::CrossJoin(constraint)) = &mut join.join_operator
            else {
                return Err(mistake(join.relation.span(), "this kind of join is not supported"));
            };
            match constraint {
                JoinConstraint::On(condition) => {
                    self.expressions(condition, &[])?;
                    to_condition(condition);
                }
                JoinConstraint::Using(names) => *constraint = self.using(names, is_inner)?,
                JoinConstraint::Natural => {
                    return Err(mistake(join.relation.span(), "NATURAL JOIN is not supported; use ON"));
                }
                JoinConstraint::None => {}
            }
        }
        Ok(())
    }

    /// A field and a column of a subquery have different names inside, so they need `ON`.
    fn using(&mut self, names: &[ObjectName], is_inner: bool) -> Result<JoinConstraint> {
        let relations = self.scopes.stack.last().cloned().unwrap_or_default();
        let mut common = Vec::new();
        let mut conditions = Vec::new();
        for name in names {
            let name = single_name(name)?;
            let has_name =
                |relation: &&Relation| relation.has_fields || relation.columns.contains(&name.value);
            let sides = relations
                .split_last()
                .and_then(|(right, others)| Some([others.iter().find(has_name)?, right]));
            let sides = sides.ok_or_else(|| unknown(name.span, "column", &name.value, [].into_iter()))?;
            let [left, right] =
                sides.map(|side| self.scopes.resolve(&[Ident::new(&side.name), name.clone()]));
            let left = left?;
            let right = right?;
            if let (Expr::CompoundIdentifier(left), Expr::CompoundIdentifier(right)) = (&left, &right)
                && left.last() == right.last()
            {
                common.push(ObjectName::from(left[1..].to_vec()));
            }
            conditions.push(binary(left, BinaryOperator::Eq, right));
        }
        let all = conditions.into_iter().reduce(|all, next| binary(all, BinaryOperator::And, next));
        let Some(all) = all.filter(|_| common.len() < names.len()) else {
            return Ok(JoinConstraint::Using(common));
        };
        // The name would stand for the column of the subquery, also where that is NULL.
        if !is_inner {
            return Err(mistake(
                names[0].span(),
                "an outer join of a field and a column of a subquery needs ON",
            ));
        }
        for relation in self.scopes.stack.last_mut().into_iter().flatten() {
            relation
                .joined
                .extend(names.iter().filter_map(|name| Some(name.0.first()?.as_ident()?.value.clone())));
        }
        Ok(JoinConstraint::On(all))
    }

    fn table(&mut self, table: &mut TableFactor) -> Result<()> {
        let number = self.scopes.stack.iter().flatten().count();
        let relation = match table {
            TableFactor::Table { name, alias, args: None, sample: None, .. } => {
                let written = single_name(name)?.clone();
                let relation = match self.named.iter().rfind(|named| named.name == written.value) {
                    Some(named) => named.clone(),
                    None if TABLES.iter().any(|table| table.eq_ignore_ascii_case(&written.value)) => {
                        self.scopes.is_seq |= written.value.eq_ignore_ascii_case(SEQ_TABLE);
                        Relation { name: written.value, has_fields: true, ..Relation::default() }
                    }
                    None => {
                        let known =
                            TABLES.into_iter().chain(self.named.iter().map(|named| named.name.as_str()));
                        return Err(unknown(written.span, "table", &written.value, known));
                    }
                };
                alias.iter().fold(relation, rename)
            }
            TableFactor::Derived { subquery, alias, sample: None, .. } => {
                // Without a qualifier, DataFusion would take its columns for aliases.
                let name = Ident::new(format!("subquery {number}"));
                let alias =
                    alias.get_or_insert(TableAlias { explicit: true, name, columns: Vec::new(), at: None });
                rename(self.query(subquery, Place::Subquery)?, alias)
            }
            TableFactor::NestedJoin { table_with_joins, alias: None } => return self.joins(table_with_joins),
            _ => return Err(mistake(table.span(), "FROM takes only the table logs and subqueries")),
        };
        self.scopes.stack.last_mut().into_iter().for_each(|scope| scope.push(relation.clone()));
        Ok(())
    }

    /// Rewrites all expressions below a node.
    fn expressions(&mut self, node: &mut impl VisitMut, aliases: &[Alias]) -> Result<()> {
        let parameters = self.parameters;
        let subquery =
            |rewriter: &mut Self, query: &mut Query| rewriter.query(query, Place::Subquery).map(drop);
        node.visit(&mut ExprRewriter::new(self, subquery, parameters, aliases))
            .break_value()
            .map_or(Ok(()), Err)
    }
}

impl AsMut<Scopes> for Rewriter<'_> {
    fn as_mut(&mut self) -> &mut Scopes {
        &mut self.scopes
    }
}

fn rename(mut relation: Relation, alias: &TableAlias) -> Relation {
    relation.name.clone_from(&alias.name.value);
    if !alias.columns.is_empty() {
        relation.columns = alias.columns.iter().map(|column| column.name.value.clone()).collect();
    }
    relation
}

fn single_name(name: &ObjectName) -> Result<&Ident> {
    let only = name.0.first().filter(|_| name.0.len() == 1).and_then(|part| part.as_ident());
    only.ok_or_else(|| mistake(name.span(), format!("expected a name without dots, found {name}")))
}
