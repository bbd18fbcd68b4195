//! `zone`: copies a configuration file and inserts the zone of a Kubernetes node.
//!
//! The Helm chart runs it as an init step, because Kubernetes before 1.35 does not tell pods their zone.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use bytes::Bytes;
use clap::Args;
use larch_client::{Client, ClientError, ClientOptions, Credentials, Retries, TlsOptions};
use larch_types::Secret;
use serde_json::Value;

use crate::failure::Failure;
use crate::process::block_on;
use crate::terminal::print;

const ACCOUNT: &str = "/var/run/secrets/kubernetes.io/serviceaccount";
const LABEL: &str = "topology.kubernetes.io/zone";
const PLACEHOLDER: &str = "ZONE_OF_NODE";

/// Kubernetes repeats an init step that fails.
const TIMEOUT: Duration = Duration::from_secs(20);

/// Kubernetes stores objects of up to 1.5 MB.
const MAX_BYTES: usize = 4 << 20;

const EXAMPLES: &str = "Examples:
  larchctl zone node-1 /etc/larch/config.yaml /run/larch/config.yaml";

/// Copy a configuration file, and insert the zone of a Kubernetes node
///
/// It runs in a pod whose service account may read nodes.
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct ZoneArgs {
    /// Name of the node
    node: String,
    /// File with the placeholder ZONE_OF_NODE
    template: PathBuf,
    /// File to write
    file: PathBuf,
}

impl ZoneArgs {
    pub(crate) fn run(self) -> Result<(), Failure> {
        let Self { node, template, file } = self;
        let text = fs::read_to_string(&template).map_err(|error| Failure::input(&template, error))?;
        block_on(async {
            let object = get_node(&node).await;
            let object =
                object.map_err(|failure| failure.reword(|why| format!("read the node {node}: {why}")))?;
            let zone = quoted_zone(&object);
            fs::write(&file, text.replace(PLACEHOLDER, &zone))
                .map_err(|error| Failure::write(&file, error))?;
            print(&format!("the zone of {node} is {zone}"))
        })
    }
}

/// The zone as a YAML string. It is empty for a node without the label, as in later versions of Kubernetes.
fn quoted_zone(node: &Value) -> String {
    Value::from(node["metadata"]["labels"][LABEL].as_str().unwrap_or_default()).to_string()
}

async fn get_node(node: &str) -> Result<Value, Failure> {
    let file = Path::new(ACCOUNT).join("token");
    let token = fs::read_to_string(&file).map_err(|error| Failure::input(&file, error))?;
    let options = ClientOptions {
        tenant: None,
        credentials: Some(Credentials::Bearer(Secret::new(token.trim()))),
        tls: TlsOptions { ca_file: Some(format!("{ACCOUNT}/ca.crt").into()), client_certificate: None },
        retries: Retries::NONE,
        timeout: TIMEOUT,
        max_response_bytes: MAX_BYTES,
    };
    let client = Client::new("https://kubernetes.default.svc".parse()?, &options)?;
    let request = http::Request::get(format!("/api/v1/nodes/{node}")).body(Bytes::new());
    // The usual advice about --addr and credentials does not apply to Kubernetes.
    let response = client.send(request.map_err(ClientError::from)?).await;
    let response = response.map_err(|error| Failure::Server(error.to_string()))?;
    let refusal = || format!("{}: {}", response.status(), String::from_utf8_lossy(response.body()));
    match response.status().as_u16() {
        200..300 => Ok(serde_json::from_slice(response.body()).map_err(ClientError::from)?),
        401 | 403 => Err(Failure::Denied(refusal())),
        _ => Err(Failure::Server(refusal())),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn numbers_and_missing_zones_stay_strings() {
        assert_eq!(quoted_zone(&json!({"metadata": {"labels": {LABEL: "0"}}})), r#""0""#);
        assert_eq!(quoted_zone(&json!({"metadata": {}})), r#""""#);
    }
}
