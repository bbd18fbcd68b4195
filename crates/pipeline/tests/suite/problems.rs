//! Errors in the configuration.

use std::sync::Arc;

use larch_config::parse_yaml;
use larch_pipeline::{Options, Pipeline};

fn problem(stages: &str) -> String {
    let stages = parse_yaml("agent.yaml", stages).unwrap();
    Pipeline::new(Some(&stages), Options::default(), &Arc::default()).unwrap_err().to_string()
}

#[test]
fn an_error_has_its_line_and_path() {
    let stages =
        "- cri: {}\n- match:\n    selector: '{a=\"b\"}'\n    stages:\n      - output:\n          sorce: a\n";
    assert_eq!(problem(stages), "agent.yaml:6: pipeline_stages.1.match.stages.0.output: `source` is missing");
}

#[test]
fn a_key_in_another_case_is_not_stray() {
    assert_eq!(
        problem("- drop: {source: level, Value: debug}"),
        "agent.yaml:1: pipeline_stages.0.drop.Value: unknown key; write it as `value`"
    );
}

#[test]
fn stray_keys_only_warn() {
    let stages = parse_yaml("agent.yaml", "- docker: {a: b}\n- regex: {expression: x, sorce: y}").unwrap();
    let pipeline = Pipeline::new(Some(&stages), Options::default(), &Arc::default()).unwrap();
    assert_eq!(
        Vec::from_iter(pipeline.warnings.iter().map(ToString::to_string)),
        [
            "agent.yaml:1: pipeline_stages.0.docker.a: unknown key, which is ignored; this stage has none",
            "agent.yaml:2: pipeline_stages.1.regex.sorce: unknown key, which is ignored; use one of expression, source",
        ]
    );
}

#[test]
fn wrong_stages_are_refused() {
    for (stage, want) in [
        ("jsn: {}", "unknown stage; use one of cri,"),
        ("geoip: {}", "unsupported"),
        ("{json: , expressions: {a: b}}", "indent its settings"),
        ("json: {}", "`expressions` is missing"),
        ("json: {expressions: {a: b-c}}", "double quotes"),
        ("regex: {expression: '('}", "missing closing )"),
        ("template: {source: a, template: '{{ nothing }}'}", "\"nothing\" not defined"),
        ("timestamp: {source: a, format: '%Y-%m-%d'}", "write the time 2006-01-02"),
        ("timestamp: {source: a, format: Unix, location: Mars}", "unknown time zone"),
        ("timestamp: {source: a, format: Unix, location: Local}", "set TZ"),
        ("timestamp: {source: a, format: Unix, action_on_failure: x}", "one of fudge, skip"),
        ("labels: {a-b: }", "not a valid name"),
        ("labels: [a]", "expected a mapping"),
        ("tenant: {label: a, value: b}", "exactly one"),
        ("match: {selector: '{a=\"b\"}'}", "add `stages`"),
        ("match: {selector: '{a=\"b\"} | json', action: drop}", "only labels and line filters"),
        ("drop: {}", "every line"),
        ("drop: {older_than: soon}", "a duration"),
        ("limit: {rate: 1}", "above 0"),
        ("limit: {rate: 1, burst: 1, by_label_name: a}", "drop: true"),
        ("sampling: {rate: 2}", "between 0 and 1"),
        ("metrics: {a: {type: Counter, config: {action: set}}}", "one of inc, add"),
        ("metrics: {a: {type: Histogram, config: {buckets: [2, 1]}}}", "must rise"),
    ] {
        let problem = problem(&format!("[{stage}]"));
        assert!(problem.contains(want), "{stage}: {problem}");
    }
}
