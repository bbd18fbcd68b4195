//! The optional ports of single inputs. Each serves only its own input, so opening one exposes no queries.

use larch_routes::inputs::{ELASTICSEARCH_INFO, SEQ_CLEF, SEQ_EVENTS, SEQ_HEALTH};
use larch_routes::pushes::{OTLP_GRPC, OTLP_LOGS};
use larch_runtime::{ExtraPort, ServerSettings};

type Translate = fn(&str) -> Option<String>;

pub(crate) fn extra_ports(settings: &ServerSettings) -> Vec<ExtraPort> {
    let all: [(&str, Option<u16>, Translate); 3] = [
        ("OTLP", settings.otlp_listen_port, otlp_path),
        ("Seq", settings.seq_listen_port, seq_path),
        ("Elasticsearch", settings.elasticsearch_listen_port, |path| {
            Some([ELASTICSEARCH_INFO.path, path].concat())
        }),
    ];
    all.into_iter()
        .filter_map(|(name, port, translate)| Some(ExtraPort { name, port: port?, translate }))
        .collect()
}

fn otlp_path(path: &str) -> Option<String> {
    match path {
        _ if path == OTLP_GRPC.path => Some(path.to_owned()),
        "/v1/logs" => Some(OTLP_LOGS.path.to_owned()),
        _ => None,
    }
}

fn seq_path(path: &str) -> Option<String> {
    let mut own = SEQ_HEALTH.paths().chain([SEQ_EVENTS.path, SEQ_CLEF.path]);
    match path {
        _ if own.any(|own| own == path) => Some(path.to_owned()),
        "/" => Some(SEQ_HEALTH.path.to_owned()),
        "/ingest/otlp/v1/logs" => Some(OTLP_LOGS.path.to_owned()),
        _ => None,
    }
}
