//! Streams whose rows share the attributes of their resource and scope, instead of having a copy each.

use crate::pushed::{PushedEntry, PushedLabels, PushedPair, PushedStream};
use crate::{Allowance, DecodeError};

#[derive(Debug)]
pub struct GroupedStream {
    pub labels: PushedLabels,
    pub groups: Vec<EntryGroup>,
}

/// Consecutive rows of one stream.
#[derive(Debug)]
pub struct EntryGroup {
    /// Follows the metadata of each entry.
    pub shared_metadata: Vec<PushedPair>,
    pub entries: Vec<PushedEntry>,
}

impl From<PushedStream> for GroupedStream {
    fn from(stream: PushedStream) -> Self {
        let group = EntryGroup { shared_metadata: Vec::new(), entries: stream.entries };
        Self { labels: stream.labels, groups: vec![group] }
    }
}

impl GroupedStream {
    /// Copies the shared metadata to each row. `elements` has been charged for one copy per group.
    pub(super) fn ungroup(self, elements: &Allowance<'_>) -> Result<PushedStream, DecodeError> {
        let mut all = Vec::new();
        for EntryGroup { shared_metadata, mut entries } in self.groups {
            elements.take_copies(shared_metadata.len().saturating_mul(entries.len().saturating_sub(1)), 0)?;
            for entry in &mut entries {
                entry.metadata.extend_from_slice(&shared_metadata);
            }
            if all.is_empty() {
                all = entries;
            } else {
                all.append(&mut entries);
            }
        }
        Ok(PushedStream { labels: self.labels, entries: all })
    }
}
