//! Reads a segment's index: selects streams by label, and looks up their labels and chunks.
//!
//! A stream is addressed by its ordinal, its number within the segment. A symbol is the number of a label name
//! or value.

use bytes::Bytes;
use larch_types::{Labels, StreamId};

use crate::error::{Corrupt, Section};
use crate::index::postings::{Postings, ValueTable};
use crate::index::selector::{LabelTest, Selector};
use crate::index::series::{Series, SeriesSpan};
use crate::index::symbols::Symbols;
use crate::index::walk::StreamWalk;
use crate::set::OrdinalSet;

/// The four index sections. The caller has verified their checksums.
pub(crate) struct IndexBytes {
    pub(crate) symbols: Bytes,
    pub(crate) stream_ids: Bytes,
    pub(crate) series: Bytes,
    pub(crate) postings: Bytes,
}

/// Streams of a segment with their labels and chunks.
#[derive(Debug, Clone)]
pub struct Index {
    symbols: Symbols,
    stream_ids: Bytes,
    series: Series,
    postings: Postings,
    /// Number of chunks in the segment. A span that names another chunk is corrupt.
    chunks: u32,
}

const ID_LEN: usize = size_of::<StreamId>();

impl Index {
    pub(crate) fn new(bytes: &IndexBytes, chunks: u32) -> Result<Self, Corrupt> {
        let series = Series::new(&bytes.series)?;
        if bytes.stream_ids.len() != series.len() as usize * ID_LEN {
            return Err(Corrupt::new(
                Section::StreamIds,
                "number of ids does not match the number of streams",
            ));
        }
        Ok(Self {
            symbols: Symbols::new(&bytes.symbols)?,
            stream_ids: bytes.stream_ids.clone(),
            series,
            postings: Postings::new(&bytes.postings)?,
            chunks,
        })
    }

    /// Number of streams. Ordinals run from 0 to this, exclusive.
    pub fn streams(&self) -> u32 {
        self.series.len()
    }

    pub fn stream_id(&self, ordinal: u32) -> Result<StreamId, Corrupt> {
        let start = ordinal as usize * ID_LEN;
        let bytes = self.stream_ids.get(start..start + ID_LEN).and_then(|bytes| bytes.first_chunk());
        let bytes = bytes.ok_or(Corrupt::new(Section::StreamIds, "stream out of range"))?;
        Ok(StreamId::from_u128(u128::from_le_bytes(*bytes)))
    }

    pub fn labels(&self, ordinal: u32) -> Result<Labels, Corrupt> {
        self.series.labels(ordinal, &self.symbols)
    }

    /// Chunks that contain rows of the stream.
    pub fn spans(&self, ordinal: u32) -> Result<Vec<SeriesSpan>, Corrupt> {
        let mut spans = Vec::new();
        self.series.walk().spans(ordinal, self.chunks, &mut spans)?;
        Ok(spans)
    }

