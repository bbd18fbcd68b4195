//! Warnings about idle settings: those that Larch accepts for compatibility but that have no effect.

use larch_config::{Effective, Node, Origin, Problem, Tree};
use larch_limits::{IDLE_LIMITS, IDLE_REMOTE_WRITE, IDLE_SWITCHES, IdleKey, LimitsSettings};
use larch_membership::IDLE_MEMBERLIST;
use larch_store::{IDLE_CHUNK_STORE, IDLE_STORAGE};
use serde::Serialize;
use serde_json::Value;

/// The full path of a setting or block, and why it has no effect.
pub type IdleSetting = (String, &'static str);

/// Why the `ring` block of a single role has no effect.
pub const ONE_RING: &str = "all roles share the membership that common.ring and memberlist describe";

const FIXED_WINDOWS: &str = "windows have a fixed size";
const FIXED_TOKENS: &str = "every ingester has 128 tokens, which follow from its id";
const BY_MEMBERSHIP: &str = "processes find the compactor through membership";

/// Idle settings of every gRPC client.
pub const IDLE_OF_GRPC: [IdleKey; 2] =
    [("initial_stream_window_size", FIXED_WINDOWS), ("initial_connection_window_size", FIXED_WINDOWS)];

const IDLE_OF_CLIENT: [IdleKey; 2] = [
    ("pool_config", "connections are opened on demand and reopened after a failure"),
    ("grpc_client_config.backoff_config", "a failed call goes to another process"),
];

const IDLE_OF_COMMON: [IdleKey; 7] = [
    ("persist_tokens", FIXED_TOKENS),
    ("ring.num_tokens", FIXED_TOKENS),
    ("ring.tokens_file_path", FIXED_TOKENS),
    ("ring.kvstore", "memberlist.join_members decides whether there is a cluster"),
    ("ring.heartbeat_period", "heartbeats are sent every memberlist.gossip_interval"),
    ("compactor_address", BY_MEMBERSHIP),
    ("compactor_grpc_address", BY_MEMBERSHIP),
];

/// Puts the path of a block before its idle keys.
pub fn idle_in(block: &str, keys: &[IdleKey]) -> Vec<IdleSetting> {
    keys.iter().map(|(key, why)| (format!("{block}.{key}"), *why)).collect()
}

/// The idle settings of the blocks that all roles share.
pub fn shared_idle_settings(limits: &LimitsSettings) -> Vec<IdleSetting> {
    let mut idle = [
        idle_in("common", &IDLE_OF_COMMON),
        idle_in("limits_config", &IDLE_LIMITS),
        idle_in("operational_config", &IDLE_SWITCHES),
        idle_in("storage_config", &IDLE_STORAGE),
        idle_in("chunk_store_config", &IDLE_CHUNK_STORE),
        idle_in("memberlist", &IDLE_MEMBERLIST),
        idle_in("ingester_client", &IDLE_OF_CLIENT),
        idle_in("ingester_client.grpc_client_config", &IDLE_OF_GRPC),
    ]
    .concat();
    for name in limits.ruler_remote_write_config.keys() {
        idle.extend(idle_in(&format!("limits_config.ruler_remote_write_config.{name}"), &IDLE_REMOTE_WRITE));
    }
    idle
}

/// A warning for each idle setting that the user has set to another value than its default.
pub fn warn_of_idle(idle: &[IdleSetting], tree: &Tree, effective: &Effective) -> Vec<Problem> {
    let (now, default) = (Value::from(effective.settings.clone()), Value::from(effective.defaults.clone()));
    let mut problems = Vec::new();
    for (path, why) in idle {
        if now.pointer(&pointer(path)) != default.pointer(&pointer(path))
            && let Some(origin) = tree.get(path).and_then(given_at)
        {
            problems.push(Problem::new(origin.clone(), path.clone(), format!("has no effect: {why}")));
        }
    }
    problems
}

/// Where the user has set a value, or a value of a block. `None` if all values are derived.
fn given_at(node: &Node) -> Option<&Origin> {
    let own = Some(node.origin()).filter(|origin| !matches!(origin, Origin::Derived(_) | Origin::Default));
    if !node.is_mapping() {
        return own;
    }
    let inner = node.entries().find_map(|(_, node)| given_at(node))?;
    own.or(Some(inner))
}

/// A warning for each retention that `given` finds. Call it if `compactor.retention_enabled` is false.
pub fn warn_of_retention<'n>(
    path: &str,
    given: impl Fn(&str) -> Option<&'n Node>,
    limits: &LimitsSettings,
) -> Vec<Problem> {
    let text = "has no effect: nothing expires without compactor.retention_enabled: true";
    let mut problems = Vec::new();
    for (key, is_set) in [
        ("retention_period", !limits.retention_period.is_zero()),
        ("retention_stream", !limits.retention_stream.is_empty()),
    ] {
        if let Some(node) = given(key).filter(|_| is_set) {
            problems.push(Problem::new(node.origin().clone(), format!("{path}.{key}"), text));
        }
    }
    problems
}

/// Like [`warn_of_idle`], for the settings of a tenant that `given` finds in an overrides file.
pub fn given_without_effect<'n, S: Serialize + Default>(
    path: &str,
    given: impl Fn(&str) -> Option<&'n Node>,
    settings: &S,
    idle: &[IdleKey],
) -> Vec<Problem> {
    let mut problems = Vec::new();
    for (key, why) in changed_settings(settings, idle) {
        if let Some(node) = given(key) {
            let (origin, path) = (node.origin().clone(), format!("{path}.{key}"));
            problems.push(Problem::new(origin, path, format!("has no effect: {why}")));
        }
    }
    problems
}

/// [`given_without_effect`] for limits and their remote-write targets.
pub fn given_limits_without_effect<'n>(
    path: &str,
    given: impl Fn(&str) -> Option<&'n Node>,
    limits: &LimitsSettings,
) -> Vec<Problem> {
    let mut problems = given_without_effect(path, &given, limits, &IDLE_LIMITS);
    for (name, target) in &limits.ruler_remote_write_config {
        let at = format!("ruler_remote_write_config.{name}");
        let given = |key: &str| given(&format!("{at}.{key}"));
        problems.extend(given_without_effect(&format!("{path}.{at}"), given, target, &IDLE_REMOTE_WRITE));
    }
    problems
}

/// The idle settings that differ from their defaults.
fn changed_settings<'i, S: Serialize + Default>(
    settings: &S,
    idle: &'i [IdleKey],
) -> impl Iterator<Item = &'i IdleKey> {
    let (now, default) = (tree(settings), tree(&S::default()));
    idle.iter().filter(move |(key, _)| {
        let pointer = pointer(key);
        now.pointer(&pointer) != default.pointer(&pointer)
    })
}

fn pointer(key: &str) -> String {
    format!("/{}", key.replace('.', "/"))
}

/// Settings are maps of plain values, so this cannot fail.
fn tree<S: Serialize>(settings: &S) -> Value {
    serde_json::to_value(settings).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use larch_limits::RemoteWriteSettings;

    use super::*;

    /// An end-to-end test checks the other lists. Targets of remote write do not appear in the defaults.
    #[test]
    fn the_idle_keys_of_remote_write_exist() {
        let settings = tree(&RemoteWriteSettings::default());
        for (key, _) in IDLE_REMOTE_WRITE {
            assert!(settings.pointer(&pointer(key)).is_some(), "{key}");
        }
    }
}
