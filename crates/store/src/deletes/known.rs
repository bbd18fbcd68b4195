//! Combines the documents of delete requests. They can be read in any order, and twice.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::str::FromStr;

use larch_types::{DeleteRequestId, SegmentId};

use super::document::NewDelete;
use super::{DeleteRequest, DeleteState, DeleteStep};

/// Kind of a document of a request.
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

/// The known documents of a tenant. They only grow.
#[derive(Debug, Default)]
pub(super) struct KnownDeletes {
    requests: BTreeMap<DeleteRequestId, NewDelete>,
    marks: BTreeMap<DeleteRequestId, BTreeSet<Part>>,
}

impl KnownDeletes {
    pub(super) fn has(&self, id: DeleteRequestId) -> bool {
        self.requests.contains_key(&id)
    }

    pub(super) fn add_request(&mut self, id: DeleteRequestId, request: NewDelete) {
        self.requests.insert(id, request);
    }

    pub(super) fn add_mark(&mut self, id: DeleteRequestId, part: Part) {
        if matches!(part, Part::Started | Part::Report | Part::Cancelled) {
            self.marks.entry(id).or_default().insert(part);
        }
    }

    /// Sorted by id.
    pub(super) fn requests(&self) -> Vec<DeleteRequest> {
        let mut requests = Vec::with_capacity(self.requests.len());
        for (id, new) in &self.requests {
            // The greatest mark decides.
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
