//! Fuzzes rule files and the templates of alerts.

use std::collections::BTreeMap;
use std::sync::Arc;

use larch_types::{Labels, Timestamp};

use crate::alerts::ActiveAlerts;
use crate::budget::RuleBudget;
use crate::group::{Rule, RuleGroup};
use crate::program::GroupProgram;
use crate::read::{read_file, read_group};
use crate::trial::{LogLine, Trial};
use crate::write::{write_group, write_readable_group};

/// Reads the bytes as a rule file and as a single group, then checks and evaluates the groups. Panics if a group
/// changes when it is written and read again.
pub fn fuzz_rules(bytes: &[u8]) {
    let text = String::from_utf8_lossy(bytes);
    for group in read_file("fuzz", &text).unwrap_or_default().into_iter().chain(read_group(&text).ok()) {
        for text in [write_group(&group), write_readable_group(&group)] {
            assert_eq!(read_group(&text).as_ref(), Ok(&group), "{text}");
        }
        evaluate(group);
    }
}

/// Parses the bytes as the annotation of an alert, and expands it under the budget of a rule, with its queries.
pub fn fuzz_alert_template(bytes: &[u8]) {
    evaluate(group_with_annotation(&String::from_utf8_lossy(bytes)));
}

fn group_with_annotation(text: &str) -> RuleGroup {
    let rule = Rule {
        alert: "A".to_owned(),
        expr: r#"count_over_time({app="shop"}[1m])"#.to_owned(),
        annotations: BTreeMap::from([("summary".to_owned(), text.to_owned())]),
        ..Rule::default()
    };
    RuleGroup { name: "g".to_owned(), rules: vec![rule], ..RuleGroup::default() }
}

/// Evaluates a group over one line. Returns the alerts of each rule, or `None` after any error.
fn evaluate(group: RuleGroup) -> Option<Vec<ActiveAlerts>> {
    let program = GroupProgram::new(Arc::new(group), &mut RuleBudget::default()).ok()?;
    let now = Timestamp::from_secs(1_790_823_600);
    let labels = Labels::from_pairs([("app", "shop")]).ok()?;
    let line = LogLine::new(labels, now, "level=error took=5".to_owned());
    let external_labels = BTreeMap::from([("cluster".to_owned(), "eu".to_owned())]);
    let mut trial = Trial::new(&program, external_labels);
    let results = trial.evaluate(&[line], now);
    results.iter().all(Result::is_ok).then_some(trial.alerts)
}

#[cfg(test)]
mod tests {
    use larch_testkit::fuzz::mutations;

    use super::*;

    const FILE: &str = r#"
groups:
  - name: shop
    labels: &team {team: shop}
    rules:
      - &errors
        alert: Errors
        expr: sum(rate({app="shop"} |= "error" [5m])) > 0
        labels: {<<: *team, tier: 1}
        annotations: {summary: "{{ $value }} errors"}
      - {<<: *errors, alert: Lasting, for: 10m}
      - {record: "shop:errors", expr: 'sum(rate({app="shop"} |= "error" [5m]))'}
"#;

    const TEMPLATE: &str =
        r#"{{ $labels.app }} {{ range query "vector(2048)" }}{{ .Value | humanize1024 }}{{ end }}"#;

    #[test]
    fn the_examples_are_evaluated() {
        let alerts = evaluate(read_file("f", FILE).unwrap().remove(0)).unwrap();
        assert_eq!(alerts.iter().map(|alerts| alerts.iter().count()).collect::<Vec<_>>(), [1, 1, 0]);
        let alerts = evaluate(group_with_annotation(TEMPLATE)).unwrap();
        let (_, alert) = alerts[0].iter().next().unwrap();
        assert_eq!(alert.annotations["summary"], "shop 2ki");
    }

    #[test]
    fn no_text_breaks_a_group() {
        let group = write_group(&read_file("f", FILE).unwrap()[0]);
        let statement = b"name: a\nrules: [{alert: A, sql: select 1}]";
        mutations(&[FILE.as_bytes(), group.as_bytes(), statement, b"name: a\nrules: []", b""], fuzz_rules);
    }

    #[test]
    fn no_text_breaks_a_template() {
        mutations(&[TEMPLATE.as_bytes()], fuzz_alert_template);
    }
}
