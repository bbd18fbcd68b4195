//! Replaces each scan of a plan, together with the nodes above it whose work queriers can do.

use std::collections::BTreeSet;
use std::sync::Arc;

use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::common::{DFSchema, plan_err};
use datafusion::datasource::provider_as_source;
use datafusion::error::Result;
use datafusion::logical_expr::utils::conjunction;
use datafusion::logical_expr::{
    Aggregate, Expr, FetchType, Filter, LogicalPlan, LogicalPlanBuilder, Projection, SkipType, Sort, SortExpr,
};
use larch_proto::sql::{
    Condition, Grouping, MAX_COLUMNS, MAX_SCANS, Measure, Scan, TableQuestion, TimeOrder,
};

use super::chain::{Chain, column, column_name, name_like};
use super::conditions::{TimeBounds, condition, time_bounds};
use super::groups::Groups;
use crate::columns::{Columns, TIMESTAMP, fit_together};
use crate::connection::Connection;
use crate::functions::Scalar;
use crate::scan::scan_table;
use crate::typing::literal_text;

/// A larger limit would not make pieces smaller than they have to be anyway.
const MAX_LIMIT: usize = 100_000;

/// Each piece has a copy of the conditions. Constant folding can make them larger than their statement.
const MAX_CONDITION_BYTES: usize = 32 << 10;

/// Parameters can do that to names. All scans of a statement must fit into one message.
const MAX_QUESTION_BYTES: usize = 2 * MAX_CONDITION_BYTES;

pub(crate) struct Pushdown<'a> {
    pub(crate) columns: &'a Columns,
    pub(crate) connection: &'a Arc<Connection>,
    /// If false, scans get only their time range and their filter.
    pub(crate) is_enabled: bool,
    pub(crate) scans: Vec<Scan>,
}

/// A scan that is being built.
#[derive(Default)]
struct Draft {
    question: TableQuestion,
    start_ns: Option<i64>,
    end_ns: Option<i64>,
    /// The names of the question's columns in the plan.
    columns: Vec<String>,
    /// The predicates that the engine must evaluate.
    rest: Vec<Expr>,
}

