//! Tests for parsing and reloading overrides files.

use larch_config::{IgnoredKeys, Node, Origin, Problems, parse_yaml};
use larch_limits::{LimitsSettings, OperationalSettings, Overrides};
use larch_telemetry::Format;
use larch_types::{ByteSize, Span, TenantId};

use super::*;

fn tenant(name: &str) -> TenantId {
    name.parse().unwrap()
}

/// The defaults of all tenants from the text of `limits_config`.
fn base(limits_config: &str) -> Base {
    let nothing = Node::empty_map(Origin::Default);
    let limits_node = parse_yaml("larch.yaml", limits_config).unwrap();
    Base {
        limits: larch_config::read_over(&nothing, &limits_node, &IgnoredKeys::default(), "limits_config")
            .unwrap()
            .0,
        operational: OperationalSettings::default(),
        limits_node,
        operational_node: nothing,
        retention_enabled: true,
    }
}

fn read_over(limits_config: &str, files: &[&str]) -> Result<Document, Problems> {
    let mut named = Vec::new();
    for (index, text) in files.iter().enumerate() {
        named.push(NamedText { name: format!("o{index}.yaml"), text: (*text).to_owned() });
    }
    read_documents(&base(limits_config), &named)
}

fn reload(files: Vec<String>, metrics: &Registry, limits: TenantLimits) -> Reload {
    Reload {
        source: Source { files, base: base("{}"), client: HttpClient::new(&HttpOptions::default()) },
        limits,
        metrics: ReloadMetrics { successful: metrics.gauge(SUCCESSFUL).with([]), hash: metrics.gauge(HASH) },
        hash: String::new(),
        reported: HashSet::new(),
        tenants: Vec::new(),
    }
}

#[track_caller]
fn accepted(limits_config: &str, text: &str) -> Overrides {
    let document = read_over(limits_config, &[text]).unwrap();
    assert_eq!(document.ignored, []);
    document.overrides
}

#[test]
fn tenants_inherit_the_default_limits() {
    let all = "{max_query_series: 7, query_timeout: 1.000000001s, blocked_queries: [{pattern: 'a,b', types: [metric]}]}";
    let overrides = accepted(all, "overrides:\n  a: {ingestion_rate_mb: 10}\n  b:\n");
    let of_all = base(all).limits;
    let own = LimitsSettings { ingestion_rate_mb: 10.0, ..of_all.clone() };
    assert_eq!(**overrides.limits(&tenant("a")), own);
    assert_eq!(**overrides.limits(&tenant("b")), of_all);
    assert_eq!(overrides.tenants().count(), 1);
}

#[test]
fn merges_blocks_and_replaces_other_values() {
    let all = "
shard_streams: {logging_enabled: true}
policy_enforced_labels: {'*': [team]}
retention_stream: [{selector: '{a=\"b\"}', priority: 1, period: 24h}]
";
    let text = "
overrides:
  a:
    shard_streams: {desired_rate: 5MB}
    policy_enforced_labels: {ops: [app]}
    retention_stream: [{selector: '{c=\"d\"}', priority: '2', period: 48h}]
    discover_service_name: []
    max_query_series:
";
    let overrides = accepted(all, text);
    let limits = overrides.limits(&tenant("a"));
    assert!(limits.shard_streams.logging_enabled, "a block keeps what is not overridden");
    assert_eq!(limits.shard_streams.desired_rate, ByteSize::mib(5));
    assert_eq!(limits.policy_enforced_labels.keys().collect::<Vec<_>>(), ["ops"]);
    assert_eq!(limits.retention_stream.len(), 1);
    assert_eq!(limits.retention_stream[0].priority, 2);
    assert!(limits.discover_service_name.is_empty());
    assert_eq!(limits.max_query_series, LimitsSettings::default().max_query_series);
}

#[test]
fn tenants_inherit_secrets() {
    let all = "ruler_alertmanager_config: {alertmanager_client: {basic_auth_password: alert}}";
    let overrides = accepted(all, "overrides: {a: {max_query_series: 1}}");
    let client = &overrides.limits(&tenant("a")).ruler_alertmanager_config.alertmanager_client;
    assert_eq!(client.basic_auth_password.reveal(), "alert");
}

#[test]
fn later_files_take_precedence() {
    let files = [
        "overrides: {a: {max_query_series: 1, query_timeout: 2m}, b: {}}",
        "",
        "overrides: {a: {max_query_series: 2, query_timeout: }}\nconfigs:",
        "overrides: {c: {max_query_series: 3}}",
    ];
    let overrides = read_over("{}", &files).unwrap().overrides;
    assert_eq!(overrides.limits(&tenant("a")).max_query_series, 2);
    assert_eq!(overrides.limits(&tenant("a")).query_timeout, Span::from_mins(2));
    assert_eq!(overrides.limits(&tenant("c")).max_query_series, 3);
    assert_eq!(overrides.tenants().count(), 3);
}

