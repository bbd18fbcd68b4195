//! The optional ports of single inputs. Each serves only its own input, so opening one exposes no queries.

use larch_proxy::OTLP_GRPC;
use larch_runtime::{ExtraPort, ServerSettings};

type Translate = fn(&str) -> Option<String>;

pub(crate) fn extra_ports(settings: &ServerSettings) -> Vec<ExtraPort> {
    let all: [(&str, Option<u16>, Translate); 3] = [
        ("OTLP", settings.otlp_listen_port, otlp_path),
        ("Seq", settings.seq_listen_port, seq_path),
        ("Elasticsearch", settings.elasticsearch_listen_port, |path| Some(format!("/elasticsearch{path}"))),
    ];
    all.into_iter()
        .filter_map(|(name, port, translate)| Some(ExtraPort { name, port: port?, translate }))
        .collect()
}

fn otlp_path(path: &str) -> Option<String> {
    match path {
        OTLP_GRPC => Some(path.to_owned()),
        "/v1/logs" => Some("/otlp/v1/logs".to_owned()),
        _ => None,
    }
}

fn seq_path(path: &str) -> Option<String> {
    match path {
        "/api/events/raw" | "/ingest/clef" | "/health" | "/api/events" => Some(path.to_owned()),
        "/" => Some("/health".to_owned()),
        "/ingest/otlp/v1/logs" => Some("/otlp/v1/logs".to_owned()),
        _ => None,
    }
}
