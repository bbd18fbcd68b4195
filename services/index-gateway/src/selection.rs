//! Selects the streams of a query, without those whose rows have all expired.

use std::ops::Deref;
use std::sync::Arc;

use larch_engine::{DeletedRows, HiddenRows};
use larch_limits::Retention;
use larch_logql::QueryBudget;
use larch_proto::{SegmentEntry, Selection};
use larch_rpc::CallError;
use larch_segment::{Corrupt, Index, OrdinalSet, Segment};
use larch_store::{FilterThreads, StreamSelection, filter_may_match, filter_streams, is_costly};
use larch_types::{TenantId, Timestamp};

use crate::failure::{corrupt, panicked};

/// Cheap to clone.
#[derive(Debug, Clone)]
pub(crate) struct VisibleSelection {
    selection: Arc<StreamSelection>,
    expiry: Option<Arc<Expiry>>,
    /// Only if the selection has patterns, which must not run on the labels of streams without a visible row.
    hidden: Option<Arc<HiddenRows>>,
    threads: FilterThreads,
    tenant: TenantId,
}

/// The retention of the tenant, for time ranges that it affects.
#[derive(Debug)]
struct Expiry {
    retention: Retention,
    now: Timestamp,
}

/// Streams whose rows may all be expired or deleted. Patterns can run only after these were checked.
pub(crate) struct SuspectStreams {
    pub(crate) streams: OrdinalSet,
    pub(crate) hidden: Arc<HiddenRows>,
}

impl VisibleSelection {
    /// Excludes expired rows as far as the catalog and footers can identify them. The querier removes the others.
    pub(crate) async fn compile(
        selection: Selection,
        retention: Option<Retention>,
        now: Timestamp,
        threads: &FilterThreads,
        tenant: &TenantId,
    ) -> Result<Self, CallError> {
        let may_be_slow = is_costly(&selection, &[]);
        let compiled = threads.run_if(may_be_slow, tenant, move |_| StreamSelection::new(&selection)).await;
        let mut selection =
            compiled.map_err(panicked)?.map_err(|error| CallError::new(error.kind(), error.to_string()))?;
        let start = selection.start;
        let retention = retention
            .filter(|retention| retention.shortest().is_some_and(|shortest| start < now.minus(shortest)));
        if let Some(longest) = retention.as_ref().and_then(Retention::longest) {
            selection.start = start.max(now.minus(longest));
        }
        let expiry = retention.map(|retention| Arc::new(Expiry { retention, now }));
        Ok(Self {
            selection: Arc::new(selection),
            expiry,
            hidden: None,
            threads: threads.clone(),
            tenant: tenant.clone(),
        })
    }

    /// Takes all hidden rows of the tenant, also those outside of the time range: their streams share the index.
    pub(crate) fn keep_patterns_from(&mut self, hidden: HiddenRows) {
        self.hidden = hidden.touches(Timestamp::MIN, Timestamp::MAX).then(|| Arc::new(hidden));
    }

    /// Whether [`Self::may_match`] must not run on async threads.
    pub(crate) fn may_be_slow(&self) -> bool {
        self.is_costly() || self.hidden.is_some()
    }

    /// Returns false if the catalog entry proves that the segment has no selected row.
    pub(crate) fn may_match(&self, entry: &SegmentEntry) -> bool {
        self.selection.may_match(entry, || {
            let Some(hidden) = &self.hidden else { return false };
            hidden.expired_selectors(entry.first).iter().any(|matchers| filter_may_match(matchers, entry))
                || open_deletes(hidden, entry).any(|delete| filter_may_match(delete.filter.matchers(), entry))
        })
    }

