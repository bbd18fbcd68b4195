//! Finds a fact by its name.

use larch_proto::{Partition, SegmentEntry};
use larch_types::{FactId, TenantId};

use super::fact::FactBody;
use super::view::{Catalog, CatalogError};
use crate::key::{FactKind, FactName};

impl Catalog {
    /// The entries of an add, or `None` if it does not exist. Reads the object by its key, because a listing may lag.
    pub async fn find_add(
        &self,
        tenant: &TenantId,
        partition: Partition,
        id: FactId,
    ) -> Result<Option<Vec<SegmentEntry>>, CatalogError> {
        let name = FactName { kind: FactKind::Add, id };
        let fact = match self.read(tenant, partition, name).await {
            Ok(fact) => fact,
            Err(CatalogError::Store(error)) if error.is_missing() => return Ok(None),
            Err(error) => return Err(error),
        };
        self.learn(tenant, &fact).await;
        match fact.body {
            FactBody::Add { entries, .. } => {
                self.remember_add(tenant, partition, id);
                Ok(Some(entries))
            }
            FactBody::Swap { .. } | FactBody::Snap { .. } => Ok(None),
        }
    }
}
