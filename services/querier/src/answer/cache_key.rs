//! Computes the cache key of an answer from the question and the ids of the segments that it reads.
//!
//! There is no key while an ingester has rows for the answer. The key is computed before any row is read, so
//! a row that arrives later changes the next key: it is then in an ingester or in another segment.

use futures_util::StreamExt;
use larch_engine::parse_filter;
use larch_logql::{Expr, Steps, parse, parse_log};
use larch_proto::{
    CountedLabels, Direction, PieceTenant, PlanRequest, PlanTarget, Question, ReadBatch, ReadHead,
};
use larch_rpc::{CallError, StreamResponse};
use larch_types::SegmentId;
use xxhash_rust::xxh3::Xxh3Default;

use super::table::table_read;
use crate::rows::{Expiry, Read, ReadAnswer, fetch_plan, log_read, metric_reads, needs_new_plan, plan_scope};
use crate::task::Task;

/// Returns `None` if the answer must not be cached.
pub(super) async fn compute(task: &Task, question: &Question) -> Result<Option<u128>, CallError> {
    if !task.context.reads_segments() {
        return Ok(None);
    }
    let Some(reads) = reads(task, question) else { return Ok(None) };
    let mut hash = Xxh3Default::new();
    hash_question(task, question, &mut hash);
    for tenant in &task.context.tenants {
        for read in &reads {
            match hash_read(task, tenant, read, &mut hash).await {
                Ok(true) => {}
                Ok(false) => return Ok(None),
                // A merge or repair has just replaced a planned segment.
                Err(error) if needs_new_plan(&error) => return Ok(None),
                Err(error) => return Err(error),
            }
        }
    }
    Ok(Some(hash.digest128()))
}

/// Returns the reads of the question, or `None` if its answers are not cached. Invalid queries have no reads
/// here; running them returns the error.
fn reads(task: &Task, question: &Question) -> Option<Vec<Read>> {
    match question {
        Question::Logs { query, direction, .. } => {
            let log = parse_log(query).ok()?;
            Some(vec![log_read(&log, task.range, *direction, 0)])
        }
        Question::Fields { query, .. } => {
            Some(vec![log_read(&parse_log(query).ok()?, task.range, Direction::Forward, 0)])
        }
        Question::Table(question) => {
            Some(vec![table_read(question, &parse_filter(&question.filter).ok()?, task.range)])
        }
        Question::Metric { query, start, end, step } => {
            let expr: Expr = parse(query).ok()?;
            let steps =
                if step.is_zero() { Some(Steps::at(*start)) } else { Steps::range(*start, *end, *step) };
            let reads = metric_reads(&expr, steps?, task.range);
            Some(reads.into_iter().map(|one| one.read).collect())
        }
        Question::Volume { any_of, .. } | Question::Stats { any_of } => {
            Some(vec![Read::all(any_of.clone(), task.range)])
        }
        Question::Page(_)
        | Question::Labels { .. }
        | Question::Estimate { .. }
        | Question::Patterns { .. } => None,
    }
}

/// Hashes everything that determines the answer, except for the stored rows.
fn hash_question(task: &Task, question: &Question, hash: &mut Xxh3Default) {
    let context = &task.context;
    // `Debug` quotes texts, so different questions have different texts.
    let text = format!("{question:?} {:?} {:?} {:?}", task.range, context.shard, context.tenants);
    hash.update(text.as_bytes());
}

/// Hashes the ids of planned segments and deletes. Returns false if an ingester has rows.
async fn hash_read(
    task: &Task,
    tenant: &PieceTenant,
    read: &Read,
    hash: &mut Xxh3Default,
) -> Result<bool, CallError> {
    let context = &task.context;
    let Some(selection) = context.selection(tenant, &read.any_of, (read.start, read.end)) else {
        return Ok(true);
    };
    // Rows of this range expire while the answer is cached.
    if Expiry::now(context, &tenant.tenant).reaches(read.start) {
        return Ok(false);
    }
    let mut answers =
        context.read_tenant(&tenant.tenant, &Read { limit: 1, ..read.clone() }, selection.clone(), 0).await?;
    for answer in &mut answers {
        if holds_rows(&mut answer.answer).await? {
            return Ok(false);
        }
    }
    let heads = answers.iter().map(|answer: &ReadAnswer| &answer.answer.head);
    // The heads name segments that ingesters have just handed over.
    let scope = plan_scope(context, selection, heads);
    let request = PlanRequest {
        scope,
        needles: read.needles.clone(),
        of: PlanTarget::Segments,
        labels: CountedLabels::All,
    };
    let (head, segments) = fetch_plan(context, &tenant.tenant, &request).await?;
    let mut deletes: Vec<u128> = head.deletes.iter().map(|one| one.id.as_u128()).collect();
    let mut ids: Vec<SegmentId> = segments.iter().map(|segment| segment.entry.id).collect();
    deletes.sort_unstable();
    ids.sort_unstable();
    ids.dedup();
    hash.update(&(deletes.len() as u64).to_le_bytes());
    deletes.iter().for_each(|id| hash.update(&id.to_le_bytes()));
    hash.update(&(ids.len() as u64).to_le_bytes());
    ids.iter().for_each(|id| hash.update(&id.as_u128().to_le_bytes()));
    Ok(true)
}

async fn holds_rows(answer: &mut StreamResponse<ReadHead, ReadBatch>) -> Result<bool, CallError> {
    while let Some(batch) = answer.body.next().await {
        if !matches!(batch?, ReadBatch::Rows(batch) if batch.rows.is_empty()) {
            return Ok(true);
        }
    }
    Ok(false)
}
