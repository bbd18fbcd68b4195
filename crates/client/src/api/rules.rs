//! Calls that read and change rules. Groups stay YAML here, because their types belong to the server's code.

use bytes::Bytes;
use http::StatusCode;
use larch_routes::rules::{DELETE_GROUP, LIST_RULES, SET_GROUP};

use super::call::{bare, request};
use crate::client::Client;
use crate::error::ClientError;

impl Client {
    /// A mapping from each namespace to its groups, as YAML. Only a server without the rules API fails with 404.
    pub async fn rule_groups(&self) -> Result<String, ClientError> {
        match self.call(bare(&LIST_RULES).body(Bytes::new())?).await {
            Err(error) if is_not_found(&error, "no rule groups found") => Ok("{}".to_owned()),
            listed => listed,
        }
    }

    /// Creates or replaces a group of rules, given as YAML or JSON.
    pub async fn set_rule_group(&self, namespace: &str, group: String) -> Result<(), ClientError> {
        let request = request(&SET_GROUP, &[], &[("namespace", Some(namespace))]);
        self.post(request, "application/yaml", group.into()).await
    }

    /// Also succeeds if the group does not exist, as after a retry.
    pub async fn delete_rule_group(&self, namespace: &str, group: &str) -> Result<(), ClientError> {
        let request = request(&DELETE_GROUP, &[], &[("namespace", Some(namespace)), ("group", Some(group))]);
        match self.call(request.body(Bytes::new())?).await {
            Err(error) if is_not_found(&error, "group does not exist") => Ok(()),
            deleted => deleted.map(drop),
        }
    }
}

fn is_not_found(error: &ClientError, reason: &str) -> bool {
    matches!(error, ClientError::Status { status: StatusCode::NOT_FOUND, text } if text.contains(reason))
}
