//! `zone`: copies a configuration file and inserts the zone of a Kubernetes node.
//!
//! The Helm chart runs it as an init step, because Kubernetes before 1.35 does not tell pods their zone.

use std::error::Error;
use std::fs;
use std::time::Duration;

use bytes::Bytes;
use larch_client::{ClientOptions, Credentials, Retries, TlsOptions};
use larch_types::Secret;
use serde_json::Value;

use crate::Failure;
use crate::connect::connect;

const ACCOUNT: &str = "/var/run/secrets/kubernetes.io/serviceaccount";
const LABEL: &str = "topology.kubernetes.io/zone";
const PLACEHOLDER: &str = "ZONE_OF_NODE";

/// Kubernetes repeats an init step that fails.
const TIMEOUT: Duration = Duration::from_secs(20);

/// Kubernetes stores objects of up to 1.5 MB.
const MAX_BYTES: usize = 4 << 20;

pub(crate) fn run(node: &str, template: &str, file: &str) -> Result<String, Failure> {
    let object =
        get_node(node).map_err(|error| Failure::Command(format!("read the node {node}: {error}")))?;
    let text = fs::read_to_string(template)
        .map_err(|error| Failure::Command(format!("read {template}: {error}")))?;
    let zone = quoted_zone(&object);
    fs::write(file, text.replace(PLACEHOLDER, &zone))
        .map_err(|error| Failure::Command(format!("write {file}: {error}")))?;
    Ok(format!("the zone of {node} is {zone}"))
}

/// The zone as a YAML string. It is empty for a node without the label, as in later versions of Kubernetes.
fn quoted_zone(node: &Value) -> String {
    Value::from(node["metadata"]["labels"][LABEL].as_str().unwrap_or_default()).to_string()
}

fn get_node(node: &str) -> Result<Value, Box<dyn Error>> {
    let token = fs::read_to_string(format!("{ACCOUNT}/token"))
        .map_err(|error| format!("{ACCOUNT}/token: {error}"))?;
    let options = ClientOptions {
        tenant: None,
        credentials: Some(Credentials::Bearer(Secret::new(token.trim()))),
        tls: TlsOptions { ca_file: Some(format!("{ACCOUNT}/ca.crt").into()), client_certificate: None },
        retries: Retries::NONE,
        timeout: TIMEOUT,
        max_response_bytes: MAX_BYTES,
    };
    let client = connect("https://kubernetes.default.svc", &options)?;
    let request = http::Request::get(format!("/api/v1/nodes/{node}")).body(Bytes::new())?;
    let response = client.wait(client.send(request))?;
    if !response.status().is_success() {
        return Err(format!("{}: {}", response.status(), String::from_utf8_lossy(response.body())).into());
    }
    Ok(serde_json::from_slice(response.body())?)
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
