//! Lets Schemathesis call a server as its OpenAPI document describes it, if that tool is installed.

use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use serde_json::json;

use crate::daemon::now;
use crate::dev::{TemporaryFolder, build, free_port, stop};
use crate::failure::{Failure, write};
use crate::http::call;
use crate::peers::{find, start_larch};

const STOP_BUDGET: Duration = Duration::from_secs(40);

/// Turns on the routes that are off by default.
const SETTINGS: &str = "
auth_enabled: false
common: {path_prefix: ./data, replication_factor: 1}
compactor: {retention_enabled: true}
limits_config: {import_rate_mb: 10}
";

const RULES: &str = r#"{"name": "shop", "rules": [
    {"alert": "Orders", "expr": "count_over_time({service_name=\"shop\"}[1h]) > 0"},
    {"record": "orders", "expr": "count_over_time({service_name=\"shop\"}[1h])"}
]}"#;

/// Its other checks expect that every request that fits the document succeeds, but no schema describes LogQL.
const CHECKS: &str =
    "not_a_server_error,status_code_conformance,content_type_conformance,response_schema_conformance";

/// A server without the engine of SQL answers statements with 501.
const CONFIGURATION: &str = r#"checks.not_a_server_error.expected-statuses = ["2xx", "3xx", "4xx", "501"]"#;

/// Lets it write the bodies whose types it does not know.
const HOOKS: &str = r#"import schemathesis

schemathesis.serializer.alias(["application/x-ndjson", "application/vnd.serilog.clef"], "text/plain")
schemathesis.serializer.alias("application/x-protobuf", "application/octet-stream")
"#;

/// Returns false if a response is a server error, or is not declared.
pub(crate) fn run(root: &Path) -> Result<bool, Failure> {
    let Some(schemathesis) = find("schemathesis") else {
        println!("skipped: the Python package schemathesis, version 4 or later, is not installed");
        return Ok(true);
    };
    let larch = build(root, true)?;
    let folder = TemporaryFolder::new()?;
    let port = free_port()?;
    write(&folder.path.join("larch.yaml"), SETTINGS)?;
    let mut server = start_larch(&larch, &folder.path, port)?;
    let outcome = check(&schemathesis, &folder.path, SocketAddr::from((Ipv4Addr::LOCALHOST, port)));
    stop(&mut server, STOP_BUDGET)?;
    outcome
}

fn check(schemathesis: &Path, folder: &Path, larch: SocketAddr) -> Result<bool, Failure> {
    // The examples of the document select this stream, so that responses are not empty.
    let line = json!({"level": "info", "msg": "order 17 was paid"}).to_string();
    let values = Vec::from_iter((0..50).map(|row| json!([(now().as_nanos() - row).to_string(), line])));
    let push = json!({"streams": [{"stream": {"service_name": "shop"}, "values": values}]});
    call(larch, "POST", "/loki/api/v1/push", &push.to_string())?;
    call(larch, "POST", "/loki/api/v1/rules/shop", RULES)?;
    write(&folder.join("schemathesis.toml"), CONFIGURATION)?;
    write(&folder.join("hooks.py"), HOOKS)?;
    let status = Command::new(schemathesis)
        .env("SCHEMATHESIS_HOOKS", "hooks")
        .args([
            "run",
            &format!("http://{larch}/larch/api/v1/openapi.json"),
            "--url",
            &format!("http://{larch}"),
        ])
        .args(["--checks", CHECKS, "--phases", "examples,coverage,fuzzing", "--max-examples", "20"])
        .args(["--exclude-path", "/ingester/shutdown", "--continue-on-failure"])
        .current_dir(folder)
        .status();
    Ok(status.map_err(|e| Failure::because("start schemathesis", e))?.success())
}
