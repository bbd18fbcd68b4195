//! Installs logging and tracing for the whole process.

use std::io;
use std::time::Duration;

use tracing_subscriber::layer::SubscriberExt;

use crate::log::{LevelHandle, LogLayer, LogOptions, Queue};
use crate::trace::{self, ExportTask, InvalidEndpoint, SpanQueue, TraceOptions, span_layer};

/// Settings for the logs and traces of a process.
#[derive(Clone)]
pub struct Options {
    pub log: LogOptions,
    /// `None` disables the export of spans.
    pub trace: Option<TraceOptions>,
}

#[derive(Debug, thiserror::Error)]
pub enum InstallError {
    #[error("failed to start the thread that writes logs")]
    Thread(#[source] io::Error),
    #[error("failed to set up the export of spans")]
    Export(#[source] InvalidEndpoint),
    #[error("telemetry is already installed in this process")]
    Installed,
}

/// Handles to the installed logging and tracing. Dropping it does not stop them.
pub struct Telemetry {
    level: LevelHandle,
    lines: Queue,
    spans: Option<SpanQueue>,
    export: Option<ExportTask>,
}

/// Installs the global `tracing` subscriber. Works once per process.
pub fn install(options: Options) -> Result<Telemetry, InstallError> {
    let Options { log, trace } = options;
    let export = trace.map(trace::start).transpose().map_err(InstallError::Export)?;
    let (layer, lines) = LogLayer::over_stderr(log).map_err(InstallError::Thread)?;
    let level = layer.level.clone();
    let spans = export.as_ref().map(|export| span_layer(export.tracer.clone()));
    let subscriber = tracing_subscriber::registry().with(layer).with(spans);
    tracing::subscriber::set_global_default(subscriber).map_err(|_| InstallError::Installed)?;
    let (spans, export) = export.map(|export| (export.queue, export.task)).unzip();
    Ok(Telemetry { level, lines, spans, export })
}

impl Telemetry {
    pub fn level(&self) -> &LevelHandle {
        &self.level
    }

    /// Returns the task that exports spans, for the caller to spawn. `None` on later calls, or if export is
    /// disabled.
    pub fn take_export_task(&mut self) -> Option<ExportTask> {
        self.export.take()
    }

    /// Waits until all ended spans are exported, for at most `budget`, and stops the export task. Returns
    /// false on timeout.
    pub async fn finish_spans(&self, budget: Duration) -> bool {
        match &self.spans {
            Some(spans) => spans.finish(budget).await,
            None => true,
        }
    }

    /// Waits until all log lines are written, for at most `budget`. Returns false on timeout. This blocks the
    /// thread, so call it at the end of `main`.
    pub fn flush_lines(&self, budget: Duration) -> bool {
        self.lines.flush(budget)
    }
}
