//! Sets up DataFusion, and runs a statement from its text to its output.

use std::sync::Arc;

use datafusion::arrow::array::{ArrayRef, RecordBatch, StringArray};
use datafusion::arrow::temporal_conversions::timestamp_ns_to_datetime;
use datafusion::error::Result;
use datafusion::execution::disk_manager::{DiskManagerBuilder, DiskManagerMode};
use datafusion::execution::runtime_env::RuntimeEnvBuilder;
use datafusion::execution::{SessionState, SessionStateBuilder, SessionStateDefaults};
use datafusion::optimizer::Optimizer;
use datafusion::physical_optimizer::optimizer::PhysicalOptimizer;
use datafusion::physical_plan::execute_stream;
use datafusion::prelude::SessionConfig;
use futures_util::StreamExt;
use larch_proto::sql::{Format, Plan, Statement, from_engine};

use crate::connection::Connection;
use crate::dialect::{Rewritten, rewrite};
use crate::functions::{Scalar, percentile};
use crate::output::{MAX_JSON_ROWS, write_result};
use crate::plan::{Pushdown, explain, plan_query};
use crate::scan::BATCH_ROWS;
use crate::typing::Typing;

/// They move expressions into projections of their own, which pushdown would only undo.
const UNUSED_RULES: [&str; 3] =
    ["common_sub_expression_eliminate", "extract_leaf_expressions", "push_down_leaf_projections"];

/// They serve tables with statistics, filters and many partitions, and would only make planning slower.
const UNUSED_PHYSICAL_RULES: [&str; 8] = [
    "aggregate_statistics",
    "EnsureCooperative",
    "FilterPushdown",
    "FilterPushdown(Post)",
    "HashJoinBuffering",
    "ProjectionPushdown",
    "PushdownSort",
    "TopKRepartition",
];

pub(crate) struct Session(SessionState);

impl Session {
    pub(crate) fn new(max_memory: usize, connection: &Arc<Connection>) -> Result<Self> {
        let mut config = SessionConfig::new().with_target_partitions(1).with_batch_size(BATCH_ROWS);
        let parser = &mut config.options_mut().sql_parser;
        parser.enable_ident_normalization = false;
        parser.map_string_types_to_utf8view = false;
        parser.collect_spans = true;
        "nulls_last".clone_into(&mut parser.default_null_ordering);
        let no_disk = DiskManagerBuilder::default().with_mode(DiskManagerMode::Disabled);
        let runtime =
            RuntimeEnvBuilder::new().with_memory_limit(max_memory, 1.0).with_disk_manager_builder(no_disk);
        let mut rules = Optimizer::new().rules;
        rules.retain(|rule| !UNUSED_RULES.contains(&rule.name()));
        let mut physical_rules = PhysicalOptimizer::new().rules;
        physical_rules.retain(|rule| !UNUSED_PHYSICAL_RULES.contains(&rule.name()));
        let mut planners = SessionStateDefaults::default_expr_planners();
        planners.insert(0, Arc::new(Typing(Arc::clone(connection))));
        // Of two functions with one name, the later one counts.
        let mut functions = SessionStateDefaults::default_scalar_functions();
        functions.extend(Scalar::PUBLIC.map(|scalar| Arc::new(scalar.function(None))));
        let mut aggregates = SessionStateDefaults::default_aggregate_functions();
        aggregates.push(Arc::new(percentile()));
        let state = SessionStateBuilder::new()
            .with_config(config)
            .with_runtime_env(runtime.build_arc()?)
            .with_optimizer_rules(rules)
            .with_physical_optimizer_rules(physical_rules)
            .with_expr_planners(planners)
            .with_scalar_functions(functions)
            .with_aggregate_functions(aggregates)
            .with_window_functions(SessionStateDefaults::default_window_functions());
        Ok(Self(state.build()))
    }

    /// Returns the number of rows in the output.
    pub(crate) fn run(&self, statement: &Statement, connection: &Arc<Connection>) -> Result<u64> {
        let Rewritten { query, is_explain, columns, warnings } =
            rewrite(&statement.text, &statement.parameters)?;
        for warning in warnings {
            connection.warn(warning)?;
        }
        let mut state = self.0.clone();
        let format = statement.format();
        state.execution_props_mut().query_execution_start_time =
            timestamp_ns_to_datetime(statement.now_ns).map(|now| now.and_utc());
        // One row more than fits is enough to refuse the result.
        let max_rows = (format == Format::Json && !is_explain).then_some(MAX_JSON_ROWS + 1);
        let mut pushdown =
            Pushdown { columns: &columns, connection, is_enabled: !statement.no_pushdown, scans: Vec::new() };
        let plan = pushdown.rewrite(plan_query(&mut state, query, &columns, max_rows, connection)?)?;
        if is_explain {
            let lines: ArrayRef = Arc::new(StringArray::from(explain(&plan, &pushdown.scans)));
            let batch = RecordBatch::try_from_iter([("plan", lines)])?;
            return write_result(connection, format, &batch.schema(), [Ok(batch)].into_iter());
        }
        // The tasks of DataFusion end with this runtime, so none of them can read a block of the next statement.
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build()?;
        let _context = runtime.enter();
        let physical = runtime.block_on(state.query_planner().create_physical_plan(&plan, &state))?;
        connection.send(from_engine::Kind::Plan(Plan { scans: pushdown.scans }))?;
        let mut batches = execute_stream(physical, state.task_ctx())?;
        write_result(
            connection,
            format,
            &batches.schema(),
            std::iter::from_fn(|| runtime.block_on(batches.next())),
        )
    }
}
