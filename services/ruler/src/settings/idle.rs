//! Settings that Larch accepts for compatibility but that have no effect.

use larch_limits::IdleKey;
use larch_settings::ONE_RING;

const RETRIES: &str = "the ruler decides itself when to try again";
const SAME_STORE: &str = "rules are in the object store of the logs";

pub(crate) const IDLE: [IdleKey; 12] = [
    ("for_grace_period", "the states of all alerts survive a restart"),
    ("sharding_algo", "rulers share whole groups"),
    ("ring", ONE_RING),
    ("storage.s3", SAME_STORE),
    ("storage.gcs", SAME_STORE),
    ("storage.azure", SAME_STORE),
    ("wal.truncate_frequency", "samples are removed when all targets have them"),
    ("wal.min_age", "samples are removed when all targets have them"),
    ("wal_cleaner", "all tenants share a log"),
    ("remote_write.config_refresh_period", "changed settings apply to the next sample"),
    ("ruler_client.backoff_config", RETRIES),
    ("evaluation.query_frontend.backoff_config", RETRIES),
];

pub(crate) const IDLE_STORAGE: [IdleKey; 5] = [
    ("s3", SAME_STORE),
    ("gcs", SAME_STORE),
    ("azure", SAME_STORE),
    ("filesystem", SAME_STORE),
    ("storage_prefix", SAME_STORE),
];
