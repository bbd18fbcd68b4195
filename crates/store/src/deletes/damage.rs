//! Checks the documents of delete requests, and replaces lost ones.

use std::collections::{BTreeMap, BTreeSet};

use larch_types::{DeleteRequestId, SegmentId, TenantId, Timestamp};

use super::document::{
    DeleteReport, InvalidDeleteDocument, LogEntry, MAX_BYTES, NewDelete, RemovedRows, check_version, decode,
    encode,
};
use super::known::Part;
use super::{DeleteRequest, Deletes, key, log_key, part_of};
use crate::key::Key;
use crate::listing::ObjectError;
use crate::store::{ListedObject, Store};

/// Query of the empty request that takes the place of a lost one.
const LOST_QUERY: &str = r#"{delete_request="lost"}"#;

/// A document with content that readers need. Of the others, they only need the name.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DeleteDocument {
    Request(DeleteRequestId),
    LogEntry(u64),
    Rewrite(DeleteRequestId, SegmentId),
    Report(DeleteRequestId),
}

impl DeleteDocument {
    /// Parses a key such as `team/deletes/log/0`.
    pub fn of_key(key: &str) -> Option<Self> {
        Self::of_name(key.split_once('/')?.1.strip_prefix("deletes/")?)
    }

    /// Parses a name from the listing of `deletes`.
    pub(crate) fn of_name(name: &str) -> Option<Self> {
        if let Some(number) = name.strip_prefix("log/") {
            return number.parse().ok().map(Self::LogEntry);
        }
        match part_of(name)? {
            (id, Part::Request) => Some(Self::Request(id)),
            (id, Part::Removed(segment)) => Some(Self::Rewrite(id, segment)),
            (id, Part::Report) => Some(Self::Report(id)),
            (_, Part::Started | Part::Cancelled | Part::Uploaded | Part::Erased) => None,
        }
    }

    pub(crate) fn key(self, tenant: &TenantId) -> Result<Key, ObjectError> {
        match self {
            Self::Request(id) => key(tenant, id, Part::Request),
            Self::LogEntry(number) => log_key(tenant, number),
            Self::Rewrite(id, segment) => key(tenant, id, Part::Removed(segment)),
            Self::Report(id) => key(tenant, id, Part::Report),
        }
    }

    pub(crate) fn check(self, bytes: &[u8]) -> Result<(), InvalidDeleteDocument> {
        match self {
            Self::Request(_) => {
                let NewDelete { query, .. } = decode(bytes)?;
                larch_logql::parse_log(&query)?;
                Ok(())
            }
            Self::LogEntry(_) => decode::<LogEntry>(bytes).map(drop),
            Self::Rewrite(..) => decode::<RemovedRows>(bytes).map(drop),
            Self::Report(_) => decode::<DeleteReport>(bytes).map(drop),
        }
    }
}

/// Requests that a listing of `deletes` lacks, although the log or another document names them.
pub(crate) async fn unlisted_requests(
    store: &Store,
    tenant: &TenantId,
    listed: &[ListedObject],
) -> Result<Vec<DeleteDocument>, ObjectError> {
    let mut named = BTreeSet::<DeleteRequestId>::new();
    let mut found = BTreeSet::new();
    for ListedObject { name, .. } in listed {
        match DeleteDocument::of_name(name) {
            Some(DeleteDocument::Request(id)) => found.extend([id]),
            Some(entry @ DeleteDocument::LogEntry(_)) => {
                match store.get(&entry.key(tenant)?, MAX_BYTES).await {
                    Ok(bytes) => {
                        let entry = decode::<LogEntry>(&bytes).ok();
                        named.extend(entry.and_then(|entry| entry.id.parse::<DeleteRequestId>().ok()));
                    }
                    Err(error) if error.failure().is_transient() => return Err(error.into()),
                    // The caller finds the damage when it reads the entry.
                    Err(_) => {}
                }
            }
            _ => named.extend(part_of(name).map(|(id, _)| id)),
        }
    }
    Ok(named.difference(&found).copied().map(DeleteDocument::Request).collect())
}

impl DeleteRequest {
    /// Whether it only takes the place of a request that was given up. Nobody knows which rows that one matched.
    pub fn is_lost(&self) -> bool {
        self.start >= self.end
    }
}

impl Deletes {
    /// Lets readers do without a damaged or missing document. One of another version is refused.
    ///
    /// A request becomes an empty, cancelled one, because the log and running processes still name its id.
    pub async fn give_up(&self, tenant: &TenantId, document: DeleteDocument) -> Result<(), ObjectError> {
        let key = document.key(tenant)?;
        let refused = |problem| ObjectError::Document { key: key.to_string(), problem };
        match self.0.store.get(&key, MAX_BYTES).await {
            Ok(bytes) => check_version(&bytes).map_err(|error| refused(error.to_string()))?,
            Err(error) if error.failure().is_transient() => return Err(error.into()),
            Err(_) => {}
        }
        let replacement = match document {
            DeleteDocument::Request(id) => {
                self.mark(tenant, id, Part::Cancelled).await?;
                let query = LOST_QUERY.to_owned();
                let created = self.0.env.clock.now();
                encode(&NewDelete { query, start: Timestamp::EPOCH, end: Timestamp::EPOCH, created })
            }
            DeleteDocument::LogEntry(_) => encode(&LogEntry { id: String::new(), is_cancelled: false }),
            DeleteDocument::Rewrite(..) | DeleteDocument::Report(_) => {
                return Ok(self.0.store.delete(&key).await?);
            }
        };
        let bytes = replacement.map_err(refused)?;
        Ok(self.0.store.put(&key, bytes.into()).await?)
    }

    /// Adds copied requests to the log, so that running readers find them. Returns the number of those that it lacked.
    pub async fn complete_log(&self, tenant: &TenantId, ids: &[DeleteRequestId]) -> Result<u64, ObjectError> {
        let mut unnamed: BTreeMap<String, DeleteRequestId> =
            ids.iter().map(|id| (id.to_string(), *id)).collect();
        let mut number = 0;
        while let Some(entry) = self.log_entry(tenant, number).await? {
            unnamed.remove(&entry.id);
            number += 1;
        }
        let slot = self.slot(tenant);
        let mut state = slot.state.lock().await;
        for (text, id) in &unnamed {
            let entry = LogEntry { id: text.clone(), is_cancelled: self.is_cancelled(tenant, *id).await? };
            self.append_log(tenant, &mut state, &entry).await?;
        }
        Ok(unnamed.len() as u64)
    }
}
