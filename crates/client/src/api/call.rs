//! Steps that all typed calls share.

use std::marker::PhantomData;

use bytes::Bytes;
use http::Request;
use http::header::{ACCEPT, CONTENT_TYPE};
use http::request::Builder;
use serde::de::DeserializeOwned;

use crate::client::Client;
use crate::error::ClientError;
use crate::retry::Repetition;

pub(super) const JSON: &str = "application/json";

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

impl Client {
    pub(super) async fn get_json<T>(&self, request: Builder) -> Result<Json<T>, ClientError> {
        let text = self.call(request.header(ACCEPT, JSON).body(Bytes::new())?).await?;
        Ok(Json { text, content: PhantomData })
    }

    /// Only for requests that may arrive twice.
    pub(super) async fn post(
        &self,
        target: &str,
        content_type: &str,
        body: Bytes,
    ) -> Result<(), ClientError> {
        self.call(Request::post(target).header(CONTENT_TYPE, content_type).body(body)?).await.map(drop)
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
