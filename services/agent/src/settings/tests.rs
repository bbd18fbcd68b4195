use expect_test::{Expect, expect};

use super::*;

fn check(text: &str, expected: Expect) {
    let shown = match load("agent.yaml", text, None, &Environment::from_pairs([])) {
        Ok(settings) => format!("warnings\n{}", Problems(settings.warnings)),
        Err(problems) => problems.to_string(),
    };
    expected.assert_eq(&shown);
}

#[test]
fn one_run_shows_all_errors_with_their_lines() {
    let text = "\
scrape_config: []
server: {http_listen_port: many}
clients:
  - url: larch:3100
  - {url: 'http://a', bachwait: 1s}
  - {url: 'http://a', bearer_token: a, basic_auth: {username: b}}
scrape_configs:
  - job_name: a
    kafka: {}
  - job_name: a
    encoding: klingon
  - job_name: b
    static_configs:
      - labels: {__path__: '/var/{log'}
  - job_name: c
    relabel_configs:
      - {regex: '(', action: drop}
    pipeline_stages:
      - jason: {}
";
    check(
        text,
        expect![[r#"
        agent.yaml:1: scrape_config: unknown key; the nearest valid key is scrape_configs
        agent.yaml:2: server.http_listen_port: expected a whole number, found "many"
        agent.yaml:4: clients.0.url: expected a URL such as http://larch:3100/loki/api/v1/push
        agent.yaml:5: clients.1.bachwait: unknown key; the nearest valid key is batchwait
        agent.yaml:6: clients.2.url: use only one of basic_auth, bearer_token, bearer_token_file, authorization and oauth2
        agent.yaml:9: scrape_configs.0.kafka: Kafka is not supported: use the kafka receiver of the OpenTelemetry Collector, and export OTLP
        agent.yaml:11: scrape_configs.1.encoding: is unknown: use a name such as UTF-16LE, ISO-8859-1 or Shift_JIS
        agent.yaml:10: scrape_configs.1.job_name: another job has this name: rename one
        agent.yaml:14: scrape_configs.2.static_configs.0.labels.__path__: invalid pattern "/var/{log": a { is not closed
        agent.yaml:17: scrape_configs.3.relabel_configs.0: invalid regex in a relabeling step: error parsing regexp: missing closing ): `^(?s:()$`
        agent.yaml:19: pipeline_stages.0.jason: unknown stage; use one of cri, decolorize, docker, drop, json, labelallow, labeldrop, labels, limit, logfmt, match, metrics, multiline, output, pack, regex, replace, sampling, static_labels, structured_metadata, template, tenant, timestamp"#]],
    );
}

#[test]
fn settings_without_effect_are_warnings() {
    let text = "\
server: {grpc_listen_port: 0, external_url: 'http://a'}
tracing: {enabled: true}
wal: {enabled: true}
scrape_configs:
  - job_name: a
  - {job_name: b, static_configs: [{labels: {path: /a}}]}
";
    check(
        text,
        expect![[r#"
        warnings
        agent.yaml:2: tracing.enabled: has no effect: the agent exports no traces
        agent.yaml:1: server.external_url: has no effect: the pages have relative links
        agent.yaml:5: scrape_configs.0: the job has no source: add static_configs, or for example `journal: {}`
        agent.yaml:6: scrape_configs.1: a target names no files: add the label __path__"#]],
    );
}

#[test]
fn printed_settings_have_no_secrets() {
    let text = "\
clients:
  - {url: 'http://ann:hunter2@a/loki/api/v1/push', headers: {X-Key: hunter2}, bearer_token: hunter2}
  - {url: 'http://b/hunter2', oauth2: {token_url: 'http://c', client_secret: hunter2, endpoint_params: {a: hunter2}}}
";
    let printed = load("agent.yaml", text, None, &Environment::from_pairs([])).unwrap().to_yaml();
    assert!(printed.contains("@a/loki/api/v1/push") && !printed.contains("hunter2"), "{printed}");
}
