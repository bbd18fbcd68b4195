//! Object storage: the store client, the catalog of segments, and caches.
//!
//! This crate defines object keys and the order of uploads. It selects streams and searches lines, but does
//! not evaluate queries.
//!
//! An `async fn` is compiled again in every crate that awaits it. So the large ones here return a `BoxFuture`.
//!
//! ```
//! use larch_runtime::Env;
//! use larch_store::{Backing, DocumentKind, Folder, Key, Store, StoreOptions};
//! use larch_telemetry::Registry;
//!
//! # #[tokio::main(flavor = "current_thread")]
//! # async fn main() -> Result<(), Box<dyn std::error::Error>> {
//! let store = Store::new(Backing::memory(), StoreOptions::default(), Env::system(), &Registry::default());
//! let tenant = "team".parse()?;
//! let key = Key::document(&tenant, DocumentKind::Rules, &["shop", "errors"])?;
//! store.put(&key, "rules: []".into()).await?;
//!
//! assert_eq!(key.as_str(), "team/rules/shop/errors");
//! assert_eq!(store.get(&key, 1024).await?, "rules: []");
//! assert_eq!(store.folders(&Folder::tenants()).await?, ["team"]);
//! # Ok(())
//! # }
//! ```

mod backend;
mod backing;
mod cache_call;
mod cache_watch;
mod catalog;
mod deletes;
mod directory;
mod disk_cache;
mod early_refresh;
mod error;
mod filter_threads;
mod http;
mod index_requests;
mod key;
mod listing;
mod lru;
mod maintenance;
mod nodes;
mod notes;
mod segments;
mod settings;
mod store;
mod versions;

pub use backend::{Backend, OpenError, S3Access, Variables};
pub use backing::{Backing, Kind, Sse};
pub use cache_call::cache_call;
pub use cache_watch::CacheWatch;
pub use catalog::{
    Catalog, CatalogError, CatalogSets, DayView, DecodeError, EMBED_BELOW_BYTES, Fact, FactBody, Input,
    LATEST_FACT, MAX_FACT_BYTES, MAX_UNFOLDED, MAX_VIEW_AGE, NewSegment, REFRESH_VIEW_AFTER, Removal,
    SegmentPlace, embedding_add, fuzz_fact,
};
pub use deletes::{
    DELETES_LEASE, DeleteDocument, DeleteReport, DeleteRequest, DeleteState, DeleteStep, Deletes,
    InvalidDeleteDocument, MAX_FILTER_BYTES, NewDelete, RemovedRows,
};
pub use disk_cache::{MAX_UNUSED_CACHE_AGE, OpenCacheError, fuzz_slab, slab_examples};
pub use error::{Failure, StoreError};
pub use filter_threads::{FilterPanic, FilterThreads};
pub use http::fuzz_answer;
pub use index_requests::index_requests;
pub use key::{
    DocumentKind, FactKind, FactName, Folder, InvalidKey, InvalidName, Key, MAX_DOCUMENT_NAME_BYTES,
    fuzz_names, parse_document_name, parse_segment_name,
};
pub use listing::{
    CLOCK_PROBE, ObjectError, PartitionListing, TenantListing, list, list_partition, list_tenant,
    partitions_of,
};
pub use maintenance::{
    AUDIT_CHECKPOINTS, CheckTotals, Content, Copies, CopyDirection, CopyPart, CopyReport, CopyRoute,
    CopyTotals, Corruption, Depth, Facts, Finding, IntactCopy, MAX_ACCESS_OBJECT_BYTES, Mark, Problem,
    Rebuild, RebuildMode, RebuildTotals, check_documents, check_segment, check_tenant, copy_audit_log,
    copy_keys, copy_marks, copy_tenant, has_access_objects, is_obsolete, is_repeated, list_pins, pin,
    pin_expiry, read_facts, rebuild_tenant, sort_pins, unpin, upload_tenant,
};
pub use nodes::{NodeRecord, NodeRegistry, RegistryError, RegistryView};
pub use notes::Note;
pub use segments::{
    CacheBound, CompileError, DayIndexChange, DayIndexError, DayIndexes, FetchedPages,
    MAX_UNINDEXED_SEGMENTS, Needles, Overlap, PossibleChunks, SegmentCounter, SegmentError, Segments,
    SelectedRows, StreamIndex, StreamSelection, entry_of, estimate_rows, filter_may_match, filter_streams,
    is_costly, needle_groups, partition_of, plain_entry_of, possible_chunks, query_label_needles,
    update_day_index,
};
pub use settings::{
    AzureBucketSettings, AzureEnvironment, AzureSettings, BucketLookup, CacheSettings, ChunkStoreSettings,
    CommonDirectories, CommonStorage, DirectorySettings, DiskCacheSettings, EmbeddedCacheSettings,
    GcsBucketSettings, GcsSettings, HedgingSettings, LocalSettings, NamedBuckets, NamedStores,
    ObjectStoreSettings, PeriodSettings, S3Backoff, S3BucketHttp, S3BucketSettings, S3Http, S3Settings,
    SchemaSettings, SignatureVersion, SseSettings, StorageSettings,
};
pub use store::{
    ListPage, ListedObject, ObjectInfo, ObjectTail, RetryPolicy, Source, Store, StoreOptions, TenantSse,
};
