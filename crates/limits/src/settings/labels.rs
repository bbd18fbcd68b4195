//! Rules that change or deny labels of pushed streams, before all other checks. Loki has none, so all are off by
//! default.

use std::collections::BTreeMap;

use larch_types::{InvalidSetting, Span, ensure};
use serde::{Deserialize, Serialize};

/// Rules for labels of pushed streams.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct LabelRules {
    /// Replaces invalid characters in label names by `_` instead of refusing the push.
    pub normalize_names: bool,
    /// Converts label names to lower case.
    pub lowercase_names: bool,
    /// Renames labels, after the rules above.
    pub rename: BTreeMap<String, String>,
    /// Labels that streams must not have.
    pub denied: Vec<String>,
    /// Maximum number of values per label within `values_window`. A label with more is denied until the window ends.
    pub max_values: u32,
    /// Maximum number of values by label name, in place of `max_values`; 0 means no limit.
    pub max_values_of: BTreeMap<String, u32>,
    /// Period over which values are counted.
    pub values_window: Span,
    /// Action for denied labels.
    pub denied_action: DeniedAction,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum DeniedAction {
    /// Moves them to structured metadata.
    #[default]
    StructuredMetadata,
    /// Drops them.
    Drop,
    /// Refuses the stream.
    Refuse,
}

impl Default for LabelRules {
    fn default() -> Self {
        Self {
            normalize_names: false,
            lowercase_names: false,
            rename: BTreeMap::new(),
            denied: Vec::new(),
            max_values: 0,
            max_values_of: BTreeMap::new(),
            values_window: Span::from_hours(1),
            denied_action: DeniedAction::default(),
        }
    }
}

/// Maximum of `max_values`. Counted values are stored as hashes, which then take 16 MB.
const MOST_VALUES: u32 = 1_000_000;

impl LabelRules {
    /// Whether any rule is set.
    pub fn is_active(&self) -> bool {
        self.normalize_names
            || self.lowercase_names
            || !self.rename.is_empty()
            || !self.denied.is_empty()
            || self.max_values > 0
            || self.max_values_of.values().any(|values| *values > 0)
    }

    /// Maximum number of values of a label; 0 means no limit.
    pub fn most_values(&self, name: &str) -> u32 {
        self.max_values_of.get(name).copied().unwrap_or(self.max_values)
    }

    pub(super) fn check(&self) -> Result<(), InvalidSetting> {
        for (from, to) in &self.rename {
            let key = format!("label_rules.rename.{from}");
            ensure(is_name(to), &key, "must be a name of letters, digits and underscores")?;
        }
        ensure(self.values_window > Span::ZERO, "label_rules.values_window", "must be above 0")?;
        ensure(self.max_values <= MOST_VALUES, "label_rules.max_values", "must be at most 1000000")?;
        for (name, values) in &self.max_values_of {
            let key = format!("label_rules.max_values_of.{name}");
            ensure(*values <= MOST_VALUES, &key, "must be at most 1000000")?;
        }
        Ok(())
    }
}

fn is_name(name: &str) -> bool {
    let is_word = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'_';
    !name.is_empty() && name.bytes().all(is_word) && !name.as_bytes()[0].is_ascii_digit()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nothing_is_done_unless_it_is_set() {
        assert!(!LabelRules::default().is_active());
        let of = BTreeMap::from([("pod".to_owned(), 0)]);
        assert!(!LabelRules { max_values_of: of, ..LabelRules::default() }.is_active());
        let of = BTreeMap::from([("pod".to_owned(), 5), ("app".to_owned(), 0)]);
        let rules = LabelRules { max_values: 9, max_values_of: of, ..LabelRules::default() };
        assert!(rules.is_active());
        assert_eq!(["pod", "app", "env"].map(|name| rules.most_values(name)), [5, 0, 9]);
    }

    #[test]
    fn settings_that_cannot_be_meant() {
        let rename = |to: &str| BTreeMap::from([("a".to_owned(), to.to_owned())]);
        for (rules, text) in [
            (LabelRules { rename: rename("b.c"), ..LabelRules::default() }, "label_rules.rename.a"),
            (LabelRules { rename: rename(""), ..LabelRules::default() }, "label_rules.rename.a"),
            (LabelRules { values_window: Span::ZERO, ..LabelRules::default() }, "label_rules.values_window"),
            (LabelRules { max_values: 1_000_001, ..LabelRules::default() }, "label_rules.max_values"),
        ] {
            let error = rules.check().unwrap_err().to_string();
            assert!(error.contains(text), "{error}");
        }
        assert!(LabelRules { rename: rename("b"), ..LabelRules::default() }.check().is_ok());
    }
}
