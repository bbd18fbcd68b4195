//! The endpoints of Seq.

use std::sync::Arc;

use axum::Router;
use axum::extract::{Request, State};
use axum::response::Response;
use http::StatusCode;
use larch_routes::inputs::{SEQ_CLEF, SEQ_EVENTS};
use larch_runtime::{Handlers, json};
use serde_json::json;

use super::parameters::{Input, Parameters, has_type};
use crate::decode::RecordFormat;
use crate::error::PushError;
use crate::outcome::Receipt;
use crate::response::{error_response, with_retry};

pub(super) fn routes(input: Input) -> Router {
    Handlers::new(Arc::new(input)).add(&SEQ_EVENTS, push_raw).add(&SEQ_CLEF, push_clef).into_router()
}

async fn push_raw(State(input): State<Arc<Input>>, request: Request) -> Response {
    let is_clef = has_type(&request, "application/vnd.serilog.clef");
    answer(push(&input, request, is_clef).await)
}

async fn push_clef(State(input): State<Arc<Input>>, request: Request) -> Response {
    answer(push(&input, request, true).await)
}

async fn push(input: &Input, request: Request, is_clef: bool) -> Result<Receipt, PushError> {
    let Parameters { options, others } = input.parameters(request.uri())?;
    let is_clef = is_clef || others.iter().any(|(name, value)| name == "clef" && value != "false");
    input.push(request, if is_clef { RecordFormat::Clef } else { RecordFormat::SeqEvents }, options).await
}

/// The clients for Node.js take 204 for an error, and retry after 503 but not after 429.
fn answer(result: Result<Receipt, PushError>) -> Response {
    let Some(refusal) = error_response(result) else {
        return json(StatusCode::CREATED, &json!({"MinimumLevelAccepted": null}));
    };
    let status = if refusal.is_temporary() { StatusCode::SERVICE_UNAVAILABLE } else { refusal.status };
    with_retry(json(status, &json!({"Error": refusal.text})), refusal.retry)
}
