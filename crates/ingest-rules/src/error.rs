//! Errors of rules. They never quote a row.

/// A rule that cannot be compiled.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("the ingest rule {rule} cannot be compiled: {reason}")]
pub struct InvalidRule {
    pub rule: String,
    pub reason: String,
}

/// The reason why the rules did not finish a row. The row must not be stored.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum RuleError {
    /// Unlike the others, this does not depend on the row.
    #[error("they took too long: send smaller pushes, or simplify the regexes in ingest_rules")]
    Stopped,
    #[error("it has too many escapes or values to redact: send shorter lines")]
    TooManyValues,
    #[error("it is too long for the rule {0}: send shorter lines, or simplify the rule")]
    TooCostly(String),
}
