//! Translates the components of Alloy that come from the OpenTelemetry Collector.

use serde_json::Value as Json;

use super::fields::{Map, Notes};
use super::syntax::{Attribute, Block};
use crate::send::PUSH_PATH;

/// The agent makes batches and bounds its memory by itself.
const NEEDLESS: [&str; 2] = ["otelcol.processor.batch", "otelcol.processor.memory_limiter"];

const OTHER_FORM: &str = "otelcol.exporter.loki wraps each record in JSON, with the labels job, instance and level. The agent stores \
    it as Larch does: the body is the line, service_name is a label, and attributes are structured metadata. Adapt your queries.";

/// The components that get the logs of this one.
pub(super) fn receivers_of(component: &Block) -> Option<&Attribute> {
    component.attribute("forward_to").or_else(|| component.blocks_named("output").next()?.attribute("logs"))
}

/// The block `otlp` for `otelcol.receiver.otlp`. `None` if it passes on no logs.
pub(super) fn receiver(component: &Block, notes: &Notes) -> Option<Map> {
    receivers_of(component)?;
    notes.copy(component, "grpc: http: output: debug_metrics:");
    let mut signals = component.blocks_named("output").flat_map(|output| &output.attributes);
    if let Some(other) = signals.find(|signal| signal.name != "logs") {
        notes.add(
            other.line,
            "the agent receives only logs; keep Alloy for metrics and traces, on other ports",
        );
    }
    let mut settings = Map::new();
    for (protocol, default) in [("http", "0.0.0.0:4318"), ("grpc", "0.0.0.0:4317")] {
        let Some(block) = component.blocks_named(protocol).next() else { continue };
        let keys = notes.copy(block, "endpoint include_metadata:");
        let endpoint = keys.get("endpoint").and_then(Json::as_str).unwrap_or(default);
        let Some((host, Ok(port))) =
            endpoint.rsplit_once(':').map(|(host, port)| (host, port.parse::<u16>()))
        else {
            notes.add(block.line, "`endpoint` has no constant port; write it into the result");
            continue;
        };
        let host = host.trim_matches(['[', ']']);
        if *settings.entry("listen_address").or_insert_with(|| host.into()) != host {
            notes.add(
                block.line,
                "the agent listens on one address for both protocols; the result has that of http",
            );
        }
        settings.insert(format!("{protocol}_listen_port"), port.into());
        // Equal ports open only one.
        for key in ["http_listen_port", "grpc_listen_port"] {
            settings.entry(key).or_insert_with(|| port.into());
        }
    }
    Some(settings)
}

/// Notes what is lost when logs pass this component unchanged.
pub(super) fn pass(component: &Block, notes: &Notes) {
    if component.name == "otelcol.exporter.loki" {
        notes.remarks.borrow_mut().insert(OTHER_FORM);
    } else if !NEEDLESS.contains(&component.name.as_str()) {
        notes
            .add(component.line, format!("{} has no equivalent; the logs pass it unchanged", component.id()));
    }
}

/// The client for an `otelcol.exporter.otlphttp` that sends to Loki.
pub(super) fn client(exporter: &Block, notes: &Notes) -> Option<Json> {
    notes.copy(exporter, "client: encoding: sending_queue: retry_on_failure: debug_metrics:");
    let block = exporter.blocks_named("client").next()?;
    let mut client = notes.copy(block, "endpoint:url headers timeout proxy_url compression: tls:");
    let Some(server) =
        client.get("url").and_then(|url| url.as_str()?.trim_end_matches('/').strip_suffix("/otlp"))
    else {
        notes.add(
            block.line,
            "`endpoint` does not end in /otlp, as that of Loki does; add a client to the result",
        );
        return None;
    };
    let url = format!("{server}{PUSH_PATH}");
    client.insert("url".to_owned(), url.into());
    let known = "ca_file cert_file key_file server_name insecure_skip_verify insecure:";
    client.extend(notes.copy_all(block, "tls", known).pop().map(|tls| ("tls_config".to_owned(), tls)));
    Some(client.into())
}
