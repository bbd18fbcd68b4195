use expect_test::expect;
use larch_testkit::settings::{defaults, refusal, round_trip};

use super::*;

#[test]
fn ingester_defaults_are_those_of_loki() {
    expect![[r#"
        lifecycler.min_ready_duration: "0s"
        concurrent_flushes: 32
        flush_check_period: "30s"
        flush_op_backoff.min_period: "10s"
        flush_op_backoff.max_period: "1m"
        flush_op_backoff.max_retries: 10
        flush_op_timeout: "10m"
        keep_handed_over: "30m"
        max_chunk_age: "2h"
        takeover_after: "10m"
        max_returned_stream_errors: 10
        max_dropped_streams: 10
        shutdown_marker_path: ""
        sealing.min_size: "256KB"
        sealing.cpu_share: 0.5
        wal.enabled: true
        wal.dir: "wal"
        wal.sync: "always"
        wal.sync_interval: "1s"
        wal.flush_on_shutdown: false
        wal.replay_memory_ceiling: "4GB"
        wal.disk_budget: "0B"
        wal.set_aside_budget: "512MB"
        wal.disk_full_threshold: 0.85
    "#]]
    .assert_eq(&defaults::<IngesterSettings>());
}

#[test]
fn values_survive_a_round_trip() {
    let ingester: IngesterSettings = round_trip(
        r#"{"lifecycler": {"min_ready_duration": "15s"},
            "concurrent_flushes": 4, "flush_op_backoff": {"max_retries": 3}, "max_chunk_age": "30m",
            "shutdown_marker_path": "/data",
            "wal": {"enabled": false, "dir": "/data/wal", "sync": "interval", "sync_interval": "100ms",
                "flush_on_shutdown": true, "replay_memory_ceiling": "1GB", "disk_full_threshold": 0.9}}"#,
    );
    assert_eq!(ingester.check(), Ok(()));
    assert_eq!(ingester.wal.sync, WalSync::Interval);
}

#[test]
fn ingester_refuses_invalid_values() {
    for (given, text) in [
        (
            r#"{"lifecycler": {"min_ready_duration": "-1s"}}"#,
            "lifecycler.min_ready_duration: must not be negative",
        ),
        (r#"{"concurrent_flushes": 0}"#, "concurrent_flushes: must be above 0"),
        (r#"{"max_chunk_age": "0s"}"#, "max_chunk_age: must be above 0"),
        (
            r#"{"flush_op_backoff": {"max_period": "1s"}}"#,
            "flush_op_backoff.max_period: must not be below min_period",
        ),
        (r#"{"wal": {"dir": ""}}"#, "wal.dir: is missing"),
        (r#"{"wal": {"sync_interval": "0s"}}"#, "wal.sync_interval: must be above 0"),
        (r#"{"wal": {"replay_memory_ceiling": "0"}}"#, "wal.replay_memory_ceiling: must be above 0"),
        (r#"{"wal": {"disk_full_threshold": 85}}"#, "wal.disk_full_threshold: must be between 0 and 1"),
        (
            r#"{"wal": {"sync": "sometimes"}}"#,
            "unknown variant `sometimes`, expected one of `always`, `interval`, `never`",
        ),
    ] {
        assert_eq!(refusal::<IngesterSettings>(given), text, "{given}");
    }
}
