//! Rules that drop, sample or redact incoming lines. `larch-ingest-rules` applies them.

use larch_logql::{
    Expr, LogExpr, ParseError, Stage, check_stages, compile_for_template, normalized_name, parse_any_log,
};
use larch_types::{InvalidSetting, ensure};
use serde::{Deserialize, Serialize};

/// A set of rules fits into the bits of one number.
pub const MAX_INGEST_RULES: usize = 64;

/// Each field is compared with every name in a line.
const MAX_FIELDS: usize = 64;

/// A name is a label of metrics.
const MAX_NAME_BYTES: usize = 64;

/// A rule for incoming lines.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct IngestRule {
    /// Name in metrics and errors.
    pub name: String,
    /// LogQL selector with filters. `{}` selects all streams, and is the default except for `drop` and `sample`.
    #[serde(default)]
    pub selector: String,
    /// Effect on the selected lines.
    pub action: IngestAction,
    /// For `sample`: the share of lines that stay, between 0 and 1.
    #[serde(default)]
    pub keep: f64,
    /// For `sample`: lines with the same value of this field stay or go together.
    #[serde(default)]
    pub by: String,
    /// For `redact` and `pseudonymize`: built-in patterns.
    #[serde(default)]
    pub patterns: Vec<BuiltInPattern>,
    /// For `redact` and `pseudonymize`: names of fields, labels and structured metadata.
    #[serde(default)]
    pub fields: Vec<String>,
    /// For `redact` and `pseudonymize`: a regular expression. If it has a group named `value`, only that is replaced.
    #[serde(default)]
    pub regex: String,
    /// For `move_to_metadata`: names of labels.
    #[serde(default)]
    pub labels: Vec<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum IngestAction {
    /// Drops the lines.
    Drop,
    /// Keeps a share of the lines.
    Sample,
    /// Replaces values by a mask.
    Redact,
    /// Replaces equal values by equal pseudonyms.
    Pseudonymize,
    /// Moves labels into structured metadata.
    MoveToMetadata,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum BuiltInPattern {
    /// Tokens, API keys, cookies and private keys.
    Token,
    /// Passwords and one-time codes.
    Password,
    /// Email addresses.
    Email,
    /// IPv4 and IPv6 addresses.
    Ip,
    /// Numbers of payment cards.
    Card,
}

/// The selector of an [`IngestRule`] cannot be used.
#[derive(Debug, Clone, PartialEq, thiserror::Error)]
pub enum InvalidRuleSelector {
    #[error(r#"{0}; write a selector with filters, such as {{app="x"}} |= "y""#)]
    Syntax(ParseError),
    #[error("line_format and label_format cannot be used here; use parsers and filters")]
    Template,
}

impl IngestAction {
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Drop => "drop",
            Self::Sample => "sample",
            Self::Redact => "redact",
            Self::Pseudonymize => "pseudonymize",
            Self::MoveToMetadata => "move_to_metadata",
        }
    }

    pub const fn hides_values(self) -> bool {
        matches!(self, Self::Redact | Self::Pseudonymize)
    }

    pub const fn drops_lines(self) -> bool {
        matches!(self, Self::Drop | Self::Sample)
    }
}

impl IngestRule {
    /// Parses the selector.
    pub fn query(&self) -> Result<LogExpr, InvalidRuleSelector> {
        let text = if self.selector.trim().is_empty() { "{}" } else { &self.selector };
        let query = parse_any_log(text).map_err(InvalidRuleSelector::Syntax)?;
        check_stages(&Expr::Log(query.clone())).map_err(InvalidRuleSelector::Syntax)?;
        // Templates can read the clock, so a retry could get another result.
        if query.pipeline.iter().any(|stage| matches!(stage, Stage::LineFormat(_) | Stage::LabelFormat(_))) {
            return Err(InvalidRuleSelector::Template);
        }
        Ok(query)
    }