    /// Reader for many streams in ascending order.
    pub fn walk(&self) -> StreamWalk<'_> {
        StreamWalk::new(&self.series, &self.symbols, self.chunks)
    }

    /// All label names, sorted.
    pub fn label_names(&self) -> Result<Vec<String>, Corrupt> {
        self.postings.names().map(|name| self.symbols.get(name)).collect()
    }

    /// The symbols of the label names that pass a test.
    pub fn names_where(&self, is_wanted: impl Fn(&str) -> bool) -> Result<OrdinalSet, Corrupt> {
        let mut names = OrdinalSet::none(self.symbols.len() as u32);
        let mut walk = self.symbols.walk();
        for name in self.postings.names() {
            if is_wanted(walk.get(name)?) {
                names.insert(name);
            }
        }
        Ok(names)
    }

    /// All values of a label, sorted.
    pub fn label_values(&self, name: &str) -> Result<Vec<String>, Corrupt> {
        let Some(table) = self.value_table(name)? else { return Ok(Vec::new()) };
        let mut walk = self.symbols.walk();
        table.iter().map(|(value, _)| walk.get(value).map(str::to_owned)).collect()
    }

    /// Label names that occur in these streams, sorted.
    pub fn names_of(&self, streams: &OrdinalSet) -> Result<Vec<String>, Corrupt> {
        if streams.len() == self.streams() as usize {
            return self.label_names();
        }
        self.texts_of(streams, |_| true, |name, _| name)
    }

    /// Values that a label has in these streams, sorted.
    pub fn values_of(&self, name: &str, streams: &OrdinalSet) -> Result<Vec<String>, Corrupt> {
        if streams.len() == self.streams() as usize {
            return self.label_values(name);
        }
        let Some(name) = self.symbols.find(name)? else { return Ok(Vec::new()) };
        self.texts_of(streams, |known| known == name, |_, value| value)
    }

    /// Distinct label names or values of these streams, sorted. `is_wanted` filters labels by the symbol of their
    /// name. `pick` gets the symbols of a name and its value, and returns the one to collect.
    fn texts_of(
        &self,
        streams: &OrdinalSet,
        is_wanted: impl Fn(u32) -> bool,
        pick: impl Fn(u32, u32) -> u32,
    ) -> Result<Vec<String>, Corrupt> {
        let count = self.symbols.len() as u32;
        let mut found = OrdinalSet::none(count);
        let mut is_in_range = true;
        let mut series = self.series.walk();
        for stream in streams.iter() {
            series.labels(stream, |name, value| {
                is_in_range &= name < count && value < count;
                if is_wanted(name) {
                    found.insert(pick(name, value));
                }
            })?;
        }
        if !is_in_range {
            return Err(Corrupt::new(Section::Series, "symbol out of range"));
        }
        let mut walk = self.symbols.walk();
        found.iter().map(|symbol| walk.get(symbol).map(str::to_owned)).collect()
    }

    /// Streams that match all selectors.
    pub fn select(&self, selectors: &[Selector<'_>]) -> Result<OrdinalSet, Corrupt> {
        let mut set = OrdinalSet::all(self.streams());
        for selector in selectors {
            set.keep(&self.streams_matching(selector)?);
            if set.is_empty() {
                break;
            }
        }
        Ok(set)
    }

    fn streams_matching(&self, selector: &Selector<'_>) -> Result<OrdinalSet, Corrupt> {
        let table = self.value_table(selector.name)?;
        match selector.test {
            LabelTest::Is(value) => self.streams_with(table.as_ref(), value),
            LabelTest::IsNot(value) => {
                let mut set = self.streams_with(table.as_ref(), value)?;
                set.invert();
                Ok(set)
            }
            LabelTest::Passes(predicate) => {
                let mut set =
                    if predicate("") { self.streams_without(table.as_ref())? } else { self.no_streams() };
                if let Some(table) = &table {
                    let mut walk = self.symbols.walk();
                    for (value, list) in table.iter() {
                        if predicate(walk.get(value)?) {
                            self.postings.add_list(list, &mut set)?;
                        }
                    }
                }
                Ok(set)
            }
        }
    }

    /// Streams whose label has this value. As in LogQL, the empty value matches streams without the label.
    fn streams_with(&self, table: Option<&ValueTable>, value: &str) -> Result<OrdinalSet, Corrupt> {
        let mut set = if value.is_empty() { self.streams_without(table)? } else { self.no_streams() };
        if let Some(table) = table
            && let Some(symbol) = self.symbols.find(value)?
            && let Some(list) = table.find(symbol)
        {
            self.postings.add_list(list, &mut set)?;
        }
        Ok(set)
    }

    /// Streams without the label.
    fn streams_without(&self, table: Option<&ValueTable>) -> Result<OrdinalSet, Corrupt> {
        let mut set = self.no_streams();
        if let Some(table) = table {
            for (_, list) in table.iter() {
                self.postings.add_list(list, &mut set)?;
            }
        }
        set.invert();
        Ok(set)
    }

    fn no_streams(&self) -> OrdinalSet {
        OrdinalSet::none(self.streams())
    }

    /// Values of a label, each with its list of streams. `None` if no stream has the label.
    fn value_table(&self, name: &str) -> Result<Option<ValueTable>, Corrupt> {
        match self.symbols.find(name)? {
            Some(symbol) => self.postings.values_of(symbol),
            None => Ok(None),
        }
    }

    /// Decodes everything and reports the first error.
    pub(crate) fn verify(&self) -> Result<(), Corrupt> {
        let mut walk = self.symbols.walk();
        for symbol in 0..self.symbols.len() {
            walk.get(symbol as u32)?;
        }
        for stream in 0..self.streams() {
            self.stream_id(stream)?;
            self.labels(stream)?;
            self.spans(stream)?;
        }
        for name in self.postings.names() {
            let mut set = self.no_streams();
            for (value, list) in self.postings.values_of(name)?.iter().flat_map(ValueTable::iter) {
                self.symbols.get(value)?;
                self.postings.add_list(list, &mut set)?;
            }
        }
        Ok(())
    }
}
