use expect_test::expect;
use larch_testkit::settings::{defaults, refusal, round_trip};
use larch_types::Section;

use super::*;

#[test]
fn query_range_defaults_are_those_of_loki() {
    let text = defaults::<QueryRangeSettings>();
    // All four caches have the same keys, so that one is enough to look at.
    let (others, rest): (Vec<&str>, Vec<&str>) =
        text.split_inclusive('\n').partition(|line| line.contains("_cache.") && !line.starts_with("results"));
    let first = text.lines().filter(|line| line.starts_with("results_cache.")).count();
    assert_eq!(others.len(), 3 * first);
    expect![[r#"
        align_queries_with_step: false
        results_cache.cache.default_validity: "1h"
        results_cache.cache.embedded_cache.enabled: false
        results_cache.cache.embedded_cache.max_size_mb: 100.0
        results_cache.cache.embedded_cache.max_size_items: 0
        results_cache.cache.embedded_cache.ttl: "1h"
        cache_results: false
        max_retries: 5
        parallelise_shardable_queries: true
        cache_index_stats_results: true
        cache_volume_results: true
        cache_instant_metric_results: false
    "#]]
    .assert_eq(&rest.concat());
}

#[test]
fn frontend_defaults_are_those_of_loki() {
    expect![[r#"
        log_queries_longer_than: "0s"
        log_query_request_headers: []
        max_body_size: "10MB"
        query_stats_enabled: false
        max_outstanding_per_tenant: 2048
        querier_forget_delay: "0s"
        compress_responses: true
        multi_tenant_queries_enabled: false
        per_request_limits_enabled: false
    "#]]
    .assert_eq(&defaults::<FrontendSettings>());
}

#[test]
fn query_scheduler_defaults_are_those_of_loki() {
    expect![[r#"
        querier_forget_delay: "0s"
    "#]]
    .assert_eq(&defaults::<QuerySchedulerSettings>());
}

#[test]
fn values_round_trip() {
    let range: QueryRangeSettings = round_trip(
        r#"{"align_queries_with_step": true, "cache_results": true, "max_retries": 3,
            "results_cache": {"cache": {"embedded_cache": {"enabled": true, "max_size_items": 1024,
                "ttl": "1d"}}}}"#,
    );
    assert_eq!(range.check(), Ok(()));
    let frontend: FrontendSettings = round_trip(
        r#"{"log_queries_longer_than": "5s", "log_query_request_headers": ["X-Grafana-User"],
            "max_body_size": "1MB", "max_outstanding_per_tenant": 4096, "compress_responses": false}"#,
    );
    assert_eq!(frontend.check(), Ok(()));
    let scheduler: QuerySchedulerSettings = round_trip(r#"{"querier_forget_delay": "1m"}"#);
    assert_eq!(scheduler.check(), Ok(()));
}

#[test]
fn rejects_invalid_values() {
    assert_eq!(
        refusal::<QueryRangeSettings>(r#"{"volume_results_cache": {"cache": {"default_validity": "-1s"}}}"#),
        "volume_results_cache.cache.default_validity: must not be negative"
    );
    for (given, text) in [
        (r#"{"max_body_size": "0"}"#, "max_body_size: must be above 0"),
        (r#"{"max_outstanding_per_tenant": 0}"#, "max_outstanding_per_tenant: must be above 0"),
        (r#"{"querier_forget_delay": "-1s"}"#, "querier_forget_delay: must not be negative"),
    ] {
        assert_eq!(refusal::<FrontendSettings>(given), text, "{given}");
    }
    assert_eq!(
        refusal::<QuerySchedulerSettings>(r#"{"querier_forget_delay": "-1s"}"#),
        "querier_forget_delay: must not be negative"
    );
    let all: FrontendSettings = serde_json::from_str(r#"{"log_queries_longer_than": "-1s"}"#).unwrap();
    assert_eq!(all.check(), Ok(()));
}
