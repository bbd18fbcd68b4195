//! Where rules are stored: in a read-only directory or in the object store.

mod directory;
mod objects;

use std::sync::Arc;

use larch_rules::{RuleGroup, RuleNamespaces};
use larch_store::{InvalidKey, StoreError};
use larch_types::TenantId;

use crate::work::{WorkError, Workers};

pub(crate) use directory::RuleDirectory;
pub(crate) use objects::{MAX_GROUP_BYTES, RuleObjects, StoredGroup};

#[derive(Debug)]
pub(crate) enum RuleStore {
    Directory(RuleDirectory),
    Objects(RuleObjects),
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum RuleStoreError {
    /// Grafana looks for this text to find out that rules cannot be edited.
    #[error("{0} unsupported in rule local store")]
    ReadOnly(&'static str),
    #[error("{0}")]
    Invalid(String),
    #[error(
        "the rules are larger than {0} bytes, twice ruler.max_rules_size_per_tenant: delete some or raise the limit"
    )]
    TooLarge(u64),
    #[error(transparent)]
    Work(#[from] WorkError),
    #[error("invalid namespace or group name")]
    Name(#[from] InvalidKey),
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error("read {path}")]
    Read {
        path: String,
        #[source]
        source: std::io::Error,
    },
}

impl RuleStore {
    /// A directory is read-only for the API, and listing it costs nothing.
    pub(crate) fn is_directory(&self) -> bool {
        matches!(self, Self::Directory(_))
    }

    /// Tenants that may have rules.
    pub(crate) async fn tenants(&self) -> Result<Vec<TenantId>, RuleStoreError> {
        match self {
            Self::Directory(directory) => directory.tenants().await,
            Self::Objects(objects) => objects.tenants().await,
        }
    }

    /// All groups of a tenant, unless they are larger than `max_bytes` together.
    pub(crate) async fn load(
        &self,
        tenant: &TenantId,
        workers: &Workers,
        max_bytes: u64,
    ) -> Result<RuleNamespaces, RuleStoreError> {
        match self {
            Self::Directory(directory) => directory.load(tenant, workers, max_bytes).await,
            Self::Objects(objects) => objects.load(tenant, workers, max_bytes).await,
        }
    }

    /// The groups of a tenant, without reading them. `operation` is the change that needs the list.
    pub(crate) async fn list(
        &self,
        tenant: &TenantId,
        operation: &'static str,
    ) -> Result<Vec<StoredGroup>, RuleStoreError> {
        match self {
            Self::Directory(_) => Err(RuleStoreError::ReadOnly(operation)),
            Self::Objects(objects) => objects.list(tenant).await,
        }
    }

    pub(crate) async fn group(
        &self,
        tenant: &TenantId,
        namespace: &str,
        group: &str,
        workers: &Workers,
    ) -> Result<Option<Arc<RuleGroup>>, RuleStoreError> {
        match self {
            Self::Directory(_) => Err(RuleStoreError::ReadOnly("GetRuleGroup")),
            Self::Objects(objects) => objects.read(tenant, namespace, group, workers).await,
        }
    }

    pub(crate) async fn set(
        &self,
        tenant: &TenantId,
        namespace: &str,
        group: &str,
        text: String,
    ) -> Result<(), RuleStoreError> {
        match self {
            Self::Directory(_) => Err(RuleStoreError::ReadOnly("SetRuleGroup")),
            Self::Objects(objects) => objects.set(tenant, namespace, group, text).await,
        }
    }

    /// Returns whether the group existed.
    pub(crate) async fn delete(
        &self,
        tenant: &TenantId,
        namespace: &str,
        group: &str,
    ) -> Result<bool, RuleStoreError> {
        match self {
            Self::Directory(_) => Err(RuleStoreError::ReadOnly("DeleteRuleGroup")),
            Self::Objects(objects) => objects.delete(tenant, namespace, group).await,
        }
    }
}
