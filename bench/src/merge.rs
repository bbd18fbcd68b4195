//! `merge`: measures the merge of many small segments.
//!
//! The folders from before and after the merge stay, with their configuration, so that queries can be compared on them.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use larch_client::PushFormat;

use crate::server::{connect, start};
use crate::usage::{UsageTable, sum};
use crate::{Result, bodies};

const SETTINGS: &str = "
auth_enabled: true
common: {path_prefix: ./data, replication_factor: 1}
server: {grpc_listen_address: 127.0.0.1}";

const SEGMENTS: usize = 300;
const TENANT: &str = "bench";

/// The merge may take ten minutes.
const POLL_INTERVAL: Duration = Duration::from_millis(250);
const MAX_POLLS: u32 = 2400;

pub(crate) fn run(binary: &str, file: &str, folder: &Path) -> Result<()> {
    fs::create_dir(folder).map_err(|error| format!("make {}: {error}", folder.display()))?;
    let before = folder.join("before");
    let after = folder.join("after");
    fill(binary, file, &before)?;
    if !Command::new("cp").arg("-R").args([&before, &after]).status()?.success() {
        return Err(format!("cannot copy {}", before.display()).into());
    }
    // One merge at a time, so that the result is that of one core.
    let compactor = "compactor: {compaction_interval: 5s, max_compaction_parallelism: 1}";
    let server = start(binary, &after, &format!("{SETTINGS}\n{compactor}"), &[])?;
    let table = UsageTable::start(server.address(), server.pid())?;
    table.measure("merge", || {
        for _ in 0..MAX_POLLS {
            if sum(&table.metrics()?, "loki_boltdb_shipper_compact_tables_operation_total") > 0.0 {
                return Ok(());
            }
            std::thread::sleep(POLL_INTERVAL);
        }
        Err("the compaction round does not end".into())
    })?;
    let metrics = table.metrics()?;
    for line in metrics.lines() {
        if line.starts_with("larch_compactor_") && line.contains('{') {
            println!("{line}");
        }
    }
    if sum(&metrics, "larch_compactor_failures_total") > 0.0 {
        return Err("the compactor has reported failures".into());
    }
    Ok(())
}

/// Pushes the bodies to a server without a compactor, and flushes in between.
fn fill(binary: &str, file: &str, folder: &Path) -> Result<()> {
    let bodies = bodies::read(file)?;
    let roles = "distributor,ingester,index-gateway,querier,query-frontend";
    let server = start(binary, folder, &format!("{SETTINGS}\ntarget: {roles}"), &[])?;
    let client = connect(server.address())?;
    let tenant = client.with_tenant(TENANT);
    for segment in 0..SEGMENTS {
        for body in &bodies[segment * bodies.len() / SEGMENTS..(segment + 1) * bodies.len() / SEGMENTS] {
            client.wait(tenant.push(PushFormat::Protobuf, body.clone()))?;
        }
        client.wait(tenant.flush_tenant())?;
    }
    server.kill();
    // Queries must read the store.
    Ok(fs::remove_dir_all(folder.join("data/wal"))?)
}
