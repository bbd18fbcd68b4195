//! Output of commands that work on the object store.

use std::fmt::Write;

use larch_store::{CatalogError, Finding, ObjectError, Problem};
use serde_json::{Value, json};

/// Output of a command, and whether the data is intact.
pub(crate) struct Report {
    pub(crate) text: String,
    pub(crate) is_good: bool,
}

/// Formats an error with its causes.
pub(crate) fn with_causes(error: &dyn std::error::Error) -> String {
    let (mut text, mut next) = (error.to_string(), error.source());
    while let Some(source) = next {
        let cause = source.to_string();
        if !text.contains(&cause) {
            // Writing to a string does not fail.
            write!(text, ": {cause}").unwrap_or_default();
        }
        next = source.source();
    }
    text
}

/// Whether the store does not answer. After any other error, a command continues with the next tenant.
pub(crate) fn is_outage(error: &ObjectError) -> bool {
    match error {
        ObjectError::Store(error) | ObjectError::Catalog(CatalogError::Store(error)) => {
            error.failure().is_transient()
        }
        _ => false,
    }
}

pub(crate) fn as_lines(findings: &[Finding]) -> String {
    let mut text = String::new();
    for Finding { object, problem } in findings {
        let (name, details) = describe(problem);
        // Writing to a string does not fail.
        writeln!(text, "{name:8} {object}{}{details}", if details.is_empty() { "" } else { ": " })
            .unwrap_or_default();
    }
    text
}

pub(crate) fn finding_as_json(finding: &Finding) -> Value {
    let (name, details) = describe(&finding.problem);
    json!({ "object": finding.object, "problem": name, "what": details })
}

fn describe(problem: &Problem) -> (&'static str, &str) {
    match problem {
        Problem::Missing => ("missing", ""),
        Problem::Corrupt(text) => ("corrupt", text),
        Problem::SetAside(text) => ("mended", text),
        Problem::GivenUp(text) => ("dropped", text),
        Problem::Orphan => ("orphan", ""),
    }
}
