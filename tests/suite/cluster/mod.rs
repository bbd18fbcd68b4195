//! Clusters of built binaries: they answer as one process does, and clients do not notice when processes fail or restart.

mod agreement;
mod failures;
mod growth;
mod load;
mod membership;
mod network;
mod overview;
mod replication;
mod stores;
mod strangers;

use larch_tests::binary;

/// Makes every ingester a primary of some streams, however small the tenant is.
const SPREAD: &str = "limits_config: {ingestion_tenant_shard_size: 9}";

/// Returns the output, or the error text.
fn larchctl(arguments: &[&str]) -> Result<String, String> {
    let output = binary("larchctl").args(arguments).output().expect("larchctl runs");
    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    if output.status.success() { Ok(text) } else { Err(text) }
}
