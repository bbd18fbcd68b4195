//! Consistent view of an arena, or of rows taken out of it, for readers.

use std::sync::Arc;

use larch_types::{Labels, StreamId};

use crate::index::Selector;
use crate::reader::chunk::Chunk;
use crate::set::OrdinalSet;
use crate::streams::{SharedStreams, StreamTable, SymbolSet};

/// Streams that are read under one lock. That takes a fraction of a millisecond, for which pushes wait.
const STREAMS_AT_ONCE: usize = 1 << 15;

/// Streams and chunks at one moment. It shares the rows with the arena instead of copying them.
#[derive(Clone)]
pub struct Snapshot {
    streams: Arc<SharedStreams>,
    chunks: Vec<Arc<Chunk>>,
}

impl Snapshot {
    pub(crate) const fn new(streams: Arc<SharedStreams>, chunks: Vec<Arc<Chunk>>) -> Self {
        Self { streams, chunks }
    }

    /// Chunks in order of arrival. Rows of a stream may be in several of them.
    pub fn chunks(&self) -> &[Arc<Chunk>] {
        &self.chunks
    }

    /// Number of streams. Some may be newer than the snapshot and have no rows in it.
    pub fn streams(&self) -> u32 {
        self.streams.read().len() as u32
    }

    /// Panics if the stream does not exist.
    pub fn labels(&self, ordinal: u32) -> Labels {
        self.streams.read().labels(ordinal)
    }

    /// Canonical text of the stream's labels. Panics if the stream does not exist.
    pub fn canonical(&self, ordinal: u32) -> String {
        self.streams.read().canonical(ordinal)
    }

    /// Label names that occur in these streams, sorted. Panics if a stream does not exist.
    pub fn names_of(&self, streams: &OrdinalSet) -> Vec<String> {
        self.texts_of(streams, |table, some, found| table.add_names(some.iter().copied(), found))
    }

    /// Values that a label has in these streams, sorted. Panics if a stream does not exist.
    pub fn values_of(&self, name: &str, streams: &OrdinalSet) -> Vec<String> {
        self.texts_of(streams, |table, some, found| table.add_values(name, some.iter().copied(), found))
    }

    /// Collects sorted texts. Releases the lock between portions, so that writers can proceed.
    fn texts_of(
        &self,
        streams: &OrdinalSet,
        add: impl Fn(&StreamTable, &[u32], &mut SymbolSet),
    ) -> Vec<String> {
        let mut found = SymbolSet::default();
        let all: Vec<u32> = streams.iter().collect();
        for some in all.chunks(STREAMS_AT_ONCE) {
            add(&self.streams.read(), some, &mut found);
        }
        let mut texts = Vec::with_capacity(found.as_slice().len());
        for some in found.as_slice().chunks(STREAMS_AT_ONCE) {
            self.streams.read().texts(some, &mut texts);
        }
        texts.sort_unstable();
        texts
    }

    /// Panics if the stream does not exist.
    pub fn stream_id(&self, ordinal: u32) -> StreamId {
        self.streams.read().id(ordinal)
    }

    /// Streams that match all selectors.
    pub fn select(&self, selectors: &[Selector<'_>]) -> OrdinalSet {
        self.streams.read().select(selectors)
    }
}
