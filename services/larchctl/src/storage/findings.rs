//! Formats the damaged and unannounced objects that a command has found.

use std::fmt::Write;

use larch_store::{Finding, Problem};
use serde_json::{Value, json};

pub(super) const REPAIR_ADVICE: &str = "\nRun `larchctl repair` for the damaged objects.";

pub(super) fn as_lines(findings: &[Finding]) -> String {
    let mut text = String::new();
    for Finding { object, problem } in findings {
        let (name, details) = describe(problem);
        // Writing to a string does not fail.
        writeln!(text, "{name:8} {object}{}{details}", if details.is_empty() { "" } else { ": " })
            .unwrap_or_default();
    }
    text
}

pub(super) fn as_json(findings: &[Finding]) -> Value {
    findings.iter().map(finding_as_json).collect()
}

pub(super) fn finding_as_json(finding: &Finding) -> Value {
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
