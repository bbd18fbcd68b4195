//! Calls the Kubernetes API from inside a pod, with its service account.

use std::fs;
use std::path::Path;
use std::time::Duration;

use bytes::Bytes;
use http::Request;
use http::header::CONTENT_TYPE;
use larch_client::{Client, ClientError, ClientOptions, Credentials, Proxies, Retries, TlsOptions};
use larch_types::Secret;
use serde_json::Value;

use crate::failure::Failure;

const ACCOUNT: &str = "/var/run/secrets/kubernetes.io/serviceaccount";

/// Kubernetes repeats a container that fails.
const TIMEOUT: Duration = Duration::from_secs(20);

/// Kubernetes stores objects of up to 1.5 MB.
const MAX_BYTES: usize = 4 << 20;

pub(crate) async fn get(path: &str) -> Result<Value, Failure> {
    send(Request::get(path).body(Bytes::new()).map_err(ClientError::from)?).await
}

/// Merges the change into the object.
pub(crate) async fn patch(path: &str, change: &Value) -> Result<(), Failure> {
    let request = Request::patch(path).header(CONTENT_TYPE, "application/merge-patch+json");
    send(request.body(change.to_string().into()).map_err(ClientError::from)?).await.map(drop)
}

async fn send(request: Request<Bytes>) -> Result<Value, Failure> {
    let file = Path::new(ACCOUNT).join("token");
    let token = fs::read_to_string(&file).map_err(|error| Failure::input(&file, error))?;
    let options = ClientOptions {
        credentials: Some(Credentials::Bearer(Secret::new(token.trim()))),
        tls: TlsOptions { ca_file: Some(format!("{ACCOUNT}/ca.crt").into()), client_certificate: None },
        proxies: Proxies::NONE,
        retries: Retries::NONE,
        timeout: TIMEOUT,
        max_response_bytes: MAX_BYTES,
        ..ClientOptions::default()
    };
    let client = Client::new("https://kubernetes.default.svc".parse()?, &options)?;
    // The usual advice about --addr and credentials does not apply to Kubernetes.
    let response = client.send(request).await.map_err(|error| Failure::Server(error.to_string()))?;
    let refusal = || format!("{}: {}", response.status(), String::from_utf8_lossy(response.body()));
    match response.status().as_u16() {
        200..300 => Ok(serde_json::from_slice(response.body()).map_err(ClientError::from)?),
        401 | 403 => Err(Failure::Denied(refusal())),
        _ => Err(Failure::Server(refusal())),
    }
}
