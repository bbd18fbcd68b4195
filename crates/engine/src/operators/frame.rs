//! The selected rows of a chunk, while operators run on them.
//!
//! Rows with the same *layout* have their line and each label in the same place:
//!
//! ```text
//! | json | line_format "{{.log}}"    line: column 3    app: the stream    log: column 3    user: absent
//! ```

use std::borrow::Cow;
use std::sync::Arc;

use foldhash::HashMap;
use larch_logql::QueryBudget;
use larch_logql::stage::{Category, ErrorName, LabelState};
use larch_segment::{Chunk, Decoder};
use larch_types::Timestamp;

use crate::operators::source::{Halt, SourceId, Sources};
use crate::plan::stages::StagePlan;
use crate::scan::chunk_rows::ChunkRows;
use crate::scan::metadata::ChunkMetadata;

/// Real chunks have a few dozen. Operators take time for each layout and skeleton.
const MAX_LAYOUTS: usize = 1 << 10;

/// The code of a layout that is not known yet.
const UNKNOWN: u32 = u32::MAX;

/// What a frame reads.
#[derive(Clone, Copy)]
pub(crate) struct FrameInput<'c> {
    pub(crate) plan: &'c StagePlan,
    pub(crate) planned: &'c ChunkRows,
    /// Needs lines only if an operator reads them.
    pub(crate) chunk: &'c Chunk,
    /// At least that with the names of the plan's labels.
    pub(crate) metadata: &'c ChunkMetadata<'c>,
    pub(crate) now: Timestamp,
    pub(crate) budget: &'c Arc<QueryBudget>,
}

/// Lists of rows ascend. Other lists are by row of the chunk, and have no meaning for rows that are not selected.
pub(crate) struct Frame<'c> {
    pub(super) input: FrameInput<'c>,
    pub(super) rows: Vec<u32>,
    pub(super) layout_of: Vec<u32>,
    pub(super) layouts: Vec<Layout>,
    /// Empty until a row has an error.
    pub(super) errors: Vec<Option<ErrorName>>,
    pub(super) sources: Sources<'c>,
    /// If set, it takes the rows whose lines a parser would have to read.
    pub(super) undecided: Option<Vec<u32>>,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) struct Layout {
    pub(super) line: SourceId,
    /// By label.
    pub(super) states: Vec<LabelState>,
    pub(super) values: Vec<SourceId>,
    /// Only while a parser runs.
    pub(super) left: Left,
}

/// What a parser still has to do for the rows of a layout, after it has read their skeleton.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum Left {
    Nothing,
    SetError(ErrorName),
    /// Parse the lines that contain a needed key.
    Search,
    Parse(SourceId),
}

/// A text of each row.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Part {
    Line,
    Label(usize),
    /// The line, or as much of it as the current parser needs.
    ParserInput,
}

/// Numbers distinct layouts.
#[derive(Default)]
pub(super) struct LayoutTable {
    pub(super) all: Vec<Layout>,
    numbers: HashMap<Layout, u32>,
    last: usize,
}

impl<'c> Frame<'c> {
    pub(crate) fn rows(&self) -> &[u32] {
        &self.rows
    }

    pub(crate) fn into_rows(self) -> Vec<u32> {
        self.rows
    }

    /// The rows whose lines were rebuilt.
    pub(crate) const fn rebuilt_rows(&self) -> usize {
        self.sources.rebuilt_rows
    }

    /// Removes the rows with an error or with this label, and returns them.
    pub(crate) fn take_failed(&mut self, label: Option<usize>) -> Vec<u32> {
        let has_label = |layout: &Layout| label.is_some_and(|label| layout.values[label] != SourceId::ABSENT);
        if self.errors.is_empty() && !self.layouts.iter().any(has_label) {
            return Vec::new();
        }
        let has_failed = |row: &mut u32| {
            self.errors.get(*row as usize).is_some_and(Option::is_some)
                || has_label(&self.layouts[self.layout_of[*row as usize] as usize])
        };
        self.rows.extract_if(.., has_failed).collect()
    }

    /// Counts memory that the caller has made from values, until the frame ends.
    pub(crate) fn hold(&mut self, bytes: usize) -> Result<(), Halt> {
        self.sources.hold(bytes)
    }

    /// Calls `each` about once for each distinct value that the selected rows have. Returns the results by row.
    pub(crate) fn map<T: Copy>(
        &mut self,
        part: Part,
        absent: T,
        mut each: impl FnMut(&[u8]) -> Result<T, Halt>,
    ) -> Result<Vec<T>, Halt> {
        let mut results = vec![absent; self.layout_of.len()];
        for (source, rows) in self.by_source(part, &self.rows) {
            self.sources.map(source, &rows, &mut results, &mut each)?;
        }
        Ok(results)
    }

