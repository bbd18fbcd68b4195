//! The streams of a query. Each is parsed once, however many rows it has.

use std::collections::HashMap;
use std::sync::{Arc, OnceLock};

use larch_rpc::CallError;
use larch_types::{ErrorKind, InvalidLabels, Labels, StreamId, TenantId, canonical_pairs};

use super::budget::Budget;

#[derive(Debug)]
pub(crate) struct Stream {
    pub(crate) tenant: TenantId,
    /// Canonical labels, as stored.
    pub(crate) text: Arc<str>,
    /// Hash of the labels in the result. These include the tenant if there are several, so that streams of
    /// two tenants differ.
    pub(crate) id: StreamId,
    /// Labels in the result. Parsed on demand, because a query over a million streams needs the labels of
    /// few.
    labels: OnceLock<Labels>,
}

/// Memory of a stream without its labels.
const STREAM_BYTES: usize = 256;

#[derive(Debug)]
pub(crate) struct Streams {
    has_several_tenants: bool,
    by_id: HashMap<StreamId, Arc<Stream>>,
}

impl Stream {
    /// Labels in the result. They include the tenant if there are several.
    pub(crate) fn labels(&self) -> &Labels {
        // With several tenants, `intern` has set the labels.
        self.labels.get_or_init(|| labels_of(&self.text).unwrap_or_default())
    }

    /// The labels if they are already parsed.
    pub(crate) fn parsed_labels(&self) -> Option<&Labels> {
        self.labels.get()
    }
}

fn labels_of(text: &str) -> Result<Labels, InvalidLabels> {
    Labels::from_pairs(canonical_pairs(text)?)
}

/// Returns the id of a stream in the result, and its labels if they had to be parsed for it.
pub(crate) fn identify(
    has_several_tenants: bool,
    tenant: &TenantId,
    text: &str,
) -> Result<(StreamId, Option<Labels>), CallError> {
    let read = || -> Result<(StreamId, Option<Labels>), InvalidLabels> {
        if has_several_tenants {
            let labels = text.parse::<Labels>()?.with_tenant(tenant)?;
            return Ok((StreamId::of(&labels), Some(labels)));
        }
        Ok((StreamId::of_canonical(text), None))
    };
    read().map_err(|error| invalid_stream(&error))
}

pub(crate) fn invalid_stream(error: &InvalidLabels) -> CallError {
    CallError::new(ErrorKind::Internal, format!("invalid labels of a stored stream: {error}"))
}

impl Streams {
    pub(crate) fn new(has_several_tenants: bool) -> Self {
        Self { has_several_tenants, by_id: HashMap::new() }
    }

    pub(crate) fn len(&self) -> usize {
        self.by_id.len()
    }

    pub(crate) fn find(&self, id: StreamId) -> Option<&Arc<Stream>> {
        self.by_id.get(&id)
    }

    /// Finds or adds a stream by its canonical labels.
    pub(crate) fn intern(
        &mut self,
        tenant: &TenantId,
        text: &str,
        budget: &mut Budget,
    ) -> Result<Arc<Stream>, CallError> {
        let (id, labels) = identify(self.has_several_tenants, tenant, text)?;
        if let Some(known) = self.by_id.get(&id) {
            return Ok(Arc::clone(known));
        }
        // Counts the text twice, because the labels may be parsed later.
        budget.take(STREAM_BYTES + 2 * text.len())?;
        canonical_pairs(text).map_err(|error| invalid_stream(&error))?;
        let labels = labels.map(OnceLock::from).unwrap_or_default();
        let stream = Arc::new(Stream { tenant: tenant.clone(), text: text.into(), id, labels });
        self.by_id.insert(id, Arc::clone(&stream));
        Ok(stream)
    }
}
