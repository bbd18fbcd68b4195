//! The labels of one row: from its stream, its metadata, and its stages.

mod restored;

use larch_types::{ByteSize, Labels};
use xxhash_rust::xxh3::xxh3_64;

use crate::stage::hints::is_joined;
use crate::stage::{ErrorName, Hints};

/// The class of the row's last error.
pub(crate) const ERROR_LABEL: &str = "__error__";
/// The text of the row's last error.
pub(crate) const DETAILS_LABEL: &str = "__error_details__";
/// Marks an error that must not fail a metric query, because the query filters or groups by the error label.
pub(crate) const PRESERVE_LABEL: &str = "__preserve_error__";

const EXTRACTED_SUFFIX: &str = "_extracted";

/// With more entries than this, names are found through a hash table.
pub(super) const SCAN_MAX: usize = 32;

/// Maximum size of the values of a row. The budget is checked only between stages, but one stage can copy a line
/// thousands of times: `json a="x", b="x", …`.
pub(super) const MAX_VALUES_BYTES: ByteSize = ByteSize::mib(64);

/// The origin of a label. Clients can ask for the labels of each origin separately.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Category {
    Stream,
    Metadata,
    /// Made by a stage.
    Parsed,
}

/// One label of a row.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct LabelRef<'r> {
    pub name: &'r str,
    /// Parsers copy bytes from lines, which need not be UTF-8.
    pub value: &'r [u8],
    pub category: Category,
}

#[derive(Debug, Clone, Copy)]
struct Entry {
    hash: u32,
    name: TextSpan,
    value: TextSpan,
    category: Category,
    /// Deleted entries stay, because of `is_made`.
    live: bool,
    /// A stage has made a label of this name. Parsers do not extract the name again, even if the label was
    /// deleted since.
    is_made: bool,
    /// Only in a restored row, which has no stream: see [`LabelState::is_in_stream`].
    is_in_stream: bool,
}

/// All that stages can see of a label, apart from its value.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
pub struct LabelState {
    /// The stream has the name, even if the label was deleted since.
    pub is_in_stream: bool,
    /// `None` if the row does not have the label.
    pub origin: Option<Category>,
    /// A stage has made a label of this name, so parsers do not extract it again.
    pub is_made: bool,
}

impl LabelState {
    /// Whether parsers give their label of this name a suffix.
    pub fn is_taken(self) -> bool {
        self.is_in_stream || self.origin == Some(Category::Metadata)
    }
}

#[derive(Debug, Clone, Copy)]
struct TextSpan {
    start: u32,
    end: u32,
}

impl TextSpan {
    fn range(self) -> std::ops::Range<usize> {
        self.start as usize..self.end as usize
    }
}

/// Names and values are in two buffers, which all rows of a scan reuse.
#[derive(Debug, Default)]
pub struct RowLabels<'a> {
    stream: Option<&'a Labels>,
    /// Whether each stream label was deleted, by index.
    hidden: Vec<bool>,
    names: String,
    values: Vec<u8>,
    entries: Vec<Entry>,
    /// Indexes into `entries` plus one, by hash. Used with more than `SCAN_MAX` entries.
    table: Vec<u32>,
    error: Vec<u8>,
    details: Vec<u8>,
    preserves_error: bool,
    /// Whether any label was set or deleted.
    touched: bool,
    has_metadata: bool,
    /// The number of entries that stages have made.
    made: usize,
}

impl<'a> RowLabels<'a> {
    pub(crate) fn begin(&mut self, stream: &'a Labels) {
        self.stream = Some(stream);
        self.hidden.clear();
        self.names.clear();
        self.values.clear();
        self.entries.clear();
        self.table.clear();
        self.error.clear();
        self.details.clear();
        self.preserves_error = false;
        self.touched = false;
        self.has_metadata = false;
        self.made = 0;
    }

    /// The memory of the buffers.
    pub(crate) fn capacity(&self) -> usize {
        let tables = self.entries.capacity() * size_of::<Entry>() + self.table.capacity() * size_of::<u32>();
        self.names.capacity() + self.values.capacity() + tables
    }

