//! Answers queries about the rows that this node has: in memory and in segment files that are not uploaded.

mod chunks;
mod costly;
mod estimate;
mod first_rows;
mod histogram;
mod labels;
mod missed_rows;
mod needles;
mod open_chunk;
mod rows;
mod tail;
mod visible_rows;

use std::collections::BTreeMap;
use std::sync::Arc;

use futures_util::{StreamExt, TryStreamExt};
use larch_proto::{
    Estimate, EstimateRequest, HistogramBatch, HistogramRequest, LabelsRequest, ReadBatch, ReadHead,
    ReadRequest, SegmentEntry, Selection, SubscribeRequest, TailEvent, TailStart, TextBatch,
};
use larch_rpc::{CallError, StreamResponse, TenantContext};
use larch_runtime::FairQueue;
use larch_segment::{ChunkInfo, Columns, Decoder, OrdinalSet};
use larch_types::{DeleteRequestId, ErrorKind, TenantId, Timestamp};

use crate::backup::BackupLog;
use crate::selection::VisibleSelection;
use crate::selection::hidden::HiddenRowsSource;
use crate::selection::source::{LocalSegment, Source};
use crate::shared::Shared;
use crate::tenants::rows::{RowLocation, RowsView};
pub(crate) use costly::CostlyReads;
use visible_rows::VisibleRows;

/// Size of a message with labels or chunks: large enough to be worth sending, small enough to be buffered.
const MESSAGE_BYTES: usize = 1 << 20;

pub(crate) struct Reader {
    shared: Arc<Shared>,
    hidden: HiddenRowsSource,
    /// How many dropped rows a live tail reports by name.
    max_dropped: usize,
    /// Time of the oldest row that a damaged log may have lost.
    lost_since: Option<Timestamp>,
    backups: Option<Arc<BackupLog>>,
    /// Lets one tail at a time read the log, because all of them return together.
    log_reads: Arc<FairQueue>,
    pub(crate) costly: CostlyReads,
}

/// The head of an answer, and the places with the rows that it describes.
struct Answer {
    head: ReadHead,
    sources: Vec<Source>,
}

impl Reader {
    pub(crate) fn new(
        shared: Arc<Shared>,
        hidden: HiddenRowsSource,
        max_dropped: usize,
        lost_since: Option<Timestamp>,
    ) -> Self {
        Self {
            costly: CostlyReads::new(&shared.env),
            shared,
            hidden,
            max_dropped,
            lost_since,
            backups: None,
            log_reads: Arc::new(FairQueue::new(1, 1)),
        }
    }

    /// Makes answers name the segments that other primaries have settled. With replicas, a damaged log loses no rows.
    pub(crate) fn join_cluster(&mut self, backups: Arc<BackupLog>, has_replicas: bool) {
        self.backups = Some(backups);
        self.lost_since.take_if(|_| has_replicas);
    }

    pub(crate) async fn rows(
        &self,
        context: &TenantContext,
        request: ReadRequest,
    ) -> Result<StreamResponse<ReadHead, ReadBatch>, CallError> {
        let selection = self.selection(context, request.selection.clone(), &request.deletes_known).await?;
        let Answer { head, mut sources } = self.open(&context.tenant, &selection).await?;
        let chunks = chunks::take(&context.tenant, &mut sources, &request, &selection).await?;
        let ReadRequest { needles, direction, limit, .. } = request;
        let rows = rows::read(sources, rows::RowsQuery { selection, needles, direction, limit }).await?;
        Ok(StreamResponse { head, body: chunks.chain(rows.map_ok(ReadBatch::Rows)).boxed() })
    }

    pub(crate) async fn labels(
        &self,
        context: &TenantContext,
        request: LabelsRequest,
    ) -> Result<StreamResponse<ReadHead, TextBatch>, CallError> {
        let selection = self.selection(context, request.selection, &[]).await?;
        let Answer { head, sources } = self.open(&context.tenant, &selection).await?;
        Ok(StreamResponse { head, body: labels::read(sources, &selection, &request.query).await? })
    }

