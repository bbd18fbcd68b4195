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
        let Some(fact) = self.fact(tenant, partition, name).await? else { return Ok(None) };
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
