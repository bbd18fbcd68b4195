//! The settings of a relabeling step.

use serde::{Deserialize, Serialize};

/// One relabeling step, as in Prometheus.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct RelabelSettings {
    /// Labels whose values are joined to the text that `regex` must match.
    pub source_labels: Vec<String>,
    /// Text between these values.
    pub separator: String,
    /// Label that receives the result.
    pub target_label: String,
    /// Regular expression that must match the whole text.
    pub regex: String,
    /// Divisor of the hash for the action `hashmod`.
    pub modulus: u64,
    /// The result, in which `$1` stands for the first group of `regex`.
    pub replacement: String,
    /// Effect of the step.
    pub action: RelabelAction,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum RelabelAction {
    #[default]
    Replace,
    Keep,
    Drop,
    KeepEqual,
    DropEqual,
    HashMod,
    LabelMap,
    LabelDrop,
    LabelKeep,
    Lowercase,
    Uppercase,
}

impl Default for RelabelSettings {
    fn default() -> Self {
        Self {
            source_labels: Vec::new(),
            separator: ";".to_owned(),
            target_label: String::new(),
            regex: "(.*)".to_owned(),
            modulus: 0,
            replacement: "$1".to_owned(),
            action: RelabelAction::default(),
        }
    }
}
