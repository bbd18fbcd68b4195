//! Maps attributes of OTLP logs to labels or structured metadata.

use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct OtlpLimits {
    /// Attributes of the resource. The first matching rule applies; other attributes become structured metadata.
    pub resource_attributes: ResourceAttributes,
    /// Attributes of the instrumentation scope.
    pub scope_attributes: Vec<AttributesSettings>,
    /// Attributes of the log record.
    pub log_attributes: Vec<AttributesSettings>,
    /// Also stores the severity text as a label.
    pub severity_text_as_label: bool,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct ResourceAttributes {
    /// Ignores `distributor.otlp_config.default_resource_attributes_as_index_labels`.
    pub ignore_defaults: bool,
    /// Rules in order of priority.
    pub attributes_config: Vec<AttributesSettings>,
}

/// One rule, with either names of attributes or a regular expression.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct AttributesSettings {
    /// Where the matching attributes are stored.
    pub action: AttributeAction,
    /// Names of the attributes, unless `regex` is set.
    pub attributes: Vec<String>,
    /// Regular expression for the names of the attributes.
    pub regex: String,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum AttributeAction {
    IndexLabel,
    /// The default action.
    #[default]
    #[serde(alias = "")]
    StructuredMetadata,
    Drop,
}
