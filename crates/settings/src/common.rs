//! The block `common` and the settings of other blocks that default to it.

use larch_config::{Node, Origin, Reader, Schema, Tree};
use larch_ring::RingSettings;
use larch_store::CommonStorage;
use larch_types::{InvalidSetting, NamedFile, Section, Span, ensure};
use serde::{Deserialize, Serialize};

/// Defaults for settings that several blocks have.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct CommonSettings {
    /// Parent of all directories that are not configured themselves. If it is empty, they follow a local store.
    pub path_prefix: String,
    /// Object storage for segments and rules.
    pub storage: CommonStorage,
    /// Number of ingesters that store each line; the default is 3, unless `-target=all` runs without a cluster.
    pub replication_factor: u32,
    /// The ring that all roles share.
    pub ring: RingSettings,
    /// Network interfaces to take the advertised address from.
    pub instance_interface_names: Vec<String>,
    /// Advertised address of this process. Empty means the first address of the interfaces.
    pub instance_addr: String,
}

impl Default for CommonSettings {
    fn default() -> Self {
        Self {
            path_prefix: String::new(),
            storage: CommonStorage::default(),
            replication_factor: 3,
            ring: RingSettings::default(),
            instance_interface_names: Vec::new(),
            instance_addr: String::new(),
        }
    }
}

impl Section for CommonSettings {
    fn check(&self) -> Result<(), InvalidSetting> {
        ensure(self.replication_factor > 0, "replication_factor", "must be above 0")?;
        // More than 9 copies cost more than they are worth.
        ensure(self.replication_factor <= 9, "replication_factor", "must be at most 9")?;
        self.storage.check_at("storage.")?;
        self.ring.check_at("ring.")
    }

    fn files(&self) -> Vec<NamedFile> {
        self.storage.files_at("storage.")
    }
}

/// Heartbeats travel by gossip, so their timeout must be longer than its interval.
pub fn refuse_short_heartbeat_timeout(ring: &RingSettings, gossip_interval: Span, reader: &mut Reader<'_>) {
    if ring.heartbeat_timeout > Span::ZERO && ring.heartbeat_timeout <= gossip_interval {
        let text = "must be 0 or above memberlist.gossip_interval, or all members would look unhealthy";
        reader.refuse("common", "ring.heartbeat_timeout", text.to_owned());
    }
}

/// Directories below `path_prefix`.
const DIRECTORIES: [(&str, &str); 4] = [
    ("ingester.wal.dir", "wal"),
    ("ingester.shutdown_marker_path", ""),
    ("ruler.rule_path", "rules-temp"),
    ("ruler.wal.dir", "ruler-wal"),
];

/// Settings that configure an object store. Without them, objects are stored below `path_prefix`.
const STORES: [&str; 6] = [
    "common.storage",
    "storage_config.object_store",
    "storage_config.filesystem",
    "storage_config.aws",
    "storage_config.gcs",
    "storage_config.azure",
];

/// Settings that default to another one, as `(source, target)`.
const SAME: [(&str, &str); 7] = [
    ("common.instance_addr", "common.ring.instance_addr"),
    ("common.instance_interface_names", "common.ring.instance_interface_names"),
    ("common.storage.filesystem.rules_directory", "ruler.storage.local.directory"),
    ("common.storage.filesystem.rules_directory", "ruler_storage.local.directory"),
    ("common.storage.hedging.at", "storage_config.hedging.at"),
    ("common.storage.hedging.up_to", "storage_config.hedging.up_to"),
    ("common.storage.hedging.max_per_second", "storage_config.hedging.max_per_second"),
];

/// Settings of one role that another role needs too. The roles may run in different processes.
const ACROSS_ROLES: [(&str, &str); 2] = [
    ("querier.multi_tenant_queries_enabled", "frontend.multi_tenant_queries_enabled"),
    ("querier.per_request_limits_enabled", "frontend.per_request_limits_enabled"),
];

/// Settings of the ingesters' ring that all roles read from `common`, as `(source, target)`.
const FROM_LIFECYCLER: [(&str, &str); 10] = [
    ("ring.replication_factor", "replication_factor"),
    ("ring.zone_awareness_enabled", "ring.zone_awareness_enabled"),
    ("ring.heartbeat_timeout", "ring.heartbeat_timeout"),
    ("heartbeat_timeout", "ring.heartbeat_timeout"),
    ("enable_inet6", "ring.instance_enable_ipv6"),
    ("availability_zone", "ring.instance_availability_zone"),
    ("address", "ring.instance_addr"),
    ("port", "ring.instance_port"),
    ("interface_names", "ring.instance_interface_names"),
    ("id", "ring.instance_id"),
];

