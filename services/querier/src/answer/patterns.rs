//! Merges the patterns that ingesters have found in lines.

use std::collections::{BTreeMap, HashMap};

use futures_util::TryStreamExt;
use larch_proto::{
    Pattern, PatternBatch, PatternSeries, PatternsRequest, QueryStatistics, ResultPart, Selector,
};
use larch_rpc::CallError;
use larch_types::{Span, StreamId, Timestamp};

use super::output::Output;
use crate::rows::Budget;
use crate::task::Task;

/// Memory of a sample, and of a pattern without its text.
const SAMPLE_BYTES: usize = 64;
const PATTERN_BYTES: usize = 256;

pub(super) async fn answer(
    task: &Task,
    any_of: &[Selector],
    step: Span,
    output: &Output,
) -> Result<QueryStatistics, CallError> {
    let context = &task.context;
    let mut sums: BTreeMap<(String, String), BTreeMap<Timestamp, u64>> = BTreeMap::new();
    let mut budget = context.budget();
    let mut statistics = QueryStatistics::default();
    for tenant in &context.tenants {
        let Some(selection) = context.selection(tenant, any_of, task.range) else { continue };
        let request = PatternsRequest { selection, step };
        let answers = context
            .ask_ingesters(&tenant.tenant, &request, |ingester, call, request| async move {
                ingester.patterns(call, request).await
            })
            .await?;
        statistics.ingesters_asked = statistics.ingesters_asked.max(answers.len() as u64);
        let mut patterns = TenantPatterns::default();
        for answer in answers {
            let mut body = answer.answer.body;
            while let Some(batch) = body.try_next().await? {
                statistics.ingester_batches += 1;
                patterns.add(batch, &mut budget)?;
            }
        }
        patterns.add_to(&mut sums);
    }
    let mut all = Vec::with_capacity(sums.len());
    for ((text, level), counts) in sums {
        all.push(PatternSeries { text, level, counts: counts.into_iter().collect() });
    }
    output.send_list(all, |one| (1 + one.counts.len(), 0), ResultPart::Patterns).await?;
    Ok(statistics)
}

/// Patterns of one tenant: number of rows by text, level, stream and step. If replicas disagree, the largest
/// number is used, because patterns do not show which rows are copies.
#[derive(Default)]
struct TenantPatterns(BTreeMap<(String, String), HashMap<(StreamId, Timestamp), u64>>);

impl TenantPatterns {
    fn add(&mut self, batch: PatternBatch, budget: &mut Budget) -> Result<(), CallError> {
        let streams: Vec<StreamId> = batch.streams.iter().map(|text| StreamId::of_canonical(text)).collect();
        for pattern in batch.patterns {
            let Pattern { stream, level, text, samples } = pattern;
            // Batches of other processes are checked when they are received, so this never skips a pattern.
            let Some(stream) = streams.get(stream as usize) else { continue };
            let level = level.and_then(|place| batch.levels.get(place as usize)).cloned().unwrap_or_default();
            let bytes = PATTERN_BYTES + text.len() + level.len();
            let known = self.0.entry((text, level)).or_default();
            if known.is_empty() {
                budget.take(bytes)?;
            }
            for sample in samples {
                let rows = known.entry((*stream, sample.start)).or_insert_with(|| 0);
                if *rows == 0 {
                    budget.take(SAMPLE_BYTES)?;
                }
                *rows = sample.rows.max(*rows);
            }
        }
        Ok(())
    }

    fn add_to(self, sums: &mut BTreeMap<(String, String), BTreeMap<Timestamp, u64>>) {
        for (pattern, samples) in self.0 {
            let sums = sums.entry(pattern).or_default();
            for ((_, start), rows) in samples {
                *sums.entry(start).or_default() += rows;
            }
        }
    }
}
