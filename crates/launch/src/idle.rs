//! Warnings about idle settings: those that Larch accepts for compatibility but that have no effect.

use larch_config::{Node, Origin, Problem};
use larch_limits::{IDLE_LIMITS, IDLE_REMOTE_WRITE, IdleKey, LimitsSettings};
use serde::Serialize;
use serde_json::Value;

/// Idle settings in `ingester_client`.
pub(crate) const IDLE_OF_CLIENT: [IdleKey; 1] =
    [("pool_config", "connections are opened on demand and reopened after a failure")];

/// Returns a warning for each idle setting that differs from its default. Keys can be paths, such as `a.b`.
pub fn without_effect<S: Serialize + Default>(block: &str, settings: &S, idle: &[IdleKey]) -> Vec<String> {
    let sentence = |(key, why): &IdleKey| format!("{block}.{key} has no effect: {why}");
    changed_settings(settings, idle).map(sentence).collect()
}

/// Like [`without_effect`], but only for settings that `given` finds in a file, and with their line.
pub(crate) fn given_without_effect<'n, S: Serialize + Default>(
    path: &str,
    given: impl Fn(&str) -> Option<&'n Node>,
    settings: &S,
    idle: &[IdleKey],
) -> Vec<Problem> {
    let mut problems = Vec::new();
    for (key, why) in changed_settings(settings, idle) {
        // The user has not set derived values.
        if let Some(node) = given(key).filter(|node| !matches!(node.origin(), Origin::Derived(_))) {
            let (origin, path) = (node.origin().clone(), format!("{path}.{key}"));
            problems.push(Problem::new(origin, path, format!("has no effect: {why}")));
        }
    }
    problems
}

/// [`given_without_effect`] for limits and their remote-write targets.
pub(crate) fn given_limits_without_effect<'n>(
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
    use larch_limits::{IDLE_SWITCHES, OperationalSettings, RemoteWriteSettings};
    use larch_rpc::IngesterClientSettings;
    use larch_store::{ChunkStoreSettings, IDLE_CHUNK_STORE, IDLE_STORAGE, StorageSettings};

    use super::*;

    #[test]
    fn all_idle_keys_exist() {
        for (settings, idle) in [
            (tree(&LimitsSettings::default()), &IDLE_LIMITS[..]),
            (tree(&RemoteWriteSettings::default()), &IDLE_REMOTE_WRITE),
            (tree(&OperationalSettings::default()), &IDLE_SWITCHES),
            (tree(&StorageSettings::default()), &IDLE_STORAGE),
            (tree(&ChunkStoreSettings::default()), &IDLE_CHUNK_STORE),
            (tree(&IngesterClientSettings::default()), &IDLE_OF_CLIENT),
        ] {
            for (key, _) in idle {
                assert!(settings.pointer(&pointer(key)).is_some(), "{key}");
            }
        }
    }

    #[test]
    fn warns_only_about_changed_settings() {
        let mut limits = LimitsSettings::default();
        assert_eq!(without_effect("limits_config", &limits, &IDLE_LIMITS), Vec::<String>::new());
        limits.cardinality_limit = 7;
        assert_eq!(
            without_effect("limits_config", &limits, &IDLE_LIMITS),
            ["limits_config.cardinality_limit has no effect: max_query_series and the memory limit \
              apply instead"]
        );
    }
}
