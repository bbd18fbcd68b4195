//! Reads a test file. It refuses whatever would make a test pass without checking anything.

use larch_config::{Node, parse_yaml};
use larch_types::Span;

use super::input::{InputReader, interval, read_labels};
use super::{Alert, Check, Expectation, RuleTest, TestFile, without_label};
use crate::read::UnknownKeys::Refused;
use crate::read::{InvalidRules, check_keys, list, problem, scalar, span, text, texts};

/// The default of `ruler.evaluation_interval`.
const DEFAULT_INTERVAL: Span = Span::from_mins(1);

const TEST_KEYS: [&str; 7] = [
    "name",
    "interval",
    "input_streams",
    "alert_rule_test",
    "logql_expr_test",
    "external_labels",
    "external_url",
];

impl TestFile {
    /// `name` is for errors.
    pub fn read(name: &str, text: &str) -> Result<Self, InvalidRules> {
        let root = parse_yaml(name, text)?;
        check_keys(&root, &["rule_files", "evaluation_interval", "tests"], Refused)?;
        let evaluation_interval = interval(&root, "evaluation_interval")?.unwrap_or(DEFAULT_INTERVAL);
        let mut file = Self { rule_files: Vec::new(), tests: Vec::new() };
        for path in list(&root, "rule_files")? {
            file.rule_files.push(scalar(path, "a rule file")?);
        }
        let mut input = InputReader::new();
        for (index, node) in list(&root, "tests")?.iter().enumerate() {
            let mut test = read_test(node, evaluation_interval, &mut input)?;
            if test.name.is_empty() {
                test.name = format!("test {}", index + 1);
            }
            file.tests.push(test);
        }
        if file.tests.is_empty() {
            return Err(problem(&root, "the file has no tests"));
        }
        Ok(file)
    }
}

fn read_test(
    node: &Node,
    evaluation_interval: Span,
    input: &mut InputReader,
) -> Result<RuleTest, InvalidRules> {
    check_keys(node, &TEST_KEYS, Refused)?;
    let line_interval = interval(node, "interval")?.unwrap_or(evaluation_interval);
    let mut test = RuleTest {
        name: text(node, "name")?,
        evaluation_interval,
        external_labels: texts(node, "external_labels")?,
        external_url: text(node, "external_url")?,
        lines: Vec::new(),
        checks: Vec::new(),
    };
    for stream in list(node, "input_streams")? {
        test.lines.extend(input.read_stream(stream, line_interval)?);
    }
    for check in list(node, "alert_rule_test")? {
        test.checks.push(read_check(check, read_alerts(check)?)?);
    }
    for check in list(node, "logql_expr_test")? {
        test.checks.push(read_check(check, read_samples(check)?)?);
    }
    if test.checks.is_empty() {
        return Err(problem(node, "the test checks nothing: add alert_rule_test or logql_expr_test"));
    }
    Ok(test)
}

fn read_check(node: &Node, expectation: Expectation) -> Result<Check, InvalidRules> {
    required(node, "eval_time")?;
    Ok(Check { origin: node.origin().clone(), eval_time: span(node, "eval_time")?, expectation })
}

fn read_alerts(node: &Node) -> Result<Expectation, InvalidRules> {
    check_keys(node, &["eval_time", "alertname", "exp_alerts"], Refused)?;
    let name = required(node, "alertname")?;
    let mut alerts = Vec::new();
    for alert in list(node, "exp_alerts")? {
        check_keys(alert, &["exp_labels", "exp_annotations"], Refused)?;
        let labels = without_label(&read_labels(alert, "exp_labels")?, "alertname", &name);
        alerts.push(Alert { labels, annotations: texts(alert, "exp_annotations")? });
    }
    alerts.sort();
    Ok(Expectation::Alerts { name, alerts })
}

fn read_samples(node: &Node) -> Result<Expectation, InvalidRules> {
    check_keys(node, &["eval_time", "expr", "exp_samples"], Refused)?;
    let expr = required(node, "expr")?.trim().to_owned();
    let mut samples = Vec::new();
    for sample in list(node, "exp_samples")? {
        check_keys(sample, &["labels", "value"], Refused)?;
        let value = required(sample, "value")?;
        let value: f64 =
            value.parse().map_err(|_| problem(sample, format!("value must be a number, not {value}")))?;
        samples.push((without_label(&read_labels(sample, "labels")?, "__name__", &expr), value));
    }
    samples.sort_by(|one, other| one.0.cmp(&other.0));
    Ok(Expectation::Samples { expr, samples })
}

fn required(node: &Node, key: &str) -> Result<String, InvalidRules> {
    let text = text(node, key)?;
    if text.is_empty() { Err(problem(node, format!("{key} is missing"))) } else { Ok(text) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_name_the_line() {
        for (text, want) in [
            ("rule_files: [a]", "f:1: the file has no tests"),
            ("tests:\n- name: a", "f:2: the test checks nothing: add alert_rule_test or logql_expr_test"),
            ("evaluation_interval: 0s", "f:1: evaluation_interval must be longer than 0s"),
            ("tests:\n- alert_rule_test:\n  - alertname: A", "f:3: eval_time is missing"),
            (
                "tests:\n- alert_rule_test:\n  - exp_alert:\n    - {}",
                "f:3: unknown key exp_alert; known are eval_time, alertname, exp_alerts",
            ),
            (
                "tests:\n- logql_expr_test:\n  - expr: a\n    exp_samples: [{value: x}]",
                "f:4: value must be a number, not x",
            ),
        ] {
            assert_eq!(TestFile::read("f", text).unwrap_err().to_string(), want);
        }
    }
}
