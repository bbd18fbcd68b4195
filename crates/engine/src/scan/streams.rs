//! Numbers the streams of a query.

use std::borrow::Cow;
use std::sync::{Arc, OnceLock};

use larch_logql::InputRow;
use larch_types::{
    Labels, PushStamp, RowOrder, StreamId, StreamOrder, TenantId, Timestamp, canonical_pairs,
    for_each_canonical_pair,
};

#[derive(Debug, Clone)]
pub struct KnownStream {
    /// Index in the [`StreamTable`].
    pub place: u32,
    pub id: StreamId,
    pub stored: Arc<StreamLabels>,
}

/// The labels of a stream. If the query needs only [some](crate::MetricQuery::labels_to_read), the others may be missing, and
/// many streams share them.
#[derive(Debug)]
pub struct StreamLabels {
    pub tenant: TenantId,
    /// In canonical form.
    pub text: String,
    /// Parsed on first use: a query may select a million streams and show rows of a few.
    parsed: OnceLock<Labels>,
}

/// The streams of a query.
#[derive(Debug, Default)]
pub struct StreamTable {
    streams: Vec<KnownStream>,
    places: foldhash::HashMap<StreamId, u32>,
}

impl StreamLabels {
    /// `text` must be canonical. `labels` are needed if queries see other labels than those of the text.
    pub fn new(tenant: TenantId, text: String, labels: Option<Labels>) -> Arc<Self> {
        Arc::new(Self { tenant, text, parsed: labels.map(OnceLock::from).unwrap_or_default() })
    }
}

impl KnownStream {
    pub fn labels(&self) -> &Labels {
        let parse = || canonical_pairs(&self.stored.text).and_then(Labels::from_pairs);
        self.stored.parsed.get_or_init(|| parse().unwrap_or_default())
    }

    /// Visits the labels in the order of their names, without keeping them.
    pub(crate) fn for_each_label<'s>(&'s self, mut each: impl FnMut(&'s str, Cow<'s, str>)) {
        match self.stored.parsed.get() {
            Some(labels) => labels.iter().for_each(|label| each(&label.name, Cow::Borrowed(&label.value))),
            None => for_each_canonical_pair(&self.stored.text, each).unwrap_or_default(),
        }
    }

    pub(crate) fn shares_labels(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.stored, &other.stored)
    }
}

impl StreamTable {
    pub fn find(&self, id: StreamId) -> Option<&KnownStream> {
        self.places.get(&id).map(|place| &self.streams[*place as usize])
    }

    /// Finds a stream, or adds it with these labels.
    pub fn find_or_add(&mut self, id: StreamId, labels: impl FnOnce() -> Arc<StreamLabels>) -> &KnownStream {
        // Memory runs out long before 2^32 streams.
        let place = *self.places.entry(id).or_insert(self.streams.len() as u32);
        if place as usize == self.streams.len() {
            self.streams.push(KnownStream { place, id, stored: labels() });
        }
        &self.streams[place as usize]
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
            self.streams.iter().map(|stream| (StreamOrder::of(stream.labels()), stream)).collect();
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

/// An input of the pipeline. It needs no stamp, because stamps do not change the outcome.
pub(crate) fn input_row<'r>(
    stream: &'r KnownStream,
    time: Timestamp,
    line: &'r [u8],
    metadata: &'r [(&'r str, &'r str)],
    level: Option<&'r str>,
) -> InputRow<'r> {
    let order = RowOrder { timestamp: time, stamp: PushStamp(0), index: 0 };
    InputRow { stream: stream.id, labels: stream.labels(), order, line, metadata, level }
}
