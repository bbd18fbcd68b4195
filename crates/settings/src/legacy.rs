//! Maps settings of older Loki versions, and defaults that depend on how the process runs.
//!
//! `ignored_keys.txt` lists the keys that were only renamed. This module handles the other cases.

use larch_config::{Node, Problem, Reader, Schema, Tree};

/// Maps all old settings, with a warning for each.
pub fn map_old_settings(tree: &mut Tree, schema: &Schema) {
    map_table_manager(tree);
    for block in CACHES {
        map_fifocache(tree, block);
    }
    for block in S3_BLOCKS {
        map_sse_encryption(tree, block);
        warn_of_several_buckets(tree, block);
    }
    warn_of_old_index(tree);
    tree.apply_old_keys(schema);
}

/// Blocks that configure a cache.
const CACHES: [&str; 7] = [
    "query_range.results_cache.cache",
    "query_range.index_stats_results_cache.cache",
    "query_range.volume_results_cache.cache",
    "query_range.series_results_cache.cache",
    "query_range.label_results_cache.cache",
    "chunk_store_config.chunk_cache_config",
    "chunk_store_config.chunk_cache_config_l2",
];

/// Blocks that configure S3 with the older keys.
const S3_BLOCKS: [&str; 3] = ["storage_config.aws", "common.storage.s3", "ruler.storage.s3"];

/// `sse_encryption: true` became `sse: {type: SSE-S3}`.
fn map_sse_encryption(tree: &mut Tree, block: &str) {
    let old = format!("{block}.sse_encryption");
    let Some(node) = tree.take(&old) else { return };
    let target = format!("{block}.sse.type");
    let text = if node.text() == Some("true") && tree.derive(&target, "SSE-S3", &old) {
        format!("deprecated config key, read as {target}")
    } else {
        format!("deprecated config key, ignored: {target} decides")
    };
    tree.warn(Problem::new(node.origin().clone(), old, text));
}

/// Loki can spread objects over several buckets. Larch uses only the first.
fn warn_of_several_buckets(tree: &mut Tree, block: &str) {
    let path = format!("{block}.bucketnames");
    let Some(node) = tree.get(&path) else { return };
    if let Some((first, _)) = node.text().and_then(|names| names.split_once(',')) {
        let text = format!("only the first bucket is used: {}", first.trim());
        let problem = Problem::new(node.origin().clone(), path, text);
        tree.warn(problem);
    }
}

/// The table manager used to delete old data. Now the compactor does, with the period from `limits_config`.
fn map_table_manager(tree: &mut Tree) {
    let Some(block) = tree.take("table_manager") else { return };
    let origin = block.origin().clone();
    let enabled = block.child("retention_deletes_enabled").and_then(Node::text) == Some("true");
    let period = block.child("retention_period").filter(|period| !period.is_null());
    let Some(period) = period.filter(|_| enabled) else {
        let text = "ignored: there are no tables to manage";
        return tree.warn(Problem::new(origin, "table_manager", text));
    };
    tree.put_if_absent("limits_config.retention_period", period.clone());
    tree.derive("compactor.retention_enabled", "true", "table_manager.retention_deletes_enabled");
    let text =
        "deprecated config key, read as limits_config.retention_period and compactor.retention_enabled";
    tree.warn(Problem::new(origin, "table_manager", text));
}

/// `enable_fifocache` and `fifocache` became `embedded_cache`.
fn map_fifocache(tree: &mut Tree, cache: &str) {
    let moves = [
        ("enable_fifocache", "enabled"),
        ("fifocache.max_size_items", "max_size_items"),
        ("fifocache.size", "max_size_items"),
        ("fifocache.ttl", "ttl"),
        ("fifocache.validity", "ttl"),
    ];
    for (old, new) in moves {
        tree.rename(&format!("{cache}.{old}"), &format!("{cache}.embedded_cache.{new}"));
    }
    map_cache_bytes(tree, cache);
    let text = "deprecated config key, ignored: embedded_cache has no such setting";
    tree.discard(&format!("{cache}.fifocache"), text);
}

