//! The endpoints of Elasticsearch that store documents.
//!
//! They have a prefix, because their first segment is any name: at the root, they would hide all unknown paths.

use std::convert::Infallible;
use std::sync::Arc;

use axum::Router;
use axum::body::Body;
use axum::extract::{Path, Request, State};
use axum::middleware::map_response;
use axum::response::{IntoResponse, Response};
use futures_util::stream;
use http::header::{CONTENT_TYPE, WARNING};
use http::{HeaderValue, StatusCode, Uri};
use larch_routes::inputs::{ELASTICSEARCH_BULK, ELASTICSEARCH_DOCUMENT, ELASTICSEARCH_NAMED_DOCUMENT};
use larch_runtime::{Handlers, json};
use serde_json::{Value, json};

use super::parameters::Input;
use crate::decode::{RecordFormat, RecordOptions};
use crate::error::PushError;
use crate::outcome::Receipt;
use crate::response::{ErrorResponse, error_response, with_retry};

/// A response is written in pieces, because it can be a hundred times as large as its request.
const ITEMS_PER_PIECE: usize = 1_000;
/// Size limit for the reason of an item. It fits a message with usual labels.
const MAX_REASON_BYTES: usize = 1 << 10;

type PathSegments = Path<Vec<String>>;

pub(super) fn routes(input: Input) -> Router {
    Handlers::new(Arc::new(input))
        .add(&ELASTICSEARCH_BULK, bulk)
        .add(&ELASTICSEARCH_DOCUMENT, document)
        .add(&ELASTICSEARCH_NAMED_DOCUMENT, document)
        .into_router()
        .layer(map_response(warn_of_pipeline))
        .layer(map_response(name_product))
}

/// The official clients refuse responses without this header.
async fn name_product(mut response: Response) -> Response {
    response.headers_mut().insert("x-elastic-product", HeaderValue::from_static("Elasticsearch"));
    response
}

/// A refusal would lose the documents, because clients do not repeat a request after 400.
async fn warn_of_pipeline(uri: Uri, mut response: Response) -> Response {
    if uri.query().unwrap_or_default().split('&').any(|pair| pair.starts_with("pipeline=")) {
        let text =
            "299 Larch \"ingest pipelines do not run and documents are stored unchanged: use ingest rules\"";
        response.headers_mut().insert(WARNING, HeaderValue::from_static(text));
    }
    response
}

async fn bulk(State(input): State<Arc<Input>>, Path(segments): PathSegments, request: Request) -> Response {
    let index = segments.first().map_or("", String::as_str);
    match push(&input, request, RecordFormat::Bulk, index, "").await {
        Ok(receipt) => list_items(receipt),
        Err(error) => refuse(&ErrorResponse::from(error)),
    }
}

/// Before version 8, a path has the type of its document in place of `_doc`.
async fn document(
    State(input): State<Arc<Input>>,
    Path(segments): PathSegments,
    request: Request,
) -> Response {
    let [index, kind, id] = [0, 1, 2].map(|place| segments.get(place).map_or("", String::as_str));
    let is_other_api =
        index.starts_with('_') || (kind.starts_with('_') && !["_doc", "_create"].contains(&kind));
    if !is_other_api && id == "_bulk" {
        return bulk(State(input), Path(segments), request).await;
    }
    if is_other_api || id.starts_with('_') && !kind.starts_with('_') {
        let text = "Larch only stores documents: use _bulk or _doc, and turn off lifecycle policies and ingest pipelines";
        return refuse(&ErrorResponse { status: StatusCode::BAD_REQUEST, text: text.to_owned(), retry: 0 });
    }
    let result = push(&input, request, RecordFormat::Document, index, id).await;
    match error_response(result) {
        None => json(
            StatusCode::CREATED,
            &json!({"_index": index, "_id": id, "_version": 1, "result": "created"}),
        ),
        Some(refusal) => refuse(&refusal),
    }
}

async fn push(
    input: &Input,
    request: Request,
    format: RecordFormat,
    index: &str,
    id: &str,
) -> Result<Receipt, PushError> {
    let options = input.parameters(request.uri())?.options;
    input.push(request, format, RecordOptions { index: index.to_owned(), id: id.to_owned(), ..options }).await
}

/// Clients retry after 429 and 503, but not after 500.
fn refuse(refusal: &ErrorResponse) -> Response {
    let status =
        if refusal.status.is_server_error() { StatusCode::SERVICE_UNAVAILABLE } else { refusal.status };
    with_retry(json(status, &describe(status, &refusal.text)), refusal.retry)
}

fn describe(status: StatusCode, reason: &str) -> Value {
    let kind = match status.as_u16() {
        401 | 403 => "security_exception",
        429 => "es_rejected_execution_exception",
        500.. => "unavailable_shards_exception",
        _ => "illegal_argument_exception",
    };
    json!({"status": status.as_u16(), "error": {"type": kind, "reason": reason}})
}

/// The response to a bulk request has one item for each action, in their order.
fn list_items(Receipt { mut problems, actions, .. }: Receipt) -> Response {
    let head = format!("{{\"took\":0,\"errors\":{},\"items\":[", !problems.is_empty());
    let mut refused = problems.take_refused().into_iter().peekable();
    let pieces = (0..actions.len()).step_by(ITEMS_PER_PIECE).map(move |start| {
        let mut piece = String::new();
        for (record, action) in actions.iter().enumerate().skip(start).take(ITEMS_PER_PIECE) {
            piece.extend([if record == 0 { "{\"" } else { ",{\"" }, action.name(), "\":"]);
            match refused.next_if(|refused| refused.record as usize == record) {
                None => piece.push_str("{\"status\":201}"),
                Some(refused) => {
                    let reason = problems.message(&refused);
                    let reason = &reason[..reason.floor_char_boundary(MAX_REASON_BYTES)];
                    piece.push_str(&describe(refused.status, reason).to_string());
                }
            }
            piece.push('}');
        }
        piece
    });
    let all = [head].into_iter().chain(pieces).chain(["]}".to_owned()]);
    let body = Body::from_stream(stream::iter(all.map(Ok::<_, Infallible>)));
    ([(CONTENT_TYPE, "application/json")], body).into_response()
}
