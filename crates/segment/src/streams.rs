//! Table of streams in an arena or segment builder, and the order of streams in a segment.

use larch_types::{Labels, StreamId, write_canonical};
use parking_lot::RwLock;
use xxhash_rust::xxh3::xxh3_64;

use crate::hash_index::HashIndex;
use crate::index::Selector;
use crate::row::{RowError, check_labels, label_bytes};
use crate::set::OrdinalSet;

/// Labels that name the service of a stream, by priority. Streams of one service are stored side by side:
/// their lines look alike and compress well together, and queries often select them together.
const SERVICE_LABELS: [&str; 4] = ["service_name", "service", "app", "job"];

/// Sort key of a stream: service first, then stream id. All segments use the same order, so that a merge
/// needs one pass.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct StreamRank {
    service: Box<str>,
    id: StreamId,
}

impl StreamRank {
    pub fn of(labels: &Labels, id: StreamId) -> Self {
        let service = SERVICE_LABELS.iter().find_map(|name| labels.get(name)).unwrap_or_default();
        Self { service: service.into(), id }
    }

    pub(crate) fn has_same_service(&self, other: &Self) -> bool {
        self.service == other.service
    }
}

/// Streams by id and by ordinal. Label texts are interned: an idle stream then costs little memory, and a
/// selector tests each distinct value once.
#[derive(Debug, Clone, Default)]
pub(crate) struct StreamTable {
    ids: Vec<StreamId>,
    places: HashIndex,
    symbols: SymbolInterner,
    /// Name and value symbols of all streams, concatenated.
    labels: Vec<(u32, u32)>,
    /// End of each stream's labels in `labels`.
    ends: Vec<usize>,
    label_bytes: usize,
}

/// Stream table of an arena. It only grows, so readers can use it while rows are written.
pub(crate) type SharedStreams = RwLock<StreamTable>;

/// Set of symbols in insertion order.
#[derive(Debug, Default)]
pub(crate) struct SymbolSet {
    symbols: Vec<u32>,
    has: Vec<bool>,
}

impl SymbolSet {
    pub(crate) fn as_slice(&self) -> &[u32] {
        &self.symbols
    }

    fn add(&mut self, symbol: u32) {
        let place = symbol as usize;
        if self.has.len() <= place {
            self.has.resize(place + 1, false);
        }
        if !self.has[place] {
            self.has[place] = true;
            self.symbols.push(symbol);
        }
    }
}

/// String interner. The index of a text is its symbol.
#[derive(Debug, Clone, Default)]
struct SymbolInterner {
    texts: String,
    ends: Vec<usize>,
    numbers: HashIndex,
}

/// Memory that the table needs per stream, and per label with a new name and value, besides the texts. This
/// is the worst case, in which all columns and hash tables have just doubled and are half empty.
const STREAM_OVERHEAD: usize = 112;
const LABEL_OVERHEAD: usize = 112;

/// Maximum memory that a new stream with these labels adds to a table.
pub(crate) fn max_stream_bytes(labels: &Labels) -> usize {
    2 * label_bytes(labels) + STREAM_OVERHEAD + labels.len() * LABEL_OVERHEAD
}

impl StreamTable {
    pub(crate) fn len(&self) -> usize {
        self.ids.len()
    }

    pub(crate) fn memory_bytes(&self) -> usize {
        self.ids.capacity() * size_of::<StreamId>()
            + self.places.memory_bytes()
            + self.symbols.memory_bytes()
            + self.labels.capacity() * size_of::<(u32, u32)>()
            + self.ends.capacity() * size_of::<usize>()
    }

    /// Total size of all labels, measured as the index limits it.
    pub(crate) const fn label_bytes(&self) -> usize {
        self.label_bytes
    }

    pub(crate) fn find(&self, id: StreamId) -> Option<u32> {
        self.places.find(hash_of(id), |place| self.ids[place as usize] == id)
    }

    /// Returns the ordinal of the stream, and adds the stream if it is new.
    pub(crate) fn insert(&mut self, id: StreamId, labels: &Labels) -> Result<u32, RowError> {
        if let Some(place) = self.find(id) {
            return Ok(place);
        }
        check_labels(labels)?;
        Ok(self.add(id, labels))
    }

