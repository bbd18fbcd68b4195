//! `tracing` layer that turns events into log lines.

use std::io::{self, Write};
use std::sync::Arc;

use larch_types::{Timestamp, TraceContext};
use parking_lot::Mutex;
use tracing::level_filters::LevelFilter;
use tracing::span::{Attributes, Id, Record};
use tracing::subscriber::Interest;
use tracing::{Event, Metadata, Subscriber};
use tracing_subscriber::layer::{Context, Layer, SubscriberExt};
use tracing_subscriber::registry::LookupSpan;

use super::fields::{Fields, Value};
use super::level::{LevelHandle, LogLevel};
use super::line::{Line, LogFormat};
use super::queue::{Queue, write_line};
use crate::metrics::{Counter, Registry, dropped_log_lines, internal_log_messages};

/// Clock for the timestamps of log lines.
pub type Clock = Arc<dyn Fn() -> Timestamp + Send + Sync>;

/// Settings for log lines.
#[derive(Clone)]
pub struct LogOptions {
    pub level: LogLevel,
    pub format: LogFormat,
    pub clock: Clock,
    /// Registry for the metrics about log lines.
    pub metrics: Registry,
}

/// Creates a subscriber that writes to `out` synchronously, and the handle of its level. For tests with
/// `tracing::subscriber::with_default` or `set_default`; a process calls `install` instead.
pub fn subscriber_over(
    options: LogOptions,
    out: impl Write + Send + 'static,
) -> (impl Subscriber + for<'a> LookupSpan<'a> + Send + Sync, LevelHandle) {
    let layer = LogLayer::new(options, Sink::Direct(Mutex::new(Box::new(out))));
    let level = layer.level.clone();
    (tracing_subscriber::registry().with(layer), level)
}

/// Destination of finished lines.
enum Sink {
    Direct(Mutex<Box<dyn Write + Send>>),
    Queue(Queue),
}

pub(crate) struct LogLayer {
    pub(crate) level: LevelHandle,
    format: LogFormat,
    clock: Clock,
    /// Number of lines by level.
    written: [Counter; 4],
    dropped: Counter,
    sink: Sink,
}

impl LogLayer {
    fn new(options: LogOptions, sink: Sink) -> Self {
        let LogOptions { level, format, clock, metrics } = options;
        let messages = internal_log_messages(&metrics);
        Self {
            level: LevelHandle::new(level),
            format,
            clock,
            written: LogLevel::ALL.map(|level| messages.with([level.as_str()])),
            dropped: dropped_log_lines(&metrics),
            sink,
        }
    }

    /// Creates a layer that writes to standard error through a queue.
    pub(crate) fn over_stderr(options: LogOptions) -> io::Result<(Self, Queue)> {
        let LogOptions { format, clock, .. } = options.clone();
        let describe_dropped = Box::new(move |count: u64| {
            let mut line =
                begin(format, &clock, LogLevel::Warn, env!("CARGO_CRATE_NAME"), "log lines dropped");
            line.field("count", &Value::Literal(count.to_string()));
            line.finish()
        });
        let queue = Queue::start(io::stderr(), describe_dropped)?;
        Ok((Self::new(options, Sink::Queue(queue.clone())), queue))
    }

    fn write(&self, line: String) {
        match &self.sink {
            Sink::Direct(out) => write_line(&mut *out.lock(), &line),
            Sink::Queue(queue) => {
                if !queue.push(line) {
                    self.dropped.inc();
                }
            }
        }
    }
}

impl<S: Subscriber + for<'a> LookupSpan<'a>> Layer<S> for LogLayer {
    fn register_callsite(&self, metadata: &'static Metadata<'static>) -> Interest {
        if self.level.allows(metadata) { Interest::always() } else { Interest::never() }
    }

    fn enabled(&self, metadata: &Metadata<'_>, _: Context<'_, S>) -> bool {
        self.level.allows(metadata)
    }

    fn max_level_hint(&self) -> Option<LevelFilter> {
        Some(self.level.finest())
    }

    fn on_new_span(&self, attributes: &Attributes<'_>, id: &Id, context: Context<'_, S>) {
        let mut fields = Fields::default();
        attributes.record(&mut fields);
        if let Some(span) = context.span(id) {
            span.extensions_mut().insert(fields);
        }
    }

    fn on_record(&self, id: &Id, values: &Record<'_>, context: Context<'_, S>) {
        let Some(span) = context.span(id) else { return };
        // Format the values before locking the span: their code may itself log within this span.
        let mut recorded = Fields::default();
        values.record(&mut recorded);
        if let Some(fields) = span.extensions_mut().get_mut::<Fields>() {
            fields.update(recorded);
        }
    }

    fn on_event(&self, event: &Event<'_>, context: Context<'_, S>) {
        let mut fields = Fields::default();
        event.record(&mut fields);
        let message = match fields.take_message() {
            Some(Value::Text(text) | Value::Literal(text)) => text,
            None => String::new(),
        };
        let level = LogLevel::of(*event.metadata().level());
        let mut line = begin(self.format, &self.clock, level, event.metadata().target(), &message);
        line.fields(&fields);
        for span in context.event_scope(event).into_iter().flatten() {
            let extensions = span.extensions();
            if let Some(fields) = extensions.get::<Fields>() {
                line.fields(fields);
            }
            if let Some(trace) = extensions.get::<TraceContext>() {
                line.field("trace_id", &Value::Text(format!("{:032x}", trace.trace_id())));
            }
        }
        self.written[level as usize].inc();
        self.write(line.finish());
    }
}

fn begin(format: LogFormat, clock: &Clock, level: LogLevel, target: &str, message: &str) -> Line {
    let mut line = Line::new(format);
    line.reserved("ts", &with_micros(clock()));
    line.reserved("level", level.as_str());
    line.reserved("target", target);
    line.reserved("msg", message);
    line
}

/// RFC 3339 with six decimals, so that lines sort as text.
fn with_micros(time: Timestamp) -> String {
    let time = jiff::Timestamp::from_nanosecond(i128::from(time.nanos())).unwrap_or_default();
    format!("{time:.6}")
}
