//! The label `service_name`, which Larch derives from other labels if the client does not set it.

use larch_types::{Labels, TenantId};
use tracing::info;

pub const SERVICE_NAME: &str = "service_name";

/// Logs which label provided `service_name`.
pub fn log_discovery(tenant: &TenantId, labels: &Labels, candidates: &[String], service_name: &str) {
    let gives = |name: &&String| *name != SERVICE_NAME && labels.get(name).is_some();
    let from = candidates.iter().find(gives).map_or("nothing", String::as_str);
    info!(%tenant, stream = labels.canonical(), service_name, from, "service name discovered");
}
