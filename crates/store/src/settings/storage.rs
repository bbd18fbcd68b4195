//! `storage_config`: object stores and how they are read.

use std::collections::BTreeMap;

use larch_types::{InvalidSetting, NamedFile, Section, Span, ensure};
use serde::{Deserialize, Serialize};

use super::{AzureSettings, GcsSettings, LocalSettings, ObjectStoreSettings, S3Settings};

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct StorageSettings {
    /// S3 or a compatible store, in the older form.
    pub aws: S3Settings,
    /// Google Cloud Storage, in the older form.
    pub gcs: GcsSettings,
    /// Azure Blob Storage, in the older form.
    pub azure: AzureSettings,
    /// A local directory, in the older form.
    pub filesystem: LocalSettings,
    /// Additional stores in the older form, with the names that `schema_config` uses for them.
    pub named_stores: NamedStores,
    /// Whether the newer form overrides the older one if a store is configured in both.
    pub use_thanos_objstore: bool,
    /// Any store in the newer form.
    pub object_store: ObjectStoreSettings,
    /// Prefix of all object keys.
    pub object_prefix: String,
    /// A previous store whose data the process may do without, as its refusal to start names it.
    pub abandoned_store: String,
    /// Additional requests for slow reads.
    pub hedging: HedgingSettings,
    /// Maximum number of parallel reads per process.
    pub max_parallel_get_chunk: u32,
    /// Number of chunks that a query fetches in advance.
    pub max_chunk_batch_size: u32,
}

/// Additional stores in the older form.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct NamedStores {
    /// S3 or compatible stores, by name.
    pub aws: BTreeMap<String, S3Settings>,
    /// Stores in Google Cloud Storage, by name.
    pub gcs: BTreeMap<String, GcsSettings>,
    /// Stores in Azure Blob Storage, by name.
    pub azure: BTreeMap<String, AzureSettings>,
    /// Local directories, by name.
    pub filesystem: BTreeMap<String, LocalSettings>,
}

/// Additional requests for slow reads.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct HedgingSettings {
    /// Delay before an additional request is sent; 0 means never.
    pub at: Span,
    /// Maximum number of requests for one read.
    pub up_to: u32,
    /// Maximum number of additional requests per second.
    pub max_per_second: u32,
}

impl Default for StorageSettings {
    fn default() -> Self {
        Self {
            aws: S3Settings::default(),
            gcs: GcsSettings::default(),
            azure: AzureSettings::default(),
            filesystem: LocalSettings::default(),
            named_stores: NamedStores::default(),
            use_thanos_objstore: true,
            object_store: ObjectStoreSettings::default(),
            object_prefix: String::new(),
            abandoned_store: String::new(),
            hedging: HedgingSettings::default(),
            max_parallel_get_chunk: 150,
            max_chunk_batch_size: 50,
        }
    }
}

impl Default for HedgingSettings {
    fn default() -> Self {
        Self { at: Span::ZERO, up_to: 2, max_per_second: 5 }
    }
}

impl Section for StorageSettings {
    fn check(&self) -> Result<(), InvalidSetting> {
        self.aws.check_at("aws.")?;
        self.gcs.check_at("gcs.")?;
        self.azure.check_at("azure.")?;
        self.object_store.check_at("object_store.")?;
        self.named_stores.check_at("named_stores.")?;
        self.hedging.check_at("hedging.")?;
        ensure(!self.object_prefix.starts_with('/'), "object_prefix", "must not begin with /")?;
        ensure(self.max_parallel_get_chunk > 0, "max_parallel_get_chunk", "must be above 0")?;
        ensure(self.max_chunk_batch_size > 0, "max_chunk_batch_size", "must be above 0")
    }

    fn files(&self) -> Vec<NamedFile> {
        let mut files = self.aws.files_at("aws.");
        files.extend(self.object_store.files_at("object_store."));
        for (name, store) in &self.named_stores.aws {
            files.extend(store.files_at(&format!("named_stores.aws.{name}.")));
        }
        files
    }
}

impl HedgingSettings {
    pub(super) fn check_at(&self, at: &str) -> Result<(), InvalidSetting> {
        ensure(!self.at.is_negative(), &format!("{at}at"), "must not be negative")?;
        let counts = self.up_to > 0 && self.max_per_second > 0;
        ensure(self.at.is_zero() || counts, &format!("{at}at"), "needs up_to and max_per_second above 0")
    }
}

impl NamedStores {
    fn check_at(&self, at: &str) -> Result<(), InvalidSetting> {
        for (name, store) in &self.aws {
            store.check_at(&format!("{at}aws.{name}."))?;
        }
        for (name, store) in &self.gcs {
            store.check_at(&format!("{at}gcs.{name}."))?;
        }
        for (name, store) in &self.azure {
            store.check_at(&format!("{at}azure.{name}."))?;
        }
        for (name, store) in &self.filesystem {
            ensure(!store.directory.is_empty(), &format!("{at}filesystem.{name}.directory"), "is missing")?;
        }
        Ok(())
    }
}