#[test]
fn overrides_operational_settings() {
    let overrides = accepted("{}", "configs: {a: {log_push_request: true}}");
    assert!(overrides.operational(&tenant("a")).log_push_request);
    assert!(overrides.operational(&tenant("a")).limited_log_push_errors);
    assert!(!overrides.operational(&tenant("b")).log_push_request);
}

#[test]
fn accepts_overrides_of_a_loki_installation() {
    let text = "
overrides:
  audit:
    ingestion_rate_mb: 50
    ingestion_burst_size_mb: 100
    max_global_streams_per_user: 50000
    max_query_length: 12h
    max_query_parallelism: 32
    retention_period: 360h
  \"29\": {max_streams_per_user: 1e+06, max_chunks_per_query: 1000000}
";
    let overrides = accepted("{}", text);
    assert_eq!(overrides.limits(&tenant("audit")).retention_period, Span::from_days(15));
    assert_eq!(overrides.limits(&tenant("29")).max_streams_per_user, 1_000_000);
}

#[test]
fn reports_ignored_keys_with_their_line() {
    let text = "
multi_kv_config: {primary: consul}
overrides:
  a:
    max_querry_series: 1
    unordered_writes: true
    shard_streams: {speed: 1}
  team/b: {max_query_series: 1}
  c:d: {}
configs: {a: {log_everything: true}}
";
    let document = read_over("{}", &[text]).unwrap();
    let lines: Vec<String> = document.ignored.iter().map(ToString::to_string).collect();
    assert_eq!(
        lines,
        [
            "o0.yaml:2: multi_kv_config: ignored: the members of a ring are shared through memberlist",
            "o0.yaml:8: overrides.team/b: ignored: no request can come from a tenant of this name",
            "o0.yaml:9: overrides.c:d: ignored: no request can come from a tenant of this name",
            "o0.yaml:6: overrides.a.unordered_writes: ignored: has no meaning for a single tenant",
            "o0.yaml:5: overrides.a.max_querry_series: ignored: unknown key; the nearest valid key is max_query_series",
            "o0.yaml:7: overrides.a.shard_streams.speed: ignored: unknown key",
            "o0.yaml:10: configs.a.log_everything: ignored: unknown key",
        ]
    );
}

#[test]
fn reports_settings_without_effect_once_per_tenant() {
    let without_effect = |text: &str| {
        let document = read_over("{cardinality_limit: 7}", &[text]).unwrap();
        assert_eq!(document.ignored, []);
        document.without_effect
    };
    let first = without_effect(
        "overrides:\n  a: {cardinality_limit: 8, max_query_series: 1}\n  b: {max_query_series: 1}\n\
         \x20 c: {cardinality_limit: 100000}\nconfigs: {b: {log_duplicate_metrics: true, log_push_request: true}}",
    );
    let lines: Vec<String> = first.iter().map(ToString::to_string).collect();
    assert_eq!(
        lines,
        [
            "o0.yaml:2: overrides.a.cardinality_limit: has no effect: max_query_series and the memory limit \
              apply instead",
            "o0.yaml:5: configs.b.log_duplicate_metrics: has no effect: \
             loki_ingester_duplicate_log_bytes_total always counts them",
        ]
    );
    let mut reload = reload(
        Vec::new(),
        &Registry::default(),
        TenantLimits::new(base("{}").limits, OperationalSettings::default()),
    );
    let mut reported = |text| {
        let paths = reload.take_unreported(without_effect(text)).into_iter().map(|problem| problem.path);
        paths.collect::<Vec<_>>()
    };
    let a = "overrides.a.cardinality_limit";
    let b = "overrides.b.cardinality_limit";
    assert_eq!(reported("overrides: {a: {cardinality_limit: 8}}"), [a]);
    assert_eq!(reported("overrides: {a: {cardinality_limit: 9}, b: {cardinality_limit: 9}}"), [b]);
    assert_eq!(reported("overrides: {b: {cardinality_limit: 9}}"), Vec::<String>::new());
    assert_eq!(reported("overrides: {a: {cardinality_limit: 9}}"), [a], "the setting was removed in between");
}

