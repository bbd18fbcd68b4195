//! Reads the groups of a server.

use http::StatusCode;
use larch_client::{Client, ClientError};
use larch_rules::{RuleNamespaces, read_namespaces};

use crate::failure::Failure;

/// All groups of the tenant, sorted by name.
pub(super) async fn fetch(client: &Client) -> Result<RuleNamespaces, Failure> {
    let text = client.rule_groups().await.map_err(|error| match error {
        ClientError::Status { status: StatusCode::NOT_FOUND, .. } => Failure::Server(format!(
            "{} has no API for rules: it needs a ruler with `ruler.enable_api: true`",
            client.endpoint()
        )),
        other => other.into(),
    })?;
    let mut namespaces = read_namespaces(&text)
        .map_err(|error| Failure::Server(format!("the server did not return the expected YAML: {error}")))?;
    for groups in namespaces.values_mut() {
        groups.sort_by(|one, other| one.name.cmp(&other.name));
    }
    Ok(namespaces)
}

/// Narrows the groups to a namespace, or to one group of it. These must exist.
pub(super) async fn fetch_named(
    client: &Client,
    namespace: Option<&str>,
    group: Option<&str>,
) -> Result<RuleNamespaces, Failure> {
    let mut namespaces = fetch(client).await?;
    let Some(namespace) = namespace else { return Ok(namespaces) };
    let missing =
        |what: String| Failure::Command(format!("there is no {what}: `larchctl rules list` shows all"));
    let mut groups =
        namespaces.remove(namespace).ok_or_else(|| missing(format!("namespace `{namespace}`")))?;
    if let Some(name) = group {
        groups.retain(|group| group.name == name);
        if groups.is_empty() {
            return Err(missing(format!("group `{name}` in the namespace `{namespace}`")));
        }
    }
    Ok(RuleNamespaces::from([(namespace.to_owned(), groups)]))
}