    /// Runs work that applies the selection or delete requests. If it may be slow, it runs on another thread, in the
    /// tenant's turn, and dropping the future stops the budget.
    pub(crate) async fn run_if<T: Send + 'static>(
        &self,
        may_be_slow: bool,
        work: impl FnOnce(&Self, &Arc<QueryBudget>) -> T + Send + 'static,
    ) -> Result<T, CallError> {
        let this = self.clone();
        self.threads
            .run_if(may_be_slow, &self.tenant, move |budget| work(&this, budget))
            .await
            .map_err(panicked)
    }

    /// Whether some of the selected rows may have expired.
    pub(crate) fn may_have_expired(&self) -> bool {
        self.expiry.is_some()
    }

    /// The selected streams of a segment. With suspects, it returns the streams that the other matchers select, and runs no pattern.
    pub(crate) async fn candidates(
        &self,
        entry: &SegmentEntry,
        segment: &Arc<Segment>,
    ) -> Result<(OrdinalSet, Option<SuspectStreams>), CallError> {
        let has_hidden_rows = |hidden: &&Arc<HiddenRows>| {
            hidden.may_expire(entry.first) || open_deletes(hidden, entry).next().is_some()
        };
        let hiding =
            self.hidden.as_ref().filter(has_hidden_rows).map(|hidden| (Arc::clone(hidden), entry.clone()));
        let segment = Arc::clone(segment);
        let found = self.run_if(self.selects_slowly() || hiding.is_some(), move |this, budget| {
            let index = segment.index();
            if let Some((hidden, entry)) = hiding
                && let Some(mut suspects) = find_suspects(&hidden, &entry, index, budget)?
            {
                let candidates = this.selection.candidates(index, budget)?;
                suspects.streams.keep(&candidates);
                return Ok((candidates, Some(suspects)));
            }
            Ok((this.remove_expired(index, this.selection.streams(index, budget)?)?, None))
        });
        found.await?.map_err(|error: Corrupt| corrupt(&self.tenant, entry, error))
    }

    /// Selects among the candidates that are known to have visible rows.
    pub(crate) async fn streams_among(
        &self,
        entry: &SegmentEntry,
        segment: &Arc<Segment>,
        streams: OrdinalSet,
    ) -> Result<OrdinalSet, CallError> {
        let segment = Arc::clone(segment);
        let found = self.run_if(true, move |this, budget| {
            let index = segment.index();
            this.remove_expired(index, this.selection.streams_among(index, streams, budget)?)
        });
        found.await?.map_err(|error| corrupt(&self.tenant, entry, error))
    }

    fn selects_slowly(&self) -> bool {
        self.is_costly() || self.expiry.as_ref().is_some_and(|expiry| !expiry.retention.is_uniform())
    }

    fn remove_expired(&self, index: &Index, mut selected: OrdinalSet) -> Result<OrdinalSet, Corrupt> {
        if let Some(Expiry { retention, now }) = self.expiry.as_deref()
            && !retention.is_uniform()
        {
            for stream in selected.iter().collect::<Vec<u32>>() {
                let expiry = retention.expiry(&index.labels(stream)?, *now);
                if expiry.is_some_and(|expiry| expiry >= self.selection.end) {
                    selected.remove(stream);
                }
            }
        }
        Ok(selected)
    }
}

impl Deref for VisibleSelection {
    type Target = StreamSelection;

    fn deref(&self) -> &StreamSelection {
        &self.selection
    }
}

/// The delete requests that may match rows of the segment.
fn open_deletes<'h>(
    hidden: &'h HiddenRows,
    entry: &'h SegmentEntry,
) -> impl Iterator<Item = &'h DeletedRows> {
    let touching = hidden.deletes_between(entry.first, entry.last);
    touching.filter(|delete| entry.deletes_applied.binary_search(&delete.id).is_err())
}

/// `None` if no stream of the segment has a hidden row.
fn find_suspects(
    hidden: &HiddenRows,
    entry: &SegmentEntry,
    index: &Index,
    budget: &QueryBudget,
) -> Result<Option<SuspectStreams>, Corrupt> {
    let mut streams = OrdinalSet::none(index.streams());
    for matchers in hidden.expired_selectors(entry.first) {
        streams.add(&filter_streams(matchers, index, budget)?);
    }
    let mut ids = Vec::new();
    for delete in open_deletes(hidden, entry).take_while(|_| !budget.is_stopped()) {
        let matching = filter_streams(delete.filter.matchers(), index, budget)?;
        ids.extend((!matching.is_empty()).then_some(delete.id));
        streams.add(&matching);
    }
    ids.sort_unstable();
    Ok((!streams.is_empty()).then(|| SuspectStreams { streams, hidden: Arc::new(hidden.only(&ids)) }))
}