#[test]
fn one_invalid_tenant_rejects_all() {
    for (text, want) in [
        ("[]", "o0.yaml:1: expected a mapping with the keys overrides and configs, found a list"),
        (
            "override: {}",
            "o0.yaml:1: override: unknown key; there can be overrides, configs and multi_kv_config",
        ),
        ("overrides: [a]", "o0.yaml:1: overrides: expected a mapping of tenants, found a list"),
        ("configs: 1", "o0.yaml:1: configs: expected a mapping of tenants, found text"),
        ("overrides: {a: 5}", "o0.yaml:1: overrides.a: expected a mapping of keys, found text"),
        (
            "overrides:\n  good: {max_query_series: 1}\n  bad: {max_query_series: many}",
            "o0.yaml:3: overrides.bad.max_query_series: expected a whole number, found \"many\"",
        ),
        (
            "overrides: {a: {max_query_series: -1}}",
            "o0.yaml:1: overrides.a.max_query_series: -1 is not between 0 and 4294967295",
        ),
        (
            "overrides: {a: {query_timeout: soon}}",
            "o0.yaml:1: overrides.a.query_timeout: not a valid duration string: \"soon\"",
        ),
        (
            "overrides: {a: {retention_stream: [{selector: '{a=\"b\"}', period: x}]}}",
            "o0.yaml:1: overrides.a.retention_stream.0.period: not a valid duration string: \"x\"",
        ),
        ("overrides: {a: {query_timeout: 0}}", "o0.yaml:1: overrides.a.query_timeout: must be above 0"),
        (
            "configs: {a: {log_push_request: maybe}}",
            "o0.yaml:1: configs.a.log_push_request: expected true or false, found \"maybe\"",
        ),
        ("overrides: {a: {}, a: {}}", "o0.yaml:1: overrides.a: duplicate key, first set in line 1"),
    ] {
        assert_eq!(read_over("{}", &[text]).unwrap_err().to_string(), want, "{text}");
    }
}

#[tokio::test]
async fn keeps_old_overrides_if_a_reload_fails() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("overrides.yaml");
    let write = |text: &str| std::fs::write(&file, text).unwrap();
    write("overrides: {a: {max_query_series: 1}}");
    let metrics = Registry::default();
    let limits = TenantLimits::new(LimitsSettings::default(), OperationalSettings::default());
    limits.register(&metrics);
    let mut reload = reload(vec![file.display().to_string()], &metrics, limits.clone());
    let series = || limits.limits(&tenant("a")).max_query_series;
    assert_eq!(reload.run_once(Timestamp::EPOCH).await, Next::Wait);
    assert_eq!(series(), 1);
    let first = reload.hash.clone();

    write("overrides: {a: {max_query_series: x}}");
    reload.run_once(Timestamp::EPOCH).await;
    assert_eq!((series(), &reload.hash), (1, &first));
    assert!(metrics.encode(Format::Prometheus).contains("loki_runtime_config_last_reload_successful 0"));

    std::fs::remove_file(&file).unwrap();
    reload.run_once(Timestamp::EPOCH).await;
    assert_eq!(series(), 1, "a missing file changes nothing");

    write("overrides: {a: {max_query_series: 2}}");
    reload.run_once(Timestamp::EPOCH).await;
    assert_eq!(series(), 2);
    let text = metrics.encode(Format::Prometheus);
    for line in [
        "loki_runtime_config_last_reload_successful 1".to_owned(),
        format!("loki_runtime_config_hash{{sha256=\"{}\"}} 1", reload.hash),
        "loki_overrides{limit_name=\"max_query_series\",user=\"a\"} 2".to_owned(),
        "loki_overrides_defaults{limit_name=\"max_query_series\"} 500".to_owned(),
    ] {
        assert!(text.lines().any(|found| found == line), "{line} is not in\n{text}");
    }
    assert!(!text.contains(&first), "the hash of the old file is removed");
}

#[tokio::test]
async fn notices_when_a_reload_ends_redaction() {
    let text = "
overrides:
  a:
    ingest_rules_key: abcdef0123456789abcdef0123456789
    ingest_rules: [{name: secrets, action: redact, patterns: [token]}, {name: all, action: drop, selector: '{}'}]
";
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("overrides.yaml");
    std::fs::write(&file, text).unwrap();
    let limits = TenantLimits::new(LimitsSettings::default(), OperationalSettings::default());
    let mut reload = reload(vec![file.display().to_string()], &Registry::default(), limits);
    reload.load_changes().await.unwrap();
    assert_eq!(reload.lost_redactions(&accepted("{}", text)), []);
    assert_eq!(reload.lost_redactions(&accepted("{}", "")), [(tenant("a"), "secrets".to_owned())]);
}
