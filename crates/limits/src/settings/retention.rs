//! Retention and deletion.

use larch_types::Span;
use serde::{Deserialize, Serialize};

/// Retention of the streams that match a selector. The highest priority wins.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct StreamRetention {
    /// Retention of the matching streams, at least 1h.
    pub period: Span,
    /// The highest priority wins if several selectors match, and then the shortest period.
    pub priority: i64,
    /// Stream selector, such as `{app="shop"}`.
    pub selector: String,
}

/// Effect of delete requests.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum DeletionMode {
    /// None: the endpoints return 403.
    Disabled,
    /// Deleted lines are hidden from queries.
    FilterOnly,
    /// Deleted lines are hidden, and removed when segments are merged.
    #[default]
    FilterAndDelete,
}
