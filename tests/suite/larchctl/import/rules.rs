//! Imports into a tenant with ingest rules.

use super::*;

const RULES: &str = r#"ingest_rules_key: 0123456789abcdef0123456789abcdef, ingest_rules: [
  {name: pings, action: drop, selector: '{} |= "ping"'},
  {name: debug, action: sample, selector: '{} | detected_level="debug"', keep: 0.5},
  {name: secrets, action: redact, patterns: [password, email]},
  {name: apps, action: move_to_metadata, labels: [app]}]"#;

#[test]
fn verification_accounts_for_the_rules() {
    let source = Larch::with_settings(SOURCE, "");
    let target = Larch::with_settings(&format!("{READABLE_TARGET}, {RULES}"), "");
    let shop = json!({"service_name": "shop", "owner": "kim@example.org"});
    let old = json!({"app": "old", "env": "prod"});
    let line =
        |labels: &Value, text: &str| (labels.clone(), START, text.to_owned(), json!({"password": "okapi"}));
    let mut lines =
        vec![line(&shop, "pin=1"), line(&shop, "pin=2"), line(&shop, "ping"), line(&old, "moved")];
    lines.extend((0..100).map(|number| line(&shop, &format!("level=debug n={number}"))));
    push_history(&source, &lines);
    // Without its tag, this line looks like the second one, which is still missing.
    push_history(&target, &lines[..1]);

    let command = |flag| run(import(&target, source.address(), &[&DAY[..], &[flag]].concat()));
    let stored = || read(target.process.client(), r#"{owner=~".+"}"#, START, START + 1);
    let before = command("--verify");
    assert!(before.code == Some(1) && before.stdout.starts_with("Verified 0 lines."), "{before:?}");

    let report = command("--yes").ok();
    let kept = stored().len() + 1;
    assert!((30..80).contains(&kept) && !format!("{:?}", stored()).contains("okapi"), "{kept}");
    let dropped = format!("{} lines skipped: dropped by an ingest rule", lines.len() - kept);
    assert!(report.starts_with(&format!("Verified {kept} lines")) && report.contains(&dropped), "{report}");
    assert!(command("--verify").ok().starts_with(&format!("Verified {kept} lines.")));
}
