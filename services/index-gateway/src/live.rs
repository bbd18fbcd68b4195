//! Finds the live segments for a call: those in the catalog, and those that ingesters have just announced.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures_util::{StreamExt, TryStreamExt, stream};
use larch_engine::DeletedRows;
use larch_proto::{Partition, PlanScope, PlannedDelete, SegmentEntry};
use larch_rpc::CallError;
use larch_runtime::Clock;
use larch_store::{Catalog, CatalogError, DayView, MAX_UNFOLDED, MAX_VIEW_AGE, REFRESH_VIEW_AFTER};
use larch_types::{ErrorKind, SegmentId, TenantId, Timestamp};

use crate::selection::VisibleSelection;

/// For ranges of at least this many days, listing the existing partitions is cheaper than requesting each one.
const MIN_DAYS_TO_LIST: u64 = 32;

/// Catalog partitions that are read in parallel.
const PARALLEL_DAYS: usize = 16;

const NANOS_PER_DAY: u64 = 86_400_000_000_000;

/// Live segments that can contain selected rows.
#[derive(Debug, Default)]
pub(crate) struct LiveSegments {
    /// Sorted by id.
    pub(crate) segments: Vec<SegmentEntry>,
    /// Age of the oldest catalog view that was used.
    pub(crate) view_age: Duration,
    /// Reasons for which rows may be missing.
    pub(crate) warnings: Vec<String>,
    /// Partitions with enough catalog objects to make a new snapshot worthwhile.
    pub(crate) needs_snapshot: Vec<Partition>,
    /// Partitions whose views are due for a refresh.
    pub(crate) needs_refresh: Vec<Partition>,
    /// Delete requests that the querier must apply.
    pub(crate) delete_requests: Vec<PlannedDelete>,
    /// The same requests, compiled.
    pub(crate) deleted: Vec<DeletedRows>,
}

/// Finds the live segments that can contain rows of the selection.
pub(crate) async fn find(
    catalog: &Catalog,
    clock: &dyn Clock,
    tenant: &TenantId,
    scope: &PlanScope,
    selection: &VisibleSelection,
) -> Result<LiveSegments, CallError> {
    let mut partitions = partitions(catalog, tenant, selection.range()).await?;
    partitions.extend(scope.announced.iter().map(|entry| entry.partition));
    let max_age = scope.max_view_age.min(MAX_VIEW_AGE);
    let views: BTreeMap<Partition, DayView> = stream::iter(partitions)
        .map(|partition| async move {
            let view = catalog.view(tenant, partition, max_age).await;
            view.map(|view| (partition, view)).map_err(|error| catalog_error(&error))
        })
        .buffered(PARALLEL_DAYS)
        .try_collect()
        .await?;
    let announced = scope.announced.clone();
    let found = selection.run_if(selection.may_be_slow(), move |selection, budget| {
        (select(&views, announced, |entry| !budget.is_stopped() && selection.may_match(entry)), views)
    });
    let (segments, views) = found.await?;
    let now = clock.monotonic();
    let view_age = views.values().map(|view| view.age(now)).max().unwrap_or_default();
    let is_long = |(_, view): &(&Partition, &DayView)| view.unfolded > MAX_UNFOLDED;
    let needs_snapshot = views.iter().filter(is_long).map(|(partition, _)| *partition).collect();
    let is_old = |(_, view): &(&Partition, &DayView)| view.age(now) > REFRESH_VIEW_AFTER;
    let needs_refresh = views.iter().filter(is_old).map(|(partition, _)| *partition).collect();
    let mut warnings = Vec::new();
    for (partition, view) in views.iter().filter(|(_, view)| !view.missing().is_empty()) {
        let count = view.missing().len();
        warnings.push(format!(
            "rows of {partition} may be missing: catalog objects were deleted from object storage ({count})"
        ));
    }
    Ok(LiveSegments {
        segments,
        view_age,
        warnings,
        needs_snapshot,
        needs_refresh,
        delete_requests: Vec::new(),
        deleted: Vec::new(),
    })
}

/// The live and announced segments that may match, sorted by id.
fn select(
    views: &BTreeMap<Partition, DayView>,
    announced: Vec<SegmentEntry>,
    may_match: impl Fn(&SegmentEntry) -> bool,
) -> Vec<SegmentEntry> {
    let mut segments: BTreeMap<SegmentId, SegmentEntry> = BTreeMap::new();
    for entry in views.values().flat_map(DayView::segments).filter(|entry| may_match(entry)) {
        segments.insert(entry.id, entry.clone());
    }
    for entry in announced.into_iter().filter(|entry| may_match(entry)) {
        // The entry in the catalog decides, because an announced one may lack its label summaries.
        let knows = |view: &DayView| view.is_removed(entry.id) || view.sets().live_entry(entry.id).is_some();
        if !views.get(&entry.partition).is_some_and(knows) {
            segments.entry(entry.id).or_insert(entry);
        }
    }
    segments.into_values().collect()
}

/// Returns the partitions for a time range, including `wide`, which can hold rows of any day.
async fn partitions(
    catalog: &Catalog,
    tenant: &TenantId,
    (start, end): (Timestamp, Timestamp),
) -> Result<BTreeSet<Partition>, CallError> {
    if start >= end {
        return Ok(BTreeSet::new());
    }
    let first = start.day();
    let last = Timestamp::from_nanos(end.nanos() - 1).day();
    let days = last.start().nanos().abs_diff(first.start().nanos()) / NANOS_PER_DAY;
    let mut partitions = BTreeSet::from([Partition::Wide]);
    if days < MIN_DAYS_TO_LIST {
        let mut day = first;
        while day <= last {
            partitions.insert(Partition::Day(day));
            day = day.next();
        }
        return Ok(partitions);
    }
    let known = catalog.partitions(tenant).await.map_err(|error| catalog_error(&error))?;
    let is_inside = |partition: &Partition| match partition {
        Partition::Day(day) => first <= *day && *day <= last,
        Partition::Wide => true,
    };
    partitions.extend(known.into_iter().filter(is_inside));
    Ok(partitions)
}

/// Converts a catalog error. A missing catalog object must not look like a missing segment, for which queriers plan
/// again.
fn catalog_error(error: &CatalogError) -> CallError {
    let kind = match error.kind() {
        ErrorKind::NotFound => ErrorKind::Unavailable,
        kind => kind,
    };
    CallError::new(kind, format!("read the catalog: {error}"))
}