    pub(crate) async fn histogram(
        &self,
        context: &TenantContext,
        request: HistogramRequest,
    ) -> Result<StreamResponse<ReadHead, HistogramBatch>, CallError> {
        let query = histogram::HistogramQuery {
            selection: self.selection(context, request.selection, &request.deletes_known).await?,
            minutes_per_cell: request.minutes_per_cell,
            labels: request.labels,
        };
        let Answer { head, sources } = self.open(&context.tenant, &query.selection).await?;
        Ok(StreamResponse { head, body: histogram::read(sources, &query, self.shared.node.log_id).await? })
    }

    pub(crate) async fn estimate(
        &self,
        context: &TenantContext,
        request: EstimateRequest,
    ) -> Result<Estimate, CallError> {
        let selection = self.selection(context, request.selection, &[]).await?;
        estimate::read(self.open(&context.tenant, &selection).await?.sources, &selection, &request.needles)
            .await
    }

    pub(crate) fn subscribe(
        &self,
        tenant: &TenantId,
        request: SubscribeRequest,
    ) -> Result<StreamResponse<TailStart, TailEvent>, CallError> {
        tail::subscribe(&self.shared, tenant, request, self.max_dropped, &self.log_reads)
    }

    /// `known` are delete requests that the caller knows.
    pub(crate) async fn selection(
        &self,
        context: &TenantContext,
        selection: Selection,
        known: &[DeleteRequestId],
    ) -> Result<VisibleSelection, CallError> {
        let hidden = self.hidden.of(&context.tenant, known);
        let hidden = context.call.deadline.before_reply().wait_for("the object store", hidden).await?;
        VisibleSelection::compile(selection, hidden, self.hidden.deletes.threads(), &context.tenant).await
    }

    /// The head of an answer about rows that are read after this call.
    pub(crate) fn head(&self, selection: &VisibleSelection) -> ReadHead {
        ReadHead {
            node: self.shared.node.id(),
            ring_digest: self.shared.node.ring_digest(),
            wal_position: self.shared.log.applied(),
            handed_over: Vec::new(),
            deletes_applied: selection.hidden.deletes().collect(),
            warnings: Vec::new(),
            comparisons: Vec::new(),
        }
    }

    /// Opens all places that may have rows of the time range.
    async fn open(&self, tenant: &TenantId, selection: &VisibleSelection) -> Result<Answer, CallError> {
        // The position is taken first, so that the rows include everything up to it. The names of uploaded segments and
        // the rows are taken together.
        let mut head = self.head(selection);
        if let Some(backups) = &self.backups {
            head.handed_over = backups.segments(tenant, selection.start, selection.end);
        }
        let tenant = self.shared.tenants.find(tenant);
        if let Some(tenant) = &tenant {
            self.shared.sealer.note_query(tenant);
        }
        let RowsView { locations, handed_over } = tenant.map(|tenant| tenant.rows.view()).unwrap_or_default();
        for segment in handed_over {
            let SegmentEntry { id, first, last, .. } = segment.entry;
            if first >= selection.end || selection.start > last {
                continue;
            }
            if segment.is_lost() {
                head.warnings.push(format!("rows may be missing: the object store has lost segment {id}"));
            } else {
                head.handed_over.push(segment.entry.clone());
            }
        }
        let started = self.shared.node.started;
        if self.lost_since.is_some_and(|since| since < selection.end && selection.start < started) {
            head.warnings.push(format!(
                "rows may be missing: the write-ahead log of an ingester was damaged when it started at {started}"
            ));
        }
        let mut sources = Vec::new();
        for location in locations {
            match location {
                RowLocation::Memory(source) if source.may_overlap(selection) => sources.push(source),
                RowLocation::File(file) if file.may_overlap(selection.start, selection.end) => {
                    let file = self.shared.files.open_for_query(&file).await?;
                    sources.push(Source::Segment(LocalSegment::File(file)));
                }
                RowLocation::Memory(_) | RowLocation::File(_) => {}
            }
        }
        Ok(Answer { head, sources })
    }
}

