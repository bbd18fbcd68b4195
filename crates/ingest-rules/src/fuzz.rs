//! Fuzzing of the searches for values.

use std::sync::LazyLock;

use larch_limits::LimitsSettings;
use larch_types::{Labels, Timestamp};
use serde::de::IgnoredAny;
use serde_json::json;

use crate::{ChangedRow, IncomingRow, IngestRules, RowAction, RuleRun, RuleSet};

const SECRET: &str = "planted-9f4c1e7b";

#[expect(clippy::expect_used, reason = "the rules are constant")]
static RULES: LazyLock<IngestRules> = LazyLock::new(|| {
    let limits = json!({"ingest_rules_key": "fuzzing", "ingest_rules": [
        {"name": "a", "action": "redact", "patterns": ["token", "password", "card"], "regex": "<[^>]{0,9}>|1.2"},
        {"name": "b", "action": "pseudonymize", "patterns": ["email", "ip"], "fields": ["user.id", "a"]},
        {"name": "c", "action": "sample", "selector": "{} | json | a!=\"b\"", "keep": 1.0, "by": "trace.id"},
    ]});
    let limits: LimitsSettings = serde_json::from_value(limits).expect("valid limits");
    IngestRules::new(&limits).expect("valid rules")
});

/// Redacts the bytes as a line, and as a string of a JSON line with a password. JSON and UTF-8 must stay valid, and the
/// password must go.
pub fn fuzz_redact(bytes: &[u8]) {
    let is_json = |text: &[u8]| serde_json::from_slice::<IgnoredAny>(text).is_ok();
    if let Some(line) = redact(bytes) {
        let is_document = matches!(bytes.first(), Some(b'{' | b'[')) && is_json(bytes);
        assert!(!is_document || is_json(&line), "invalid JSON: {}", line.escape_ascii());
        assert!(str::from_utf8(bytes).is_err() || str::from_utf8(&line).is_ok(), "{}", line.escape_ascii());
    }
    let text = String::from_utf8_lossy(bytes);
    let inner = json!({"before": text, "password": format!("{text}{SECRET}")});
    let outer = json!({"before": text, "password": format!("{text}{SECRET}"), "inner": inner.to_string()});
    if let Some(line) = redact(outer.to_string().as_bytes()) {
        let line = String::from_utf8_lossy(&line);
        assert!(is_json(line.as_bytes()), "invalid JSON: {line}");
        assert!(text.contains(SECRET) || !line.contains(SECRET), "the password is left: {line}");
    }
}

/// `None` if the line is refused.
fn redact(line: &[u8]) -> Option<Vec<u8>> {
    let mut run = RuleRun::new(&RULES, "tenant", &|| false);
    let labels = Labels::default();
    let stream = run.stream(&labels, RuleSet::default())?;
    let row = IncomingRow { timestamp: Timestamp::EPOCH, line, metadata: &[(line, line)] };
    match run.row(&stream, row).ok()? {
        RowAction::Change(ChangedRow { line: Some(changed), .. }) => Some(changed),
        _ => Some(line.to_vec()),
    }
}