    /// The keys of errors are those of the rule.
    pub(super) fn check(&self) -> Result<(), InvalidSetting> {
        let is_plain = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.');
        let is_name = (1..=MAX_NAME_BYTES).contains(&self.name.len()) && self.name.chars().all(is_plain);
        ensure(is_name, "name", "must be 1 to 64 letters, digits, dots, dashes or underscores")?;
        ensure(
            !self.action.drops_lines() || !self.selector.trim().is_empty(),
            "selector",
            "is missing; name the lines to drop, or write '{}' for all",
        )?;
        let query = self
            .query()
            .map_err(|error| InvalidSetting { key: "selector".to_owned(), reason: error.to_string() })?;
        self.check_unused_keys()?;
        match self.action {
            IngestAction::Drop => Ok(()),
            IngestAction::Sample => {
                let is_share = self.keep > 0.0 && self.keep <= 1.0;
                ensure(is_share, "keep", "must be above 0 and at most 1; 0.1 keeps a tenth of the lines")?;
                ensure(self.by.is_empty() || is_field(&self.by), "by", FIELD_NAME)
            }
            IngestAction::Redact | IngestAction::Pseudonymize => self.check_values(),
            IngestAction::MoveToMetadata => self.check_labels(&query),
        }
    }

    fn check_unused_keys(&self) -> Result<(), InvalidSetting> {
        let samples = self.action == IngestAction::Sample;
        let hides = self.action.hides_values();
        for (key, is_unset, is_used) in [
            ("keep", self.keep == 0.0, samples),
            ("by", self.by.is_empty(), samples),
            ("patterns", self.patterns.is_empty(), hides),
            ("fields", self.fields.is_empty(), hides),
            ("regex", self.regex.is_empty(), hides),
            ("labels", self.labels.is_empty(), self.action == IngestAction::MoveToMetadata),
        ] {
            let reason = format!("has no effect with the action {}; remove it", self.action.as_str());
            ensure(is_unset || is_used, key, reason)?;
        }
        Ok(())
    }

    fn check_values(&self) -> Result<(), InvalidSetting> {
        let names_values = !self.patterns.is_empty() || !self.fields.is_empty() || !self.regex.is_empty();
        ensure(names_values, "action", "has nothing to replace; add patterns, fields or a regex")?;
        ensure(self.fields.len() <= MAX_FIELDS, "fields", "must be at most 64 names; split the rule")?;
        for (index, field) in self.fields.iter().enumerate() {
            ensure(is_field(field), &format!("fields.{index}"), FIELD_NAME)?;
        }
        if self.regex.is_empty() {
            return Ok(());
        }
        match compile_for_template(&self.regex) {
            Ok(_) => Ok(()),
            Err(error) => ensure(false, "regex", format!("{}; write it in the syntax of |~", error.message)),
        }
    }

    fn check_labels(&self, query: &LogExpr) -> Result<(), InvalidSetting> {
        ensure(query.pipeline.is_empty(), "selector", "labels move for whole streams; remove the filters")?;
        ensure(!self.labels.is_empty(), "labels", "is missing; name the labels to move")?;
        for (index, label) in self.labels.iter().enumerate() {
            let key = format!("labels.{index}");
            let is_name = normalized_name(label).is_ok_and(|normal| normal == *label);
            ensure(is_name, &key, "must be a name of letters, digits and underscores")?;
            let is_needed = label == "service_name" || label.starts_with("__");
            ensure(!is_needed, &key, "Larch needs this label to find streams; remove it from the rule")?;
        }
        Ok(())
    }
}

const FIELD_NAME: &str = "must be the name of a field: letters, digits, dots, dashes and underscores";

fn is_field(name: &str) -> bool {
    let is_plain = |c: char| c.is_alphanumeric() || matches!(c, '-' | '_' | '.');
    name.chars().all(is_plain) && name.ends_with(char::is_alphanumeric)
}
