//! `rules`: measures 10,000 rules at intervals of one minute.
//!
//! Each of 100 tenants has ten apps, and each app a group of ten rules with five different range selectors.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use larch_client::{Client, PushFormat};
use serde_json::{Value, json};

use crate::Result;
use crate::server::{connect, start};
use crate::usage::{UsageTable, sum};

const SETTINGS: &str = "
auth_enabled: true
common: {path_prefix: ./data, replication_factor: 1}";

const TENANTS: u32 = 100;
const APPS: u32 = 10;

/// One line per second and app: for the range of the rules, and ahead for the time of the benchmark.
const SECONDS_BEFORE: u64 = 300;
const SECONDS_AFTER: u64 = 150;

const PIPELINES: [&str; 5] = ["", "|= `error`", "|= `timeout`", "|~ `status=5..`", "| logfmt | took > 900"];

const COUNTERS: [&str; 4] = [
    "loki_prometheus_rule_evaluations_total",
    "loki_ruler_queries_total",
    "loki_prometheus_rule_group_iterations_missed_total",
    FAILURES,
];
const FAILURES: &str = "loki_prometheus_rule_evaluation_failures_total";

pub(crate) fn run(binary: &str) -> Result<()> {
    let folder = tempfile::tempdir()?;
    let server = start(binary, folder.path(), SETTINGS, &[])?;
    let client = connect(server.address())?;
    let tenants: Vec<Client> =
        (0..TENANTS).map(|tenant| client.with_tenant(&format!("tenant-{tenant}"))).collect();
    let now = SystemTime::now().duration_since(UNIX_EPOCH)?.as_secs();
    let table = UsageTable::start(server.address(), server.pid())?;
    table.measure("push lines", || client.wait(push_lines(&tenants, now)))?;
    table.measure("store rules", || client.wait(store_rules(&tenants)))?;
    for minute in ["first minute", "second minute"] {
        let before = table.metrics()?;
        table.measure(minute, || {
            std::thread::sleep(Duration::from_secs(60));
            Ok(())
        })?;
        let after = table.metrics()?;
        for name in COUNTERS {
            println!("  {name} {}", sum(&after, name) - sum(&before, name));
        }
    }
    if sum(&table.metrics()?, FAILURES) > 0.0 {
        return Err("some evaluations have failed".into());
    }
    Ok(())
}

async fn push_lines(tenants: &[Client], now: u64) -> Result<()> {
    for app in 0..APPS {
        let body = lines(app, now).to_string();
        for tenant in tenants {
            tenant.push(PushFormat::Json, body.clone()).await?;
        }
    }
    Ok(())
}

async fn store_rules(tenants: &[Client]) -> Result<()> {
    for app in 0..APPS {
        let body = group(app).to_string();
        for tenant in tenants {
            tenant.set_rule_group("bench", body.clone()).await?;
        }
    }
    Ok(())
}

fn lines(app: u32, now: u64) -> Value {
    let line = |second: u64| {
        let (level, status) = if second.is_multiple_of(20) { ("error", 502) } else { ("info", 200) };
        json!([
            format!("{second}000000000"),
            format!("level={level} status={status} took={}", second * 31 % 997)
        ])
    };
    let values: Vec<Value> = (now - SECONDS_BEFORE..now + SECONDS_AFTER).map(line).collect();
    json!({"streams": [{"stream": {"app": format!("app-{app}")}, "values": values}]})
}

/// A recording rule and an alert for each pipeline. The first alert fires.
fn group(app: u32) -> Value {
    let mut rules = Vec::new();
    for (number, pipeline) in PIPELINES.iter().enumerate() {
        let count = format!("count_over_time({{app=`app-{app}`}} {pipeline} [5m])");
        rules.push(json!({"record": format!("lines:{number}"), "expr": format!("sum by (app) ({count})")}));
        rules.push(json!({
            "alert": format!("ManyLines{number}"),
            "expr": format!("sum({count}) > 100"),
            "annotations": {"summary": "{{ $value | humanize }} lines"},
        }));
    }
    json!({"name": format!("app-{app}"), "interval": "1m", "rules": rules})
}
