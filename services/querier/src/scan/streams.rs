//! Numbers the streams of a query.

use std::sync::Arc;

use larch_engine::{KnownStream, StreamLabels, StreamTable};
use larch_rpc::CallError;
use larch_types::{ErrorKind, StreamId, TenantId};

use crate::rows::{Budget, QueryContext, Stream, identify, invalid_plan};

/// Memory of a stream in the table, and of its labels without their text.
const STREAM_BYTES: usize = 96;
const LABELS_BYTES: usize = 96;

/// All streams of a query.
pub(crate) struct KnownStreams {
    pub(crate) table: StreamTable,
    has_several_tenants: bool,
    budget: Budget,
    /// Memory that is not taken from the budget yet.
    new_bytes: usize,
}

/// The label texts of one message. They become part of the query when a new stream has them.
pub(super) struct Texts<'a> {
    tenant: &'a TenantId,
    texts: Vec<String>,
    used: Vec<Option<Arc<StreamLabels>>>,
    /// With several tenants: the ids of the streams in the result.
    ids: Vec<Option<StreamId>>,
}

impl<'a> Texts<'a> {
    pub(super) fn new(tenant: &'a TenantId, texts: Vec<String>) -> Self {
        Self { tenant, used: vec![None; texts.len()], ids: Vec::new(), texts }
    }
}

impl KnownStreams {
    pub(super) fn new(context: &QueryContext) -> Self {
        let has_several_tenants = context.has_several_tenants();
        let budget = context.budget();
        Self { table: StreamTable::default(), has_several_tenants, budget, new_bytes: 0 }
    }

    /// The stream of a row of the result.
    pub(crate) fn get(&self, id: StreamId) -> Result<&KnownStream, CallError> {
        self.table.find(id).ok_or_else(|| CallError::new(ErrorKind::Internal, "entry of an unknown stream"))
    }

    /// For streams of ingesters, whose memory is counted with their rows.
    pub(super) fn of_rows(&mut self, stream: &Stream) -> &KnownStream {
        let labels = || {
            StreamLabels::new(stream.tenant.clone(), stream.text.to_string(), stream.parsed_labels().cloned())
        };
        self.table.find_or_add(stream.id, labels)
    }

    /// Finds or adds a stream by its stored id and the index of its text. Call [`KnownStreams::charge`] after many.
    pub(super) fn of_text(
        &mut self,
        id: StreamId,
        texts: &mut Texts<'_>,
        index: usize,
    ) -> Result<&KnownStream, CallError> {
        let (text, used) =
            texts.texts.get_mut(index).zip(texts.used.get_mut(index)).ok_or_else(invalid_plan)?;
        let mut id = id;
        let mut labels = None;
        // The labels in the result include the tenant, and so does the id.
        if self.has_several_tenants {
            texts.ids.resize(texts.ids.len().max(index + 1), None);
            (id, labels) = match texts.ids[index] {
                Some(known) => (known, None),
                None => identify(true, texts.tenant, text)?,
            };
            texts.ids[index] = Some(id);
        }
        Ok(self.table.find_or_add(id, || {
            self.new_bytes += STREAM_BYTES;
            Arc::clone(used.get_or_insert_with(|| {
                // Counts the text twice, because the labels may be parsed later.
                self.new_bytes += LABELS_BYTES + 2 * text.len();
                StreamLabels::new(texts.tenant.clone(), std::mem::take(text), labels)
            }))
        }))
    }

    pub(super) fn charge(&mut self) -> Result<(), CallError> {
        self.budget.take(std::mem::take(&mut self.new_bytes))
    }
}
