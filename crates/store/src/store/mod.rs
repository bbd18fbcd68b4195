//! [`Store`]: client for object storage.
//!
//! Each try of a request has a timeout, and all tries together have a time budget. The number of parallel
//! requests is limited, and only temporary errors are retried. Dropping a future cancels its request. Parts of a
//! cancelled upload can stay behind, so the bucket needs a lifecycle rule that deletes them.

mod hedge;
mod hold;
mod list;
mod long_names;
mod metrics;
mod ranges;
mod read;
mod retry;
mod source;
mod write;

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use larch_runtime::Env;
use larch_telemetry::Registry;
use larch_types::TenantId;
use object_store::path::Path;
use tokio::sync::{Semaphore, watch};

use crate::backing::{Backing, Kind, Sse};
use crate::key::{Folder, Key};
use crate::settings::HedgingSettings;
use hedge::Hedging;
use metrics::StoreMetrics;

pub use list::{ListPage, ListedObject};
pub use read::{ObjectInfo, ObjectTail};
pub use source::Source;

/// Retry settings.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct RetryPolicy {
    /// Maximum number of tries, at least one.
    pub tries: u32,
    /// Delay before the second try. It doubles after each try.
    pub first_wait: Duration,
    pub longest_wait: Duration,
    /// No try starts later than this after the first one.
    pub budget: Duration,
    /// Timeout of one try. `None` means a minute plus time for the transfer.
    pub try_timeout: Option<Duration>,
}

impl Default for RetryPolicy {
    fn default() -> Self {
        Self {
            tries: 10,
            first_wait: Duration::from_millis(100),
            longest_wait: Duration::from_secs(3),
            // The default timeout of queries. Failed uploads are queued again by their owner.
            budget: Duration::from_secs(60),
            try_timeout: None,
        }
    }
}

/// Settings that are independent of the type of the store.
#[derive(Clone)]
pub struct StoreOptions {
    /// Prefix of all keys, without slashes at the ends. Can be empty.
    pub prefix: String,
    pub retries: RetryPolicy,
    /// Maximum number of parallel reads.
    pub max_reads: usize,
    /// Hedged reads.
    pub hedging: HedgingSettings,
    /// Size of the parts of a multipart upload. 0 chooses it by the size of the object.
    pub part_bytes: u64,
    /// Encryption settings per tenant.
    pub sse: TenantSse,
}

/// Called before every write, because tenant settings can change.
pub type TenantSse = Arc<dyn Fn(&TenantId) -> Option<Sse> + Send + Sync>;

impl Default for StoreOptions {
    fn default() -> Self {
        Self {
            prefix: String::new(),
            retries: RetryPolicy::default(),
            max_reads: 150,
            hedging: HedgingSettings::default(),
            part_bytes: 0,
            sse: Arc::new(|_| None),
        }
    }
}

/// Object storage client. Clones share the same client.
#[derive(Clone)]
pub struct Store(Arc<StoreClient>);

struct StoreClient {
    backing: Backing,
    options: StoreOptions,
    env: Env,
    reads: Semaphore,
    writes: Semaphore,
    hedging: Option<Hedging>,
    metrics: StoreMetrics,
    /// No request is sent while there is one.
    hold: watch::Sender<Option<hold::Hold>>,
}

/// Maximum number of parallel uploads, like Loki's parallel flushes. Each holds some parts in memory.
const MAX_WRITES: usize = 32;

impl Store {
    /// Sends no request.
    pub fn new(backing: Backing, options: StoreOptions, env: Env, registry: &Registry) -> Self {
        let metrics = StoreMetrics::new(registry, &backing);
        let hedging = Hedging::new(&options.hedging, &env, registry);
        Self(Arc::new(StoreClient {
            reads: Semaphore::new(options.max_reads.max(1)),
            writes: Semaphore::new(MAX_WRITES),
            backing,
            options,
            env,
            hedging,
            metrics,
            hold: watch::Sender::new(None),
        }))
    }

    /// Another client of the same store. It is not held, and its requests appear in no metrics.
    #[must_use]
    pub fn detached(&self) -> Self {
        let StoreClient { backing, options, env, .. } = &*self.0;
        Self::new(backing.clone(), options.clone(), env.clone(), &Registry::default())
    }

    /// Another client of the same store, whose requests do not wait behind those of this one. A hold applies to both.
    #[must_use]
    pub fn with_own_slots(&self) -> Self {
        let mut other = self.detached();
        if let Some(client) = Arc::get_mut(&mut other.0) {
            client.hold = self.0.hold.clone();
        }
        other
    }

    /// Type and bucket of the store, for logs.
    pub fn name(&self) -> String {
        self.0.backing.to_string()
    }

    pub fn kind(&self) -> Kind {
        self.0.backing.kind()
    }

    fn path(&self, key: &Key) -> Path {
        self.below(key.as_str())
    }

    fn folder(&self, folder: &Folder) -> Path {
        self.below(folder.as_str())
    }

    #[expect(clippy::expect_used, reason = "keys are made of ids and encoded text only")]
    fn below(&self, rest: &str) -> Path {
        let key = format!("{}/{}", self.0.options.prefix, rest);
        Path::parse(long_names::split(&key)).expect("a key is a path")
    }
}

impl fmt::Debug for Store {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Store")
            .field("backing", &self.name())
            .field("prefix", &self.0.options.prefix)
            .finish_non_exhaustive()
    }
}
