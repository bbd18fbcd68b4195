//! Chooses the tenants that a command works on.

use larch_store::Catalog;
use larch_types::TenantId;

/// The named tenant, or else all. An unknown name is an error, because a typo must not look like a success.
pub(crate) async fn choose_tenants(
    catalog: &Catalog,
    named: Option<&TenantId>,
) -> Result<Vec<TenantId>, String> {
    let all = catalog.tenants().await.map_err(|error| error.to_string())?;
    match named {
        None => Ok(all),
        Some(tenant) if all.contains(tenant) => Ok(vec![tenant.clone()]),
        Some(tenant) => {
            Err(format!("tenant {tenant} has no objects there: check its name and the configuration"))
        }
    }
}