/// The old setting has a unit, such as `1GB`. The new one is in megabytes.
fn map_cache_bytes(tree: &mut Tree, cache: &str) {
    let old = format!("{cache}.fifocache.max_size_bytes");
    let Some(node) = tree.take(&old) else { return };
    let origin = node.origin().clone();
    let target = format!("{cache}.embedded_cache.max_size_mb");
    let size = node.text().unwrap_or_default().parse::<larch_types::ByteSize>();
    let text = match size {
        Ok(size) => {
            let megabytes = size.as_u64().div_ceil(1 << 20).to_string();
            tree.put_if_absent(&target, Node::scalar(megabytes, origin.clone()));
            format!("deprecated config key, read as {target}")
        }
        Err(error) => format!("ignored: {error}"),
    };
    tree.warn(Problem::new(origin, old, text));
}

/// Larch accepts the names of all of Loki's indexes, but does not use them.
fn warn_of_old_index(tree: &mut Tree) {
    let Some(configs) = tree.get("schema_config.configs") else { return };
    let mut warnings = Vec::new();
    for (index, config) in configs.elements().iter().enumerate() {
        let Some(store) = config.child("store") else { continue };
        if store.text().is_some_and(|name| name != "tsdb") {
            let path = format!("schema_config.configs.{index}.store");
            let text = "ignored: Larch has its own index and cannot read Loki's";
            warnings.push(Problem::new(store.origin().clone(), path, text));
        }
    }
    for warning in warnings {
        tree.warn(warning);
    }
}

/// Loki's rings, as block and key.
const RINGS: [(&str, &str); 6] = [
    ("common", "ring"),
    ("ingester", "lifecycler.ring"),
    ("index_gateway", "ring"),
    ("distributor", "ring"),
    ("compactor", "compactor_ring"),
    ("ruler", "ring"),
];

/// The store of a ring is ignored. But processes that rely on Consul or etcd would each run alone, so other stores
/// than `memberlist` and `inmemory` are refused.
pub fn refuse_ring_stores(tree: &Tree, reader: &mut Reader<'_>) {
    for (block, ring) in RINGS {
        let key = format!("{ring}.kvstore.store");
        let Some(store) = tree.get(&format!("{block}.{key}")).filter(|_| reader.uses(block)) else {
            continue;
        };
        let text = match store.text() {
            Some("" | "memberlist" | "inmemory") => continue,
            Some("consul" | "etcd" | "multi") => {
                "consul, etcd and multi are not supported; set memberlist, and list the first members in \
                 memberlist.join_members"
                    .to_owned()
            }
            _ => format!("{} is not one of memberlist, inmemory", store.describe()),
        };
        reader.refuse(block, &key, text);
    }
}

/// `common.path_prefix` without a configuration file.
pub const DEFAULT_PATH_PREFIX: &str = "./larch-data";

/// Defaults for a process without a configuration file: no authentication, local access only, data in
/// `./larch-data`.
pub fn derive_without_file(tree: &mut Tree) {
    let from = "the absence of a configuration file";
    for (path, value) in [
        ("auth_enabled", "false"),
        ("server.http_listen_address", "127.0.0.1"),
        ("server.grpc_listen_address", "127.0.0.1"),
        ("common.path_prefix", DEFAULT_PATH_PREFIX),
        ("common.replication_factor", "1"),
    ] {
        tree.derive(path, value, from);
    }
}

/// Defaults for `-target=all`.
pub fn derive_for_all(tree: &mut Tree) {
    if !has_cluster(tree) {
        tree.derive("common.replication_factor", "1", "target all without memberlist.join_members");
    }
    tree.derive("compactor.delete_request_cancel_period", "0s", "target all");
}

/// Defaults for a process in a cluster.
pub fn derive_for_cluster(tree: &mut Tree) {
    if has_cluster(tree) {
        // Loki's default lets every ruler evaluate every rule.
        tree.derive("ruler.enable_sharding", "true", "memberlist.join_members");
    }
}

fn has_cluster(tree: &Tree) -> bool {
    tree.get("memberlist.join_members").is_some_and(|members| !is_empty(members))
}

fn is_empty(node: &Node) -> bool {
    node.is_null() || (node.elements().is_empty() && node.text().is_none_or(str::is_empty))
}
