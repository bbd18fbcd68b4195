//! Steps that all typed calls share.

use std::marker::PhantomData;

use bytes::Bytes;
use http::header::{ACCEPT, CONTENT_TYPE};
use http::request::Builder;
use http::{Method, Request};
use larch_routes::{JsonRoute, Route};
use serde::de::DeserializeOwned;

use crate::client::Client;
use crate::error::ClientError;
use crate::retry::Repetition;
use crate::target::{percent_encode, with_query};

pub(super) const JSON: &str = "application/json";

/// Name and value. A parameter without a value is not sent.
pub type Parameter<'a> = (&'a str, Option<&'a str>);

/// A successful response with a `T`. It is decoded on demand, because some callers only print or time it.
#[derive(Debug, Clone)]
pub struct Json<T> {
    text: String,
    content: PhantomData<fn() -> T>,
}

impl<T: DeserializeOwned> Json<T> {
    /// The document as the server sent it.
    pub fn text(&self) -> &str {
        &self.text
    }

    pub fn decode(&self) -> Result<T, ClientError> {
        Ok(serde_json::from_str(&self.text)?)
    }
}

impl<T> Json<T> {
    /// The same document, to be decoded into a more convenient form.
    pub(super) fn view<U: From<T>>(self) -> Json<U> {
        Json { text: self.text, content: PhantomData }
    }
}

impl Client {
    pub(super) async fn get_json<T>(
        &self,
        _: &JsonRoute<T>,
        request: Builder,
    ) -> Result<Json<T>, ClientError> {
        let text = self.call(request.header(ACCEPT, JSON).body(Bytes::new())?).await?;
        Ok(Json { text, content: PhantomData })
    }

    /// Only for requests that may arrive twice.
    pub(super) async fn post(
        &self,
        request: Builder,
        content_type: &str,
        body: Bytes,
    ) -> Result<(), ClientError> {
        self.call(request.method(Method::POST).header(CONTENT_TYPE, content_type).body(body)?).await.map(drop)
    }

    /// Sends a request that may arrive twice. Returns the body of a successful response.
    pub(super) async fn call(&self, request: Request<Bytes>) -> Result<String, ClientError> {
        let response = self.exchange(request, Repetition::Harmless).await?;
        if !response.status().is_success() {
            return Err(ClientError::status(response.status(), response.body()));
        }
        // Log lines need not be UTF-8. A valid text is not copied.
        let text = String::from_utf8(response.into_body().into());
        Ok(text.unwrap_or_else(|invalid| String::from_utf8_lossy(invalid.as_bytes()).into_owned()))
    }
}

/// A request with the route's first method. Each parameter goes into the path if that has a segment of its name.
pub(crate) fn request(route: &Route, times: &[Parameter<'_>], others: &[Parameter<'_>]) -> Builder {
    let mut path = route.path.to_owned();
    let mut query = Vec::new();
    for (name, value) in times.iter().chain(others).filter_map(|(name, value)| Some((*name, (*value)?))) {
        debug_assert!(route.takes(name), "{} declares no parameter {name}", route.name);
        let segment = format!("{{{name}}}");
        if path.contains(&segment) {
            path = path.replace(&segment, &percent_encode(value));
        } else {
            query.push((name, value));
        }
    }
    Request::builder()
        .method(route.methods.first().cloned().unwrap_or_default())
        .uri(with_query(&path, query))
}

/// A request without parameters.
pub(super) fn bare(route: &Route) -> Builder {
    request(route, &[], &[])
}
