//! Selects the object store from the settings and opens it.
//!
//! Sends no request to a remote store. The first request shows whether it can be reached.

mod azure;
mod gcs;
mod open;
mod s3;

use std::collections::BTreeMap;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use larch_http::TlsError;

use crate::backing::{Backing, Sse};
use crate::directory::{Directory, UNFINISHED};
use crate::settings::{CommonStorage, ObjectStoreSettings, SchemaSettings, StorageSettings};
use crate::store::{RetryPolicy, StoreOptions};
use azure::AzureConfig;
use gcs::GcsConfig;
use open::Environment;
use s3::S3Config;

pub use open::Variables;
pub use s3::S3Access;

/// The configured object store.
#[derive(Debug, Clone, PartialEq)]
pub struct Backend {
    config: StoreConfig,
    /// Prefix of all keys.
    prefix: String,
}

#[derive(Debug, Clone, PartialEq)]
enum StoreConfig {
    /// A local directory, and the settings key that names it.
    Directory {
        path: PathBuf,
        key: String,
    },
    /// A store in memory, for tests and trials.
    Memory,
    S3(Box<S3Config>),
    Gcs(GcsConfig),
    Azure(Box<AzureConfig>),
}

/// The store cannot be opened.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    #[error("{key}: {reason}")]
    Setting { key: String, reason: String },
    #[error("{key}: use the directory {}", path.display())]
    Directory {
        key: String,
        path: PathBuf,
        #[source]
        source: io::Error,
    },
    #[error("{key}: set up TLS")]
    Tls {
        key: String,
        #[source]
        source: Box<TlsError>,
    },
    #[error("{key}: set up the client")]
    Client {
        key: String,
        #[source]
        source: object_store::Error,
    },
}

impl OpenError {
    fn setting(key: impl Into<String>, reason: impl Into<String>) -> Self {
        Self::Setting { key: key.into(), reason: reason.into() }
    }
}

impl Backend {
    /// Selects a store. The last period of the schema names its type, or a store in `named_stores`. The settings of
    /// that store are in `storage_config`, or otherwise in `common.storage`. Without a schema, the only configured
    /// store is used.
    pub fn choose(
        common: &CommonStorage,
        storage: &StorageSettings,
        schema: &SchemaSettings,
    ) -> Result<Self, OpenError> {
        let blocks = Blocks { common, storage };
        let config = match schema.configs.last() {
            Some(period) => blocks.named(&period.object_store)?,
            None => blocks.configured(),
        };
        Ok(Self { config: config.config, prefix: prefix(storage, config.block)? })
    }

    /// Warns if the settings name a bucket, but the schema selects a local store. Loki's files may name both.
    pub fn warn_of_unused_bucket(
        common: &CommonStorage,
        storage: &StorageSettings,
        schema: &SchemaSettings,
    ) -> Option<String> {
        let selected = &schema.configs.last()?.object_store;
        if Self::choose(common, storage, schema).ok()?.is_bucket() {
            return None;
        }
        let blocks = Blocks { common, storage };
        let (kind, at) = match blocks.configured().config {
            StoreConfig::S3(config) => ("s3", config.at.clone()),
            StoreConfig::Gcs(config) => ("gcs", config.at.clone()),
            StoreConfig::Azure(config) => ("azure", config.at.clone()),
            StoreConfig::Directory { .. } | StoreConfig::Memory => return None,
        };
        let key = at.trim_end_matches('.');
        Some(format!(
            "the bucket in {key} is not used, because object_store is '{selected}' in the last of \
             schema_config.configs: set that to {kind}, or remove schema_config"
        ))
    }

    /// Whether processes on other machines can use the store too.
    pub fn is_bucket(&self) -> bool {
        !matches!(self.config, StoreConfig::Directory { .. } | StoreConfig::Memory)
    }

    /// Opens the store and creates a missing directory.
    pub fn open(
        &self,
        variables: Variables<'_>,
        registry: &larch_telemetry::Registry,
    ) -> Result<Backing, OpenError> {
        let environment = Environment { variables, registry };
        match &self.config {
            StoreConfig::Memory => Ok(Backing::memory()),
            StoreConfig::Directory { path, key } => {
                let failed = |source| OpenError::Directory { key: key.clone(), path: path.clone(), source };
                Ok(Backing::directory(Arc::new(Directory::open(path).map_err(failed)?)))
            }
            StoreConfig::S3(config) => config.open(&environment),
            StoreConfig::Gcs(config) => config.open(&environment),
            StoreConfig::Azure(config) => config.open(&environment),
        }
    }

    /// `None` if the store is not a local directory.
    pub fn directory(&self) -> Option<&std::path::Path> {
        if let StoreConfig::Directory { path, .. } = &self.config { Some(path) } else { None }
    }

    /// `None` if the store is not S3.
    pub fn s3_access(
        &self,
        variables: Variables<'_>,
        registry: &larch_telemetry::Registry,
    ) -> Result<Option<S3Access>, OpenError> {
        let StoreConfig::S3(config) = &self.config else { return Ok(None) };
        config.access(&self.prefix, &Environment { variables, registry }).map(Some)
    }

