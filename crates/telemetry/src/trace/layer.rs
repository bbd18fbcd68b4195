//! Sets up the export of spans.

use opentelemetry::trace::TracerProvider;
use opentelemetry_proto::transform::common::tonic::ResourceAttributesWithSchema;
use opentelemetry_sdk::Resource;
use opentelemetry_sdk::trace::{Sampler, SdkTracer, SdkTracerProvider, SpanLimits};
use rustls::RootCertStore;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use tonic::transport::{ClientTlsConfig, Endpoint};
use tracing::Subscriber;
use tracing_opentelemetry::OpenTelemetryLayer;
use tracing_subscriber::registry::LookupSpan;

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
    /// CA certificates in PEM format. Required for `https`.
    pub ca: Option<Vec<u8>>,
    pub service_name: String,
    /// Fraction of new traces that are exported, from 0 to 1. Traces of callers are exported if the caller
    /// exports them.
    pub sample_ratio: f64,
    pub random: RandomIds,
    /// Registry for the metrics about spans.
    pub metrics: Registry,
}

#[derive(Debug, thiserror::Error)]
pub enum InvalidEndpoint {
    #[error("invalid address of the trace collector: {}", larch_types::quoted(.endpoint))]
    Address {
        endpoint: String,
        #[source]
        source: tonic::transport::Error,
    },
    #[error("address of the trace collector must begin with http:// or https://: {}", larch_types::quoted(.0))]
    Scheme(String),
    #[error("https collector needs tracing.otlp_ca_file with the certificates to trust: {}", larch_types::quoted(.0))]
    Untrusted(String),
    #[error("tracing.otlp_ca_file holds no certificate in PEM form")]
    NoCertificate,
    #[error("tracing.otlp_ca_file holds an invalid certificate")]
    Certificate(#[source] rustls::Error),
}

/// Parts of the export: the tracer creates spans, the queue buffers them, and the task sends them.
pub(crate) struct Export {
    pub(crate) tracer: SdkTracer,
    pub(crate) queue: SpanQueue,
    pub(crate) task: ExportTask,
}

/// Prepares the export. Opens no connection and needs no runtime.
pub(crate) fn start(options: TraceOptions) -> Result<Export, InvalidEndpoint> {
    let TraceOptions { endpoint, ca, service_name, sample_ratio, random, metrics } = options;
    let endpoint = checked_endpoint(endpoint, ca)?;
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
        endpoint,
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

fn checked_endpoint(endpoint: String, ca: Option<Vec<u8>>) -> Result<Endpoint, InvalidEndpoint> {
    let address = |source| InvalidEndpoint::Address { endpoint: endpoint.clone(), source };
    let parsed = Endpoint::from_shared(endpoint.clone()).map_err(address)?;
    match (parsed.uri().scheme_str(), ca) {
        (Some("http"), _) => Ok(parsed),
        (Some("https"), Some(ca)) => parsed.tls_config(trusting(&ca)?).map_err(address),
        (Some("https"), None) => Err(InvalidEndpoint::Untrusted(endpoint)),
        _ => Err(InvalidEndpoint::Scheme(endpoint)),
    }
}

/// Loads the CA certificates. The library would skip unreadable ones and then trust nothing.
fn trusting(ca: &[u8]) -> Result<ClientTlsConfig, InvalidEndpoint> {
    let mut roots = RootCertStore::empty();
    for certificate in CertificateDer::pem_slice_iter(ca) {
        let certificate = certificate.map_err(|_| InvalidEndpoint::NoCertificate)?;
        roots.add(certificate).map_err(InvalidEndpoint::Certificate)?;
    }
    if roots.is_empty() {
        return Err(InvalidEndpoint::NoCertificate);
    }
    Ok(ClientTlsConfig::new().trust_anchors(roots.roots))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn endpoints_are_validated() {
        for (endpoint, reason) in [
            ("http://collector:4317", ""),
            ("http://[::1]:4317/", ""),
            (
                "collector:4317",
                "address of the trace collector must begin with http:// or https://: \"collector:4317\"",
            ),
            (
                "ftp://collector",
                "address of the trace collector must begin with http:// or https://: \"ftp://collector\"",
            ),
            (
                "https://collector",
                "https collector needs tracing.otlp_ca_file with the certificates to trust: \"https://collector\"",
            ),
            ("http://a b", "invalid address of the trace collector: \"http://a b\""),
            ("", "invalid address of the trace collector: \"\""),
        ] {
            let refused = checked_endpoint(endpoint.to_owned(), None).err();
            assert_eq!(refused.map(|error| error.to_string()).unwrap_or_default(), reason);
        }
    }

    #[test]
    fn ca_files_are_validated() {
        let key = rcgen::KeyPair::generate().unwrap();
        let good = rcgen::CertificateParams::new([]).unwrap().self_signed(&key).unwrap().pem();
        let broken = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n";
        let none = "holds no certificate in PEM form";
        let bad = "holds an invalid certificate";
        for (ca, reason) in [
            (good.clone(), ""),
            (good.repeat(2), ""),
            (String::new(), none),
            (key.serialize_pem(), none),
            (good.clone() + &good[..good.len() / 2], none),
            (good + broken, bad),
        ] {
            let refused = checked_endpoint("https://collector:4317".to_owned(), Some(ca.into_bytes())).err();
            let reason =
                if reason.is_empty() { String::new() } else { format!("tracing.otlp_ca_file {reason}") };
            assert_eq!(refused.map(|error| error.to_string()).unwrap_or_default(), reason);
        }
    }
}
