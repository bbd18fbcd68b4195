//! Passes requests on unchanged. Their senders repeat them after an error, so nothing is stored.

use std::sync::Arc;

use bytes::Bytes;
use futures_util::future::join_all;
use http::header::{CONTENT_ENCODING, CONTENT_TYPE};
use http::{HeaderMap, Response, StatusCode};

use super::endpoint::{Endpoint, TENANT_HEADER};

#[derive(Clone, Default)]
pub(crate) struct Forwarder(Arc<[Arc<Endpoint>]>);

impl Forwarder {
    pub(crate) fn new(endpoints: Vec<Arc<Endpoint>>) -> Self {
        Self(endpoints.into())
    }

    /// Posts to every client, and returns the worst answer.
    pub(crate) async fn forward(&self, path: &str, headers: &HeaderMap, body: Bytes) -> Response<Bytes> {
        let mut kept = HeaderMap::new();
        for name in [CONTENT_TYPE, CONTENT_ENCODING, TENANT_HEADER] {
            kept.extend(headers.get(&name).map(|value| (name, value.clone())));
        }
        let posts = self.0.iter().map(|endpoint| endpoint.post_to(path, kept.clone(), body.clone()));
        let answers = join_all(posts).await.into_iter().map(|answer| match answer {
            // The agent's key is at fault, so the sender must keep its logs.
            Ok(answer) if matches!(answer.status().as_u16(), 401 | 403 | 404) => {
                unavailable(format!("the server answers {}: check the agent's URL and key", answer.status()))
            }
            Ok(answer) => answer,
            Err(error) => unavailable(format!("the server is unreachable: {error}")),
        });
        answers
            .max_by_key(Response::status)
            .unwrap_or_else(|| unavailable("a dry run sends nothing".to_owned()))
    }
}

fn unavailable(text: String) -> Response<Bytes> {
    let mut response = Response::new(Bytes::from(text));
    *response.status_mut() = StatusCode::SERVICE_UNAVAILABLE;
    response
}
