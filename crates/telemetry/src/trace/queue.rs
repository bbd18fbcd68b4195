//! Bounded queue of ended spans for the export task.
//!
//! Spans end while requests run, so queueing never blocks: if the queue is full, spans are dropped and
//! counted. OpenTelemetry's own processors start threads or block on shutdown, and do not report how many
//! spans they drop.

use std::sync::Arc;
use std::time::Duration;

use opentelemetry::{Context, KeyValue, Value};
use opentelemetry_sdk::error::OTelSdkResult;
use opentelemetry_sdk::trace::{Span, SpanData, SpanProcessor};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot};

use crate::metrics::Counter;

/// Maximum number of spans: four full batches, which a busy process ends while one batch is sent.
const MAX_SPANS: usize = 2048;

/// Maximum size of all spans. Attributes can be long, as they include queries and error texts.
const MAX_BYTES: usize = 16 * 1024 * 1024;

pub(crate) enum Message {
    /// Ended span, with the permit for its size. The permit is returned when the span was sent or dropped.
    Span(Box<SpanData>, OwnedSemaphorePermit),
    /// Sends all earlier spans, answers and ends the task.
    Finish(oneshot::Sender<()>),
}

/// Sending half of the queue. Clones share it.
#[derive(Debug, Clone)]
pub(crate) struct SpanQueue {
    messages: mpsc::Sender<Message>,
    bytes: Arc<Semaphore>,
    dropped: Counter,
}

impl SpanQueue {
    /// Creates a queue and its receiving half for the export task.
    pub(crate) fn new(dropped: Counter) -> (Self, mpsc::Receiver<Message>) {
        let (messages, receiver) = mpsc::channel(MAX_SPANS);
        (Self { messages, bytes: Arc::new(Semaphore::new(MAX_BYTES)), dropped }, receiver)
    }

    /// Waits until all earlier spans are sent, for at most `budget`. Later spans are dropped. Returns false
    /// on timeout.
    pub(crate) async fn finish(&self, budget: Duration) -> bool {
        let (done, finished) = oneshot::channel();
        let finish = async {
            // An error means that the task has ended already.
            self.messages.send(Message::Finish(done)).await.ok();
            finished.await.ok();
        };
        tokio::time::timeout(budget, finish).await.is_ok()
    }

    fn push(&self, span: SpanData) -> Option<()> {
        let bytes = u32::try_from(approximate_bytes(&span)).ok()?;
        let permit = Arc::clone(&self.bytes).try_acquire_many_owned(bytes).ok()?;
        self.messages.try_send(Message::Span(Box::new(span), permit)).ok()
    }
}

impl SpanProcessor for SpanQueue {
    fn on_start(&self, _: &mut Span, _: &Context) {}

    fn on_end(&self, span: SpanData) {
        if span.span_context.is_sampled() && self.push(span).is_none() {
            self.dropped.inc();
        }
    }

    /// Does nothing: the export task sends spans continuously, and [`SpanQueue::finish`] waits without
    /// blocking a thread.
    fn force_flush(&self) -> OTelSdkResult {
        Ok(())
    }

    fn shutdown_with_timeout(&self, _: Duration) -> OTelSdkResult {
        Ok(())
    }
}

fn approximate_bytes(span: &SpanData) -> usize {
    let mut bytes = size_of::<SpanData>() + span.name.len() + attribute_bytes(&span.attributes);
    for event in &span.events.events {
        bytes += size_of_val(event) + event.name.len() + attribute_bytes(&event.attributes);
    }
    bytes
}

fn attribute_bytes(attributes: &[KeyValue]) -> usize {
    let mut bytes = size_of_val(attributes);
    for attribute in attributes {
        bytes += attribute.key.as_str().len();
        // `tracing` has no array values, so only strings have a variable size.
        if let Value::String(text) = &attribute.value {
            bytes += text.as_str().len();
        }
    }
    bytes
}