    /// Adds a stream that is not in the table yet. Its labels must have passed `check_labels`.
    pub(crate) fn add(&mut self, id: StreamId, labels: &Labels) -> u32 {
        let place = self.ids.len() as u32;
        for label in labels {
            self.labels.push((self.symbols.add(&label.name), self.symbols.add(&label.value)));
        }
        self.label_bytes += label_bytes(labels);
        self.ends.push(self.labels.len());
        self.ids.push(id);
        self.places.insert(hash_of(id), place);
        place
    }

    /// Panics if the ordinal is out of range.
    pub(crate) fn id(&self, place: u32) -> StreamId {
        self.ids[place as usize]
    }

    /// Panics if the ordinal is out of range.
    fn symbols_of(&self, place: u32) -> &[(u32, u32)] {
        let start = place.checked_sub(1).map_or(0, |before| self.ends[before as usize]);
        &self.labels[start..self.ends[place as usize]]
    }

    /// Panics if the ordinal is out of range.
    #[expect(clippy::expect_used, reason = "the table interned these texts from valid labels")]
    pub(crate) fn labels(&self, place: u32) -> Labels {
        let text = |(name, value): &(u32, u32)| (self.symbols.text(*name), self.symbols.text(*value));
        Labels::from_pairs(self.symbols_of(place).iter().map(text)).expect("interned labels are valid")
    }

    /// Canonical text of the stream's labels, such as `{app="shop", pod="7"}`. Panics if the ordinal is out
    /// of range.
    pub(crate) fn canonical(&self, place: u32) -> String {
        let mut out = String::new();
        let text = |(name, value): &(u32, u32)| (self.symbols.text(*name), self.symbols.text(*value));
        write_canonical(&mut out, self.symbols_of(place).iter().map(text));
        out
    }

    /// Adds the symbols of all label names of these streams. Panics if an ordinal is out of range.
    pub(crate) fn add_names(&self, places: impl Iterator<Item = u32>, found: &mut SymbolSet) {
        for place in places {
            self.symbols_of(place).iter().for_each(|(name, _)| found.add(*name));
        }
    }

    /// Adds the symbols of all values that label `name` has in these streams. Panics if an ordinal is out of
    /// range.
    pub(crate) fn add_values(&self, name: &str, places: impl Iterator<Item = u32>, found: &mut SymbolSet) {
        let Some(name) = self.symbols.find(name) else { return };
        for place in places {
            let label = self.symbols_of(place).iter().find(|label| label.0 == name);
            label.into_iter().for_each(|(_, value)| found.add(*value));
        }
    }

    pub(crate) fn texts(&self, symbols: &[u32], texts: &mut Vec<String>) {
        texts.extend(symbols.iter().map(|symbol| self.symbols.text(*symbol).to_owned()));
    }

    /// Streams that match all selectors.
    pub(crate) fn select(&self, selectors: &[Selector<'_>]) -> OrdinalSet {
        let mut set = OrdinalSet::all(self.len() as u32);
        for selector in selectors {
            self.keep(selector, &mut set);
        }
        set
    }

    fn keep(&self, selector: &Selector<'_>, set: &mut OrdinalSet) {
        let name = self.symbols.find(selector.name);
        let passes_without = selector.passes("");
        // Result for each value: the predicate runs once per distinct value.
        let mut verdicts: Vec<Option<bool>> = vec![None; self.symbols.len()];
        for place in 0..self.len() as u32 {
            if !set.contains(place) {
                continue;
            }
            let label = name.and_then(|name| self.symbols_of(place).iter().find(|label| label.0 == name));
            let passes = label.map_or(passes_without, |(_, value)| {
                let verdict = &mut verdicts[*value as usize];
                *verdict.get_or_insert_with(|| selector.passes(self.symbols.text(*value)))
            });
            if !passes {
                set.remove(place);
            }
        }
    }

    /// All ordinals in segment order.
    pub(crate) fn ranked(&self) -> Vec<u32> {
        let names = SERVICE_LABELS.map(|name| self.symbols.find(name));
        let mut ranks: Vec<(&str, StreamId, u32)> = Vec::new();
        for place in 0..self.len() as u32 {
            let labels = self.symbols_of(place);
            let value = |name: &u32| labels.iter().find(|label| label.0 == *name).map(|label| label.1);
            let service = names.iter().flatten().find_map(value);
            let service = service.map_or("", |value| self.symbols.text(value));
            ranks.push((service, self.ids[place as usize], place));
        }
        ranks.sort_unstable();
        ranks.into_iter().map(|(_, _, place)| place).collect()
    }
}

/// Stream ids are hashes already.
const fn hash_of(id: StreamId) -> u64 {
    id.as_u128() as u64
}

impl SymbolInterner {
    fn len(&self) -> usize {
        self.ends.len()
    }

