//! Relabeling, as in Prometheus.

use std::collections::BTreeMap;

use larch_limits::{RelabelAction, RelabelSettings};
use larch_logql::compile_for_template;
use larch_template::{Regex, expand};
use md5::{Digest, Md5};

/// Steps that change or drop a set of labels.
#[derive(Debug, Default)]
pub(crate) struct Relabeling(Vec<Step>);

#[derive(Debug)]
struct Step {
    settings: RelabelSettings,
    regex: Regex,
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("invalid regex in a relabeling step: {0}")]
pub(crate) struct InvalidRelabeling(String);

type LabelTexts = BTreeMap<String, String>;

impl Relabeling {
    pub(crate) fn new(steps: &[RelabelSettings]) -> Result<Self, InvalidRelabeling> {
        let mut compiled = Vec::with_capacity(steps.len());
        for settings in steps {
            let regex = compile_for_template(&format!("^(?s:{})$", settings.regex))
                .map_err(|error| InvalidRelabeling(error.message))?;
            compiled.push(Step { settings: settings.clone(), regex });
        }
        Ok(Self(compiled))
    }

    /// `None` if a step drops the labels.
    pub(crate) fn apply(&self, mut labels: LabelTexts) -> Option<LabelTexts> {
        for step in &self.0 {
            if !step.apply(&mut labels) {
                return None;
            }
        }
        labels.retain(|_, value| !value.is_empty());
        Some(labels)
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
        use RelabelAction::{Drop, HashMod, Keep, LabelDrop, LabelKeep, LabelMap, Replace, Uppercase};
        for (name, step, want) in [
            ("keep", step(Keep, &["app"], "shop|web", "", ""), Some("app=shop,env=prod-1")),
            ("anchored", step(Keep, &["app"], "sho", "", ""), None),
            ("drop", step(Drop, &["app", "env"], "shop;prod.*", "", ""), None),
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
