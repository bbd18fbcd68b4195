//! Relabeling, as in Prometheus: for alerts and samples of the ruler, and for the targets of the agent.
//!
//! The crate does no I/O and knows nothing about the origin of the labels.

mod settings;

use std::collections::BTreeMap;

use larch_logql::compile_for_template;
use larch_template::{Regex, expand};
use md5::{Digest, Md5};

pub use settings::{RelabelAction, RelabelSettings};

/// Steps that change or drop a set of labels.
#[derive(Debug, Default)]
pub struct Relabeling(Vec<Step>);

#[derive(Debug)]
struct Step {
    settings: RelabelSettings,
    regex: Regex,
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum InvalidRelabeling {
    #[error("invalid regex in a relabeling step: {0}")]
    Regex(String),
    #[error("the action of this relabeling step needs `{0}`")]
    Missing(&'static str),
}

type LabelTexts = BTreeMap<String, String>;

impl Relabeling {
    pub fn new(steps: &[RelabelSettings]) -> Result<Self, InvalidRelabeling> {
        let mut compiled = Vec::with_capacity(steps.len());
        for settings in steps {
            compiled.push(Step { settings: settings.clone(), regex: settings.compile()? });
        }
        Ok(Self(compiled))
    }

    /// `None` if a step drops the labels.
    pub fn apply(&self, labels: LabelTexts) -> Option<LabelTexts> {
        self.try_apply(labels).ok()
    }

    /// Whether a step may use the value of this label.
    pub fn reads(&self, name: &str) -> bool {
        self.0.iter().any(|step| step.reads(name))
    }

    /// The error is the index of the step that drops the labels.
    pub fn try_apply(&self, mut labels: LabelTexts) -> Result<LabelTexts, usize> {
        for (index, step) in self.0.iter().enumerate() {
            if !step.apply(&mut labels) {
                return Err(index);
            }
        }
        labels.retain(|_, value| !value.is_empty());
        Ok(labels)
    }
}

impl RelabelSettings {
    /// Also refuses a step that lacks a setting, which [`Relabeling::new`] accepts.
    pub fn check(&self) -> Result<(), InvalidRelabeling> {
        use RelabelAction::{Drop, HashMod, Keep, LabelDrop, LabelKeep, LabelMap};
        let has_target = !matches!(self.action, Keep | Drop | LabelMap | LabelDrop | LabelKeep);
        if has_target && self.target_label.is_empty() {
            return Err(InvalidRelabeling::Missing("target_label"));
        }
        if self.action == HashMod && self.modulus == 0 {
            return Err(InvalidRelabeling::Missing("modulus"));
        }
        self.compile().map(drop)
    }

    fn compile(&self) -> Result<Regex, InvalidRelabeling> {
        compile_for_template(&format!("^(?s:{})$", self.regex))
            .map_err(|error| InvalidRelabeling::Regex(error.message))
    }
}

impl Step {
    /// Returns whether the labels stay.
    fn apply(&self, labels: &mut LabelTexts) -> bool {
        let settings = &self.settings;
        let values: Vec<&str> = settings
            .source_labels
            .iter()
            .map(|name| labels.get(name).map(String::as_str).unwrap_or_default())
            .collect();
        let value = values.join(&settings.separator);
        let target = settings.target_label.as_str();
        let target_value = labels.get(target).cloned().unwrap_or_default();
        match settings.action {
            RelabelAction::Keep => return self.matches(&value),
            RelabelAction::Drop => return !self.matches(&value),
            RelabelAction::KeepEqual => return value == target_value,
            RelabelAction::DropEqual => return value != target_value,
            RelabelAction::Replace => {
                if let Some(new) = self.expanded(&settings.replacement, &value) {
                    let name = self.expanded(target, &value).unwrap_or_default();
                    if !name.is_empty() {
                        labels.insert(name, new);
                    }
                }
            }
            RelabelAction::Lowercase => drop(labels.insert(target.to_owned(), value.to_lowercase())),
            RelabelAction::Uppercase => drop(labels.insert(target.to_owned(), value.to_uppercase())),
            RelabelAction::HashMod => {
                let hash = hash(&value).checked_rem(settings.modulus).unwrap_or_default();
                labels.insert(target.to_owned(), hash.to_string());
            }
            RelabelAction::LabelMap => {
                for (name, value) in labels.clone() {
                    if let Some(new) = self.expanded(&settings.replacement, &name) {
                        labels.insert(new, value);
                    }
                }
            }
            RelabelAction::LabelDrop => labels.retain(|name, _| !self.matches(name)),
            RelabelAction::LabelKeep => labels.retain(|name, _| self.matches(name)),
        }
        true
    }

    fn reads(&self, name: &str) -> bool {
        let settings = &self.settings;
        let is_implied = match settings.action {
            RelabelAction::LabelMap => self.matches(name),
            RelabelAction::KeepEqual | RelabelAction::DropEqual => settings.target_label == name,
            _ => false,
        };
        is_implied || settings.source_labels.iter().any(|source| source == name)
    }

    fn matches(&self, text: &str) -> bool {
        self.regex.matcher.is_match(text.as_bytes())
    }

    /// The replacement with the groups of the match. `None` if the text does not match.
    fn expanded(&self, replacement: &str, text: &str) -> Option<String> {
        let bytes = text.as_bytes();
        let groups = self.regex.matcher.groups(bytes, self.regex.matcher.find_at(bytes, 0)?);
        let mut out = Vec::new();
        let push = |part: &[u8]| {
            out.extend_from_slice(part);
            Ok::<(), std::convert::Infallible>(())
        };
        let group = |index: usize| groups.get(index).map(|range| &bytes[range]);
        let Ok(()) = expand(replacement.as_bytes(), &self.regex.names, group, push);
        Some(String::from_utf8_lossy(&out).into_owned())
    }
}

/// The last 8 bytes of the MD5 hash, so that the shards are those of Prometheus.
fn hash(text: &str) -> u64 {
    let digest = Md5::digest(text.as_bytes());
    digest.iter().skip(8).fold(0, |hash, byte| hash << 8 | u64::from(*byte))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn incomplete_steps_are_refused() {
        let replace = RelabelSettings::default();
        assert_eq!(replace.check(), Err(InvalidRelabeling::Missing("target_label")));
        let shard = RelabelSettings { action: RelabelAction::HashMod, target_label: "a".into(), ..replace };
        assert_eq!(shard.check(), Err(InvalidRelabeling::Missing("modulus")));
        assert_eq!(RelabelSettings { modulus: 2, ..shard }.check(), Ok(()));
    }

    #[test]
    fn knows_the_labels_that_it_reads() {
        let compare = RelabelSettings {
            action: RelabelAction::DropEqual,
            source_labels: vec!["a".into()],
            target_label: "b".into(),
            ..RelabelSettings::default()
        };
        let map = RelabelSettings {
            action: RelabelAction::LabelMap,
            regex: "c_(.+)".into(),
            ..RelabelSettings::default()
        };
        let write = RelabelSettings { target_label: "d".into(), ..RelabelSettings::default() };
        let steps = Relabeling::new(&[compare, map, write]).unwrap();
        assert_eq!(
            ["a", "b", "c_1", "c_", "d"].map(|name| steps.reads(name)),
            [true, true, true, false, false]
        );
    }

    #[test]
    fn actions() {
        let step = |action, sources: &[&str], regex: &str, target: &str, replacement: &str| RelabelSettings {
            source_labels: sources.iter().map(|name| (*name).to_owned()).collect(),
            regex: regex.to_owned(),
            target_label: target.to_owned(),
            replacement: replacement.to_owned(),
            modulus: 8,
            action,
            ..RelabelSettings::default()
        };
        use RelabelAction::{
            Drop, DropEqual, HashMod, Keep, KeepEqual, LabelDrop, LabelKeep, LabelMap, Replace, Uppercase,
        };
        for (name, step, want) in [
            ("keep", step(Keep, &["app"], "shop|web", "", ""), Some("app=shop,env=prod-1")),
            ("anchored", step(Keep, &["app"], "sho", "", ""), None),
            ("drop", step(Drop, &["app", "env"], "shop;prod.*", "", ""), None),
            ("keepequal", step(KeepEqual, &["app"], "", "env", ""), None),
            ("dropequal", step(DropEqual, &["app"], "", "env", ""), Some("app=shop,env=prod-1")),
            ("replace", step(Replace, &["env"], "(.*)-(.*)", "env", "$2/${1}"), Some("app=shop,env=1/prod")),
            ("no match", step(Replace, &["env"], "x", "env", "y"), Some("app=shop,env=prod-1")),
            ("remove", step(Replace, &["env"], ".*", "env", ""), Some("app=shop")),
            ("labeldrop", step(LabelDrop, &[], "e.*", "", ""), Some("app=shop")),
            ("labelkeep", step(LabelKeep, &[], "e.*", "", ""), Some("env=prod-1")),
            ("labelmap", step(LabelMap, &[], "a(.*)", "", "x$1"), Some("app=shop,env=prod-1,xpp=shop")),
            ("uppercase", step(Uppercase, &["app"], "(.*)", "app", ""), Some("app=SHOP,env=prod-1")),
            ("hashmod", step(HashMod, &["app"], "(.*)", "shard", ""), Some("app=shop,env=prod-1,shard=5")),
        ] {
            let labels = LabelTexts::from([
                ("app".to_owned(), "shop".to_owned()),
                ("env".to_owned(), "prod-1".to_owned()),
            ]);
            let changed = Relabeling::new(&[step]).unwrap().apply(labels);
            let text = changed.map(|labels| {
                labels.iter().map(|(name, value)| format!("{name}={value}")).collect::<Vec<_>>().join(",")
            });
            assert_eq!(text.as_deref(), want, "{name}");
        }
    }
}
