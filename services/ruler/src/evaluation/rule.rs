//! Evaluates one rule: runs its queries, and turns their results into alerts or samples.

use std::collections::BTreeMap;
use std::sync::Arc;

use larch_logql::{Memory, Sample};
use larch_rpc::CallError;
use larch_rules::{
    AlertTiming, Expansion, InvalidRows, LimitExceeded, OverBudget, Progress, QueryResult, RuleBudget,
    RuleError, RuleKind, RuleProgram, Series, TemplateContext, Transition, sample_bytes, series_bytes,
};
use larch_types::Timestamp;

use crate::group::RunningGroup;
use crate::query::QueryOrigin;
use crate::ruler::Ruler;
use crate::table::{TableError, read_table, table_bytes};
use crate::work::WorkError;

/// The rules of a group at one evaluation time.
pub(super) struct Evaluator<'a> {
    ruler: &'a Arc<Ruler>,
    group: &'a Arc<RunningGroup>,
    now: Timestamp,
    /// Results of queries that several rules need. `None` if the query failed.
    answers: BTreeMap<Arc<str>, Option<Arc<[Sample]>>>,
    /// Pays for the answers.
    memory: Memory,
}

/// The results of a rule.
#[derive(Debug, Default)]
pub(super) struct Outcome {
    pub(super) samples: usize,
    pub(super) transitions: Vec<Transition>,
    /// Of a recording rule.
    pub(super) series: Vec<Series>,
    /// Memory of the rule's alerts or series until its next evaluation.
    pub(super) kept_bytes: usize,
}

