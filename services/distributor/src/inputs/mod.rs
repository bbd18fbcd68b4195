//! Routes and responses for clients that do not speak Loki's protocols.
//!
//! Each handler only chooses a decoder and translates the result. `larch-launch` answers the health checks of these
//! clients, because every process does.

mod elasticsearch;
mod lines;
mod otlp_grpc;
mod parameters;
mod seq;

use std::sync::Arc;

use axum::Router;

use crate::distributor::Distributor;
pub(crate) use otlp_grpc::routes as otlp_grpc_routes;
use parameters::Input;

pub(crate) fn routes(distributor: &Arc<Distributor>) -> Router {
    let settings = &distributor.settings.inputs;
    let lines = Input::new(distributor, settings);
    let mut seq = lines.with_label_fields(&settings.seq_label_fields);
    seq.defaults.labels.push(("source".to_owned(), "seq".to_owned()));
    let mut elasticsearch = lines.with_label_fields(&settings.elasticsearch_label_fields);
    elasticsearch.defaults.message_field.clone_from(&settings.elasticsearch_message_field);
    lines::routes(lines).merge(seq::routes(seq)).merge(elasticsearch::routes(elasticsearch))
}
