//! Reads the ingest rules of one tenant from a configuration, an overrides file, or a file with only the rules.

use std::path::Path;

use larch_config::{IgnoredKeys, Node, Problem, parse_yaml, read_over};
use larch_limits::LimitsSettings;
use larch_types::{Secret, Section};

use super::effect::STAND_IN_KEY;
use crate::failure::Failure;
use crate::process::variable;
use crate::terminal::note;

const KEY_VARIABLE: &str = "LARCH_INGEST_RULES_KEY";

/// The tenant of a server without authentication.
const DEFAULT_TENANT: &str = "fake";

/// Returns the tenant and its limits. Without a name, the only tenant of an overrides file counts.
pub(super) fn read_limits(path: &Path, tenant: Option<String>) -> Result<(String, LimitsSettings), Failure> {
    let text = std::fs::read_to_string(path).map_err(|error| Failure::input(path, error))?;
    let file = parse_yaml(&path.display().to_string(), &text)
        .map_err(|problem| Failure::Usage(problem.to_string()))?;
    let (tenant, block) = match file.child("overrides") {
        None => (
            tenant.unwrap_or_else(|| DEFAULT_TENANT.to_owned()),
            file.child("limits_config").unwrap_or(&file),
        ),
        Some(tenants) => {
            let is_single = tenants.entries().count() == 1;
            let chosen = tenants
                .entries()
                .find(|(name, _)| tenant.as_ref().map_or(is_single, |wanted| wanted == name));
            let Some((name, block)) = chosen else {
                let names: Vec<&str> = tenants.entries().map(|(name, _)| name).collect();
                return Err(Failure::input(
                    path,
                    format!("choose one of its tenants with --tenant: {}", names.join(", ")),
                ));
            };
            (name.to_owned(), block)
        }
    };
    let limits = read_block(block).map_err(|problem| Failure::Usage(problem.to_string()))?;
    if limits.ingest_rules.is_empty() {
        return Err(Failure::input(path, format!("it has no ingest_rules for the tenant {tenant}")));
    }
    Ok((tenant, limits))
}

fn read_block(block: &Node) -> Result<LimitsSettings, Problem> {
    // Other limits have no effect on the rules, and may contain variables.
    let mut given = block.clone();
    for (key, _) in block.entries() {
        if !["ingest_rule", "log_level_", "allow_structured_metadata"]
            .iter()
            .any(|start| key.starts_with(start))
        {
            given.take_below(key);
        }
    }
    let nothing = Node::empty_map(block.origin().clone());
    let (mut limits, unknown) =
        read_over::<LimitsSettings>(&nothing, &given, &IgnoredKeys::default(), "limits")?;
    if let Some(problem) = unknown.into_iter().next() {
        return Err(problem);
    }
    let written = limits.ingest_rules_key.reveal();
    if let Some(key) = variable(KEY_VARIABLE) {
        limits.ingest_rules_key = Secret::new(key);
    } else if limits.hides_values() && (written.is_empty() || written.contains("${")) {
        note(format_args!(
            "Masks and pseudonyms differ from the server's, unless {KEY_VARIABLE} has its ingest_rules_key."
        ));
        limits.ingest_rules_key = Secret::new(STAND_IN_KEY);
    }
    limits.check().map_err(|invalid| {
        let rule = invalid.key.rsplit_once('.').and_then(|(rule, _)| given.below(rule));
        let origin = given.below(&invalid.key).or(rule).unwrap_or(block).origin().clone();
        Problem::new(origin, format!("limits.{}", invalid.key), invalid.reason)
    })?;
    Ok(limits)
}
