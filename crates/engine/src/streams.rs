//! Numbers the streams of a query.

use std::borrow::Cow;
use std::sync::{Arc, OnceLock};

use larch_types::{Labels, StreamId, StreamOrder, canonical_pairs, for_each_canonical_pair};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KnownStream {
    /// Index in the [`StreamTable`].
    pub place: u32,
    pub id: StreamId,
    /// The stored labels in canonical form.
    text: String,
    /// Parsed on first use: a query may select a million streams and show rows of a few.
    labels: OnceLock<Labels>,
}

/// The streams of a query.
#[derive(Debug, Default)]
pub struct StreamTable {
    streams: Vec<Arc<KnownStream>>,
    places: foldhash::HashMap<StreamId, u32>,
}

impl KnownStream {
    pub fn labels(&self) -> &Labels {
        let parse = || canonical_pairs(&self.text).and_then(Labels::from_pairs);
        // `add` requires valid text.
        self.labels.get_or_init(|| parse().unwrap_or_default())
    }

    pub fn text(&self) -> &str {
        &self.text
    }

    /// Visits the labels in the order of their names, without keeping them.
    pub(crate) fn for_each_label<'s>(&'s self, mut each: impl FnMut(&'s str, Cow<'s, str>)) {
        match self.labels.get() {
            Some(labels) => labels.iter().for_each(|label| each(&label.name, Cow::Borrowed(&label.value))),
            None => for_each_canonical_pair(&self.text, each).unwrap_or_default(),
        }
    }
}

impl StreamTable {
    pub fn find(&self, id: StreamId) -> Option<&Arc<KnownStream>> {
        self.places.get(&id).map(|place| &self.streams[*place as usize])
    }

    /// Finds a stream, or adds it. `text` must be canonical. `labels` are needed if queries see other labels than those
    /// of the text.
    pub fn add(&mut self, id: StreamId, text: String, labels: Option<Labels>) -> Arc<KnownStream> {
        // Memory runs out long before 2^32 streams.
        let place = *self.places.entry(id).or_insert(self.streams.len() as u32);
        if place as usize == self.streams.len() {
            let labels = labels.map(OnceLock::from).unwrap_or_default();
            self.streams.push(Arc::new(KnownStream { place, id, text, labels }));
        }
        Arc::clone(&self.streams[place as usize])
    }

    /// Prepares for this many more streams.
    pub fn reserve(&mut self, streams: usize) {
        self.streams.reserve(streams);
        self.places.reserve(streams);
    }

    pub fn len(&self) -> usize {
        self.streams.len()
    }

    pub fn is_empty(&self) -> bool {
        self.streams.is_empty()
    }

    /// The position of each stream in the order of answers, indexed by `place`.
    pub(crate) fn ranks(&self) -> Vec<u32> {
        let mut ordered: Vec<(StreamOrder, &KnownStream)> =
            self.streams.iter().map(|stream| (StreamOrder::of(stream.labels()), &**stream)).collect();
        ordered.sort_by(|(left_order, left), (right_order, right)| {
            left_order.cmp(right_order).then_with(|| left.labels().cmp(right.labels()))
        });
        let mut ranks = vec![0; ordered.len()];
        for (rank, (_, stream)) in ordered.into_iter().enumerate() {
            ranks[stream.place as usize] = rank as u32;
        }
        ranks
    }
}