    /// Whether further values are dropped. The query must then fail.
    pub(super) fn is_full(&self) -> bool {
        self.values.len() > MAX_VALUES_BYTES.as_usize()
    }

    /// Adds a pair of metadata. The name gets a suffix if the stream has it. The names of errors set the
    /// error.
    pub(crate) fn add_metadata(&mut self, name: &str, value: &[u8]) {
        match name {
            ERROR_LABEL => replace(&mut self.error, value),
            DETAILS_LABEL => replace(&mut self.details, value),
            _ => {
                let suffix = if self.stream_index(name).is_some() { EXTRACTED_SUFFIX } else { "" };
                self.has_metadata = true;
                let at = self.entry_for(name, suffix);
                self.store(at, value, Category::Metadata);
            }
        }
    }

    /// The value that filters, templates and groupings see.
    pub fn get(&self, name: &str) -> Option<&[u8]> {
        self.named(name).map(|label| label.value)
    }

    /// The label with this name, except the labels of errors.
    pub(crate) fn named(&self, name: &str) -> Option<LabelRef<'_>> {
        if !self.entries.is_empty()
            && let Some(at) = self.find(hash(name, ""), name, "")
            && self.entries[at].live
        {
            return Some(self.label_of(&self.entries[at]));
        }
        let index = self.stream_index(name)?;
        let name = self.stream_name(index)?;
        let value = self.stream_value(index)?;
        Some(LabelRef { name, value, category: Category::Stream })
    }

    /// Like `get`, with the error state under the names of its labels.
    pub fn get_with_errors(&self, name: &str) -> Option<&[u8]> {
        match name {
            ERROR_LABEL => (!self.error.is_empty()).then_some(&self.error),
            DETAILS_LABEL => (!self.details.is_empty()).then_some(&self.details),
            _ => self.get(name),
        }
    }

    pub fn error(&self) -> Option<&[u8]> {
        self.get_with_errors(ERROR_LABEL)
    }

    /// Sets the error. Without new details those of an earlier error stay.
    pub(crate) fn set_error(&mut self, name: ErrorName, details: Option<&str>) {
        replace(&mut self.error, name.as_str().as_bytes());
        if let Some(details) = details {
            replace(&mut self.details, details.as_bytes());
        }
    }

    /// Sets the error of a parser, and marks it if the query filters or groups by errors.
    pub(crate) fn set_parser_error(&mut self, name: ErrorName, details: Option<&str>, hints: &Hints) {
        self.set_error(name, details);
        self.preserves_error |= hints.preserves_errors();
    }

    pub(crate) fn clear_error(&mut self) {
        self.error.clear();
    }

    pub(crate) fn clear_details(&mut self) {
        self.details.clear();
    }

    /// Sets a label that the query names, such as in `label_format`. It replaces a label with the same name
    /// and never gets a suffix.
    pub(crate) fn set(&mut self, name: &str, value: &[u8]) {
        let at = self.entry_for(name, "");
        self.store(at, value, Category::Parsed);
    }

    /// Adds a pair that a parser found. The name gets a suffix if the stream or the metadata has it. A label
    /// that another stage has made stays as it is. `write` appends the value; it is called only if the label
    /// is needed. Returns whether the label was added.
    pub(crate) fn extract(&mut self, name: &str, hints: &Hints, write: impl FnOnce(&mut Vec<u8>)) -> bool {
        hints.may_want(name.as_bytes()) && self.extract_as(name, self.suffix_for(name), hints, write)
    }

    /// Like `extract`, with a given suffix.
    pub(crate) fn extract_as(
        &mut self,
        name: &str,
        suffix: &'static str,
        hints: &Hints,
        write: impl FnOnce(&mut Vec<u8>),
    ) -> bool {
        let hash = hash(name, suffix);
        let known = self.find(hash, name, suffix);
        if known.is_some_and(|at| self.entries[at].is_made) || !hints.wants(name, suffix) {
            return false;
        }
        let at = known.unwrap_or_else(|| self.push_entry(hash, name, suffix));
        self.place(at, Category::Parsed, write);
        true
    }

    pub(crate) fn suffix_for(&self, name: &str) -> &'static str {
        if self.is_taken(name) { EXTRACTED_SUFFIX } else { "" }
    }

    /// Sets the label of an extraction, such as `json a="path"`. The name gets a suffix if the stream or the
    /// metadata has it. The last value wins.
    pub(crate) fn assign(&mut self, name: &str, write: impl FnOnce(&mut Vec<u8>)) {
        let suffix = self.suffix_for(name);
        let at = self.entry_for(name, suffix);
        self.place(at, Category::Parsed, write);
    }

    /// Whether the stream or the metadata has the name. A stream label counts even after it was deleted.
    pub(crate) fn is_taken(&self, name: &str) -> bool {
        if self.stream_index(name).is_some() {
            return true;
        }
        let found = if self.has_metadata { self.find(hash(name, ""), name, "") } else { None };
        found.is_some_and(|at| self.state(at).is_taken())
    }

    /// Whether stages have made every label that the query needs, so that parsers have nothing left to do.
    pub(crate) fn has_all(&self, hints: &Hints) -> bool {
        let is_made =
            |name: &str| self.find(hash(name, ""), name, "").is_some_and(|at| self.entries[at].is_made);
        hints.names().is_some_and(|names| names.len() <= self.made && names.iter().all(|name| is_made(name)))
    }

    /// Deletes the label, regardless of its origin.
    pub(crate) fn delete(&mut self, name: &str) {
        self.touched = true;
        if let Some(at) = self.find(hash(name, ""), name, "") {
            self.entries[at].live = false;
        }
        if let Some(index) = self.stream_index(name) {
            self.hide(index);
        }
    }

    /// Deletes the labels for which `keep` returns false.
    pub(crate) fn retain(&mut self, keep: impl Fn(&str, &[u8]) -> bool) {
        for index in 0..self.stream.map_or(0, Labels::len) {
            if let Some(name) = self.stream_name(index)
                && let Some(value) = self.get(name)
                && !keep(name, value)
            {
                self.hide(index);
                self.touched = true;
            }
        }
        for entry in self.entries.iter_mut().filter(|entry| entry.live) {
            if !keep(&self.names[entry.name.range()], &self.values[entry.value.range()]) {
                entry.live = false;
                self.touched = true;
            }
        }
    }

    /// All labels, sorted by name, including the error.
    pub fn sorted<'r>(&'r self) -> Vec<LabelRef<'r>> {
        let mut out = Vec::new();
        for index in 0..self.stream.map_or(0, Labels::len) {
            if let (Some(name), Some(value)) = (self.stream_name(index), self.stream_value(index))
                && !self.is_overridden(name)
            {
                out.push(LabelRef { name, value, category: Category::Stream });
            }
        }
        for entry in self.entries.iter().filter(|entry| entry.live) {
            out.push(self.label_of(entry));
        }
        // A line or a stream can have labels with the names of the error.
        let mut replace_label = |name: &'r str, value: &'r [u8]| {
            out.retain(|label| label.name != name);
            out.push(LabelRef { name, value, category: Category::Parsed });
        };
        if !self.error.is_empty() {
            replace_label(ERROR_LABEL, &self.error);
            if self.preserves_error {
                replace_label(PRESERVE_LABEL, b"true");
            }
        }
        // Leftover details of an error are hidden if nothing else of the row has changed, as in Loki.
        if !self.details.is_empty() && (self.touched || !self.error.is_empty()) {
            replace_label(DETAILS_LABEL, &self.details);
        }
        out.sort_unstable_by_key(|label| label.name);
        out
    }

    fn label_of(&self, entry: &Entry) -> LabelRef<'_> {
        let name = &self.names[entry.name.range()];
        let value = &self.values[entry.value.range()];
        LabelRef { name, value, category: entry.category }
    }

    fn stream_index(&self, name: &str) -> Option<usize> {
        let labels = self.stream?.iter().as_slice();
        // Streams have few labels, and most differ from the name in length.
        labels.iter().position(|label| *label.name == *name)
    }

    fn stream_name(&self, index: usize) -> Option<&'a str> {
        self.stream?.iter().as_slice().get(index).map(|label| &*label.name)
    }

    /// The value, unless the label was deleted.
    fn stream_value(&self, index: usize) -> Option<&'a [u8]> {
        if self.hidden.get(index).copied().unwrap_or(false) {
            return None;
        }
        self.stream?.iter().as_slice().get(index).map(|label| label.value.as_bytes())
    }

    fn hide(&mut self, index: usize) {
        if self.hidden.len() <= index {
            self.hidden.resize(index + 1, false);
        }
        self.hidden[index] = true;
    }

    fn is_overridden(&self, name: &str) -> bool {
        !self.entries.is_empty()
            && self.find(hash(name, ""), name, "").is_some_and(|at| self.entries[at].live)
    }

    fn find(&self, hash: u32, name: &str, suffix: &str) -> Option<usize> {
        let is_it =
            |entry: &Entry| entry.hash == hash && is_joined(&self.names[entry.name.range()], name, suffix);
        if self.table.is_empty() {
            return self.entries.iter().position(is_it);
        }
        let mask = self.table.len() - 1;
        let mut slot = hash as usize & mask;
        loop {
            let at = (self.table[slot] as usize).checked_sub(1)?;
            if is_it(&self.entries[at]) {
                return Some(at);
            }
            slot = (slot + 1) & mask;
        }
    }

    /// Finds or adds the entry of a name.
    fn entry_for(&mut self, name: &str, suffix: &str) -> usize {
        let hash = hash(name, suffix);
        self.find(hash, name, suffix).unwrap_or_else(|| self.push_entry(hash, name, suffix))
    }

    fn push_entry(&mut self, hash: u32, name: &str, suffix: &str) -> usize {
        let start = self.names.len();
        self.names.push_str(name);
        self.names.push_str(suffix);
        let name = span(start, self.names.len());
        let at = self.entries.len();
        self.entries.push(Entry {
            hash,
            name,
            value: span(0, 0),
            category: Category::Parsed,
            live: false,
            is_made: false,
            is_in_stream: false,
        });
        if at >= SCAN_MAX {
            self.index(at);
        }
        at
    }

    /// Adds the last entry to the table, which is at most half full.
    fn index(&mut self, last: usize) {
        if 2 * (last + 1) <= self.table.len() {
            insert(&mut self.table, self.entries[last].hash, last);
            return;
        }
        let slots = (4 * (last + 1)).next_power_of_two();
        self.table.clear();
        self.table.resize(slots, 0);
        for (at, entry) in self.entries.iter().enumerate() {
            insert(&mut self.table, entry.hash, at);
        }
    }

    fn store(&mut self, at: usize, value: &[u8], category: Category) {
        self.place(at, category, |out| out.extend_from_slice(value));
    }

    /// Sets the value of an entry to the bytes that `write` appends.
    fn place(&mut self, at: usize, category: Category, write: impl FnOnce(&mut Vec<u8>)) {
        let start = self.values.len();
        if !self.is_full() {
            write(&mut self.values);
        }
        self.touched = true;
        let entry = &mut self.entries[at];
        entry.value = span(start, self.values.len());
        entry.category = category;
        entry.live = true;
        if category == Category::Parsed && !entry.is_made {
            entry.is_made = true;
            self.made += 1;
        }
    }
}

fn insert(table: &mut [u32], hash: u32, at: usize) {
    let mask = table.len() - 1;
    let mut slot = hash as usize & mask;
    while table[slot] != 0 {
        slot = (slot + 1) & mask;
    }
    table[slot] = at as u32 + 1;
}

/// Offsets fit into 32 bits: lines are much smaller than 4 GiB, and a row holds only a few copies of its
/// line.
fn span(start: usize, end: usize) -> TextSpan {
    TextSpan { start: start as u32, end: end as u32 }
}

/// The hash of a name with its suffix.
fn hash(name: &str, suffix: &str) -> u32 {
    let hash = xxh3_64(name.as_bytes());
    if suffix.is_empty() {
        return hash as u32;
    }
    // Equal names must have equal hashes, whether the suffix is part of the name or not.
    let whole = [name, suffix].concat();
    xxh3_64(whole.as_bytes()) as u32
}

fn replace(buffer: &mut Vec<u8>, value: &[u8]) {
    buffer.clear();
    buffer.extend_from_slice(value);
}