impl Pushdown<'_> {
    pub(crate) fn rewrite(&mut self, plan: LogicalPlan) -> Result<LogicalPlan> {
        // Subqueries are replaced first, because a chain takes their expressions along.
        let mut rewrite_subqueries =
            |node: LogicalPlan| node.map_subqueries(|inner| self.rewrite(inner).map(Transformed::yes));
        let plan = plan.transform_up(&mut rewrite_subqueries)?.data;
        self.replace(plan)
    }

    fn replace(&mut self, plan: LogicalPlan) -> Result<LogicalPlan> {
        if let Some(chain) = Chain::of(&plan)? {
            return self.rows(chain, None, None);
        }
        if self.is_enabled
            && let [input] = plan.inputs().as_slice()
            && let Some(chain) = Chain::of(input)?
            && let Some(replaced) = self.replace_with_input(&plan, chain)?
        {
            return Ok(replaced);
        }
        plan.map_children(|child| self.replace(child).map(Transformed::yes))?.data.recompute_schema()
    }

    fn replace_with_input(&mut self, plan: &LogicalPlan, chain: Chain) -> Result<Option<LogicalPlan>> {
        let input = match plan {
            LogicalPlan::Aggregate(aggregate) => return self.groups(aggregate, &chain),
            LogicalPlan::Sort(Sort { expr, fetch, .. }) => {
                let Some(first) = expr.first() else { return Ok(None) };
                if column_name(&chain.expand(&first.expr)?) != Some(TIMESTAMP) {
                    return Ok(None);
                }
                self.rows(chain, Some(first.with_expr(column(TIMESTAMP))), *fetch)?
            }
            LogicalPlan::Limit(limit) => {
                let (SkipType::Literal(skip), FetchType::Literal(Some(fetch))) =
                    (limit.get_skip_type()?, limit.get_fetch_type()?)
                else {
                    return Ok(None);
                };
                // Any rows will do, and the newest are the most likely to be in a cache.
                self.rows(
                    chain,
                    Some(column(TIMESTAMP).sort(false, false)),
                    Some(skip.saturating_add(fetch)),
                )?
            }
            _ => return Ok(None),
        };
        plan.with_new_exprs(plan.expressions(), vec![input]).map(Some)
    }

    fn rows(&mut self, chain: Chain, order: Option<SortExpr>, limit: Option<usize>) -> Result<LogicalPlan> {
        let mut draft = self.draft(&chain)?;
        if let Some(order) = &order {
            draft.question.set_order(if order.asc { TimeOrder::OldestFirst } else { TimeOrder::NewestFirst });
            draft.question.limit = limit.filter(|limit| *limit <= MAX_LIMIT).unwrap_or(0) as u32;
        }
        let used = chain.outputs.iter().chain(&draft.rest).flat_map(Expr::column_refs);
        let outputs = used.map(|column| column.name.clone()).filter(|name| name != TIMESTAMP).collect();
        let scan = self.finish(draft, &outputs, order)?;
        Ok(LogicalPlan::Projection(Projection::try_new(name_like(chain.outputs, &chain.schema), scan)?))
    }

    /// `None` if the aggregate needs the rows.
    fn groups(&mut self, aggregate: &Aggregate, chain: &Chain) -> Result<Option<LogicalPlan>> {
        let mut draft = self.draft(chain)?;
        let mut groups = Groups::default();
        let table = DFSchema::try_from(self.columns.schema())?;
        let mut keys = Vec::new();
        let mut results = Vec::new();
        for key in &aggregate.group_expr {
            let key = chain.expand(key)?;
            let name = format!("#key {}", keys.len() + 1);
            let Some(()) = groups.add_keys(&key) else { return Ok(None) };
            results.push(column(&name));
            keys.push(key.alias(name));
        }
        for expr in &aggregate.aggr_expr {
            let Some(result) = groups.add_aggregate(&chain.expand(expr)?, &table) else { return Ok(None) };
            results.push(result);
        }
        if draft.rest.iter().any(|predicate| groups.add_keys(predicate).is_none()) {
            return Ok(None);
        }
        let measures = groups
            .measures
            .iter()
            .map(|(kind, name)| Measure { kind: (*kind).into(), column: draft.index_of(name) });
        draft.question.grouping = Some(Grouping { step_ns: groups.step_ns, measures: measures.collect() });
        let totals = Aggregate::try_new(self.finish(draft, &groups.keys, None)?, keys, groups.aggregates)?;
        let results = Projection::try_new(
            name_like(results, &aggregate.schema),
            Arc::new(LogicalPlan::Aggregate(totals)),
        )?;
        Ok(Some(LogicalPlan::Projection(results)))
    }

    /// Sorts the predicates of a chain into those for queriers and the rest.
    fn draft(&self, chain: &Chain) -> Result<Draft> {
        let mut draft = Draft::default();
        for predicate in &chain.predicates {
            if let Some(TimeBounds(start, end)) = time_bounds(predicate) {
                draft.start_ns = draft.start_ns.max(start);
                draft.end_ns = draft.end_ns.into_iter().chain(end).min();
            } else if let Some(filter) =
                Scalar::Logql.arguments(predicate).and_then(|all| literal_text(all.first()?))
            {
                if !draft.question.filter.is_empty() {
                    return plan_err!("a table takes only one logql()");
                }
                filter.clone_into(&mut draft.question.filter);
            } else if !(self.is_enabled
                && condition(predicate).is_some_and(|(name, found)| draft.add_condition(name, found)))
            {
                draft.rest.push(predicate.clone());
            }
        }
        Ok(draft)
    }

    /// Returns the scan, below a filter for the remaining predicates.
    fn finish(
        &mut self,
        mut draft: Draft,
        outputs: &BTreeSet<String>,
        order: Option<SortExpr>,
    ) -> Result<Arc<LogicalPlan>> {
        draft.question.outputs = outputs.iter().map(|name| draft.index_of(name)).collect();
        let Draft { mut question, start_ns, end_ns, columns, rest } = draft;
        if self.scans.len() == MAX_SCANS {
            return plan_err!(
                "a statement has at most {MAX_SCANS} scans; each use of logs, or of a WITH query that reads it, is one"
            );
        }
        if columns.len() > MAX_COLUMNS {
            return plan_err!("a scan reads at most {MAX_COLUMNS} names");
        }
        let columns: Vec<_> = columns.iter().filter_map(|name| self.columns.get(name)).collect();
        question.columns = columns.iter().map(|column| column.sources.clone()).collect();
        if question.bytes() > MAX_QUESTION_BYTES {
            return plan_err!("the names and the logql() of a scan are too long: a scan has at most 64 KB");
        }
        let table = scan_table(self.connection, self.scans.len(), &question, outputs, order)?;
        let names = columns.iter().map(|column| column.written.clone()).collect();
        self.scans.push(Scan { question: Some(question), start_ns, end_ns, names });
        let name = format!("scan_{}", self.scans.len());
        let scan = Arc::new(LogicalPlanBuilder::scan(name, provider_as_source(table), None)?.build()?);
        let Some(predicate) = conjunction(rest) else { return Ok(scan) };
        Ok(Arc::new(LogicalPlan::Filter(Filter::try_new(predicate, scan)?)))
    }
}

impl Draft {
    /// Returns false if the condition is too costly. The engine can be stopped at any time, but a querier cannot.
    fn add_condition(&mut self, name: &str, condition: Condition) -> bool {
        let has_regexes = !condition.regexes.is_empty();
        self.question.conditions.push(condition);
        let is_cheap = self.question.bytes() <= MAX_CONDITION_BYTES
            && self.question.conditions.len() <= MAX_COLUMNS
            && (!has_regexes
                || fit_together(self.question.conditions.iter().flat_map(|condition| &condition.regexes)));
        let Some(condition) = self.question.conditions.pop().filter(|_| is_cheap) else { return false };
        let column = self.index_of(name);
        self.question.conditions.push(Condition { column, ..condition });
        true
    }

    fn index_of(&mut self, name: &str) -> u32 {
        let index = self.columns.iter().position(|known| known == name).unwrap_or_else(|| {
            self.columns.push(name.to_owned());
            self.columns.len() - 1
        });
        index as u32
    }
}
