//! The ingester: makes pushes durable, serves recent rows, and uploads them as segments.
//!
//! It has five parts. `write` takes pushes, `flush` moves rows from memory into segment files, `upload` moves the files
//! into the object store, `read` answers queries, and `replay` restores the state after a restart. The parts share the
//! state in `shared`; `ingester` connects them. `seal` compresses rows while they wait for their flush. `turnover`
//! proves that old rows have left the disks.
//!
//! In a cluster, `backup` keeps copies for other ingesters, and `cluster` coordinates with them.

mod backup;
mod capacity;
mod cluster;
mod compile;
mod flush;
mod gauges;
mod hidden;
mod http;
mod ingester;
mod log;
mod metrics;
mod module;
mod node;
mod patterns;
mod read;
mod record;
mod replay;
mod role;
mod seal;
mod segment_file;
mod selection;
mod service;
mod settings;
mod shared;
mod shutdown;
mod source;
mod state_metrics;
mod store_probe;
mod tenants;
#[cfg(test)]
mod testing;
mod turnover;
mod upload;
mod write;

pub use role::{Config, role, with_config};
pub use settings::{
    FlushBackoffSettings, IngesterSettings, LifecyclerSettings, PatternIngesterSettings, SealingSettings,
    TeeSettings, WalSettings, WalSync,
};
