//! Pins protect the objects of a tenant from the sweeper, for example while an archive is written.
//!
//! A pin is an empty object `<tenant>/pins/<unix second at which it expires>-<ulid>`, so a listing shows everything.
//! Objects that were removed before the pin may still be deleted. Later ones stay for a day anyway, which is longer
//! than listings lag.

use std::time::Duration;

use bytes::Bytes;
use larch_types::{FactId, Span, TenantId, Timestamp};

use crate::key::{DocumentKind, Folder, Key};
use crate::listing::{ObjectError, list};
use crate::store::{ObjectInfo, Store};

/// Maximum lifetime of a pin after it was written. A pin with a wrong expiry must not keep objects forever.
const MAX_PIN: Duration = Duration::from_secs(31 * 86_400);

/// Protects all objects of the tenant until a time of the store's clock. Returns the name of the pin.
pub async fn pin(
    store: &Store,
    tenant: &TenantId,
    until: Timestamp,
    id: FactId,
) -> Result<String, ObjectError> {
    let name = format!("{}-{id}", until.nanos().div_euclid(1_000_000_000));
    store.put(&key(tenant, &name)?, Bytes::new()).await?;
    Ok(name)
}

pub async fn unpin(store: &Store, tenant: &TenantId, name: &str) -> Result<(), ObjectError> {
    Ok(store.delete(&key(tenant, name)?).await?)
}

/// The pins of a tenant.
pub async fn list_pins(store: &Store, tenant: &TenantId) -> Result<Vec<(String, ObjectInfo)>, ObjectError> {
    let listed = list(store, &Folder::documents(tenant, DocumentKind::Pins)).await?;
    Ok(listed.into_iter().map(|object| (object.name, object.info)).collect())
}

/// Names of active and of expired pins.
pub fn sort_pins(listed: &[(String, ObjectInfo)], now: Timestamp) -> (Vec<String>, Vec<String>) {
    let mut active = Vec::new();
    let mut ended = Vec::new();
    for (name, info) in listed {
        let Some(expiry) = pin_expiry(name, info) else { continue };
        if expiry > now { &mut active } else { &mut ended }.push(name.clone());
    }
    (active, ended)
}

/// The time at which a listed pin ends. `None` if this is not the name of a pin.
pub fn pin_expiry(name: &str, info: &ObjectInfo) -> Option<Timestamp> {
    Some(Timestamp::from_secs(end_of(name)?).min(info.modified.plus(Span::from(MAX_PIN))))
}

fn key(tenant: &TenantId, name: &str) -> Result<Key, ObjectError> {
    Key::document(tenant, DocumentKind::Pins, &[name]).map_err(ObjectError::Name)
}

/// Expiry in unix seconds. `None` if this is not the name of a pin.
fn end_of(name: &str) -> Option<i64> {
    let (second, id) = name.split_once('-')?;
    id.parse::<FactId>().ok()?;
    let second: i64 = second.parse().ok()?;
    // Ten digits reach to 2286.
    (0..10_000_000_000).contains(&second).then_some(second)
}
