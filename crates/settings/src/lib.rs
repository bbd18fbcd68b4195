//! Loki's settings: the blocks that all roles share, old keys and flags, values that follow from others, and settings
//! that have no effect.
//!
//! `larch-config` reads any settings; this crate knows those of Loki. The blocks of a single role live in its crate.
//!
//! ```
//! use larch_config::Schema;
//! use larch_settings::{Blocks, SharedSettings};
//!
//! let mut schema = Schema::default();
//! let mut settings = SharedSettings::configure(&mut Blocks::declaring(&mut schema));
//! assert!(settings.top.auth_enabled);
//! assert_eq!(settings.server.http_listen_port, 3100);
//!
//! settings.has_bucket = true;
//! assert!(settings.has_cluster());
//! ```
//!
//! This crate never starts or connects anything.

mod blocks;
mod common;
mod ignored;
mod legacy;
mod loki_flags;
mod shared;
mod top;

pub use blocks::Blocks;
pub use common::{
    CommonSettings, declare_lifecycler, derive, derive_from_lifecycler, derive_path_prefix,
    refuse_short_heartbeat_timeout,
};
pub use ignored::{ignored_keys, warn_of_retention};
pub use legacy::{
    DEFAULT_PATH_PREFIX, derive_for_all, derive_for_cluster, derive_without_file, map_old_settings,
    refuse_ring_stores,
};
pub use loki_flags::LOKI_FLAGS;
pub use shared::SharedSettings;
pub use top::TopSettings;
