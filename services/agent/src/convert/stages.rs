//! Translates the blocks of `loki.process`, and rules of relabeling.

use serde_json::{Value as Json, json};

use super::fields::{Map, Notes, insert_filled, size_to_number};
use super::syntax::Block;

/// Stages whose attributes are the keys of the agent's stage, in the form of [`Notes::copy`].
const PLAIN_STAGES: [(&str, &str); 16] = [
    ("cri", "max_partial_lines max_partial_line_size max_partial_line_size_truncate"),
    ("decolorize", ""),
    ("docker", ""),
    ("drop", "source separator value expression older_than longer_than drop_counter_reason"),
    ("json", "expressions source drop_malformed"),
    ("limit", "rate burst drop by_label_name max_distinct_labels"),
    ("logfmt", "mapping source"),
    ("multiline", "firstline max_lines max_wait_time"),
    ("output", "source"),
    ("pack", "labels ingest_timestamp"),
    ("regex", "expression source"),
    ("replace", "expression source replace"),
    ("sampling", "rate drop_counter_reason"),
    ("template", "source template"),
    ("tenant", "label source value"),
    ("timestamp", "source format fallback_formats location action_on_failure"),
];

/// Stages whose attribute `values` is the whole stage, with the agent's name.
const VALUE_STAGES: [(&str, &str); 5] = [
    ("labels", "labels"),
    ("static_labels", "static_labels"),
    ("structured_metadata", "structured_metadata"),
    ("label_drop", "labeldrop"),
    ("label_keep", "labelallow"),
];

pub(super) fn stages(parent: &Block, notes: &Notes) -> Vec<Json> {
    parent.blocks.iter().filter_map(|block| stage(block, notes)).collect()
}

/// Copies the attributes of a block that also has stages.
pub(super) fn copy_beside_stages(block: &Block, known: &str, notes: &Notes) -> Map {
    let inner: String = block.blocks.iter().map(|inner| format!(" {}:", inner.name)).collect();
    notes.copy(block, &format!("{known}{inner}"))
}

fn stage(block: &Block, notes: &Notes) -> Option<Json> {
    let name = block.name.strip_prefix("stage.").unwrap_or_default();
    if let Some((_, known)) = PLAIN_STAGES.iter().find(|(plain, _)| *plain == name) {
        let mut keys = notes.copy(block, known);
        size_to_number(&mut keys, "max_partial_line_size");
        // Alloy separates several sources with commas.
        if name == "drop"
            && let Some(sources) = keys.get("source").and_then(Json::as_str).filter(|text| text.contains(','))
        {
            let sources: Json = sources.split(',').map(str::trim).collect();
            keys.insert("source".to_owned(), sources);
        }
        return Some(json!({name: keys}));
    }
    if let Some((_, key)) = VALUE_STAGES.iter().find(|(stage, _)| *stage == name) {
        let values = notes.copy(block, "values").remove("values")?;
        return Some(json!({*key: values}));
    }
    match name {
        "match" => {
            let mut keys =
                copy_beside_stages(block, "selector action pipeline_name drop_counter_reason", notes);
            insert_filled(&mut keys, "stages", stages(block, notes));
            let has_effect =
                keys.contains_key("stages") || keys.get("action").is_some_and(|action| action == "drop");
            has_effect.then(|| json!({"match": keys}))
        }
        "metrics" => Some(json!({"metrics": metrics(block, notes)})),
        _ => {
            notes.add(block.line, format!("{} has no equivalent", block.name));
            None
        }
    }
}

fn metrics(stage: &Block, notes: &Notes) -> Map {
    const CONFIG: [&str; 5] = ["value", "action", "match_all", "count_entry_bytes", "buckets"];
    notes.copy(stage, "metric.counter: metric.gauge: metric.histogram:");
    let mut metrics = Map::new();
    for block in &stage.blocks {
        let Some(kind) = block.name.strip_prefix("metric.") else { continue };
        let keys = notes
            .copy(block, &format!("name description source prefix max_idle_duration {}", CONFIG.join(" ")));
        let (config, mut metric): (Map, Map) =
            keys.into_iter().partition(|(key, _)| CONFIG.contains(&key.as_str()));
        let Some(Json::String(name)) = metric.shift_remove("name") else { continue };
        metric.entry("prefix").or_insert_with(|| "loki_process_custom_".into());
        metric.insert("type".to_owned(), kind.into());
        metric.insert("config".to_owned(), config.into());
        metrics.insert(name, metric.into());
    }
    metrics
}

/// The rules of `discovery.relabel` or `loki.relabel`, each with its line.
pub(super) fn rules(component: &Block, notes: &Notes) -> Vec<(usize, Map)> {
    let known = "action source_labels separator regex modulus target_label replacement";
    component.blocks_named("rule").map(|rule| (rule.line, notes.copy(rule, known))).collect()
}

/// A stage with the effect of a rule. The agent relabels only targets, so this is for rules that need the labels of a line.
pub(super) fn rule_as_stage(rule: &Map) -> Option<Json> {
    let text = |key: &str, default: &'static str| rule.get(key).and_then(Json::as_str).unwrap_or(default);
    let sources = rule.get("source_labels").and_then(Json::as_array).map_or(&[][..], Vec::as_slice);
    let action = text("action", "replace");
    let regex = text("regex", "(.*)");
    let replacement = text("replacement", "$1");
    let names: Vec<&str> = regex.split('|').collect();
    let is_list = names.iter().all(|name| name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_'));
    let target = text("target_label", "");
    match (action, sources) {
        ("keep" | "drop", [Json::String(label)]) => {
            let operator = if action == "keep" { "!~" } else { "=~" };
            let selector = format!("{{{label}{operator}{}}}", larch_types::quoted(regex));
            Some(json!({"match": {"selector": selector, "action": "drop"}}))
        }
        ("labeldrop", _) if is_list => Some(json!({"labeldrop": names})),
        ("labelkeep", _) if is_list => Some(json!({"labelallow": names})),
        ("replace", []) if regex == "(.*)" && !replacement.contains("$1") => {
            Some(json!({"static_labels": {target: replacement}}))
        }
        _ => None,
    }
}
