//! Returns patterns to a query, one stream at a time, so that mining can continue in between.
//!
//! Patterns do not remember their lines, so a count is left out if any of its lines may be deleted or expired. A pattern
//! with another count is safe to show: each of its words is in all of its lines, and so in a visible one.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;
use std::sync::Arc;

use futures_util::stream::{StreamExt, iter, unfold};
use larch_proto::{Pattern, PatternBatch, PatternSample};
use larch_rpc::{CallError, CallStream};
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
        let Some(patterns) = self.tenants.lock().get(tenant).cloned() else { return iter([]).boxed() };
        let streams = patterns.lock().await.ids().into();
        let intervals = self.intervals();
        let query = PatternQuery { selection, step: step.max(intervals.width), intervals };
        let answer = Answer { patterns, streams, messages: VecDeque::new(), query };
        unfold(answer, |mut answer| async {
            let message = answer.next().await.transpose()?;
            Some((message, answer))
        })
        .boxed()
    }
}

impl Answer {
    async fn next(&mut self) -> Result<Option<PatternBatch>, CallError> {
        loop {
            if let Some(message) = self.messages.pop_front() {
                return Ok(Some(message));
            }
            let Some(id) = self.streams.pop_front() else { return Ok(None) };
            let labels = self.patterns.lock().await.stream(id).map(|stream| stream.labels.clone());
            let Some(labels) = labels else { continue };
            if let Some(deleted) = self.query.deleted_times(id, labels).await?
                && let Some(stream) = self.patterns.lock().await.stream(id)
            {
                self.messages = self.query.messages(stream, &deleted);
            }
            tokio::task::yield_now().await;
        }
    }
}

impl PatternQuery {
    /// `None` if the stream is not selected.
    async fn deleted_times(
        &self,
        id: StreamId,
        labels: Labels,
    ) -> Result<Option<Vec<Range<Timestamp>>>, CallError> {
        let may_be_slow = self.selection.is_costly() || self.selection.hidden.deletes().next().is_some();
        let found = self.selection.run_if(may_be_slow, move |selection, _| {
            Ok(selection.has_stream(&labels, id).then(|| selection.hidden.deleted_times(&labels)))
        });
        found.await
    }

    fn messages(&self, stream: &Stream, deleted: &[Range<Timestamp>]) -> VecDeque<PatternBatch> {
        let empty = || PatternBatch {
            streams: vec![stream.text.clone()],
            levels: stream.levels.iter().map(|level| level.name.to_string()).collect(),
            patterns: Vec::new(),
        };
        let (mut messages, mut message, mut bytes) = (VecDeque::new(), empty(), 0);
        for (index, level) in stream.levels.iter().enumerate() {
            for (text, samples) in level.tree.patterns() {
                let samples = self.samples(&stream.labels, samples, deleted);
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
    fn samples(
        &self,
        labels: &Labels,
        samples: &Samples,
        deleted: &[Range<Timestamp>],
    ) -> Vec<PatternSample> {
        let mut steps: BTreeMap<Timestamp, u64> = BTreeMap::new();
        let hidden = &self.selection.hidden;
        let first = self.selection.start.max(hidden.expiry(labels).unwrap_or(Timestamp::MIN));
        for (start, rows) in samples.between(first, self.selection.end, self.intervals) {
            let last = start.plus(self.intervals.width).minus(Span::from_nanos(1));
            let next = deleted.partition_point(|times| times.end <= start);
            if deleted.get(next).is_some_and(|times| times.start <= last) {
                continue;
            }
            let into = start.nanos().rem_euclid(self.step.nanos().max(1));
            *steps.entry(start.minus(Span::from_nanos(into))).or_default() += rows;
        }
        steps.into_iter().map(|(start, rows)| PatternSample { start, rows }).collect()
    }
}