    /// The store in this directory.
    pub fn of_directory(path: &str) -> Self {
        let config = StoreConfig::Directory { path: path.into(), key: "the previous store".to_owned() };
        Self { config, prefix: String::new() }
    }

    /// Whether the directory is a store of Larch, or a prefix in one. Loki uses the same default directory.
    pub fn has_used(directory: &std::path::Path) -> bool {
        directory.is_dir() && directory.ancestors().any(|above| above.join(UNFINISHED).is_dir())
    }

    /// Names the place of the objects, without credentials: `s3://minio:9000/logs/prefix`, or an absolute path for a
    /// directory. `None` for a store in memory.
    pub fn location(&self) -> Result<Option<String>, OpenError> {
        let root = match &self.config {
            StoreConfig::Memory => return Ok(None),
            StoreConfig::Directory { path, key } => {
                let absolute = path.canonicalize().or_else(|_| std::path::absolute(path));
                let failed = |source| OpenError::Directory { key: key.clone(), path: path.clone(), source };
                absolute.map_err(failed)?.display().to_string()
            }
            StoreConfig::S3(config) => config.location()?,
            StoreConfig::Gcs(config) => config.location(),
            StoreConfig::Azure(config) => config.location()?,
        };
        Ok(Some(if self.prefix.is_empty() { root } else { format!("{root}/{}", self.prefix) }))
    }

    /// The directory that the settings would select if they named no bucket.
    pub fn without_bucket(common: &CommonStorage, storage: &StorageSettings) -> Result<Self, OpenError> {
        let SelectedStore { config, block } = Blocks { common, storage }.directory();
        Ok(Self { config, prefix: prefix(storage, block)? })
    }

    /// Options from the settings of this store and of all stores.
    pub fn options(&self, storage: &StorageSettings) -> StoreOptions {
        let retries = match &self.config {
            StoreConfig::S3(config) => config.retries,
            StoreConfig::Gcs(config) => config.retries,
            StoreConfig::Azure(config) => config.retries,
            StoreConfig::Directory { .. } | StoreConfig::Memory => RetryPolicy::default(),
        };
        StoreOptions {
            prefix: self.prefix.clone(),
            retries,
            max_reads: usize::try_from(storage.max_parallel_get_chunk).unwrap_or(usize::MAX),
            hedging: storage.hedging.clone(),
            part_bytes: if let StoreConfig::S3(config) = &self.config { config.part_bytes } else { 0 },
            ..StoreOptions::default()
        }
    }

    /// Encryption settings of a tenant.
    pub fn sse(limits: &larch_limits::LimitsSettings) -> Option<Sse> {
        let own = limits.s3_sse_type != larch_limits::SseType::Unset;
        own.then(|| Sse {
            kind: limits.s3_sse_type,
            kms_key_id: limits.s3_sse_kms_key_id.clone(),
            kms_encryption_context: limits.s3_sse_kms_encryption_context.reveal().to_owned(),
        })
    }
}

/// Settings blocks that describe stores.
struct Blocks<'a> {
    common: &'a CommonStorage,
    storage: &'a StorageSettings,
}

/// A store, and the block of the newer form that contains it.
struct SelectedStore<'a> {
    config: StoreConfig,
    block: Option<&'a ObjectStoreSettings>,
}

/// The two blocks of the newer form, with their paths.
const NEWER: &str = "storage_config.object_store";
const NEWER_COMMON: &str = "common.storage.object_store";

