//! Parses overrides files.
//!
//! ```yaml
//! overrides:          # limits_config of single tenants
//!   acme: {max_query_series: 1000}
//! configs:            # operational_config of single tenants
//!   acme: {log_push_request: true}
//! ```

use larch_config::{
    IgnoredKeys, Node, Problem, Problems, overlay_levels, parse_yaml, read_over, without_value,
};
use larch_limits::{LimitsSettings, OperationalSettings, Overrides};
use larch_settings::{ignored_keys, warn_of_retention};
use larch_types::{Section, TenantId};

/// The settings of all tenants, which overrides change.
#[derive(Debug, Clone)]
pub(crate) struct Base {
    pub(crate) limits: LimitsSettings,
    pub(crate) operational: OperationalSettings,
    /// `limits_config` as written. Unlike the serialized `limits`, it contains secrets.
    pub(crate) limits_node: Node,
    pub(crate) operational_node: Node,
    pub(crate) retention_enabled: bool,
}

/// The name and content of an overrides file.
#[derive(Debug, Clone)]
pub(crate) struct NamedText {
    pub(crate) name: String,
    pub(crate) text: String,
}

/// The merged content of all files.
#[derive(Debug)]
pub(crate) struct Document {
    pub(crate) overrides: Overrides,
    /// Unknown keys and invalid tenants.
    pub(crate) ignored: Vec<Problem>,
    /// Valid settings without effect.
    pub(crate) without_effect: Vec<Problem>,
}

/// Parses and merges the files. Later files take precedence. One invalid setting rejects all files, because
/// applying only a part of them could surprise the user.
pub(crate) fn read_documents(base: &Base, files: &[NamedText]) -> Result<Document, Problems> {
    let overrides = Overrides::none(base.limits.clone(), base.operational.clone());
    let mut document = Document { overrides, ignored: Vec::new(), without_effect: Vec::new() };
    let ignored = ignored_keys();
    let limits_block = (&base.limits_node, &ignored.in_block("limits_config"));
    let operational_block = (&base.operational_node, &ignored.in_block("operational_config"));
    let merged = merge_files(files)?;
    for entry in merged.iter().flat_map(Node::entries) {
        match entry {
            ("overrides", tenants) => {
                for (tenant, node) in tenants_of("overrides", tenants, &mut document.ignored)? {
                    let path = format!("overrides.{tenant}");
                    let limits = read_tenant(&path, node, limits_block, &mut document)?;
                    if !base.retention_enabled {
                        let warnings = warn_of_retention(&path, |key| node.below(key), &limits);
                        document.without_effect.extend(warnings);
                    }
                    document.without_effect.extend(warn_of_lost_redaction(
                        &path,
                        node,
                        &base.limits,
                        &limits,
                    ));
                    document.overrides.set_limits(tenant, limits);
                }
            }
            ("configs", tenants) => {
                for (tenant, node) in tenants_of("configs", tenants, &mut document.ignored)? {
                    let operational =
                        read_tenant(&format!("configs.{tenant}"), node, operational_block, &mut document)?;
                    document.overrides.set_operational(tenant, operational);
                }
            }
            ("multi_kv_config", node) => {
                let text = "ignored: the members of a ring are shared through memberlist";
                document.ignored.push(Problem::new(node.origin().clone(), "multi_kv_config", text));
            }
            (name, node) => {
                let text = "unknown key; there can be overrides, configs and multi_kv_config";
                return Err(Problem::new(node.origin().clone(), without_value(name), text).into());
            }
        }
    }
    Ok(document)
}

/// Files are merged down to this level: block, tenant, limit. A limit of a later file replaces the whole
/// limit, even if it is a list or mapping.
const LEVELS: usize = 3;

fn merge_files(files: &[NamedText]) -> Result<Option<Node>, Problems> {
    let mut merged: Option<Node> = None;
    for NamedText { name, text } in files {
        let node = parse_yaml(name, text)?;
        expect_mapping(&node, "", "a mapping with the keys overrides and configs")?;
        merged = Some(match merged {
            Some(below) => overlay_levels(&below, &node, LEVELS),
            None => node,
        });
    }
    Ok(merged)
}

/// Returns the tenants of a block. Names that are no valid tenant id are ignored with a warning.
fn tenants_of<'n>(
    block: &str,
    tenants: &'n Node,
    ignored: &mut Vec<Problem>,
) -> Result<Vec<(TenantId, &'n Node)>, Problems> {
    expect_mapping(tenants, block, "a mapping of tenants")?;
    let mut found = Vec::new();
    for (name, node) in tenants.entries().filter(|(_, node)| !node.is_null()) {
        // Requests drop everything after a colon in the tenant id, so no request can match `a:b`.
        match name.parse::<TenantId>() {
            Ok(tenant) if tenant.as_str() == name => found.push((tenant, node)),
            _ => {
                let text = "ignored: no request can come from a tenant of this name";
                ignored.push(Problem::new(node.origin().clone(), format!("{block}.{name}"), text));
            }
        }
    }
    Ok(found)
}

fn expect_mapping(node: &Node, path: &str, expected: &str) -> Result<(), Problem> {
    if node.is_mapping() || node.is_null() {
        return Ok(());
    }
    let text = format!("expected {expected}, found {}", node.kind());
    Err(Problem::new(node.origin().clone(), path, text))
}

/// Reads the settings of one tenant over the block of all tenants, and adds the warnings to the document.
fn read_tenant<S: Section>(
    path: &str,
    given: &Node,
    (base, ignored): (&Node, &IgnoredKeys),
    document: &mut Document,
) -> Result<S, Problems> {
    let mut given = given.clone();
    for old in ignored.old_paths() {
        if let Some(node) = given.take_below(old) {
            let text = "ignored: has no meaning for a single tenant";
            document.ignored.push(Problem::new(node.origin().clone(), format!("{path}.{old}"), text));
        }
    }
    let (settings, unknown) = read_over::<S>(base, &given, ignored, path)?;
    for problem in unknown {
        // A rule without its misspelled key could store a secret, or drop too much.
        if problem.path.starts_with(&format!("{path}.ingest_rule")) {
            return Err(problem.into());
        }
        let text = format!("ignored: {}", problem.text);
        document.ignored.push(Problem { text, ..problem });
    }
    document.without_effect.extend(ignored.warnings(path, &[&given]));
    match settings.check() {
        Ok(()) => Ok(settings),
        Err(invalid) => {
            let origin = nearest(&given, &invalid.key).origin().clone();
            Err(Problem::new(origin, format!("{path}.{}", invalid.key), invalid.reason).into())
        }
    }
}

/// The value at a dotted path or, if it is missing, the closest one around it.
fn nearest<'n>(node: &'n Node, path: &str) -> &'n Node {
    let around = || path.rsplit_once('.').map_or(node, |(outer, _)| nearest(node, outer));
    node.below(path).unwrap_or_else(around)
}

/// A tenant's rules replace those for all tenants, so adding a rule can turn redaction off.
fn warn_of_lost_redaction(
    path: &str,
    given: &Node,
    all: &LimitsSettings,
    own: &LimitsSettings,
) -> Option<Problem> {
    let mut hiding = all.ingest_rules.iter().filter(|rule| rule.action.hides_values());
    let lost = hiding.find(|rule| own.ingest_rules.iter().all(|kept| kept.name != rule.name))?;
    let text = format!(
        "replaces the rules of limits_config, so the rule {} does not apply; repeat it here to keep it",
        lost.name
    );
    Some(Problem::new(nearest(given, "ingest_rules").origin().clone(), format!("{path}.ingest_rules"), text))
}
