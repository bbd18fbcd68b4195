//! A minimal HTTP client for single requests.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http::Request;
use http::header::{ACCEPT, CONTENT_TYPE};
use larch_runtime::{ClientTls, HttpClient, HttpOptions};
use url::Url;

use crate::Failure;

/// Longer than the default query timeout of a server.
const DEADLINE: Duration = Duration::from_secs(600);

/// Limit for a response, which is held in memory.
const MAX_RESPONSE_BYTES: usize = 512 << 20;

/// Scheme for HTTPS that accepts any certificate.
const INSECURE: &str = "https+insecure://";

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
    block_on(send_within(DEADLINE, server, url, document))
}

/// Runs requests to their end. Their error is the text to show.
pub(crate) fn block_on<T>(task: impl Future<Output = Result<T, String>>) -> Result<T, Failure> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = runtime.map_err(|error| Failure::Command(format!("start: {error}")))?;
    runtime.block_on(task).map_err(Failure::Command)
}

/// The address of a server, with its scheme and port but another host. `peer` is `host:port`.
pub(crate) fn with_host_of(address: &str, peer: &str) -> Result<String, String> {
    let url = url(address, "", &[])?;
    let scheme = if address.starts_with(INSECURE) { INSECURE } else { &format!("{}://", url.scheme()) };
    let (host, _) = peer.rsplit_once(':').ok_or_else(|| format!("{peer:?} is not host:port"))?;
    Ok(format!("{scheme}{host}:{}{}", url.port_or_known_default().unwrap_or_default(), url.path()))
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
    let answer = Box::pin(request(deadline, server, url, document)).await;
    let answer = answer.map_err(|error| format!("{}: {error}", server.address))?;
    let (status, text) = (answer.status(), String::from_utf8_lossy(answer.body()).into_owned());
    // The ring page confirms a change with a redirect to itself.
    if status.is_success() || (status == http::StatusCode::FOUND && url.path().ends_with("/ring")) {
        Ok(text)
    } else {
        Err(format!("the server returned {status}: {}", text.trim_end()))
    }
}

fn url(address: &str, path: &str, parameters: &[(&str, &str)]) -> Result<Url, String> {
    let full = match address.strip_prefix(INSECURE) {
        Some(rest) => format!("https://{rest}"),
        None if address.contains("://") => address.to_owned(),
        None => format!("http://{address}"),
    };
    let mut url = Url::parse(&full).map_err(|error| format!("{address}: {error}"))?;
    if !matches!(url.scheme(), "http" | "https") {
        return Err(format!("{address}: the scheme must be http, https or https+insecure"));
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
    deadline: Duration,
    server: &Server<'_>,
    url: &Url,
    document: Option<String>,
) -> Result<http::Response<Bytes>, String> {
    let mut options = HttpOptions::default();
    if url.scheme() == "https" {
        let tls =
            ClientTls { insecure_skip_verify: server.address.starts_with(INSECURE), ..ClientTls::default() };
        options.tls = Some(Arc::new(tls.config().map_err(|error| error.to_string())?));
    }
    let mut request = match document {
        Some(_) => Request::post(url.as_str()).header(CONTENT_TYPE, "application/json"),
        None => Request::get(url.as_str()).header(ACCEPT, "application/json"),
    };
    if let Some(tenant) = server.tenant {
        request = request.header("X-Scope-OrgID", tenant);
    }
    let request =
        request.body(Bytes::from(document.unwrap_or_default())).map_err(|error| error.to_string())?;
    let client = HttpClient::new(&options);
    client.send(request, deadline, MAX_RESPONSE_BYTES).await.map_err(|error| error.with_causes())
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
            ("https://host", "https://host/ready?a=b+%26"),
            ("https+insecure://host:1", "https://host:1/ready?a=b+%26"),
        ] {
            assert_eq!(url(address, "/ready", &[("a", "b &")]).unwrap().as_str(), want);
        }
        for address in ["ftp://host", "http://", "a b"] {
            assert!(url(address, "/ready", &[]).is_err(), "{address}");
        }
    }

    #[test]
    fn replaces_the_host() {
        for (address, peer, want) in [
            ("larch:3100", "10.0.0.1:9095", "http://10.0.0.1:3100/"),
            ("https+insecure://larch/logs", "[::1]:9095", "https+insecure://[::1]:443/logs"),
        ] {
            assert_eq!(with_host_of(address, peer).unwrap(), want);
        }
    }
}
