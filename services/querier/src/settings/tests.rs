use expect_test::expect;
use larch_testkit::settings::{defaults, files, refusal, round_trip};

use super::*;

#[test]
fn querier_defaults_are_those_of_loki() {
    expect![[r#"
        tail_max_duration: "1h"
        engine.max_memory: "256MB"
        max_concurrent: 4
        query_store_only: false
        query_ingester_only: false
        multi_tenant_queries_enabled: false
        per_request_limits_enabled: false
    "#]]
    .assert_eq(&defaults::<QuerierSettings>());
}

#[test]
fn frontend_worker_defaults_are_those_of_loki() {
    expect![[r#"
        grpc_client_config.max_recv_msg_size: "100MB"
        grpc_client_config.max_send_msg_size: "100MB"
        grpc_client_config.grpc_compression: ""
        grpc_client_config.backoff_config.min_period: "100ms"
        grpc_client_config.backoff_config.max_period: "10s"
        grpc_client_config.backoff_config.max_retries: 10
        grpc_client_config.tls_enabled: false
        grpc_client_config.tls_cert_path: ""
        grpc_client_config.tls_key_path: ""
        grpc_client_config.tls_ca_path: ""
        grpc_client_config.tls_server_name: ""
        grpc_client_config.tls_insecure_skip_verify: false
        grpc_client_config.tls_min_version: ""
        grpc_client_config.connect_timeout: "5s"
        grpc_client_config.connect_backoff_base_delay: "1s"
        grpc_client_config.connect_backoff_max_delay: "5s"
        grpc_client_config.keepalive_time: "2s"
        grpc_client_config.keepalive_timeout: "3s"
    "#]]
    .assert_eq(&defaults::<FrontendWorkerSettings>());
}

#[test]
fn values_come_back() {
    let querier: QuerierSettings = round_trip(
        r#"{"tail_max_duration": "5m", "max_concurrent": 16,
            "engine": {"max_memory": "1GB"}, "query_store_only": true,
            "multi_tenant_queries_enabled": true, "per_request_limits_enabled": true}"#,
    );
    assert_eq!(querier.check(), Ok(()));
    let worker: FrontendWorkerSettings =
        round_trip(r#"{"grpc_client_config": {"tls_enabled": true, "tls_ca_path": "ca.pem"}}"#);
    assert_eq!(worker.check(), Ok(()));
    assert_eq!(
        files::<FrontendWorkerSettings>(r#"{"grpc_client_config": {"tls_ca_path": "ca.pem"}}"#),
        ["grpc_client_config.tls_ca_path=ca.pem"]
    );
}

#[test]
fn refuses_invalid_settings() {
    for (given, text) in [
        (r#"{"tail_max_duration": "0s"}"#, "tail_max_duration: must be above 0"),
        (r#"{"engine": {"max_memory": "0"}}"#, "engine.max_memory: must be above 0"),
        (r#"{"max_concurrent": 0}"#, "max_concurrent: must be above 0"),
        (
            r#"{"query_store_only": true, "query_ingester_only": true}"#,
            "query_ingester_only: must not be true together with query_store_only, because queries would read nothing",
        ),
    ] {
        assert_eq!(refusal::<QuerierSettings>(given), text, "{given}");
    }
    assert_eq!(
        refusal::<FrontendWorkerSettings>(r#"{"grpc_client_config": {"keepalive_time": "0s"}}"#),
        "grpc_client_config.keepalive_time: must be above 0"
    );
}
