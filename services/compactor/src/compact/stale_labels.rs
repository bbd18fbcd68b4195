//! Removes labels of deleted and expired streams from the catalog.
//!
//! Facts never change, so they keep the label summaries of removed segments. A snapshot has only live segments, and the
//! sweeper deletes the facts that it folds after a week.

use std::collections::BTreeSet;
use std::time::Duration;

use larch_proto::{Partition, SegmentEntry};
use larch_store::{CatalogSets, Fact, FactBody, FactKind, FactName, list_partition};
use larch_types::TenantId;

use super::{CompactContext, CompactError};

/// Writes a snapshot if no snapshot folds a fact with a label value that no live segment has.
pub(super) async fn fold_stale_labels(
    context: &CompactContext,
    tenant: &TenantId,
    partition: Partition,
) -> Result<(), CompactError> {
    let mut names: BTreeSet<FactName> =
        list_partition(&context.store, tenant, partition).await?.facts.into_keys().collect();
    let view = context.catalog.view(tenant, partition, Duration::ZERO).await?;
    let snapshots: Vec<FactName> =
        names.iter().rev().filter(|name| name.kind == FactKind::Snap).copied().collect();
    for name in snapshots {
        if names.contains(&name)
            && let Some(Fact { body: FactBody::Snap { folds, .. }, .. }) =
                context.catalog.fact(tenant, partition, name).await?
        {
            names.retain(|name| !folds.contains(name));
        }
    }
    if find_stale_fact(context, tenant, partition, view.sets(), names, |_| true).await?.is_some() {
        context.catalog.fold_above(tenant, partition, 0).await?;
    }
    Ok(())
}

/// Finds a fact in which one of the wanted, removed segments has a label value that no live segment lists.
pub(super) async fn find_stale_fact(
    context: &CompactContext,
    tenant: &TenantId,
    partition: Partition,
    sets: &CatalogSets,
    names: BTreeSet<FactName>,
    is_wanted: impl Fn(&SegmentEntry) -> bool,
) -> Result<Option<FactName>, CompactError> {
    let live: BTreeSet<(&str, &str)> = sets.live().flat_map(labels).collect();
    for name in names {
        let is_stale = |entry: &SegmentEntry| {
            sets.is_removed(entry.id) && is_wanted(entry) && labels(entry).any(|label| !live.contains(&label))
        };
        let Some(fact) = context.catalog.fact(tenant, partition, name).await? else { continue };
        let has_stale = match fact.body {
            FactBody::Add { entries, .. } | FactBody::Swap { outputs: entries, .. } => {
                entries.iter().any(is_stale)
            }
            FactBody::Snap { sets, .. } => sets.live().any(is_stale),
        };
        if has_stale {
            return Ok(Some(name));
        }
    }
    Ok(None)
}

/// The names and values in the summaries. An empty value stands for streams without the label.
fn labels(entry: &SegmentEntry) -> impl Iterator<Item = (&str, &str)> {
    entry.label_summaries.iter().flat_map(|summary| {
        summary
            .values
            .iter()
            .filter(|value| !value.is_empty())
            .map(|value| (summary.name.as_str(), value.as_str()))
    })
}
