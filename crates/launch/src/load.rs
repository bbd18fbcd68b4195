//! Loads the settings: merges all sources, maps settings of Loki, and reads every section.

use std::io;
use std::path::Path;

use larch_access::AccessSettings;
use larch_config::{
    Arguments, Environment, Input, Node, Origin, Problem, Problems, Reader, Schema, Tree, expand_environment,
    parse_yaml, switch,
};
use larch_role::Role;
use larch_settings::{
    Blocks, LOKI_FLAGS, SharedSettings, declare_lifecycler, derive, derive_for_all, derive_for_cluster,
    derive_from_lifecycler, derive_without_file, ignored_keys, map_old_settings, refuse_ring_stores,
    refuse_short_heartbeat_timeout, warn_of_retention,
};
use larch_usage::UsageSettings;

use crate::loaded::LoadedSettings;
use crate::local_state;
use crate::program::Program;
use crate::targets;

/// Blocks that belong to one role each. Processes of different roles may share a configuration file, so every
/// process accepts all of them.
const ROLE_BLOCKS: [&str; 13] = [
    "compactor",
    "distributor",
    "frontend",
    "frontend_worker",
    "index_gateway",
    "ingester",
    "pattern_ingester",
    "querier",
    "query_range",
    "query_scheduler",
    "ruler",
    "ruler_storage",
    "sql",
];

/// All keys that a program with these roles accepts.
pub(crate) fn schema(roles: &mut [Box<dyn Role>]) -> Schema {
    let mut schema = Schema::default();
    let mut blocks = Blocks::declaring(&mut schema);
    SharedSettings::configure(&mut blocks);
    blocks.section::<AccessSettings>("access");
    blocks.section::<UsageSettings>("usage");
    for role in roles {
        role.configure(&mut blocks);
    }
    for block in ROLE_BLOCKS {
        schema.foreign(block);
    }
    schema.ignore(ignored_keys());
    declare_lifecycler(&mut schema);
    schema
}

/// Merges the configuration file, environment and flags, and reads all sections from the result.
pub(crate) fn load(
    schema: &Schema,
    arguments: &Arguments,
    environment: &Environment,
    program: &mut Program,
) -> Result<LoadedSettings, Problems> {
    let file = read_file(arguments, environment)?;
    let has_file = file.is_some();
    let input = Input { file, environment, flags: &arguments.settings, irregular_flags: LOKI_FLAGS };
    let mut tree = Tree::merge(schema, input)?;
    map_old_settings(&mut tree, schema);
    let runs_all = program.roles.len() > 1
        && tree.get("target").and_then(Node::text).is_none_or(|target| target == "all");
    let has_all_roles = runs_all || (program.roles.len() > 1 && targets_include_all(&tree));
    derive_all(&mut tree, has_file, runs_all);
    let config_file = arguments.value("config.file").filter(|_| has_file);
    let origin = config_file.map_or(Origin::Default, |name| Origin::WholeFile(name.into()));
    let unplaced_log = local_state::place(&mut tree, schema, has_all_roles, origin);
    let serves_grpc = has_file || !runs_all || tree.get("server.grpc_listen_port").is_some();
    let retention_enabled =
        tree.get("compactor.retention_enabled").and_then(Node::text).and_then(switch) == Some(true);
    let limits_node = tree.block("limits_config");
    let operational_node = tree.block("operational_config");

    let mut reader = Reader::new(schema, &tree);
    let mut blocks = Blocks::reading(&mut reader);
    let mut shared = SharedSettings { serves_grpc, runs_all, ..SharedSettings::configure(&mut blocks) };
    let access: AccessSettings = blocks.section("access");
    let usage = blocks.section("usage");
    shared.has_access = access.is_enabled();
    // Opening the store reports invalid settings.
    let store = larch_store::Backend::choose(&shared.common.storage, &shared.storage, &shared.schema);
    shared.has_bucket = store.is_ok_and(|store| store.is_bucket());
    // The caller reports an unknown target, after all invalid values.
    let roles = targets::select_roles(&shared.top.target, program.name, &program.role_names());
    for role in &mut program.roles {
        let runs = roles.as_ref().is_ok_and(|selection| selection.roles.contains(&role.name()));
        let mut blocks =
            if runs { Blocks::reading(&mut reader) } else { Blocks::reading_unchecked(&mut reader) };
        role.configure(&mut blocks);
    }
    refuse_empty_access_file(&tree, &mut reader);
    refuse_ring_stores(&tree, &mut reader);
    refuse_short_heartbeat_timeout(&shared.common.ring, shared.memberlist.gossip_interval, &mut reader);
    let mut warnings = [tree.warnings(), &reader.warnings()].concat();
    warnings.extend(unplaced_log.filter(|_| reader.uses("ingester")));
    let effective = reader.finish()?;
    if !retention_enabled {
        let given = |key: &str| tree.get(&format!("limits_config.{key}"));
        warnings.extend(warn_of_retention("limits_config", given, &shared.limits));
    }
    Ok(LoadedSettings {
        shared,
        access,
        usage,
        roles,
        effective,
        limits_node,
        operational_node,
        environment: environment.clone(),
        warnings,
        retention_enabled,
        is_demo: arguments.switch("demo"),
        config_file: config_file.map(str::to_owned),
    })
}

/// `target: all,compactor`.
fn targets_include_all(tree: &Tree) -> bool {
    let targets = tree.get("target").and_then(Node::text).unwrap_or_default();
    targets.split(',').any(|target| target.trim() == "all")
}

/// Fills in the settings that follow from others.
fn derive_all(tree: &mut Tree, has_file: bool, runs_all: bool) {
    derive_from_lifecycler(tree);
    if !has_file {
        derive_without_file(tree);
    }
    if runs_all {
        derive_for_all(tree);
    }
    derive_for_cluster(tree);
    derive(tree);
}

/// An unset variable of a shell must not turn access control off.
fn refuse_empty_access_file(tree: &Tree, reader: &mut Reader<'_>) {
    let is_empty = |node: &Node| {
        matches!(node.origin(), Origin::Flag(_) | Origin::Environment(_))
            && node.text().is_none_or(str::is_empty)
    };
    if tree.get("access.file").is_some_and(is_empty) {
        reader.refuse(
            "access",
            "file",
            "is empty; name a file, or remove the setting to let everybody in".to_owned(),
        );
    }
}

/// The first of the files in `-config.file` that exists.
fn read_file(arguments: &Arguments, environment: &Environment) -> Result<Option<Node>, Problems> {
    let Some(list) = arguments.value("config.file").filter(|list| !list.is_empty()) else { return Ok(None) };
    for name in list.split(',') {
        let text = match std::fs::read_to_string(Path::new(name)) {
            Ok(text) => text,
            Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
            Err(error) => {
                return Err(Problem::new(
                    Origin::WholeFile(name.into()),
                    "",
                    format!("cannot read: {error}"),
                )
                .into());
            }
        };
        let text = if arguments.switch("config.expand-env") {
            expand_environment(name, &text, environment)?
        } else {
            text
        };
        return Ok(Some(parse_yaml(name, &text)?));
    }
    let origin = Origin::Flag("config.file".into());
    Err(Problem::new(origin, "", format!("no such file: {list}")).into())
}
