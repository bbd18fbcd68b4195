//! Sets up the export of spans.

use opentelemetry::trace::TracerProvider;
use opentelemetry_proto::transform::common::tonic::ResourceAttributesWithSchema;
use opentelemetry_sdk::Resource;
use opentelemetry_sdk::trace::{Sampler, SdkTracer, SdkTracerProvider, SpanLimits};
use tracing::Subscriber;
use tracing_opentelemetry::OpenTelemetryLayer;
use tracing_subscriber::registry::LookupSpan;

use super::collector::{CollectorAddress, InvalidEndpoint};
use super::export::ExportTask;
use super::ids::{RandomIds, SpanIds};
use super::queue::SpanQueue;
use crate::metrics::{Registry, Spec};

/// Maximum number of events per span. Every log line within a span becomes one, and the full log exists
/// anyway.
const MAX_EVENTS: u32 = 16;
/// Maximum number of attributes. Larch's spans have fewer.
const MAX_ATTRIBUTES: u32 = 32;

/// Settings for the export of spans.
#[derive(Clone)]
pub struct TraceOptions {
    /// URL of an OTLP collector (gRPC), such as `http://collector:4317`.
    pub endpoint: String,
    /// File with the CA certificates that replace those of the system, or empty.
    pub ca_file: String,
    pub service_name: String,
    /// Fraction of new traces that are exported, from 0 to 1. Traces of callers are exported if the caller
    /// exports them.
    pub sample_ratio: f64,
    pub random: RandomIds,
    /// Registry for the metrics about spans.
    pub metrics: Registry,
}

/// Parts of the export: the tracer creates spans, the queue buffers them, and the task sends them.
pub(crate) struct Export {
    pub(crate) tracer: SdkTracer,
    pub(crate) queue: SpanQueue,
    pub(crate) task: ExportTask,
}

/// Prepares the export. Opens no connection and needs no runtime.
pub(crate) fn start(options: TraceOptions) -> Result<Export, InvalidEndpoint> {
    let TraceOptions { endpoint, ca_file, service_name, sample_ratio, random, metrics } = options;
    let collector = CollectorAddress::new(&endpoint, &ca_file)?;
    let exported = metrics.counter(Spec {
        name: "larch_trace_spans_exported_total",
        help: "Number of spans accepted by the collector.",
        labels: [],
    });
    let dropped = metrics.counter(Spec {
        name: "larch_trace_spans_dropped_total",
        help: "Number of spans that were not exported, by reason.",
        labels: ["reason"],
    });
    let (queue, messages) = SpanQueue::new(dropped.with(["queue_full"]));
    let resource = Resource::builder_empty().with_service_name(service_name).build();
    let task = ExportTask {
        collector,
        resource: ResourceAttributesWithSchema::from(&resource),
        messages,
        exported: exported.with([]),
        failed: dropped.with(["export_failed"]),
        rejected: dropped.with(["rejected"]),
    };
    // Set everything explicitly: the builder reads missing values from environment variables.
    let provider = SdkTracerProvider::builder()
        .with_sampler(Sampler::ParentBased(Box::new(Sampler::TraceIdRatioBased(sample_ratio))))
        .with_id_generator(SpanIds(random))
        .with_span_limits(limits())
        .with_resource(resource)
        .with_span_processor(queue.clone())
        .build();
    Ok(Export { tracer: provider.tracer("larch"), queue, task })
}

/// Layer that passes spans of `tracing` to the tracer.
pub(crate) fn span_layer<S: Subscriber + for<'a> LookupSpan<'a>>(
    tracer: SdkTracer,
) -> OpenTelemetryLayer<S, SdkTracer> {
    tracing_opentelemetry::layer()
        .with_tracer(tracer)
        .with_location(false)
        .with_threads(false)
        .with_tracked_inactivity(false)
        .with_context_activation(false)
}

fn limits() -> SpanLimits {
    SpanLimits {
        max_events_per_span: MAX_EVENTS,
        max_attributes_per_span: MAX_ATTRIBUTES,
        max_links_per_span: MAX_ATTRIBUTES,
        max_attributes_per_event: MAX_ATTRIBUTES,
        max_attributes_per_link: MAX_ATTRIBUTES,
    }
}