/// Streams by chunk.
type StreamsByChunk = BTreeMap<u32, Vec<u32>>;

/// A source, and its streams that match the selection.
struct SelectedSource {
    source: Source,
    streams: OrdinalSet,
}

impl SelectedSource {
    async fn new(source: Source, selection: &VisibleSelection) -> Result<Self, CallError> {
        if !selection.has_patterns() || !source.may_have_hidden_rows(selection) {
            let streams = source.selected(selection).await?;
            return Ok(Self { source, streams });
        }
        // Patterns must not run on the labels of streams whose rows are all expired or deleted.
        let index = source.clone();
        let found =
            selection.run_if(selection.is_costly(), move |all, budget| all.candidates(&index, budget));
        let candidates = Self { streams: found.await?, source };
        let visible = match candidates.streams_with_rows(selection).await {
            // A broken delete request must fail only the queries that select its streams.
            Err(error) if error.kind() == ErrorKind::Invalid => candidates.streams.clone(),
            visible => visible?,
        };
        let index = candidates.source.clone();
        let found = selection
            .run_if(selection.is_costly(), move |all, budget| all.streams_among(&index, visible, budget));
        Ok(Self { streams: found.await?, source: candidates.source })
    }

    /// The streams that have a visible row in the time range.
    async fn streams_with_rows(&self, selection: &VisibleSelection) -> Result<OrdinalSet, CallError> {
        let mut decoder = Decoder::new();
        let mut visible = VisibleRows::new(selection);
        let (mut with_rows, undecided) = self.presence(selection, &visible)?;
        for (number, _) in self.chunks(selection) {
            if undecided.as_ref().is_some_and(|chunks| !chunks.contains_key(&(number as u32))) {
                continue;
            }
            let chunk = self.source.chunk(number, visible.columns(Columns::default())).await?;
            let is_open = |stream| !with_rows.contains(stream);
            let parts = visible.find(self, &chunk, selection, &mut decoder, is_open).await?;
            parts.into_iter().for_each(|(stream, _)| with_rows.insert(stream));
        }
        Ok(with_rows)
    }

    /// The chunks that may have matching rows, with their numbers.
    fn chunks(&self, selection: &VisibleSelection) -> Vec<(usize, ChunkInfo)> {
        if self.streams.is_empty() {
            return Vec::new();
        }
        let chunks = self.source.chunks().into_iter().enumerate();
        chunks
            .filter(|(_, info)| info.first_time < selection.end && selection.start <= info.last_time)
            .filter(|(_, info)| (info.first_stream..=info.last_stream).any(|stream| self.has(stream)))
            .collect()
    }

    /// Streams with rows in the time range, as far as the segment's index knows. The second value has the chunks that
    /// must be read to decide about the other streams; `None` means all chunks.
    fn presence(
        &self,
        selection: &VisibleSelection,
        visible: &VisibleRows,
    ) -> Result<(OrdinalSet, Option<StreamsByChunk>), CallError> {
        match &self.source {
            Source::Segment(local) if visible.is_all() => {
                let found = local.segment().presence(&self.streams, selection.start, selection.end);
                let found = found.map_err(|error| local.unreadable(error))?;
                Ok((found.with_rows, Some(found.undecided)))
            }
            Source::Segment(_) | Source::Plain(_) => Ok((OrdinalSet::none(self.streams.count()), None)),
        }
    }

    /// Whether a stream of a chunk matches. A chunk in memory may have streams that are newer than the selection of
    /// streams; these do not match.
    fn has(&self, stream: u32) -> bool {
        stream < self.streams.count() && self.streams.contains(stream)
    }
}

#[cfg(test)]
mod tests;
