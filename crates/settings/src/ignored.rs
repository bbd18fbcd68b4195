//! Settings that Larch accepts for compatibility but that have no effect.

use larch_config::{IgnoredKeys, Node, Problem};
use larch_limits::LimitsSettings;

/// The keys of all blocks that have no field.
pub fn ignored_keys() -> IgnoredKeys {
    IgnoredKeys::parse(include_str!("ignored_keys.txt"))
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
