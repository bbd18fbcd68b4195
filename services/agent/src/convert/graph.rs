//! Follows the references between components: back to the origin of targets, and forward to the clients.

use std::cell::RefCell;
use std::collections::BTreeSet;

use serde_json::{Value as Json, json};

use super::fields::{Map, Notes, evaluate, insert_filled};
use super::otelcol;
use super::stages::{copy_beside_stages, rule_as_stage, rules, stages};
use super::syntax::{Attribute, Block, Expr};

/// Components on one path. A longer path is a circle.
const MAX_PATH: usize = 16;

pub(super) struct Graph<'a> {
    pub(super) components: &'a [Block],
    pub(super) notes: &'a Notes,
    /// The components that a source has reached.
    reached: RefCell<BTreeSet<String>>,
}

/// Targets of one origin.
#[derive(Debug, Clone)]
pub(super) struct Targets {
    /// For example `static_configs`.
    pub(super) key: &'static str,
    pub(super) configs: Vec<Json>,
    pub(super) rules: Vec<Json>,
}

/// One way from a source to clients.
#[derive(Debug, Clone, Default)]
pub(super) struct Route {
    pub(super) rules: Vec<Json>,
    pub(super) stages: Vec<Json>,
    /// The ids of the components that become clients.
    pub(super) writers: BTreeSet<String>,
    /// Whether Alloy would have wrapped the records of OTLP in JSON.
    is_wrapped: bool,
}

impl<'a> Graph<'a> {
    pub(super) fn new(components: &'a [Block], notes: &'a Notes) -> Self {
        Self { components, notes, reached: RefCell::default() }
    }

    pub(super) fn is_reached(&self, component: &Block) -> bool {
        self.reached.borrow().contains(&component.id())
    }

