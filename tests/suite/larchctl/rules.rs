//! `larchctl rules`.

use std::path::Path;

use expect_test::expect_file;

use super::proxy::Proxy;
use super::terminal::run_on_terminal;
use super::*;

const SHOP: &str = r#"
groups:
  - name: checkout
    interval: 60s
    rules:
      - alert: Errors
        expr: |
          sum(rate({app="shop"} |= "error" [5m]))
            > 1
        for: 600s
        labels: {tier: 1, severity: page}
      - {record: "shop:lines", expr: 'sum(rate({app="shop"}[1m]))'}
  - name: stock
    rules:
      - {alert: NoStock, expr: 'vector(1)'}
"#;

/// As lokitool reads it, with names that a URL must encode.
const TEAMS: &str = "
namespace: team a/b
groups: [{name: 50% off?, rules: [{alert: A, expr: vector(1)}]}]
---
namespace: grafana
groups: [{name: by hand, rules: [{alert: B, expr: vector(2)}]}]
";

const INVALID: &str = r#"namespace: shop
groups:
  - name: checkout
    rules:
      - alert: Syntax
        expr: sum(rate({app="shop"}[5m])
        annotations: {summary: "{{ $nothing }}"}
      - alert: Lines
        expr: '{app="shop"}'
        label:
          severity: page
      - alert: Regex
        expr: count_over_time({app="shop"} |~ "(" [5m])
      - {record: a-b, expr: vector(1)}
  - interval: soon
    rules:
      - alert: "No\eExpression"
        "\e[2J": 1
---
groups: [
"#;

const TESTED: &str = r#"
groups:
  - name: late
    interval: 2m
    query_offset: 1m
    rules:
      - alert: Errors
        expr: sum by (service_name, user_id) (count_over_time({app="shop"} | detected_level="error" [5m]))
        annotations:
          summary: '{{ $value }} of {{ query `sum(count_over_time({app="shop"}[5m]))` | first | value }}'
          where: '{{ $externalLabels.cluster }} {{ $externalURL }}'
  - name: limited
    limit: 1
    rules:
      - {record: "shop:lines", expr: 'sum by (detected_level) (count_over_time({app="shop"}[5m]))'}
"#;

const TESTS: &str = r#"rule_files: [tested.yaml]
tests:
  - name: passes
    external_labels: {cluster: eu}
    external_url: http://grafana
    input_streams: &input
      - labels: '{app="shop"}'
        lines:
          - {at: 30s, count: 3, line: no stock, metadata: {user.id: 7, level: ERR}}
          - {at: 90s, line: level=info}
    alert_rule_test:
      - {eval_time: 1m, alertname: Errors}
      - eval_time: 3m
        alertname: Errors
        exp_alerts:
          - exp_labels: {alertname: Errors, service_name: shop, user_id: 7}
            exp_annotations: {summary: 1 of 3, where: eu http://grafana}
    logql_expr_test:
      - {expr: "shop:lines", eval_time: 1m, exp_samples: [{labels: 'shop:lines{detected_level="error"}', value: 1}]}
      - {expr: 'sum(rate({app="shop"}[3m]))', eval_time: 3m, exp_samples: [{value: 0.02222222222}]}
  - input_streams: *input
    alert_rule_test:
      - {eval_time: 2m, alertname: Errors}
      - eval_time: 1m
        alertname: Errors
        exp_alerts: [{exp_labels: {service_name: shop}, exp_annotations: {summary: soon}}]
      - {eval_time: 1m, alertname: Erors}
      - {eval_time: 1y, alertname: Errors}
    logql_expr_test:
      - {expr: 'sum(count_over_time({app="shop"}[3m]))', eval_time: 3m, exp_samples: [{value: 5}]}
      - {expr: vector(1), eval_time: 0s, exp_samples: [{value: +Inf}]}
      - {expr: "shop:lines", eval_time: 2m}
      - {expr: 'sum(', eval_time: 2m}
"#;

/// Runs commands in a folder, and records them with their output.
struct Shell<'a> {
    folder: &'a Path,
    address: SocketAddr,
    text: String,
}

impl<'a> Shell<'a> {
    fn new(folder: &'a Path, address: SocketAddr) -> Self {
        Self { folder, address, text: String::new() }
    }

    /// Nothing listens at its address.
    fn without_server(folder: &'a Path) -> Self {
        Self::new(folder, SocketAddr::from(([127, 0, 0, 1], 1)))
    }

    fn write(&self, name: &str, text: &str) {
        let path = self.folder.join(name);
        std::fs::create_dir_all(path.parent().expect("a folder")).expect("its folder");
        std::fs::write(path, text).expect("a file");
    }

    fn command(&self, words: &str) -> Command {
        let mut command = larchctl(self.address, &["rules"]);
        command.args(words.split(' ')).current_dir(self.folder);
        command
    }

    fn run(&mut self, words: &str) -> Outcome {
        let outcome = run(self.command(words));
        self.record(words, &outcome.transcript());
        outcome
    }

    fn run_on_terminal(&mut self, words: &str, answer: &str) {
        let (code, screen) = run_on_terminal(self.command(words), &format!("{answer}\n"));
        // The terminal echoes the answer at once, wherever the output is.
        let screen = screen.replacen(&format!("{answer}\n"), "", 1).replace('\x1b', "␛");
        self.record(&format!("{words}  # {answer}"), &format!("{screen}exit {}\n", code.expect("a code")));
    }

    fn record(&mut self, words: &str, output: &str) {
        let output = output.replace(&self.address.to_string(), "SERVER");
        self.text.push_str(&format!("$ larchctl rules {words}\n{output}\n"));
    }
}

#[test]
fn files_reach_a_loki_and_come_back() {
    let larch = Larch::start();
    let mut shell = Shell::new(larch.folder.path(), Proxy::like_loki(larch.address()).address);
    shell.write("rules/shop.yaml", SHOP);
    shell.write("rules/more/teams.yml", TEAMS);
    shell.write("rules/shop.test.yaml", TESTS);
    shell.write("rules/.hidden/shop.yaml", INVALID);
    for words in ["list", "sync rules --dry-run", "sync rules/shop.yaml", "list"] {
        shell.run(words);
    }
    run(shell.command("sync rules --yes")).ok();
    for words in ["diff rules rules/shop.yaml", "sync rules", "list", "list shop -o jsonl", "get shop stock"]
    {
        shell.run(words);
    }
    let all = shell.run("get").ok();
    shell.write("all.yaml", &all);
    for words in ["diff --prune --all-namespaces all.yaml", "get nothing", "get shop nothing"] {
        shell.run(words);
    }
    expect_file!["expected/rules_sync.txt"].assert_eq(&shell.text);
}

#[test]
fn groups_are_removed_only_on_request() {
    let larch = Larch::start();
    let mut shell = Shell::new(larch.folder.path(), larch.address());
    shell.write("shop.yaml", SHOP);
    shell.write("teams.yaml", TEAMS);
    run(shell.command("sync --yes shop.yaml teams.yaml")).ok();
    shell.write("shop.yaml", &SHOP.replace("> 1", "> 2").replace("name: stock", "name: store"));
    shell.write("empty.yaml", "# nothing\n");
    shell.write("none/readme.txt", "");
    shell.write("grafana.yaml", "groups: []");
    for words in [
        "diff shop.yaml",
        "sync --yes --prune --all-namespaces shop.yaml empty.yaml",
        "sync --yes --prune --all-namespaces none",
        "sync --yes --prune --all-namespaces grafana.yaml",
        "sync --yes shop.yaml",
        "diff shop.yaml",
        "sync --yes --prune shop.yaml",
        "diff --prune grafana.yaml",
        "list",
        "sync --yes --prune --all-namespaces shop.yaml",
        "delete shop store",
        "delete shop store --yes",
        "delete shop store --yes",
        "list",
        "delete shop --yes",
        "get",
    ] {
        shell.run(words);
    }
    expect_file!["expected/rules_remove.txt"].assert_eq(&shell.text);
}

#[test]
fn a_terminal_gets_colours_and_a_question() {
    let larch = Larch::start();
    let mut shell = Shell::new(larch.folder.path(), larch.address());
    shell.write("shop.yaml", "groups: [{name: a, rules: [{alert: A, expr: vector(1)}]}]");
    for words in ["sync shop.yaml", "delete shop"] {
        for answer in ["No", "Yes"] {
            shell.run_on_terminal(words, answer);
            shell.run("list -o raw");
        }
    }
    expect_file!["expected/rules_terminal.txt"].assert_eq(&shell.text);
}

#[test]
fn refusals_of_the_server_name_the_group_or_the_setting() {
    let mut text = String::new();
    for (limits, settings) in
        [("ruler_max_rule_groups_per_tenant: 1", ""), ("", "ruler: {enable_api: false}")]
    {
        let larch = Larch::with_settings(limits, settings);
        let mut shell = Shell::new(larch.folder.path(), larch.address());
        shell.write("shop.yaml", "groups: [{name: a}, {name: b}]");
        shell.run("sync --yes shop.yaml");
        text.push_str(&shell.text);
    }
    expect_file!["expected/rules_refused.txt"].assert_eq(&text);
}

#[test]
fn lint_reports_all_problems() {
    let folder = tempfile::tempdir().expect("a folder");
    let mut shell = Shell::without_server(folder.path());
    shell.write("rules/shop.yaml", SHOP);
    shell.write("rules/wrong.yaml", INVALID);
    std::os::unix::fs::symlink(".", folder.path().join("rules/circle")).expect("a link");
    for words in ["lint rules/shop.yaml", "lint rules", "lint missing.yaml", "lint /dev/zero"] {
        shell.run(words);
    }
    expect_file!["expected/rules_lint.txt"].assert_eq(&shell.text);
}

#[test]
fn failed_tests_show_what_they_expected_and_got() {
    let folder = tempfile::tempdir().expect("a folder");
    let mut shell = Shell::without_server(folder.path());
    shell.write("rules/tested.yaml", TESTED);
    shell.write("rules/tests.yaml", TESTS);
    shell.run("test rules");
    shell.write("rules/tests.yaml", &TESTS.replace("exp_annotations", "annotations"));
    shell.run("test rules");
    shell.write("rules/tests.yaml", "tests: [");
    shell.run("test rules");
    expect_file!["expected/rules_test.txt"].assert_eq(&shell.text);
}

#[test]
fn statements_are_not_checked_without_a_server() {
    let folder = tempfile::tempdir().expect("a folder");
    let mut shell = Shell::without_server(folder.path());
    let rules = "groups:\n- name: a\n  rules:\n  - alert: A\n    sql: select 1\n";
    shell.write("a.yaml", rules);
    shell.write("both.yaml", &format!("{rules}    expr: vector(1)\n"));
    shell.write(
        "t.yaml",
        "{rule_files: [a.yaml], tests: [{alert_rule_test: [{eval_time: 1m, alertname: A}]}]}",
    );
    for words in ["lint a.yaml", "lint both.yaml", "test t.yaml"] {
        shell.run(words);
    }
    expect_file!["expected/rules_sql.txt"].assert_eq(&shell.text);
}

#[test]
fn the_examples_pass_their_tests() {
    let repository = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    let mut shell = Shell::without_server(&repository);
    shell.run("lint examples/rules").ok();
    shell.run("test examples/rules").ok();
    expect_file!["expected/rules_examples.txt"].assert_eq(&shell.text);
}

#[test]
fn the_test_in_the_docs_passes() {
    let page = include_str!("../../../docs/alerts.md");
    let block = |part: &str| page.split("```").find(|block| block.contains(part))?.strip_prefix("yaml\n");
    let folder = tempfile::tempdir().expect("a folder");
    let shell = Shell::without_server(folder.path());
    shell.write("rules/fake/checkout.yaml", block("alert: CheckoutErrors").expect("the rule"));
    shell.write("checkout.test.yaml", block("rule_files:").expect("its test"));
    run(shell.command("test checkout.test.yaml")).ok();
}
