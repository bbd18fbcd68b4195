//! Decides whether an OTLP attribute becomes a label or metadata, or is dropped.

use std::collections::HashSet;

use larch_limits::{AttributeAction, AttributesSettings, OtlpLimits};
use larch_logql::LabelMatcher;
use larch_types::{MatchOp, Matcher};
use tracing::warn;

/// The attributes of a resource that become labels by default.
pub const LABEL_ATTRIBUTES: [&str; 18] = [
    "service.name",
    "service.namespace",
    "service.instance.id",
    "deployment.environment",
    "deployment.environment.name",
    "cloud.region",
    "cloud.availability_zone",
    "k8s.cluster.name",
    "k8s.namespace.name",
    "k8s.pod.name",
    "k8s.container.name",
    "container.name",
    "k8s.replicaset.name",
    "k8s.deployment.name",
    "k8s.statefulset.name",
    "k8s.daemonset.name",
    "k8s.cronjob.name",
    "k8s.job.name",
];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Action {
    /// Becomes a label of the stream.
    Label,
    Metadata,
    Drop,
}

/// The compiled `otlp_config` of one tenant.
#[derive(Debug)]
pub struct OtlpActions {
    pub resource: AttributeActions,
    pub scope: AttributeActions,
    pub record: AttributeActions,
    pub severity_text_as_label: bool,
}

/// The first matching entry applies.
#[derive(Debug, Default)]
pub struct AttributeActions(Vec<ActionEntry>);

#[derive(Debug)]
struct ActionEntry {
    action: Action,
    matcher: NameMatcher,
}

#[derive(Debug)]
enum NameMatcher {
    OneOf(HashSet<Box<[u8]>>),
    Regex(LabelMatcher),
}

impl OtlpActions {
    /// `default_labels` are the resource attributes that become labels by default. A tenant can disable them.
    pub fn new(limits: &OtlpLimits, default_labels: &[String]) -> Self {
        let mut resource = AttributeActions::default();
        if !limits.resource_attributes.ignore_defaults {
            resource.0.push(ActionEntry { action: Action::Label, matcher: one_of(default_labels) });
        }
        resource.extend(&limits.resource_attributes.attributes_config);
        let mut scope = AttributeActions::default();
        let mut record = AttributeActions::default();
        scope.extend(&limits.scope_attributes);
        record.extend(&limits.log_attributes);
        Self { resource, scope, record, severity_text_as_label: limits.severity_text_as_label }
    }
}

impl AttributeActions {
    fn extend(&mut self, settings: &[AttributesSettings]) {
        for entry in settings {
            let action = match entry.action {
                AttributeAction::IndexLabel => Action::Label,
                AttributeAction::StructuredMetadata => Action::Metadata,
                AttributeAction::Drop => Action::Drop,
            };
            let matcher =
                if entry.regex.is_empty() { Some(one_of(&entry.attributes)) } else { regex(&entry.regex) };
            self.0.extend(matcher.map(|matcher| ActionEntry { action, matcher }));
        }
    }

    /// Returns the action for an attribute, by its original name.
    pub fn action(&self, name: &[u8]) -> Action {
        let fits = |entry: &&ActionEntry| match &entry.matcher {
            NameMatcher::OneOf(names) => names.contains(name),
            NameMatcher::Regex(regex) => regex.matches(name),
        };
        self.0.iter().find(fits).map_or(Action::Metadata, |entry| entry.action)
    }
}

fn one_of(names: &[String]) -> NameMatcher {
    NameMatcher::OneOf(names.iter().map(|name| name.as_bytes().into()).collect())
}

/// Compiles an expression. Invalid expressions are rejected when the settings are loaded.
fn regex(pattern: &str) -> Option<NameMatcher> {
    let matcher = Matcher { name: "attribute".to_owned(), op: MatchOp::Regex, value: pattern.to_owned() };
    match LabelMatcher::new(&matcher) {
        Ok(matcher) => Some(NameMatcher::Regex(matcher)),
        Err(error) => {
            warn!(pattern, %error, "ignoring an invalid regex for OTLP attributes");
            None
        }
    }
}

#[cfg(test)]
mod tests {
    use larch_limits::ResourceAttributes;

    use super::*;

    fn entry(action: AttributeAction, attributes: &[&str], regex: &str) -> AttributesSettings {
        let attributes = attributes.iter().map(|name| (*name).to_owned()).collect();
        AttributesSettings { action, attributes, regex: regex.to_owned() }
    }

    #[test]
    fn applies_the_first_matching_rule() {
        use AttributeAction::{Drop, IndexLabel, StructuredMetadata};
        let attributes_config = vec![
            entry(StructuredMetadata, &["secret.not"], ""),
            entry(Drop, &[], "secret\\..*|x"),
            entry(IndexLabel, &["secret.label", "team.name", "service.name"], ""),
            entry(AttributeAction::default(), &["plain"], ""),
            entry(Drop, &[], "(?i)PL.*"),
        ];
        let mut limits = OtlpLimits {
            resource_attributes: ResourceAttributes { ignore_defaults: false, attributes_config },
            scope_attributes: vec![entry(Drop, &["noise"], "")],
            log_attributes: vec![entry(IndexLabel, &[], "app")],
            severity_text_as_label: true,
        };
        let defaults = ["service.name".to_owned(), "secret.default".to_owned()];
        let actions = OtlpActions::new(&limits, &defaults);
        assert!(actions.severity_text_as_label);
        for (name, action) in [
            ("service.name", Action::Label),
            ("secret.default", Action::Label),
            ("secret.not", Action::Metadata),
            ("secret.label", Action::Drop),
            ("secret_label", Action::Metadata),
            ("x", Action::Drop),
            ("xy", Action::Metadata),
            ("team.name", Action::Label),
            ("team_name", Action::Metadata),
            ("plain", Action::Metadata),
            ("place", Action::Drop),
        ] {
            assert_eq!(actions.resource.action(name.as_bytes()), action, "{name}");
        }
        assert_eq!(actions.scope.action(b"noise"), Action::Drop);
        assert_eq!(actions.scope.action(b"service.name"), Action::Metadata);
        assert_eq!(actions.record.action(b"app"), Action::Label);
        assert_eq!(actions.record.action(b"ap\xff"), Action::Metadata);
        limits.resource_attributes.ignore_defaults = true;
        let actions = OtlpActions::new(&limits, &defaults);
        assert_eq!(actions.resource.action(b"service.name"), Action::Label);
        assert_eq!(actions.resource.action(b"secret.default"), Action::Drop);
    }
}
