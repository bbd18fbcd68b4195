//! Makes a job of each source, and a client of each endpoint.

use std::collections::BTreeSet;

use serde_json::{Value as Json, json};

use super::fields::{Map, Notes, insert_filled, size_to_number};
use super::graph::{Graph, Targets};
use super::otelcol;
use super::syntax::Block;

/// The attributes that [`Graph`] reads.
const LINKS: &str = "targets: forward_to: relabel_rules:";

/// Settings of Alloy's own process.
const IRRELEVANT: [&str; 2] = ["logging", "livedebugging"];

/// The start of a job: where its lines come from, and its first rules.
struct Source {
    keys: Map,
    rules: Vec<Json>,
}

pub(super) fn translate(graph: &Graph<'_>) -> Map {
    let notes = graph.notes;
    let mut jobs = Vec::new();
    let mut destinations = Vec::new();
    let mut translated = BTreeSet::new();
    for component in graph.components {
        let Some(sources) = sources(graph, component) else { continue };
        translated.insert(component.id());
        let routes = graph.routes(component);
        let first = jobs.len();
        for route in &routes {
            destinations.push((component, route.writers.clone()));
            for source in &sources {
                let number =
                    if jobs.len() == first { String::new() } else { format!(".{}", jobs.len() - first + 1) };
                let mut job =
                    Map::from_iter([("job_name".to_owned(), format!("{}{number}", component.id()).into())]);
                job.extend(source.keys.clone());
                insert_filled(&mut job, "relabel_configs", [&source.rules[..], &route.rules].concat());
                insert_filled(&mut job, "pipeline_stages", route.stages.clone());
                jobs.push(Json::Object(job));
            }
        }
    }
    let writers: BTreeSet<&String> = destinations.iter().flat_map(|(_, writers)| writers).collect();
    for (source, _) in destinations.iter().filter(|(_, own)| own.len() < writers.len()) {
        let text = "reaches only some clients, but the agent sends all lines to all; run an agent for each, or use the stage tenant";
        notes.add(source.line, format!("{} {text}", source.id()));
    }
    let mut clients = Vec::new();
    for component in graph.components {
        let id = component.id();
        if writers.contains(&id) && component.name != "loki.write" {
            clients.extend(otelcol::client(component, notes));
        } else if writers.contains(&id) {
            clients.extend(endpoints(component, notes));
        } else if !translated.contains(&id)
            && !graph.is_reached(component)
            && !IRRELEVANT.contains(&id.as_str())
        {
            notes.add(component.line, format!("{id} {}", reason_for(&component.name)));
        }
    }
    Map::from_iter([("clients".to_owned(), clients.into()), ("scrape_configs".to_owned(), jobs.into())])
}

fn reason_for(component: &str) -> &'static str {
    match component.split('.').next() {
        _ if component == "otelcol.receiver.otlp" => "is not about logs; keep Alloy for it",
        Some("prometheus" | "pyroscope" | "mimir") => "is not about logs; keep Alloy for it",
        _ => "has no equivalent, or no translated source uses it",
    }
}

/// `None` if the component is no source that the agent has.
fn sources(graph: &Graph<'_>, component: &Block) -> Option<Vec<Source>> {
    let notes = graph.notes;
    let copy = |known: &str| notes.copy(component, &format!("{LINKS} {known}"));
    let receiver = |key: &str, settings: Map| Source {
        keys: Map::from_iter([(key.to_owned(), settings.into())]),
        rules: graph.relabel_rules(component),
    };
    if component.name == "otelcol.receiver.otlp" {
        return Some(vec![receiver("otlp", otelcol::receiver(component, notes)?)]);
    }
    Some(match component.name.strip_prefix("loki.source.")? {
        "file" => {
            let keys = copy("encoding decompression tail_from_end file_watch: file_match:");
            graph
                .targets(component, "targets", 0)
                .into_iter()
                .map(|targets| discovered(targets, &keys))
                .collect()
        }
        "kubernetes" => {
            copy("clustering:");
            pods(graph, component)
        }
        "kubernetes_events" => {
            let settings = copy("namespaces log_format job_name client: clustering:");
            vec![receiver("kubernetes_events", events(component, settings, notes))]
        }
        "docker" => docker(graph, component, &copy("host: refresh_interval: labels")),
        "journal" => {
            let mut settings = copy("path max_age format_as_json:json matches labels");
            if let Json::Object(labels) = settings.entry("labels").or_insert_with(|| json!({})) {
                labels.entry("job").or_insert_with(|| component.id().into());
            }
            vec![receiver("journal", settings)]
        }
        "syslog" => {
            copy("listener:");
            let known = "address:listen_address protocol:listen_protocol idle_timeout label_structured_data labels \
                use_incoming_timestamp use_rfc5424_message max_message_length syslog_format tls_config";
            component
                .blocks_named("listener")
                .map(|listener| receiver("syslog", notes.copy(listener, known)))
                .collect()
        }
        "api" => {
            let mut settings = copy("labels use_incoming_timestamp http:");
            let server = notes
                .copy_all(
                    component,
                    "http",
                    "listen_address:http_listen_address listen_port:http_listen_port",
                )
                .pop();
            settings.insert("server".to_owned(), server.unwrap_or_else(|| json!({"http_listen_port": 8080})));
            vec![receiver("loki_push_api", settings)]
        }
        _ => return None,
    })
}

