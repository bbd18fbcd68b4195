//! The ingester: makes pushes durable, serves recent rows, and uploads them as segments.
//!
//! `write` takes pushes, `seal` compresses rows in memory, `flush` moves them into segment files, `upload` moves the
//! files into the object store, `read` answers queries, and `replay` restores the state after a restart. These parts
//! share the state in `shared`. `ingester` connects them, `service` offers them over gRPC, and `lifecycle` starts and
//! stops them.
//!
//! In a cluster, `backup` keeps copies for other ingesters, and `cluster` coordinates with them.

mod backup;
mod cluster;
mod flush;
mod ingester;
mod lifecycle;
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
mod tenants;
#[cfg(test)]
mod testing;
mod upload;
mod write;

pub use role::{Config, role, with_config};
pub use settings::{
    FlushBackoffSettings, IngesterSettings, LifecyclerSettings, SealingSettings, WalSettings, WalSync,
};
