//! Calls that read and change rules. Groups stay YAML here, because their types belong to the server's code.

use bytes::Bytes;
use http::{Request, StatusCode};

use crate::client::Client;
use crate::error::ClientError;
use crate::target::percent_encode;

const PATH: &str = "/loki/api/v1/rules";

impl Client {
    /// A mapping from each namespace to its groups, as YAML. Only a server without the rules API fails with 404.
    pub async fn rule_groups(&self) -> Result<String, ClientError> {
        match self.call(Request::get(PATH).body(Bytes::new())?).await {
            Err(error) if is_not_found(&error, "no rule groups found") => Ok("{}".to_owned()),
            listed => listed,
        }
    }

    /// Creates or replaces a group of rules, given as YAML or JSON.
    pub async fn set_rule_group(&self, namespace: &str, group: String) -> Result<(), ClientError> {
        self.post(&format!("{PATH}/{}", percent_encode(namespace)), "application/yaml", group.into()).await
    }

    /// Also succeeds if the group does not exist, as after a retry.
    pub async fn delete_rule_group(&self, namespace: &str, group: &str) -> Result<(), ClientError> {
        let path = format!("{PATH}/{}/{}", percent_encode(namespace), percent_encode(group));
        match self.call(Request::delete(path).body(Bytes::new())?).await {
            Err(error) if is_not_found(&error, "group does not exist") => Ok(()),
            deleted => deleted.map(drop),
        }
    }
}

fn is_not_found(error: &ClientError, reason: &str) -> bool {
    matches!(error, ClientError::Status { status: StatusCode::NOT_FOUND, text } if text.contains(reason))
}
