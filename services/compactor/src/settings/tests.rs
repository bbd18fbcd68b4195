use expect_test::expect;
use larch_testkit::settings::{defaults, refusal, round_trip};

use super::*;

#[test]
fn defaults_are_those_of_loki_except_for_the_parallelism() {
    expect![[r#"
        compaction_interval: "10m"
        max_compaction_parallelism: 4
        max_merge_memory: "1GB"
        retention_enabled: false
        retention_delete_worker_count: 150
        delete_request_cancel_period: "1d"
        delete_max_interval: "1d"
        sweep_interval: "1h"
        max_stored_bytes: "0B"
        verify_rate: "2MB"
        verify_interval: "12h"
    "#]]
    .assert_eq(&defaults::<CompactorSettings>());
}

#[test]
fn values_round_trip() {
    let settings: CompactorSettings = round_trip(
        r#"{"compaction_interval": "5m", "retention_enabled": true, "retention_delete_worker_count": 10,
            "delete_request_cancel_period": "0s"}"#,
    );
    assert_eq!(settings.check(), Ok(()));
}

#[test]
fn rejects_invalid_values() {
    for (given, text) in [
        (r#"{"compaction_interval": "0s"}"#, "compaction_interval: must be above 0"),
        (r#"{"delete_request_cancel_period": "-1h"}"#, "delete_request_cancel_period: must not be negative"),
        (r#"{"max_compaction_parallelism": 0}"#, "max_compaction_parallelism: must be above 0"),
        (r#"{"max_merge_memory": "0B"}"#, "max_merge_memory: must be above 0"),
        (r#"{"verify_interval": "0s"}"#, "verify_interval: must be above 0"),
        (r#"{"retention_delete_worker_count": 0}"#, "retention_delete_worker_count: must be above 0"),
    ] {
        assert_eq!(refusal::<CompactorSettings>(given), text, "{given}");
    }
}
