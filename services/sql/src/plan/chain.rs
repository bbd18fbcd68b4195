//! Collapses the filters and projections above a scan, so that all their expressions refer to the columns of the table.

use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::common::{Column, DFSchema, DFSchemaRef};
use datafusion::error::Result;
use datafusion::logical_expr::expr_rewriter::unnormalize_cols;
use datafusion::logical_expr::utils::split_conjunction;
use datafusion::logical_expr::{Expr, LogicalPlan};

/// Its expressions have columns without qualifiers.
pub(super) struct Chain {
    /// Joined by `AND`.
    pub(super) predicates: Vec<Expr>,
    /// One for each column of the schema.
    pub(super) outputs: Vec<Expr>,
    /// Of the topmost node.
    pub(super) schema: DFSchemaRef,
}

impl Chain {
    /// `None` if there are other nodes between this one and a scan.
    pub(super) fn of(plan: &LogicalPlan) -> Result<Option<Self>> {
        let schema = DFSchemaRef::clone(plan.schema());
        let input = match plan {
            LogicalPlan::TableScan(scan) => {
                let predicates = unnormalize_cols(scan.filters.iter().cloned());
                let outputs = schema.fields().iter().map(|field| column(field.name())).collect();
                return Ok(Some(Self { predicates, outputs, schema }));
            }
            LogicalPlan::Filter(filter) => &filter.input,
            LogicalPlan::Projection(projection) => &projection.input,
            LogicalPlan::SubqueryAlias(alias) => &alias.input,
            _ => return Ok(None),
        };
        let Some(mut chain) = Self::of(input)? else { return Ok(None) };
        if let LogicalPlan::Filter(filter) = plan {
            let predicate = chain.expand(&filter.predicate)?;
            chain.predicates.extend(split_conjunction(&predicate).into_iter().cloned());
        } else if let LogicalPlan::Projection(projection) = plan {
            chain.outputs = projection.expr.iter().map(|expr| chain.expand(expr)).collect::<Result<_>>()?;
        }
        Ok(Some(Self { schema, ..chain }))
    }

    /// Takes an expression on the result of the chain. Also removes its aliases.
    pub(super) fn expand(&self, expr: &Expr) -> Result<Expr> {
        let replace = |expr| match expr {
            Expr::Column(column) => {
                Ok(Transformed::yes(self.outputs[self.schema.index_of_column(&column)?].clone()))
            }
            Expr::Alias(alias) => Ok(Transformed::yes(*alias.expr)),
            other => Ok(Transformed::no(other)),
        };
        Ok(expr.clone().transform_up(replace)?.data)
    }
}

/// Unlike `col`, it does not parse the name.
pub(super) fn column(name: &str) -> Expr {
    Expr::Column(Column::new_unqualified(name))
}

pub(super) fn column_name(expr: &Expr) -> Option<&str> {
    if let Expr::Column(column) = expr { Some(&column.name) } else { None }
}

/// Gives expressions the names of a schema, so that the nodes above them find their columns.
pub(super) fn name_like(exprs: Vec<Expr>, schema: &DFSchema) -> Vec<Expr> {
    let named = exprs.into_iter().zip(schema.iter());
    named.map(|(expr, (qualifier, field))| expr.alias_qualified(qualifier.cloned(), field.name())).collect()
}
