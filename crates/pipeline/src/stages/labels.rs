//! Stages that change labels, structured metadata and the tenant.

use larch_config::Problem;

use crate::entry::Entry;
use crate::keys::Keys;
use crate::stage::{Flow, Stage, Work};
use crate::stream::TENANT_LABEL;

/// Names with their sources.
fn label_sources(keys: &Keys<'_>) -> Result<Vec<(String, String)>, Problem> {
    for (name, value) in keys.entries()? {
        value.check_label_name(name)?;
    }
    keys.as_sources()
}

fn label_names(keys: &Keys<'_>) -> Result<Vec<String>, Problem> {
    let names = keys.as_texts()?;
    if names.is_empty() { Err(keys.problem("this needs a list of label names")) } else { Ok(names) }
}

/// The stage `labels`.
#[derive(Debug)]
pub(crate) struct SetLabels(Vec<(String, String)>);

impl SetLabels {
    pub(crate) fn new(keys: &Keys<'_>) -> Result<Self, Problem> {
        label_sources(keys).map(Self)
    }
}

impl Stage for SetLabels {
    fn run(&self, entry: &mut Entry, _: &mut Work<'_>) -> Flow {
        for (name, source) in &self.0 {
            if let Some(value) = entry.extracted.get(entry.source.labels(), source) {
                entry.labels.set(name, value);
            }
        }
        Flow::Next
    }
}

/// The stage `structured_metadata`. A label that becomes metadata is no longer a label.
#[derive(Debug)]
pub(crate) struct SetMetadata(Vec<(String, String)>);

impl SetMetadata {
    pub(crate) fn new(keys: &Keys<'_>) -> Result<Self, Problem> {
        label_sources(keys).map(Self)
    }
}

impl Stage for SetMetadata {
    fn run(&self, entry: &mut Entry, _: &mut Work<'_>) -> Flow {
        for (name, source) in &self.0 {
            let base = entry.source.labels();
            let label = entry.labels.get(base, source);
            if let Some(value) = entry.extracted.get(base, source).or(label) {
                entry.metadata.set(name, value);
            }
            if label.is_some() {
                entry.labels.remove(source);
            }
        }
        Flow::Next
    }
}

#[derive(Debug)]
pub(crate) struct StaticLabels(Vec<(String, String)>);

impl StaticLabels {
    pub(crate) fn new(keys: &Keys<'_>) -> Result<Self, Problem> {
        let mut labels = Vec::new();
        for (name, value) in keys.entries()? {
            value.check_label_name(name)?;
            labels.push((name.to_owned(), value.as_text()?.to_owned()));
        }
        labels.retain(|(_, value)| !value.is_empty());
        Ok(Self(labels))
    }
}

impl Stage for StaticLabels {
    fn run(&self, entry: &mut Entry, _: &mut Work<'_>) -> Flow {
        for (name, value) in &self.0 {
            entry.labels.set(name, value.as_bytes());
        }
        Flow::Next
    }
}

/// The stage `labeldrop`.
#[derive(Debug)]
pub(crate) struct DropLabels(Vec<String>);

impl DropLabels {
    pub(crate) fn new(keys: &Keys<'_>) -> Result<Self, Problem> {
        label_names(keys).map(Self)
    }
}

impl Stage for DropLabels {
    fn run(&self, entry: &mut Entry, _: &mut Work<'_>) -> Flow {
        for name in &self.0 {
            entry.labels.remove(name);
        }
        Flow::Next
    }
}

/// The stage `labelallow`. It keeps the tenant, or lines would go to another one.
#[derive(Debug)]
pub(crate) struct AllowLabels(Vec<String>);

impl AllowLabels {
    pub(crate) fn new(keys: &Keys<'_>) -> Result<Self, Problem> {
        label_names(keys).map(Self)
    }
}

impl Stage for AllowLabels {
    fn run(&self, entry: &mut Entry, work: &mut Work<'_>) -> Flow {
        for name in entry.all_labels().into_keys() {
            if name != TENANT_LABEL && !self.0.iter().any(|allowed| allowed == name) {
                work.scratch.fields.remove(name);
            }
        }
        entry.labels.extend(&work.scratch.fields);
        Flow::Next
    }
}

#[derive(Debug)]
pub(crate) enum TenantStage {
    Label(String),
    Source(String),
    Value(String),
}

impl TenantStage {
    pub(crate) fn new(keys: &Keys<'_>) -> Result<Self, Problem> {
        keys.allow(&["label", "source", "value"])?;
        match (keys.text("label")?, keys.text("source")?, keys.text("value")?) {
            (Some(label), None, None) => Ok(Self::Label(label)),
            (None, Some(source), None) => Ok(Self::Source(source)),
            (None, None, Some(value)) => Ok(Self::Value(value)),
            _ => Err(keys.problem("set exactly one of label, source and value")),
        }
    }
}

impl Stage for TenantStage {
    fn run(&self, entry: &mut Entry, work: &mut Work<'_>) -> Flow {
        let tenant = match self {
            Self::Label(name) => entry.label(name),
            Self::Source(name) => entry.value(name),
            Self::Value(value) => Some(value.as_bytes()),
        };
        if let Some(tenant) = tenant.filter(|tenant| !tenant.is_empty()) {
            work.scratch.fields.set(TENANT_LABEL, tenant);
            entry.labels.extend(&work.scratch.fields);
        }
        Flow::Next
    }
}