    /// The component of a reference such as `loki.write.default.receiver`.
    pub(super) fn resolve(&self, reference: &Expr) -> Option<&'a Block> {
        let Expr::Reference(reference) = reference else { return None };
        let (id, _) = reference.rsplit_once('.')?;
        let component = self.components.iter().find(|component| component.id() == id)?;
        self.reached.borrow_mut().insert(id.to_owned());
        Some(component)
    }

    /// The targets in an attribute of the block.
    pub(super) fn targets(&self, block: &Block, name: &str, depth: usize) -> Vec<Targets> {
        let Some(attribute) = block.attribute(name) else { return Vec::new() };
        self.targets_of(&attribute.value, attribute.line, depth)
    }

    fn targets_of(&self, value: &Expr, line: usize, depth: usize) -> Vec<Targets> {
        let single = |key, configs| vec![Targets { key, configs, rules: Vec::new() }];
        if let Expr::Call(function, parts) = value
            && matches!(function.as_str(), "concat" | "array.concat")
        {
            return parts.iter().flat_map(|part| self.targets_of(part, line, depth)).collect();
        }
        if let Some(Json::Array(targets)) = evaluate(value) {
            return single(
                "static_configs",
                targets.into_iter().map(|labels| json!({"labels": labels})).collect(),
            );
        }
        let component = self.resolve(value).filter(|_| depth < MAX_PATH);
        match component.map(|component| (component.name.as_str(), component)) {
            Some(("local.file_match", component)) => {
                self.notes.copy(component, "path_targets: sync_period:");
                self.targets(component, "path_targets", depth + 1)
            }
            Some(("discovery.relabel", component)) => {
                let mut all = self.targets(component, "targets", depth + 1);
                for targets in &mut all {
                    targets.rules.extend(self.rules_of(component));
                }
                all
            }
            Some(("discovery.kubernetes", component)) => {
                single("kubernetes_sd_configs", vec![self.kubernetes(component)])
            }
            Some(("discovery.docker", component)) => {
                let known = "host port host_networking_host refresh_interval match_first_network basic_auth tls_config filter:";
                let mut config = self.notes.copy(component, known);
                insert_filled(
                    &mut config,
                    "filters",
                    self.notes.copy_all(component, "filter", "name values"),
                );
                single("docker_sd_configs", vec![config.into()])
            }
            Some(("discovery.file", component)) => {
                single("file_sd_configs", vec![self.notes.copy(component, "files refresh_interval").into()])
            }
            _ => {
                self.notes.add(line, "these targets are neither a list nor from files, Docker or Kubernetes");
                Vec::new()
            }
        }
    }

    fn kubernetes(&self, component: &Block) -> Json {
        let mut config = self.notes.copy(component, "role kubeconfig_file namespaces: selectors:");
        if config.insert("role".to_owned(), "pod".into()).is_some_and(|role| role != "pod") {
            self.notes.add(component.line, "the agent discovers only pods; the result has that role");
        }
        config.extend(
            self.notes
                .copy_all(component, "namespaces", "names own_namespace")
                .pop()
                .map(|names| ("namespaces".to_owned(), names)),
        );
        insert_filled(
            &mut config,
            "selectors",
            self.notes.copy_all(component, "selectors", "role label field"),
        );
        config.into()
    }

    /// The rules that the attribute `relabel_rules` of a source refers to.
    pub(super) fn relabel_rules(&self, source: &Block) -> Vec<Json> {
        let Some(attribute) = source.attribute("relabel_rules") else { return Vec::new() };
        let Some(component) = self.resolve(&attribute.value) else {
            self.notes.add(attribute.line, "`relabel_rules` does not name a component of this file");
            return Vec::new();
        };
        self.rules_of(component)
    }

    fn rules_of(&self, component: &Block) -> Vec<Json> {
        self.notes.copy(component, "targets: forward_to: max_cache_size: rule:");
        rules(component, self.notes).into_iter().map(|(_, rule)| rule.into()).collect()
    }

    /// The routes from a source. Routes that differ only in their client are one.
    pub(super) fn routes(&self, source: &Block) -> Vec<Route> {
        let mut routes = Vec::new();
        if let Some(receivers) = otelcol::receivers_of(source) {
            self.follow(receivers, &Route::default(), 0, &mut routes);
        }
        routes
    }

    fn follow(&self, receivers: &Attribute, route: &Route, depth: usize, routes: &mut Vec<Route>) {
        let list = match &receivers.value {
            Expr::List(list) => list.as_slice(),
            other => std::slice::from_ref(other),
        };
        for receiver in list {
            let mut route = route.clone();
            let component = self.resolve(receiver).filter(|_| depth < MAX_PATH);
            match component.map(|component| (component.name.as_str(), component)) {
                Some(("loki.write" | "otelcol.exporter.otlphttp", component)) => {
                    add_route(routes, route.clone(), component.id())
                }
                Some(("loki.process", component)) => {
                    copy_beside_stages(component, "forward_to:", self.notes);
                    if route.is_wrapped {
                        let text = "these stages expect the JSON of otelcol.exporter.loki, but get the body of each record";
                        self.notes.add(component.line, text);
                    }
                    route.stages.extend(stages(component, self.notes));
                }
                Some(("loki.relabel", component)) => self.add_rules(component, &mut route),
                Some((name, component))
                    if name.starts_with("otelcol.") && otelcol::receivers_of(component).is_some() =>
                {
                    otelcol::pass(component, self.notes);
                    route.is_wrapped |= name == "otelcol.exporter.loki";
                }
                Some((_, component)) => {
                    self.notes.add(
                        receivers.line,
                        format!("logs go to {}, which has no equivalent", component.id()),
                    );
                    continue;
                }
                None => {
                    self.notes.add(
                        receivers.line,
                        "logs go to something that is no component of this file, or a circle",
                    );
                    continue;
                }
            }
            if let Some(next) = component.and_then(otelcol::receivers_of) {
                self.follow(next, &route, depth + 1, routes);
            }
        }
    }

    fn add_rules(&self, component: &Block, route: &mut Route) {
        self.notes.copy(component, "forward_to: max_cache_size: rule:");
        for (line, rule) in rules(component, self.notes) {
            // Only lines have the label `filename`, and `labelkeep` would take `__path__` from a target.
            let keeps_labels = rule.get("action").is_some_and(|action| action == "labelkeep");
            if route.stages.is_empty() && !mentions_filename(&rule) && !keeps_labels {
                route.rules.push(rule.into());
            } else if let Some(stage) = rule_as_stage(&rule) {
                route.stages.push(stage);
            } else {
                self.notes.add(
                    line,
                    "this rule needs the labels of a line; write it with the stages regex and labels",
                );
            }
        }
    }
}

fn mentions_filename(rule: &Map) -> bool {
    rule.values().any(|value| value.to_string().contains("filename"))
}

fn add_route(routes: &mut Vec<Route>, mut route: Route, writer: String) {
    match routes.iter_mut().find(|known| known.rules == route.rules && known.stages == route.stages) {
        Some(known) => known.writers.extend([writer]),
        None => {
            route.writers.insert(writer);
            routes.push(route);
        }
    }
}
