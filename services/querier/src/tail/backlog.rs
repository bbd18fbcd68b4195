//! Reads the rows from before a live tail, and subscribes to the rows that follow them.
//!
//! Each ingester reports the log position at which the read ends, and the subscription starts
//! there. So no row is missing between the two.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use larch_logql::{EvalLimits, LogEvaluation, LogParams, LogRow, Origin, QueryBudget};
use larch_membership::ServiceKind;
use larch_proto::{Direction, PieceTenant, WalPoint};
use larch_role::{Amount, UsageItem, selected_service};
use larch_rpc::CallError;
use larch_store::MAX_VIEW_AGE;
use larch_types::{ErrorKind, NodeId, Span, Timestamp};
use tracing::debug;

use super::session::Session;
use super::subscription::{LiveIngester, Subscriber};
use crate::cpu::Cpu;
use crate::feed::feed;
use crate::rows::{
    AnswerHead, OpenRows, QueryContext, Read, Warnings, explain_missing_segment, log_read, needs_new_plan,
    to_call_error,
};

/// An ingester may no longer have the log from where the read ended. The read is then repeated, and it covers
/// the gap because the subscription is open by then. So the second try normally succeeds.
const MAX_TRIES: usize = 3;

pub(super) struct Backlog {
    /// Oldest first. The origin identifies copies of a row.
    pub(super) rows: Vec<(Origin, LogRow)>,
    pub(super) live: BTreeMap<NodeId, LiveIngester>,
}

impl Session {
    pub(super) async fn read_backlog(
        &self,
        start: Timestamp,
        subscriber: &Subscriber,
        cpu: &Cpu,
    ) -> Result<Backlog, CallError> {
        let deps = &self.tails.deps;
        let _turn = self.tails.backlogs.turn(&self.tenant).await;
        let timeout = deps.limits.limits(&self.tenant).query_timeout.to_std();
        let max_memory = deps.config.querier.engine.max_memory;
        let mut context = QueryContext {
            deps: Arc::clone(deps),
            call: self.call_context(timeout)?,
            tenants: vec![PieceTenant { tenant: self.tenant.clone(), policy: self.policy.clone() }],
            shard: None,
            memory: QueryBudget::of_tenant(max_memory, &deps.memory, &self.tenant, cpu.stop_flag()),
            max_bytes: 0,
            max_view_age: MAX_VIEW_AGE,
            warnings: Warnings::default(),
        };
        let mut live = BTreeMap::new();
        let rows = match self.read_rows(&context, start, subscriber, cpu, &mut live).await {
            // A merge or repair replaced a planned segment. Nothing was sent yet, so the read can be repeated.
            Err(error) if needs_new_plan(&error) => {
                debug!(%error, "planning again: a planned segment was replaced");
                context.max_view_age = Duration::ZERO;
                let rows = self.read_rows(&context, start, subscriber, cpu, &mut live).await;
                rows.map_err(explain_missing_segment)?
            }
            rows => rows?,
        };
        Ok(Backlog { rows: rows.into_iter().rev().collect(), live })
    }

    /// Returns the newest rows, newest first.
    async fn read_rows(
        &self,
        context: &QueryContext,
        start: Timestamp,
        subscriber: &Subscriber,
        cpu: &Cpu,
        live: &mut BTreeMap<NodeId, LiveIngester>,
    ) -> Result<Vec<(Origin, LogRow)>, CallError> {
        let log = self.request.query.clone();
        // Includes stored rows with future timestamps, because the subscription does not repeat them.
        let end = Timestamp::MAX;
        let read = log_read(&log, (start, end), Direction::Backward, u64::from(self.request.limit));
        let params = LogParams {
            start,
            end,
            direction: Direction::Backward,
            limit: self.request.limit as usize,
            interval: Span::ZERO,
            now: context.deps.env.clock.now(),
        };
        let max_memory = context.deps.config.querier.engine.max_memory;
        let limits = EvalLimits { max_series: 0, max_range: None, max_memory };
        // Compiling regexes may take half a second.
        let evaluation = cpu.run(move |_| LogEvaluation::new(&log, params, &limits)).await?;
        let evaluation = evaluation.map_err(|error| to_call_error(&error))?.within(&context.memory);
        let mut open = self.open_without_gap(context, &read, subscriber, live).await?;
        let evaluation = feed(cpu, &mut open.rows, evaluation).await;
        let read = open.rows.totals();
        self.count_scan(read.line_bytes.saturating_add(read.metadata_bytes));
        let evaluation = evaluation?;
        cpu.run(move |_| evaluation.finish_with_origins()).await
    }

    fn count_scan(&self, bytes: u64) {
        // The rows are read already. A budget that is used up now stops the next request.
        drop(self.authority.charge(bytes));
        let deps = &self.tails.deps;
        let service = selected_service([self.request.query.matchers.as_slice()]).to_owned();
        let item = UsageItem::Scanned { service, key: self.authority.credential_name() };
        deps.usage.add(deps.env.clock.now(), &self.tenant, item, Amount { bytes, count: 1 });
    }

    /// Repeats the read until every subscription starts where the read ends. Subscriptions stay open between
    /// tries.
    async fn open_without_gap(
        &self,
        context: &QueryContext,
        read: &Read,
        subscriber: &Subscriber,
        live: &mut BTreeMap<NodeId, LiveIngester>,
    ) -> Result<OpenRows, CallError> {
        for _ in 0..MAX_TRIES {
            let open = context.open(std::slice::from_ref(read)).await?;
            let mut has_gap = false;
            for AnswerHead { node, head, .. } in &open.heads {
                if !live.contains_key(node) {
                    let from = WalPoint { node: head.node, position: head.wal_position, process_start: None };
                    live.insert(*node, self.subscribe(*node, from, subscriber).await?);
                }
                if let Some(live) = live.get_mut(node) {
                    live.covered = head.wal_position;
                    has_gap |= live.subscription.head.position > live.covered;
                }
            }
            if !has_gap {
                return Ok(open);
            }
        }
        Err(CallError::new(
            ErrorKind::Unavailable,
            "an ingester no longer has the log that follows the read rows",
        ))
    }

    async fn subscribe(
        &self,
        node: NodeId,
        from: WalPoint,
        subscriber: &Subscriber,
    ) -> Result<LiveIngester, CallError> {
        let deps = &self.tails.deps;
        let view = deps.members.view();
        let member = view
            .find(ServiceKind::Ingester, node)
            .ok_or_else(|| CallError::new(ErrorKind::Unavailable, format!("ingester {node} has left")))?;
        let subscription = subscriber.subscribe(deps, &member.address, from).await?;
        Ok(LiveIngester { covered: from.position, subscription })
    }
}
