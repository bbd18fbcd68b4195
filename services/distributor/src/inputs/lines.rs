//! The endpoint for lines of JSON or text, with labels in the URL.

use std::sync::Arc;

use axum::Router;
use axum::extract::{Request, State};
use axum::response::Response;
use larch_routes::pushes::LINES;
use larch_runtime::Handlers;

use super::parameters::{Input, has_type};
use crate::decode::RecordFormat;
use crate::response::loki_answer;

pub(super) fn routes(input: Input) -> Router {
    Handlers::new(Arc::new(input)).add(&LINES, push).into_router()
}

async fn push(State(input): State<Arc<Input>>, request: Request) -> Response {
    let format =
        if has_type(&request, "application/json") { RecordFormat::Json } else { RecordFormat::Lines };
    loki_answer(match input.parameters(request.uri()).and_then(|parameters| parameters.with_labels()) {
        Ok(options) => input.push(request, format, options).await,
        Err(error) => Err(error),
    })
}