/// Gives the keys of `ingester.lifecycler` the kinds of their targets. Call it after [`Schema::ignore`].
pub fn declare_lifecycler(schema: &mut Schema) {
    for (from, to) in FROM_LIFECYCLER {
        schema.copy_kind(&format!("ingester.lifecycler.{from}"), &format!("common.{to}"));
    }
}

/// Older configuration files describe the ring only in `ingester.lifecycler`.
pub fn derive_from_lifecycler(tree: &mut Tree) {
    for (from, to) in FROM_LIFECYCLER {
        derive_from(tree, &format!("ingester.lifecycler.{from}"), &format!("common.{to}"));
    }
}

/// Fills in settings that were not set, from `common` and from other roles.
pub fn derive(tree: &mut Tree) {
    if let Some(prefix) = text(tree, "common.path_prefix") {
        let prefix = prefix.trim_end_matches('/');
        derive_directories(tree, prefix);
        if !STORES.iter().any(|path| tree.is_set(path)) {
            let directory = format!("{prefix}/chunks");
            tree.derive("common.storage.filesystem.chunks_directory", &directory, "common.path_prefix");
        }
    }
    for (from, to) in SAME.into_iter().chain(ACROSS_ROLES) {
        derive_from(tree, from, to);
    }
}

/// Gives settings without a `common.path_prefix` this one. Their store stays where it is.
pub fn derive_path_prefix(tree: &mut Tree, prefix: &str, from: &str) {
    // It may be an empty text.
    tree.take("common.path_prefix");
    tree.derive("common.path_prefix", prefix, from);
    derive_directories(tree, prefix.trim_end_matches('/'));
}

fn derive_directories(tree: &mut Tree, prefix: &str) {
    for (path, name) in DIRECTORIES {
        let directory = if name.is_empty() { prefix.to_owned() } else { format!("{prefix}/{name}") };
        tree.derive(path, &directory, "common.path_prefix");
    }
}

fn text(tree: &Tree, path: &str) -> Option<String> {
    tree.get(path).and_then(Node::text).filter(|text| !text.is_empty()).map(str::to_owned)
}

fn derive_from(tree: &mut Tree, from: &str, to: &str) {
    let Some(node) = tree.get(from).filter(|node| !node.is_null()) else { return };
    let node = node.clone().with_origin(Origin::Derived(from.into()));
    tree.put_if_absent(to, node);
}

#[cfg(test)]
mod tests {
    use larch_config::{Environment, Input, parse_yaml};
    use larch_testkit::settings::{defaults, refusal};

    use super::*;

    #[test]
    fn defaults_are_those_of_loki() {
        let text = defaults::<CommonSettings>();
        for line in ["path_prefix: \"\"", "replication_factor: 3"] {
            assert!(text.lines().any(|found| found == line), "{line} is not in\n{text}");
        }
    }

    /// The value at a path after deriving settings from a file.
    fn derived(file: &str, path: &str) -> Option<String> {
        let mut schema = Schema::default();
        for block in ["common", "querier", "frontend", "ingester"] {
            schema.foreign(block);
        }
        let environment = Environment::default();
        let file = Some(parse_yaml("larch.yaml", file).unwrap());
        let input = Input { file, environment: &environment, flags: &[], irregular_flags: &[] };
        let mut tree = Tree::merge(&schema, input).unwrap();
        derive_from_lifecycler(&mut tree);
        derive(&mut tree);
        text(&tree, path)
    }

    #[test]
    fn copies_settings_between_roles() {
        let path = "frontend.multi_tenant_queries_enabled";
        let allowed = "querier: {multi_tenant_queries_enabled: true}\n";
        assert_eq!(derived(allowed, path).as_deref(), Some("true"));
        let own = format!("{allowed}frontend: {{multi_tenant_queries_enabled: false}}\n");
        assert_eq!(derived(&own, path).as_deref(), Some("false"));
        assert_eq!(derived("querier: {}\n", path), None);
    }

    #[test]
    fn settings_reach_the_block_that_is_read() {
        for (file, path, want) in [
            ("common: {storage: {hedging: {at: 1s}}}", "storage_config.hedging.at", "1s"),
            ("ingester: {lifecycler: {heartbeat_timeout: 9s}}", "common.ring.heartbeat_timeout", "9s"),
            ("ingester: {lifecycler: {enable_inet6: true}}", "common.ring.instance_enable_ipv6", "true"),
        ] {
            assert_eq!(derived(file, path).as_deref(), Some(want), "{file}");
        }
    }

    #[test]
    fn rejects_invalid_values() {
        for (given, text) in [
            (r#"{"replication_factor": 0}"#, "replication_factor: must be above 0"),
            (r#"{"replication_factor": 10}"#, "replication_factor: must be at most 9"),
        ] {
            assert_eq!(refusal::<CommonSettings>(given), text, "{given}");
        }
    }
}
