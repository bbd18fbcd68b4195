//! Settings that Larch accepts for compatibility but that have no effect.

use larch_limits::IdleKey;

const SAME_STORE: &str = "rules are in the object store of the logs";

pub(crate) const IDLE: [IdleKey; 11] = [
    ("for_grace_period", "the states of all alerts survive a restart"),
    ("sharding_algo", "rulers share whole groups"),
    ("ring.num_tokens", "all rulers get equal shares"),
    ("ring.instance_interface_names", "common.instance_interface_names applies to all roles"),
    ("storage.s3", SAME_STORE),
    ("storage.gcs", SAME_STORE),
    ("storage.azure", SAME_STORE),
    ("wal.truncate_frequency", "samples are removed when all targets have them"),
    ("wal.min_age", "samples are removed when all targets have them"),
    ("wal_cleaner", "all tenants share a log"),
    ("remote_write.config_refresh_period", "changed settings apply to the next sample"),
];

pub(crate) const IDLE_STORAGE: [IdleKey; 5] = [
    ("s3", SAME_STORE),
    ("gcs", SAME_STORE),
    ("azure", SAME_STORE),
    ("filesystem", SAME_STORE),
    ("storage_prefix", SAME_STORE),
];