#[derive(Debug, thiserror::Error)]
pub(super) enum RuleFailure {
    #[error("rule result is not a vector or scalar")]
    LogQuery,
    #[error(transparent)]
    Query(#[from] CallError),
    #[error(transparent)]
    Table(TableError),
    #[error(transparent)]
    Rule(#[from] RuleError),
    #[error(transparent)]
    ManyAlerts(#[from] LimitExceeded),
    #[error("exceeded limit of {limit} with {series} series")]
    ManySeries { limit: u64, series: usize },
    #[error(transparent)]
    Work(#[from] WorkError),
}

/// The evaluation of an alerting rule. It pauses whenever a template needs a query.
struct AlertRun {
    index: usize,
    timing: AlertTiming,
    now: Timestamp,
    expansion: Expansion,
    /// Bytes that are still held for the earlier alerts.
    prepaid: usize,
}

/// The state of an alerting rule after a turn on a thread.
enum Step {
    Done(Outcome),
    Needs(String, AlertRun),
}

impl<'a> Evaluator<'a> {
    pub(super) fn new(ruler: &'a Arc<Ruler>, group: &'a Arc<RunningGroup>, now: Timestamp) -> Self {
        Self { ruler, group, now, answers: BTreeMap::new(), memory: ruler.memory.of(&group.id.tenant) }
    }

    /// `paid` has the bytes that are held for the earlier results of the rule. If those exceed the budget, only an empty
    /// result succeeds: old alerts can resolve, but no new ones start.
    pub(super) async fn evaluate(
        &mut self,
        index: usize,
        paid: Result<usize, OverBudget>,
    ) -> Result<Outcome, RuleFailure> {
        let rule = &self.group.program.rules[index];
        let time = self.now.minus(self.group.group().query_offset);
        let result =
            if rule.is_sql { self.rows(rule, time).await? } else { self.samples(index, time).await?.into() };
        let prepaid = if result.samples.is_empty() { 0 } else { paid.map_err(RuleError::from)? };
        let mut memory = self.ruler.memory.of(&self.group.id.tenant);
        pay(&mut memory, result.bytes())?;
        match rule.kind {
            RuleKind::Alerting(timing) => {
                let expansion = Expansion::new(result);
                self.alert(AlertRun { index, timing, now: self.now, expansion, prepaid }, memory).await
            }
            RuleKind::Recording => self.record(index, result.samples, memory, prepaid).await,
        }
    }

    /// The result of the statement.
    async fn rows(&self, rule: &RuleProgram, time: Timestamp) -> Result<QueryResult, RuleFailure> {
        let json = self.wait_for(self.ruler.queries.sql(self.origin(rule), &rule.query, time)).await?;
        let mut memory = self.ruler.memory.of(&self.group.id.tenant);
        let kind = rule.kind;
        pay(&mut memory, table_bytes(&json))?;
        Ok(self.compute(memory, move |_, _, budget| Ok(read_table(&json, kind, budget)?)).await?.0)
    }

    /// The result of the expression, from queries that are shared with other rules if possible.
    async fn samples(&mut self, index: usize, time: Timestamp) -> Result<Vec<Sample>, RuleFailure> {
        let group = self.group;
        let rule = &group.program.rules[index];
        if rule.metric.is_none() {
            return Err(RuleFailure::LogQuery);
        }
        // A part can have too many series although the whole expression has few.
        if let Some(results) = self.shared_results(rule, time).await {
            let memory = self.ruler.memory.of(&group.id.tenant);
            let joined = self.compute(memory, move |_, group, budget| {
                let rule = &group.program.rules[index];
                let results: Vec<&[Sample]> = results.iter().map(|samples| &**samples).collect();
                let parts = rule.shared.as_ref().zip(rule.metric.as_ref());
                Ok(parts.and_then(|(shared, metric)| shared.join(metric, &results, time, budget).ok()))
            });
            if let (Some(samples), _) = joined.await? {
                return Ok(samples);
            }
        }
        self.ask(rule, &rule.query, time).await
    }

    async fn shared_results(&mut self, rule: &RuleProgram, time: Timestamp) -> Option<Vec<Arc<[Sample]>>> {
        let mut results = Vec::new();
        for query in &rule.shared.as_ref()?.queries {
            if !self.answers.contains_key(query) {
                let answer = self.ask(rule, query, time).await.ok();
                let answer = answer.filter(|samples| pay(&mut self.memory, sample_bytes(samples)).is_ok());
                self.answers.insert(Arc::clone(query), answer.map(Arc::from));
            }
            results.push(self.answers.get(query)?.clone()?);
        }
        Some(results)
    }

    async fn ask(
        &self,
        rule: &RuleProgram,
        query: &str,
        time: Timestamp,
    ) -> Result<Vec<Sample>, RuleFailure> {
        self.wait_for(self.ruler.queries.instant(self.origin(rule), query, time)).await
    }

    fn origin<'r>(&'r self, rule: &'r RuleProgram) -> QueryOrigin<'r> {
        let tenant = &self.group.id.tenant;
        let sources = &self.group.group().source_tenants;
        QueryOrigin { tenant, sources, rule: &rule.name, kind: rule.kind }
    }

    /// Runs a query when it is the tenant's turn.
    async fn wait_for<T>(&self, query: impl Future<Output = Result<T, CallError>>) -> Result<T, RuleFailure> {
        let ruler = self.ruler;
        let scope = &self.group.scope;
        let turn = ruler.query_slots.turn(&self.group.id.tenant);
        let _turn = scope.until_cancelled(turn).await.ok_or(WorkError::Cancelled)?;
        // The scope cancels only the query, so that a clean stop waits until the mark is removed.
        let asked = ruler.crashes.mark_if_slow(self.group.fingerprint, scope.until_cancelled(query));
        Ok(asked.await.ok_or(WorkError::Cancelled)??)
    }

    async fn record(
        &self,
        index: usize,
        samples: Vec<Sample>,
        memory: Memory,
        prepaid: usize,
    ) -> Result<Outcome, RuleFailure> {
        let recorded = self.compute(memory, move |_, group, budget| {
            budget.prepaid = prepaid;
            let series = group.program.rules[index].records(&samples, budget)?;
            let limit = group.group().limit;
            if limit > 0 && series.len() as u64 > limit {
                return Err(RuleFailure::ManySeries { limit, series: series.len() });
            }
            let kept_bytes = series.iter().map(|series| series_bytes(&series.labels)).sum();
            Ok(Outcome { samples: samples.len(), transitions: Vec::new(), series, kept_bytes })
        });
        Ok(recorded.await?.0)
    }

    /// Expands the templates, of which some run queries, and updates the alerts.
    async fn alert(&self, mut run: AlertRun, mut memory: Memory) -> Result<Outcome, RuleFailure> {
        loop {
            let advanced =
                self.compute(memory, move |ruler, group, budget| run.advance(ruler, group, budget));
            let (query, mut paused, mut paid) = match advanced.await? {
                (Step::Done(outcome), _) => return Ok(outcome),
                (Step::Needs(query, paused), paid) => (query, paused, paid),
            };
            let answer = self.ask(&self.group.program.rules[paused.index], &query, self.now).await;
            pay(&mut paid, answer.as_deref().map_or(0, sample_bytes))?;
            paused.expansion.answer(query, answer.map_err(Box::from));
            run = paused;
            memory = paid;
        }
    }

    /// Runs work on a thread. `memory` pays for it, and is returned with its result.
    async fn compute<T: Send + 'static>(
        &self,
        memory: Memory,
        work: impl FnOnce(&Ruler, &RunningGroup, &mut RuleBudget<'_>) -> Result<T, RuleFailure> + Send + 'static,
    ) -> Result<(T, Memory), RuleFailure> {
        let ruler = Arc::clone(self.ruler);
        let group = Arc::clone(self.group);
        let done =
            self.ruler.evaluators.run_in(&self.group.scope, &self.group.id.tenant, move |is_stopped| {
                let _mark = ruler.crashes.mark(group.fingerprint);
                let mut budget = RuleBudget::new(memory, is_stopped);
                Ok((work(&ruler, &group, &mut budget)?, budget.memory))
            });
        done.await?
    }
}

impl AlertRun {
    fn advance(
        mut self,
        ruler: &Ruler,
        group: &RunningGroup,
        budget: &mut RuleBudget<'_>,
    ) -> Result<Step, RuleFailure> {
        let rule = &group.program.rules[self.index];
        let context = TemplateContext {
            external_labels: &ruler.settings.external_labels,
            external_url: &ruler.settings.external_url,
            now: self.now,
        };
        budget.prepaid = self.prepaid;
        let found = match self.expansion.advance(rule, &context, budget)? {
            Progress::Done(found) => found,
            Progress::Needs(query) => {
                return Ok(Step::Needs(query, Self { prepaid: budget.prepaid, ..self }));
            }
        };
        let samples = found.len();
        let alerts = &mut group.status.lock().rules[self.index].alerts;
        let transitions = alerts.update(self.timing, found, group.group().limit, self.now)?;
        let kept_bytes = rule.alerts_bytes(alerts);
        Ok(Step::Done(Outcome { samples, transitions, series: Vec::new(), kept_bytes }))
    }
}

impl From<TableError> for RuleFailure {
    fn from(error: TableError) -> Self {
        match error {
            // A lack of memory has one form, because it makes the rule forget its resolved alerts.
            TableError::Rows(InvalidRows::OverBudget(error)) => Self::Rule(error.into()),
            error => Self::Table(error),
        }
    }
}

fn pay(memory: &mut Memory, bytes: usize) -> Result<(), RuleError> {
    memory.take(bytes).map_err(|error| OverBudget::from(error).into())
}