impl<'a> Blocks<'a> {
    fn named(&self, name: &str) -> Result<SelectedStore<'a>, OpenError> {
        let found = match name {
            "filesystem" | "local" | "" => Some(self.directory()),
            "inmemory" => Some(SelectedStore { config: StoreConfig::Memory, block: None }),
            "s3" | "aws" | "aws-dynamo" => self.s3(),
            "gcs" | "gcp" | "gcp-columnkey" => self.gcs(),
            "azure" => self.azure(),
            other => return self.further(other),
        };
        found.ok_or_else(|| {
            let block = match name {
                "gcs" | "gcp" | "gcp-columnkey" => "gcs",
                "azure" => "azure",
                _ => "s3",
            };
            OpenError::setting(
                "schema_config.configs",
                format!("object_store is {name}, and nothing says where that is; set {NEWER}.{block}"),
            )
        })
    }

    fn configured(&self) -> SelectedStore<'a> {
        self.s3().or_else(|| self.gcs()).or_else(|| self.azure()).unwrap_or_else(|| self.directory())
    }

    /// All blocks in order of priority, with their paths and the stores that are set.
    fn first(
        &self,
        newer: Option<StoreConfig>,
        older: Option<StoreConfig>,
        newer_common: Option<StoreConfig>,
        older_common: Option<StoreConfig>,
    ) -> Option<SelectedStore<'a>> {
        let own = (newer, Some(&self.storage.object_store));
        let common = (newer_common, Some(&self.common.object_store));
        let mut blocks = [own, (older, None), common, (older_common, None)];
        if !self.storage.use_thanos_objstore {
            blocks.swap(0, 1);
        }
        blocks.into_iter().find_map(|(config, block)| config.map(|config| SelectedStore { config, block }))
    }

    fn s3(&self) -> Option<SelectedStore<'a>> {
        let storage = self.storage;
        let common = self.common;
        self.first(
            s3::newer(&format!("{NEWER}.s3."), &storage.object_store.s3),
            s3::older("storage_config.aws.", &storage.aws),
            s3::newer(&format!("{NEWER_COMMON}.s3."), &common.object_store.s3),
            s3::older("common.storage.s3.", &common.s3),
        )
    }

    fn gcs(&self) -> Option<SelectedStore<'a>> {
        let storage = self.storage;
        let common = self.common;
        self.first(
            gcs::newer(&format!("{NEWER}.gcs."), &storage.object_store.gcs),
            gcs::older("storage_config.gcs.", &storage.gcs),
            gcs::newer(&format!("{NEWER_COMMON}.gcs."), &common.object_store.gcs),
            gcs::older("common.storage.gcs.", &common.gcs),
        )
    }

    fn azure(&self) -> Option<SelectedStore<'a>> {
        let storage = self.storage;
        let common = self.common;
        self.first(
            azure::newer(&format!("{NEWER}.azure."), &storage.object_store.azure),
            azure::older("storage_config.azure.", &storage.azure),
            azure::newer(&format!("{NEWER_COMMON}.azure."), &common.object_store.azure),
            azure::older("common.storage.azure.", &common.azure),
        )
    }

    fn directory(&self) -> SelectedStore<'a> {
        let storage = self.storage;
        let common = self.common;
        let found = self.first(
            directory(&format!("{NEWER}.filesystem.dir"), &storage.object_store.filesystem.dir),
            directory("storage_config.filesystem.directory", &storage.filesystem.directory),
            directory(&format!("{NEWER_COMMON}.filesystem.dir"), &common.object_store.filesystem.dir),
            directory("common.storage.filesystem.chunks_directory", &common.filesystem.chunks_directory),
        );
        let default = || StoreConfig::Directory {
            path: "chunks".into(),
            key: "common.storage.filesystem.chunks_directory".into(),
        };
        found.unwrap_or_else(|| SelectedStore { config: default(), block: None })
    }

    /// A store in `named_stores`, in either form.
    fn further(&self, name: &str) -> Result<SelectedStore<'a>, OpenError> {
        let newer = &self.storage.object_store;
        let at = |kind: &str| format!("{NEWER}.named_stores.{kind}.{name}.");
        let named = &newer.named_stores;
        let config = get(&named.s3, name, |block| s3::newer(&at("s3"), block))
            .or_else(|| get(&named.gcs, name, |block| gcs::newer(&at("gcs"), block)))
            .or_else(|| get(&named.azure, name, |block| azure::newer(&at("azure"), block)))
            .or_else(|| {
                get(&named.filesystem, name, |block| {
                    directory(&format!("{}dir", at("filesystem")), &block.dir)
                })
            });
        if let Some(config) = config {
            return Ok(SelectedStore { config, block: Some(newer) });
        }
        let at = |kind: &str| format!("storage_config.named_stores.{kind}.{name}.");
        let named = &self.storage.named_stores;
        let config = get(&named.aws, name, |block| s3::older(&at("aws"), block))
            .or_else(|| get(&named.gcs, name, |block| gcs::older(&at("gcs"), block)))
            .or_else(|| get(&named.azure, name, |block| azure::older(&at("azure"), block)))
            .or_else(|| {
                let key = format!("{}directory", at("filesystem"));
                get(&named.filesystem, name, |block| directory(&key, &block.directory))
            });
        config.map(|config| SelectedStore { config, block: None }).ok_or_else(|| {
            let known = "s3, gcs, azure, filesystem, inmemory and the names of storage_config.named_stores";
            OpenError::setting(
                "schema_config.configs",
                format!("object_store is {name}, which is none of {known}"),
            )
        })
    }
}

fn get<T>(
    blocks: &BTreeMap<String, T>,
    name: &str,
    config: impl Fn(&T) -> Option<StoreConfig>,
) -> Option<StoreConfig> {
    blocks.get(name).and_then(config)
}

fn directory(key: &str, path: &str) -> Option<StoreConfig> {
    (!path.is_empty()).then(|| StoreConfig::Directory { path: path.into(), key: key.to_owned() })
}

/// The prefix of all keys: the general one, followed by that of the block in use.
fn prefix(storage: &StorageSettings, block: Option<&ObjectStoreSettings>) -> Result<String, OpenError> {
    let own = block.map(|block| block.storage_prefix.as_str()).unwrap_or_default();
    let mut parts = Vec::new();
    for part in storage.object_prefix.split('/').chain(own.split('/')).filter(|part| !part.is_empty()) {
        let plain = part.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.=".contains(&byte));
        if !plain || part == "." || part == ".." || part.len() > 100 {
            let reason =
                format!("{part:?} may hold English letters, digits and -_.= only, at most 100 of them");
            return Err(OpenError::setting("storage_config.object_prefix", reason));
        }
        parts.push(part);
    }
    Ok(parts.join("/"))
}

#[cfg(test)]
mod tests;