    fn memory_bytes(&self) -> usize {
        self.texts.capacity() + self.ends.capacity() * size_of::<usize>() + self.numbers.memory_bytes()
    }

    fn text(&self, symbol: u32) -> &str {
        let start = symbol.checked_sub(1).map_or(0, |before| self.ends[before as usize]);
        &self.texts[start..self.ends[symbol as usize]]
    }

    fn find(&self, text: &str) -> Option<u32> {
        self.find_hashed(xxh3_64(text.as_bytes()), text)
    }

    fn find_hashed(&self, hash: u64, text: &str) -> Option<u32> {
        self.numbers.find(hash, |symbol| self.text(symbol) == text)
    }

    fn add(&mut self, text: &str) -> u32 {
        let hash = xxh3_64(text.as_bytes());
        if let Some(symbol) = self.find_hashed(hash, text) {
            return symbol;
        }
        let symbol = self.ends.len() as u32;
        self.texts.push_str(text);
        self.ends.push(self.texts.len());
        self.numbers.insert(hash, symbol);
        symbol
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::index::LabelTest;
    use crate::row::MAX_LABELS_BYTES;

    fn labels(pairs: &[(&str, &str)]) -> Labels {
        Labels::from_pairs(pairs.iter().copied()).unwrap()
    }

    #[test]
    fn streams_are_ranked_by_service() {
        let mut table = StreamTable::default();
        let all =
            [("job", "b", "1"), ("app", "a", "1"), ("app", "b", "2"), ("service", "a", "2"), ("x", "b", "1")];
        for (name, service, pod) in all {
            let labels = labels(&[(name, service), ("pod", pod)]);
            let id = StreamId::of(&labels);
            let place = table.insert(id, &labels).unwrap();
            assert_eq!(table.insert(id, &labels), Ok(place), "the second insertion finds the stream");
            assert_eq!(table.canonical(place), labels.canonical());
            assert_eq!((table.id(place), table.labels(place)), (id, labels));
        }
        let ranked = table.ranked();
        let ranks: Vec<StreamRank> =
            ranked.iter().map(|place| StreamRank::of(&table.labels(*place), table.id(*place))).collect();
        assert!(ranks.is_sorted());
        assert_eq!(ranked.len(), 5);
        assert_eq!(ranked[0], 4, "the stream without a service comes first");
    }

    #[test]
    fn oversized_labels_are_refused() {
        let long = labels(&[("a", &"x".repeat(MAX_LABELS_BYTES))]);
        let error = StreamTable::default().insert(StreamId::of(&long), &long).unwrap_err();
        assert_eq!(error, RowError::LabelsTooLarge(MAX_LABELS_BYTES + 1));
    }

    #[test]
    fn predicates_run_once_per_distinct_value() {
        let mut table = StreamTable::default();
        for number in 0..100 {
            let labels = labels(&[("app", &(number % 3).to_string()), ("pod", &number.to_string())]);
            table.insert(StreamId::of(&labels), &labels).unwrap();
        }
        let asked = std::cell::RefCell::new(Vec::new());
        let predicate = |value: &str| {
            asked.borrow_mut().push(value.to_owned());
            value == "1"
        };
        let set = table.select(&[Selector { name: "app", test: LabelTest::Passes(&predicate) }]);
        assert_eq!(set.len(), 33);
        asked.borrow_mut().sort();
        assert_eq!(*asked.borrow(), ["", "0", "1", "2"]);
    }

    #[test]
    fn memory_stays_within_the_estimate() {
        let mut table = StreamTable::default();
        let mut estimate = 0;
        for number in 0..5000 {
            let labels = labels(&[("a", &format!("{number}")), (&format!("name{number}"), "b")]);
            table.insert(StreamId::of(&labels), &labels).unwrap();
            estimate += max_stream_bytes(&labels);
            assert!(table.memory_bytes() <= estimate + 4096, "{} of {estimate}", table.memory_bytes());
        }
    }
}
