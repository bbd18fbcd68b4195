//! Logs, metrics and traces of Larch itself.
//!
//! `larch-runtime` serves the metrics over HTTP. Callers provide the clock, random numbers and task spawning.
//! Logging a line, updating a metric or ending a span never blocks on a slow reader. [`install`] is the only
//! function that changes global state.
//!
//! ```
//! use larch_telemetry::{Format, Registry, Spec};
//!
//! const PUSHES: Spec<1> = Spec { name: "larch_pushes_total", help: "Received pushes.", labels: ["tenant"] };
//!
//! let registry = Registry::default();
//! let pushes = registry.counter(PUSHES);
//! pushes.with(["acme"]).inc();
//! // Another declaration of the same metric shares its series.
//! registry.counter(PUSHES).with(["acme"]).add(2);
//!
//! let scrape = registry.encode(Format::Prometheus);
//! assert!(scrape.contains(r#"larch_pushes_total{tenant="acme"} 3"#));
//! ```

mod install;
mod log;
mod metrics;
mod settings;
mod trace;

pub use install::{InstallError, Options, Telemetry, install};
pub use log::{
    Clock, LevelHandle, LogFormat, LogLevel, LogOptions, Throttle, UnknownLogLevel, subscriber_over,
};
pub use metrics::{
    BuildInfo, Counter, DURATION_BUCKETS, Family, FloatCounter, FloatGauge, Format, Gauge, GaugeGuard,
    Histogram, InvalidNamespace, MAX_LABEL_VALUE_BYTES, MAX_SERIES, MetricInfo, MetricKind, Namespace,
    OVERFLOW_VALUE, Registry, Sample, Spec, Summary, fuzz_accept, inventory_json, inventory_table, panics,
    register_build_info, register_go_aliases, register_process_metrics,
};
pub use settings::TracingSettings;
pub use trace::{ExportTask, InvalidEndpoint, RandomIds, TraceOptions, join_trace, outgoing_trace};