    /// Splits rows by the source of a part. Leaves out those that do not have it.
    pub(super) fn by_source<'r>(&self, part: Part, rows: &'r [u32]) -> Vec<(SourceId, Cow<'r, [u32]>)> {
        let of_layouts: Vec<SourceId> = self.layouts.iter().map(|layout| layout.source(part)).collect();
        let mut sources = of_layouts.clone();
        sources.sort_unstable();
        sources.dedup();
        if let [only] = sources[..] {
            let is_present = only != SourceId::ABSENT && !rows.is_empty();
            return Vec::from_iter(is_present.then(|| (only, rows.into())));
        }
        let places: Vec<usize> =
            of_layouts.iter().map(|one| sources.partition_point(|other| other < one)).collect();
        let mut lists = vec![Vec::new(); sources.len()];
        for row in rows {
            lists[places[self.layout_of[*row as usize] as usize]].push(*row);
        }
        let all = sources.into_iter().zip(lists);
        let present = all.filter(|(source, rows)| *source != SourceId::ABSENT && !rows.is_empty());
        present.map(|(source, rows)| (source, rows.into())).collect()
    }

    /// Gives each selected row a new layout, which depends on its layout and its class. `classes` are by row, and below `count`.
    pub(super) fn split(
        &mut self,
        classes: &[u32],
        count: usize,
        mut next: impl FnMut(&mut Sources<'c>, &Layout, usize) -> Result<Layout, Halt>,
    ) -> Result<(), Halt> {
        let cells = self.layouts.len() * count;
        if cells == 1 && !self.rows.is_empty() {
            self.layouts[0] = next(&mut self.sources, &self.layouts[0], 0)?;
            return Ok(());
        }
        self.sources.hold(cells * size_of::<u32>())?;
        let mut known = vec![UNKNOWN; cells];
        let mut table = LayoutTable::default();
        for row in &self.rows {
            let layout = &mut self.layout_of[*row as usize];
            let class = classes[*row as usize] as usize;
            let cell = &mut known[*layout as usize * count + class];
            if *cell == UNKNOWN {
                self.input.budget.check()?;
                *cell = table.number(&next(&mut self.sources, &self.layouts[*layout as usize], class)?)?;
            }
            *layout = *cell;
        }
        self.layouts = table.all;
        self.sources.release(cells * size_of::<u32>());
        Ok(())
    }

    pub(super) fn error(&self, row: u32) -> Option<ErrorName> {
        self.errors.get(row as usize).copied().flatten()
    }

    pub(super) fn set_error(&mut self, row: u32, error: ErrorName) {
        self.errors.resize(self.layout_of.len(), None);
        self.errors[row as usize] = Some(error);
    }

    pub(super) fn decoder(&mut self) -> &mut Decoder {
        self.sources.decoder
    }
}

impl Layout {
    pub(super) fn new(labels: usize) -> Self {
        let states = vec![LabelState::default(); labels];
        Self { line: SourceId::LINE, states, values: vec![SourceId::ABSENT; labels], left: Left::Nothing }
    }

    pub(super) fn source(&self, part: Part) -> SourceId {
        match (part, self.left) {
            (Part::Label(label), _) => self.values[label],
            (Part::ParserInput, Left::Parse(source)) => source,
            (Part::Line | Part::ParserInput, _) => self.line,
        }
    }

    pub(super) fn set(&mut self, label: usize, origin: Category, value: SourceId) {
        self.states[label].origin = Some(origin);
        self.states[label].is_made |= origin == Category::Parsed;
        self.values[label] = value;
    }

    pub(super) fn delete(&mut self, label: usize) {
        self.states[label].origin = None;
        self.values[label] = SourceId::ABSENT;
    }
}

impl LayoutTable {
    /// Starts with these layouts, which keep their numbers.
    pub(super) fn after(all: Vec<Layout>) -> Self {
        Self { all, ..Self::default() }
    }

    pub(super) fn number(&mut self, layout: &Layout) -> Result<u32, Halt> {
        if self.all.get(self.last) != Some(layout) {
            self.last = self.numbers.get(layout).map_or(self.all.len(), |number| *number as usize);
        }
        if self.last == self.all.len() {
            if self.last == MAX_LAYOUTS {
                return Err(Halt::NeedsRows);
            }
            self.numbers.insert(layout.clone(), self.last as u32);
            self.all.push(layout.clone());
        }
        Ok(self.last as u32)
    }
}
