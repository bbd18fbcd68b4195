//! Returns patterns to a query, one stream at a time, so that mining can continue in between.
//!
//! Patterns do not remember their lines, so a count is left out if any of its lines may be deleted or expired. A pattern
//! with another count is safe to show: each of its words is in all of its lines, and so in a visible one.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use futures_util::stream::{StreamExt, iter, unfold};
use larch_proto::{Pattern, PatternBatch, PatternSample};
use larch_rpc::CallStream;
use larch_types::{Labels, Span, StreamId, TenantId, Timestamp};

use super::Patterns;
use super::samples::{Intervals, Samples};
use super::tenant_patterns::{Stream, TenantPatterns};
use crate::selection::VisibleSelection;

/// Size of a message: large enough to be worth sending, small enough to be buffered.
const MESSAGE_BYTES: usize = 1 << 20;

/// Bytes of a sample in a message.
const SAMPLE_BYTES: usize = 24;

/// An answer that is being sent.
struct Answer {
    patterns: Arc<tokio::sync::Mutex<TenantPatterns>>,
    /// Streams that are not read yet.
    streams: VecDeque<StreamId>,
    /// Messages of the current stream.
    messages: VecDeque<PatternBatch>,
    query: PatternQuery,
}

struct PatternQuery {
    selection: VisibleSelection,
    step: Span,
    intervals: Intervals,
}

impl Patterns {
    /// `step` is rounded up to the interval in which rows are counted.
    pub(crate) async fn read(
        &self,
        tenant: &TenantId,
        selection: VisibleSelection,
        step: Span,
    ) -> CallStream<PatternBatch> {
        let Some(patterns) = self.tenants().get(tenant).cloned() else { return iter([]).boxed() };
        let streams = patterns.lock().await.ids().into();
        let intervals = self.intervals();
        let query = PatternQuery { selection, step: step.max(intervals.width), intervals };
        let answer = Answer { patterns, streams, messages: VecDeque::new(), query };
        unfold(answer, |mut answer| async {
            let message = answer.next().await?;
            Some((Ok(message), answer))
        })
        .boxed()
    }
}

impl Answer {
    async fn next(&mut self) -> Option<PatternBatch> {
        loop {
            if let Some(message) = self.messages.pop_front() {
                return Some(message);
            }
            let id = self.streams.pop_front()?;
            {
                let patterns = self.patterns.lock().await;
                let stream = patterns.stream(id);
                let selection = &self.query.selection;
                if let Some(stream) = stream.filter(|stream| selection.has_stream(&stream.labels, id)) {
                    self.messages = self.query.messages(stream);
                }
            }
            tokio::task::yield_now().await;
        }
    }
}

impl PatternQuery {
    fn messages(&self, stream: &Stream) -> VecDeque<PatternBatch> {
        let empty = || PatternBatch {
            streams: vec![stream.text.clone()],
            levels: stream.levels.iter().map(|level| level.name.to_string()).collect(),
            patterns: Vec::new(),
        };
        let (mut messages, mut message, mut bytes) = (VecDeque::new(), empty(), 0);
        for (index, level) in stream.levels.iter().enumerate() {
            for (text, samples) in level.tree.patterns() {
                let samples = self.samples(&stream.labels, samples);
                if samples.is_empty() {
                    continue;
                }
                bytes += text.len() + samples.len() * SAMPLE_BYTES;
                message.patterns.push(Pattern { stream: 0, level: Some(index as u32), text, samples });
                if bytes >= MESSAGE_BYTES {
                    messages.push_back(std::mem::replace(&mut message, empty()));
                    bytes = 0;
                }
            }
        }
        if !message.patterns.is_empty() {
            messages.push_back(message);
        }
        messages
    }

    /// Adds up the intervals of each step. An interval belongs to the step and to the time range in which it starts, so
    /// adjacent time ranges count every row once.
    fn samples(&self, labels: &Labels, samples: &Samples) -> Vec<PatternSample> {
        let mut steps: BTreeMap<Timestamp, u64> = BTreeMap::new();
        let hidden = &self.selection.hidden;
        let first = self.selection.start.max(hidden.expiry(labels).unwrap_or(Timestamp::MIN));
        for (start, rows) in samples.between(first, self.selection.end, self.intervals) {
            let last = start.plus(self.intervals.width).minus(Span::from_nanos(1));
            if hidden.has_delete_for(labels, (start, last), &[]) {
                continue;
            }
            let into = start.nanos().rem_euclid(self.step.nanos().max(1));
            *steps.entry(start.minus(Span::from_nanos(into))).or_default() += rows;
        }
        // The digest would need the rows, which are not kept.
        steps.into_iter().map(|(start, rows)| PatternSample { start, rows, digest: 0 }).collect()
    }
}
