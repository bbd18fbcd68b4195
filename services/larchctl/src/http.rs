//! A minimal HTTP client for single requests.

use std::time::Duration;

use bytes::Bytes;
use futures_util::future::{Either, select};
use http::Request;
use http::header::{ACCEPT, CONTENT_TYPE, HOST};
use http_body_util::{BodyExt, Full, Limited};
use hyper::client::conn::http1;
use hyper_util::rt::TokioIo;
use tokio::net::TcpStream;
use url::Url;

use crate::Failure;

/// Longer than the default query timeout of a server.
const DEADLINE: Duration = Duration::from_secs(600);

/// Limit for a response, which is held in memory.
const MAX_RESPONSE_BYTES: usize = 512 << 20;

/// Server address and tenant of a request.
pub(crate) struct Server<'a> {
    /// A URL or `host:port`.
    pub(crate) address: &'a str,
    pub(crate) tenant: Option<&'a str>,
}

/// Sends a GET request and returns the body of a successful response.
pub(crate) fn get(server: &Server<'_>, path: &str, parameters: &[(&str, &str)]) -> Result<String, Failure> {
    send(server, &url(server.address, path, parameters).map_err(Failure::Command)?, None)
}

/// Like [`get`], with a deadline of its own. The error is the text to show.
pub(crate) async fn get_within(
    server: &Server<'_>,
    path: &str,
    deadline: Duration,
) -> Result<String, String> {
    send_within(deadline, server, &url(server.address, path, &[])?, None).await
}

/// Posts a JSON document and returns the body of a successful response.
pub(crate) fn post_json(server: &Server<'_>, path: &str, document: String) -> Result<String, Failure> {
    send(server, &url(server.address, path, &[]).map_err(Failure::Command)?, Some(document))
}

/// Posts parameters and returns the body of a successful response.
pub(crate) fn post_form(
    server: &Server<'_>,
    path: &str,
    parameters: &[(&str, &str)],
) -> Result<String, Failure> {
    send(server, &url(server.address, path, parameters).map_err(Failure::Command)?, Some(String::new()))
}

fn send(server: &Server<'_>, url: &Url, document: Option<String>) -> Result<String, Failure> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = runtime.map_err(|error| Failure::Command(format!("start: {error}")))?;
    runtime.block_on(send_within(DEADLINE, server, url, document)).map_err(Failure::Command)
}

/// Posts an empty document. The error is the text to show.
pub(crate) async fn post(server: &Server<'_>, path: &str) -> Result<String, String> {
    send_within(DEADLINE, server, &url(server.address, path, &[])?, Some(String::new())).await
}

/// Sends a POST request if there is a document, otherwise a GET request.
async fn send_within(
    deadline: Duration,
    server: &Server<'_>,
    url: &Url,
    document: Option<String>,
) -> Result<String, String> {
    let answer = match tokio::time::timeout(deadline, request(url, server.tenant, document)).await {
        Ok(answer) => answer,
        Err(_) => Err(format!("no response within {deadline:?}")),
    };
    let (status, body) = answer.map_err(|error| format!("{}: {error}", server.address))?;
    let text = String::from_utf8_lossy(&body).into_owned();
    // The ring page confirms a change with a redirect to itself.
    if status.is_success() || (status == http::StatusCode::FOUND && url.path().ends_with("/ring")) {
        Ok(text)
    } else {
        Err(format!("the server returned {status}: {}", text.trim_end()))
    }
}

fn url(address: &str, path: &str, parameters: &[(&str, &str)]) -> Result<Url, String> {
    let full = if address.contains("://") { address.to_owned() } else { format!("http://{address}") };
    let mut url = Url::parse(&full).map_err(|error| format!("{address}: {error}"))?;
    if url.scheme() != "http" {
        return Err(format!("{address}: larchctl supports only http; use a proxy for https"));
    }
    // Keep a path prefix of the address.
    let prefix = url.path().trim_end_matches('/').to_owned();
    url.set_path(&format!("{prefix}{path}"));
    if !parameters.is_empty() {
        url.query_pairs_mut().extend_pairs(parameters);
    }
    Ok(url)
}

async fn request(
    url: &Url,
    tenant: Option<&str>,
    document: Option<String>,
) -> Result<(http::StatusCode, Bytes), String> {
    let host = url.host_str().ok_or("no host")?;
    let port = url.port_or_known_default().ok_or("no port")?;
    // Remove the brackets of an IPv6 address.
    let name = host.trim_start_matches('[').trim_end_matches(']');
    let connection = TcpStream::connect((name, port)).await.map_err(|error| error.to_string())?;
    let (mut sender, connection) =
        http1::handshake(TokioIo::new(connection)).await.map_err(|error| error.to_string())?;
    let target = match url.query() {
        Some(query) => format!("{}?{query}", url.path()),
        None => url.path().to_owned(),
    };
    let mut request = match document {
        Some(_) => Request::post(target).header(CONTENT_TYPE, "application/json"),
        None => Request::get(target).header(ACCEPT, "application/json"),
    };
    request = request.header(HOST, format!("{host}:{port}"));
    if let Some(tenant) = tenant {
        request = request.header("X-Scope-OrgID", tenant);
    }
    let request = request
        .body(Full::new(Bytes::from(document.unwrap_or_default())))
        .map_err(|error| error.to_string())?;
    let response = Box::pin(async move {
        let response = sender.send_request(request).await.map_err(|error| error.to_string())?;
        let status = response.status();
        let body = Limited::new(response.into_body(), MAX_RESPONSE_BYTES).collect().await;
        Ok((status, body.map_err(|error| error.to_string())?.to_bytes()))
    });
    match select(response, Box::pin(connection)).await {
        Either::Left((result, _)) => result,
        // The connection can close before the response is read completely.
        Either::Right((_, response)) => response.await,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn builds_urls() {
        for (address, want) in [
            ("localhost:3100", "http://localhost:3100/ready?a=b+%26"),
            ("http://10.0.0.1", "http://10.0.0.1/ready?a=b+%26"),
            ("http://host:1/loki/", "http://host:1/loki/ready?a=b+%26"),
        ] {
            assert_eq!(url(address, "/ready", &[("a", "b &")]).unwrap().as_str(), want);
        }
        for address in ["https://host", "http://", "a b"] {
            assert!(url(address, "/ready", &[]).is_err(), "{address}");
        }
    }
}
