//! Derives the state of each delete request from its documents: the small objects in its folder, which the
//! parent module lists. The result is the same if documents are added in another order, or twice.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::str::FromStr;

use larch_types::{DeleteRequestId, SegmentId};

use super::document::NewDelete;
use super::{DeleteRequest, DeleteState, DeleteStep};

/// Name of a document in a request's folder: `Started` is `<tenant>/deletes/<ulid>/started`.
///
/// The order of the variants matters: `Cancelled` overrides `Report`, which overrides `Started`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Part {
    Request,
    Started,
    Report,
    Cancelled,
    Removed(SegmentId),
    Uploaded,
    Erased,
}

const REMOVED: &str = "removed-";

impl From<DeleteStep> for Part {
    fn from(step: DeleteStep) -> Self {
        match step {
            DeleteStep::Stored => Self::Request,
            DeleteStep::Uploaded => Self::Uploaded,
            DeleteStep::Erased => Self::Erased,
        }
    }
}

impl fmt::Display for Part {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Request => f.write_str("request"),
            Self::Started => f.write_str("started"),
            Self::Uploaded => f.write_str("uploaded"),
            Self::Erased => f.write_str("erased"),
            Self::Report => f.write_str("report"),
            Self::Cancelled => f.write_str("cancelled"),
            Self::Removed(segment) => write!(f, "{REMOVED}{segment}"),
        }
    }
}

impl FromStr for Part {
    type Err = ();

    fn from_str(name: &str) -> Result<Self, ()> {
        match name {
            "request" => Ok(Self::Request),
            "started" => Ok(Self::Started),
            "uploaded" => Ok(Self::Uploaded),
            "erased" => Ok(Self::Erased),
            "report" => Ok(Self::Report),
            "cancelled" => Ok(Self::Cancelled),
            name => name.strip_prefix(REMOVED).and_then(|id| id.parse().ok()).map(Self::Removed).ok_or(()),
        }
    }
}

/// The delete requests of a tenant that this process has seen. Entries are never removed.
#[derive(Debug, Default)]
pub(super) struct KnownDeletes {
    requests: BTreeMap<DeleteRequestId, NewDelete>,
    /// Documents whose existence changes the state of a request. A mark may be seen before its request.
    marks: BTreeMap<DeleteRequestId, BTreeSet<Part>>,
}

impl KnownDeletes {
    pub(super) fn has(&self, id: DeleteRequestId) -> bool {
        self.requests.contains_key(&id)
    }

    pub(super) fn add_request(&mut self, id: DeleteRequestId, request: NewDelete) {
        self.requests.insert(id, request);
    }

    /// Ignores documents that do not affect the [`DeleteState`].
    pub(super) fn add_mark(&mut self, id: DeleteRequestId, part: Part) {
        if matches!(part, Part::Started | Part::Report | Part::Cancelled) {
            self.marks.entry(id).or_default().insert(part);
        }
    }

    /// All requests with their states, sorted by id.
    pub(super) fn requests(&self) -> Vec<DeleteRequest> {
        let mut requests = Vec::with_capacity(self.requests.len());
        for (id, new) in &self.requests {
            // The last mark in the order of `Part` decides.
            let state = match self.marks.get(id).and_then(BTreeSet::last) {
                Some(Part::Cancelled) => DeleteState::Cancelled,
                Some(Part::Report) => DeleteState::Finished,
                Some(Part::Started) => DeleteState::Started,
                _ => DeleteState::Received,
            };
            let NewDelete { query, start, end, created } = new.clone();
            requests.push(DeleteRequest { id: *id, query, start, end, created, state });
        }
        requests
    }
}