/// Adds Alloy's default labels, and the credentials.
fn events(component: &Block, mut settings: Map, notes: &Notes) -> Map {
    let job = settings.shift_remove("job_name").unwrap_or_else(|| component.name.clone().into());
    settings.insert("labels".to_owned(), json!({"job": job, "instance": component.id()}));
    settings
        .extend(component.blocks_named("client").flat_map(|client| notes.copy(client, "kubeconfig_file")));
    settings
}

fn discovered(targets: Targets, more_keys: &Map) -> Source {
    let mut keys = Map::from_iter([(targets.key.to_owned(), targets.configs.into())]);
    keys.extend(more_keys.clone());
    Source { keys, rules: targets.rules }
}

fn docker(graph: &Graph<'_>, component: &Block, settings: &Map) -> Vec<Source> {
    let labels = settings.get("labels").and_then(Json::as_object).into_iter().flatten();
    let mut rules: Vec<Json> =
        labels.map(|(name, value)| json!({"target_label": name, "replacement": value})).collect();
    rules.extend(graph.relabel_rules(component));
    let mut sources = Vec::new();
    for mut targets in graph.targets(component, "targets", 0) {
        if targets.key == "docker_sd_configs" {
            targets.rules.extend(rules.clone());
            sources.push(discovered(targets, &Map::new()));
        } else {
            graph
                .notes
                .add(component.line, "the agent reads containers only with targets from discovery.docker");
        }
    }
    sources
}

/// Alloy reads these lines from the API, and the agent from the files of its node. Rules give them Alloy's default labels.
fn pods(graph: &Graph<'_>, component: &Block) -> Vec<Source> {
    let parts = [
        "instance",
        "__meta_kubernetes_namespace",
        "__meta_kubernetes_pod_name",
        "__meta_kubernetes_pod_container_name",
    ];
    let mut sources = Vec::new();
    for mut targets in graph.targets(component, "targets", 0) {
        targets.rules.extend([
            json!({"source_labels": ["job"], "regex": "^$", "target_label": "job", "replacement": component.id()}),
            json!({"source_labels": parts, "regex": ";(.*);(.*);(.*)", "target_label": "instance", "replacement": "$1/$2:$3"}),
        ]);
        sources.push(discovered(targets, &Map::new()));
    }
    sources
}

fn endpoints(writer: &Block, notes: &Notes) -> Vec<Json> {
    let shared = notes.copy(writer, "external_labels endpoint: wal:");
    let known = "url name tenant_id headers batch_wait:batchwait batch_size:batchsize remote_timeout:timeout bearer_token \
        bearer_token_file proxy_url basic_auth authorization oauth2 tls_config retry_on_http_429 \
        min_backoff_period:min_period max_backoff_period:max_period max_backoff_retries:max_retries";
    let mut clients = Vec::new();
    for endpoint in writer.blocks_named("endpoint") {
        let is_backoff = |(key, _): &(String, Json)| key.starts_with("min_") || key.starts_with("max_");
        let (backoff, mut client): (Map, Map) = notes.copy(endpoint, known).into_iter().partition(is_backoff);
        insert_filled(&mut client, "backoff_config", backoff);
        size_to_number(&mut client, "batchsize");
        if client.shift_remove("retry_on_http_429") == Some(Json::Bool(false)) {
            client.insert("drop_rate_limited_batches".to_owned(), true.into());
        }
        client.extend(shared.clone());
        clients.push(client.into());
    }
    clients
}
