use expect_test::expect;
use larch_testkit::settings::{defaults, refusal, round_trip};

use super::*;

#[test]
fn defaults_are_those_of_loki() {
    expect![[r#"
        push_worker_count: 256
        max_recv_msg_size: "100MB"
        max_decompressed_size: "5000MB"
        max_inflight_bytes: "0B"
        max_inflight_pushes: 0
        rate_store.stream_rate_update_interval: "1s"
        write_failures_logging.rate: "1KB"
        write_failures_logging.add_insights_label: false
        otlp_config.default_resource_attributes_as_index_labels: ["service.name","service.namespace","service.instance.id","deployment.environment","deployment.environment.name","cloud.region","cloud.availability_zone","k8s.cluster.name","k8s.namespace.name","k8s.pod.name","k8s.container.name","container.name","k8s.replicaset.name","k8s.deployment.name","k8s.statefulset.name","k8s.daemonset.name","k8s.cronjob.name","k8s.job.name"]
        inputs.time_fields: ["@timestamp","timestamp","time","ts","@t","timereported"]
        inputs.seq_label_fields: ["service_name=service","service_name=Application","service_name=application"]
        inputs.elasticsearch_label_fields: ["service_name=service.name","service_name=service"]
        inputs.elasticsearch_message_field: ""
        default_policy_stream_mappings: {}
    "#]].assert_eq(&defaults::<DistributorSettings>());
}

#[test]
fn values_round_trip() {
    let settings: DistributorSettings = round_trip(
        r#"{"push_worker_count": 8,
            "max_recv_msg_size": "10MB", "max_decompressed_size": "100MB", "max_inflight_bytes": "1GB",
            "rate_store": {"stream_rate_update_interval": "2s"},
            "write_failures_logging": {"rate": "0B", "add_insights_label": true},
            "otlp_config": {"default_resource_attributes_as_index_labels": ["service.name"]},
            "default_policy_stream_mappings": {"ops": [{"selector": "{a=\"b\"}", "priority": 1}]}}"#,
    );
    assert_eq!(settings.check(), Ok(()));
}

#[test]
fn rejects_invalid_values() {
    for (given, text) in [
        (r#"{"push_worker_count": 0}"#, "push_worker_count: must be above 0"),
        (
            r#"{"inputs": {"seq_label_fields": ["app="]}}"#,
            "inputs.seq_label_fields: must be fields such as host.name, or label=field",
        ),
        (r#"{"max_recv_msg_size": "0"}"#, "max_recv_msg_size: must be above 0"),
        (r#"{"max_decompressed_size": "1MB"}"#, "max_decompressed_size: must not be below max_recv_msg_size"),
        (
            r#"{"max_inflight_bytes": "1MB"}"#,
            "max_inflight_bytes: must be 0 or not below max_recv_msg_size, or the largest pushes would pass only alone",
        ),
        (
            r#"{"rate_store": {"stream_rate_update_interval": "0s"}}"#,
            "rate_store.stream_rate_update_interval: must be above 0",
        ),
    ] {
        assert_eq!(refusal::<DistributorSettings>(given), text, "{given}");
    }
}
