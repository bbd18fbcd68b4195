//! Adopts orphans: groups whose file is missing on the ruler that owns them.
//!
//! Sharding assumes that all rulers have the same rules. The object store guarantees that, but a directory on each
//! machine does not. Without adoption, an alert would silently never fire.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::try_join_all;
use larch_membership::ServiceKind;
use larch_rpc::CallError;
use larch_runtime::Scope;
use larch_types::{NodeId, TenantId};
use tracing::{debug, warn};

use crate::group::GroupId;
use crate::ruler::Ruler;

/// Other rulers answer from memory.
const TIMEOUT: Duration = Duration::from_secs(10);

/// Compares the own files with the groups of the other rulers, once per `poll_interval`.
pub(crate) async fn keep_adopting(ruler: Arc<Ruler>, scope: Scope) {
    let rounds = async {
        let mut suspects = BTreeSet::new();
        loop {
            ruler.env.sleep(ruler.settings.poll_interval.to_std()).await;
            // The task that loads rules logs errors of the directory.
            let Ok(tenants) = ruler.rules.tenants().await else { continue };
            let mut orphans = BTreeSet::new();
            for tenant in tenants.iter().filter(|tenant| ruler.is_enabled(tenant)) {
                match find_orphans(&ruler, tenant).await {
                    Some(found) => orphans.extend(found),
                    None => {
                        orphans.extend(ruler.adopted.lock().iter().filter(|id| id.tenant == *tenant).cloned())
                    }
                }
            }
            // The owner gets one interval to load a new file.
            adopt(&ruler, orphans.intersection(&suspects).cloned().collect());
            suspects = orphans;
        }
    };
    scope.until_cancelled::<()>(rounds).await;
}

/// The groups in the own files that belong to another ruler, but depend on this one. `None` if that is unknown.
async fn find_orphans(ruler: &Ruler, tenant: &TenantId) -> Option<Vec<GroupId>> {
    let namespaces = ruler.load_rules(tenant, &ruler.loaders).await.ok()?;
    let others = other_groups(ruler, tenant).await;
    let others = others.inspect_err(|error| debug!(%error, "cannot compare rule files with a ruler")).ok()?;
    let mut orphans = Vec::new();
    for (namespace, groups) in namespaces {
        for group in groups.iter().filter(|group| ruler.forbidden_source(tenant, group).is_none()) {
            let id =
                GroupId { tenant: tenant.clone(), namespace: namespace.clone(), name: group.name.clone() };
            let owner = ruler.owner(&id);
            let is_adopted = ruler.adopted.lock().contains(&id);
            // If two rulers have adopted a group at the same time, the one with the lower id keeps it.
            let is_covered = others.iter().any(|(node, groups)| {
                groups.contains(&id) && (!is_adopted || *node == owner || *node < ruler.node)
            });
            if owner != ruler.node && !is_covered {
                orphans.push(id);
            }
        }
    }
    Some(orphans)
}

/// The groups that each other ruler evaluates.
async fn other_groups(
    ruler: &Ruler,
    tenant: &TenantId,
) -> Result<BTreeMap<NodeId, BTreeSet<GroupId>>, CallError> {
    let view = ruler.services.members.view();
    let mut calls = Vec::new();
    for member in view.active(ServiceKind::Ruler).filter(|member| member.node != ruler.node) {
        calls.push(async move {
            let mut ids = BTreeSet::new();
            for group in ruler.ask_for_groups(&member.address, tenant, TIMEOUT).await? {
                ids.insert(GroupId { tenant: tenant.clone(), namespace: group.file, name: group.name });
            }
            Ok::<_, CallError>((member.node, ids))
        });
    }
    Ok(try_join_all(calls).await?.into_iter().collect())
}

/// Replaces the adopted groups, and reloads the tenants for which they change.
fn adopt(ruler: &Ruler, orphans: BTreeSet<GroupId>) {
    let before = std::mem::replace(&mut *ruler.adopted.lock(), orphans.clone());
    for id in orphans.difference(&before) {
        warn!(group = %id, "the owner of the group lacks it, so this ruler evaluates it: give all rulers the same files");
    }
    for id in orphans.symmetric_difference(&before) {
        ruler.touch(&id.tenant);
    }
}
