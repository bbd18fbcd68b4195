//! Plans a statement with DataFusion, and then moves as much of its work as possible into scans.

mod chain;
mod conditions;
mod equality;
mod explain;
mod groups;
mod pushdown;

use std::sync::Arc;

use datafusion::arrow::datatypes::{DataType, SchemaRef};
use datafusion::common::TableReference;
use datafusion::common::tree_node::TreeNodeRecursion;
use datafusion::config::ConfigOptions;
use datafusion::error::Result;
use datafusion::execution::SessionState;
use datafusion::logical_expr::builder::LogicalTableSource;
use datafusion::logical_expr::planner::{ContextProvider, ExprPlanner};
use datafusion::logical_expr::{
    AggregateUDF, Expr, HigherOrderUDF, LogicalPlan, LogicalPlanBuilder, ScalarUDF, TableSource, WindowUDF,
};
use datafusion::sql::planner::SqlToRel;
use datafusion::sql::sqlparser::ast::{Query, Statement};

use crate::columns::{Columns, unique_name};
use crate::connection::Connection;

pub(crate) use explain::explain;
pub(crate) use pushdown::Pushdown;

/// All that a statement can refer to. It has no files, table functions or variables.
struct SqlCatalog<'s> {
    state: &'s SessionState,
    logs: SchemaRef,
}

/// Returns the optimised plan, in which scans still read whole tables.
pub(crate) fn plan_query(
    state: &mut SessionState,
    query: Box<Query>,
    columns: &Columns,
    max_rows: Option<usize>,
    connection: &Arc<Connection>,
) -> Result<LogicalPlan> {
    let catalog = SqlCatalog { state, logs: columns.schema() };
    let plan = SqlToRel::new(&catalog).sql_statement_to_plan(Statement::Query(query))?;
    let mut names = Vec::<String>::new();
    let mut shown = Vec::new();
    for column in plan.schema().columns().into_iter().filter(|column| !columns.is_hidden(&column.name)) {
        let name =
            unique_name(Columns::shown_name(&column.name), |name| names.iter().any(|taken| taken == name));
        shown.push(Expr::Column(column).alias(&name));
        names.push(name);
    }
    let mut plan = LogicalPlanBuilder::from(plan).project(shown)?;
    if max_rows.is_some() {
        plan = plan.limit(0, max_rows)?;
    }
    let plan = equality::compare_values(plan.build()?, state, connection)?;
    // Pushdown does the rest for them, and further passes would take as long as a lookup by id.
    if has_one_scan(&plan)? {
        state.config_mut().options_mut().optimizer.max_passes = 1;
    }
    state.optimize(&plan)
}

fn has_one_scan(plan: &LogicalPlan) -> Result<bool> {
    let is_other = |node: &LogicalPlan| node.inputs().len() > 1 || matches!(node, LogicalPlan::Subquery(_));
    let visit =
        |node: &_| Ok(if is_other(node) { TreeNodeRecursion::Stop } else { TreeNodeRecursion::Continue });
    Ok(plan.apply_with_subqueries(visit)? != TreeNodeRecursion::Stop)
}

impl ContextProvider for SqlCatalog<'_> {
    /// The dialect has refused all other names.
    fn get_table_source(&self, _: TableReference) -> Result<Arc<dyn TableSource>> {
        Ok(Arc::new(LogicalTableSource::new(Arc::clone(&self.logs))))
    }

    fn get_expr_planners(&self) -> &[Arc<dyn ExprPlanner>] {
        self.state.expr_planners()
    }

    fn get_function_meta(&self, name: &str) -> Option<Arc<ScalarUDF>> {
        self.state.scalar_functions().get(name).cloned()
    }

    fn get_higher_order_meta(&self, _: &str) -> Option<Arc<HigherOrderUDF>> {
        None
    }

    fn get_aggregate_meta(&self, name: &str) -> Option<Arc<AggregateUDF>> {
        self.state.aggregate_functions().get(name).cloned()
    }

    fn get_window_meta(&self, name: &str) -> Option<Arc<WindowUDF>> {
        self.state.window_functions().get(name).cloned()
    }

    fn get_variable_type(&self, _: &[String]) -> Option<DataType> {
        None
    }

    fn options(&self) -> &ConfigOptions {
        self.state.config_options()
    }

    // DataFusion would suggest these names for a mistyped one. The dialect does that, with those that are allowed.
    fn udf_names(&self) -> Vec<String> {
        Vec::new()
    }

    fn higher_order_function_names(&self) -> Vec<String> {
        Vec::new()
    }

    fn udaf_names(&self) -> Vec<String> {
        Vec::new()
    }

    fn udwf_names(&self) -> Vec<String> {
        Vec::new()
    }
}
