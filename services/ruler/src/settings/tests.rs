use expect_test::expect;
use larch_testkit::settings::{defaults, files, refusal, round_trip};

use super::*;

#[test]
fn ruler_defaults_are_those_of_loki() {
    expect![[r#"
        external_url: ""
        datasource_uid: ""
        external_labels: {}
        ruler_client.max_recv_msg_size: "100MB"
        ruler_client.max_send_msg_size: "100MB"
        ruler_client.grpc_compression: ""
        ruler_client.backoff_config.min_period: "100ms"
        ruler_client.backoff_config.max_period: "10s"
        ruler_client.backoff_config.max_retries: 10
        ruler_client.tls_enabled: false
        ruler_client.tls_cert_path: ""
        ruler_client.tls_key_path: ""
        ruler_client.tls_ca_path: ""
        ruler_client.tls_server_name: ""
        ruler_client.tls_insecure_skip_verify: false
        ruler_client.tls_min_version: ""
        ruler_client.connect_timeout: "5s"
        ruler_client.connect_backoff_base_delay: "1s"
        ruler_client.connect_backoff_max_delay: "5s"
        ruler_client.keepalive_time: "2s"
        ruler_client.keepalive_timeout: "3s"
        evaluation_interval: "1m"
        poll_interval: "1m"
        storage.type: ""
        storage.local.directory: ""
        rule_path: "/rules"
        alertmanager_url: []
        enable_alertmanager_discovery: false
        alertmanager_refresh_interval: "1m"
        enable_alertmanager_v2: true
        alert_relabel_configs: []
        notification_queue_capacity: 10000
        notification_timeout: "10s"
        alertmanager_client.tls_cert_path: ""
        alertmanager_client.tls_key_path: ""
        alertmanager_client.tls_ca_path: ""
        alertmanager_client.tls_server_name: ""
        alertmanager_client.tls_insecure_skip_verify: false
        alertmanager_client.basic_auth_username: ""
        alertmanager_client.basic_auth_password: ""
        alertmanager_client.type: "Bearer"
        alertmanager_client.credentials: ""
        alertmanager_client.credentials_file: ""
        for_outage_tolerance: "1h"
        resend_delay: "1m"
        enable_sharding: false
        sharding_strategy: "default"
        enable_api: true
        enabled_tenants: []
        disabled_tenants: []
        query_stats_enabled: false
        disable_rule_group_label: false
        wal.dir: "ruler-wal"
        wal.max_age: "4h"
        source_tenants: {}
        alert_history: false
        max_memory: "1GB"
        max_memory_per_tenant: "128MB"
        max_rules_size_per_tenant: "8MB"
        min_evaluation_interval: "1s"
        remote_write.clients: {}
        remote_write.enabled: false
        remote_write.add_org_id_header: true
        evaluation.mode: "local"
        evaluation.max_jitter: "0s"
        evaluation.query_frontend.address: ""
        evaluation.query_frontend.max_recv_msg_size: "100MB"
        evaluation.query_frontend.max_send_msg_size: "100MB"
        evaluation.query_frontend.grpc_compression: ""
        evaluation.query_frontend.tls_enabled: false
        evaluation.query_frontend.tls_cert_path: ""
        evaluation.query_frontend.tls_key_path: ""
        evaluation.query_frontend.tls_ca_path: ""
        evaluation.query_frontend.tls_server_name: ""
        evaluation.query_frontend.tls_insecure_skip_verify: false
        evaluation.query_frontend.tls_min_version: ""
        evaluation.query_frontend.connect_timeout: "5s"
        evaluation.query_frontend.connect_backoff_base_delay: "1s"
        evaluation.query_frontend.connect_backoff_max_delay: "5s"
        evaluation.query_frontend.keepalive_time: "2s"
        evaluation.query_frontend.keepalive_timeout: "3s"
    "#]]
    .assert_eq(&defaults::<RulerSettings>());
}

#[test]
fn ruler_storage_defaults_are_those_of_loki() {
    expect![[r#"
        backend: "filesystem"
        local.directory: ""
    "#]]
    .assert_eq(&defaults::<RulerStorageSettings>());
}

#[test]
fn values_round_trip() {
    let ruler: RulerSettings = round_trip(
        r#"{"external_url": "http://grafana:3000", "datasource_uid": "loki",
            "external_labels": {"cluster": "a"}, "storage": {"type": "local",
                "local": {"directory": "/etc/loki/rules"}},
            "rule_path": "/loki/rules-temp", "alertmanager_url": ["http://alertmanager:9093"],
            "alert_relabel_configs": [{"source_labels": ["a", "b"], "separator": ";", "target_label": "c",
                "regex": "(.*)", "modulus": 0, "replacement": "$1", "action": "labelmap"}],
            "alertmanager_client": {"basic_auth_username": "u", "basic_auth_password": "p"},
            "resend_delay": "5m", "enable_sharding": true, "sharding_strategy": "shuffle-sharding",
            "enable_api": false, "disabled_tenants": ["a", "b"], "wal": {"dir": "/data/ruler-wal"},
            "remote_write": {"enabled": true, "add_org_id_header": false},
            "evaluation": {"mode": "remote", "max_jitter": "1s",
                "query_frontend": {"address": "dns:///frontend:9095", "tls_enabled": true}}}"#,
    );
    assert_eq!(ruler.check(), Ok(()));
    assert!(ruler.evaluation.query_frontend.grpc_client().tls_enabled);
    let storage: RulerStorageSettings =
        round_trip(r#"{"backend": "local", "local": {"directory": "/rules"}}"#);
    assert_eq!(storage.check(), Ok(()));
}

#[test]
fn query_frontend_settings_match_the_grpc_client() {
    let frontend = QueryFrontendSettings::default();
    assert_eq!(frontend.grpc_client(), GrpcClientSettings::default());
    let keys = |value: serde_json::Value| -> Vec<String> {
        value.as_object().expect("a block").keys().filter(|key| *key != "backoff_config").cloned().collect()
    };
    let mut with_address = keys(serde_json::to_value(&frontend).unwrap());
    assert_eq!(with_address.remove(0), "address");
    assert_eq!(with_address, keys(serde_json::to_value(GrpcClientSettings::default()).unwrap()));
}

#[test]
fn lists_configured_files() {
    let given = r#"{"ruler_client": {"tls_ca_path": "1"},
        "alertmanager_client": {"tls_cert_path": "3", "tls_key_path": "4", "credentials_file": "5"},
        "remote_write": {"clients": {"mimir": {"url": "http://mimir", "basic_auth": {"password_file": "6"}}}},
        "evaluation": {"query_frontend": {"tls_ca_path": "7"}}}"#;
    assert_eq!(
        files::<RulerSettings>(given),
        [
            "ruler_client.tls_ca_path=1",
            "alertmanager_client.tls_cert_path=3",
            "alertmanager_client.tls_key_path=4",
            "alertmanager_client.credentials_file=5",
            "remote_write.clients.mimir.basic_auth.password_file=6",
            "evaluation.query_frontend.tls_ca_path=7"
        ]
    );
}

#[test]
fn rejects_invalid_values() {
    for (given, text) in [
        (r#"{"external_url": "grafana"}"#, "external_url: must start with http:// or https://"),
        (
            r#"{"alertmanager_url": ["http://a", "b"]}"#,
            "alertmanager_url: must start with http:// or https://",
        ),
        (
            r#"{"enable_alertmanager_v2": false}"#,
            "enable_alertmanager_v2: must be true: Alertmanager no longer supports API version 1",
        ),
        (r#"{"notification_queue_capacity": 0}"#, "notification_queue_capacity: must be above 0"),
        (
            r#"{"alertmanager_client": {"credentials": "c", "basic_auth_username": "u"}}"#,
            "alertmanager_client.basic_auth_username: credentials are set too, and there can be one of them only",
        ),
        (r#"{"evaluation_interval": "0s"}"#, "evaluation_interval: must be above 0"),
        (r#"{"for_outage_tolerance": "-1s"}"#, "for_outage_tolerance: must not be negative"),
        (r#"{"storage": {"type": "local"}}"#, "storage.local.directory: is missing"),
        (
            r#"{"storage": {"type": "configdb"}}"#,
            "unknown variant `configdb`, expected one of ``, `local`, `s3`, `gcs`, `azure`",
        ),
        (r#"{"wal": {"max_age": "0s"}}"#, "wal.max_age: must be above 0"),
        (
            r#"{"remote_write": {"enabled": true, "clients": {"a": {}}}}"#,
            "remote_write.clients.a.url: is missing",
        ),
        (
            r#"{"remote_write": {"clients": {"a": {"basic_auth": {"username": "u"},
                                                  "authorization": {"credentials": "c"}}}}}"#,
            "remote_write.clients.a.basic_auth: authorization is set too, and there can be one of them only",
        ),
        (
            r#"{"remote_write": {"clients": {"a": {"proxy_url": "socks5://proxy"}}}}"#,
            "remote_write.clients.a.proxy_url: must start with http:// or https://",
        ),
        (r#"{"evaluation": {"max_jitter": "-1s"}}"#, "evaluation.max_jitter: must not be negative"),
    ] {
        assert_eq!(refusal::<RulerSettings>(given), text, "{given}");
    }
    assert_eq!(refusal::<RulerStorageSettings>(r#"{"backend": "local"}"#), "local.directory: is missing");
}
