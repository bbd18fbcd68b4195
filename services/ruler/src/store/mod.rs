//! Where rules are stored: in a read-only directory or in the object store.

mod directory;
mod objects;

use larch_rules::RuleNamespaces;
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

    /// The store for an operation of the API that a directory does not support. The error names it as Loki does.
    pub(crate) fn objects(&self, operation: &'static str) -> Result<&RuleObjects, RuleStoreError> {
        match self {
            Self::Directory(_) => Err(RuleStoreError::ReadOnly(operation)),
            Self::Objects(objects) => Ok(objects),
        }
    }
}
