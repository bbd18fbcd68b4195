//! The row that a pipeline works on.

use std::sync::Arc;

use larch_types::{ByteSize, Labels, Timestamp};

use crate::budget::{BudgetError, Memory, QueryBudget};
use crate::stage::RowLabels;
use crate::stage::labels::MAX_VALUES_BYTES;

/// A row in a pipeline. All rows of a scan are loaded into one `Row`, so that its buffers are allocated once.
#[derive(Debug)]
pub struct Row<'a> {
    pub(crate) line: Line<'a>,
    pub(crate) labels: RowLabels<'a>,
    pub(crate) scratch: Scratch,
    /// Whether a template exceeded a limit. Unlike `__error__`, no later stage can remove this.
    pub(crate) has_hit_template_limit: bool,
    timestamp: Timestamp,
    now: Timestamp,
    /// The memory of the buffers beyond `UNCOUNTED_BYTES`.
    pub(super) memory: Memory,
    /// The reason if the work on the row ended early.
    end: Option<BudgetError>,
}

/// The buffers of a row are counted only above this size. Nearly all rows stay below it.
const UNCOUNTED_BYTES: usize = 64 << 10;

/// Maximum size of a row, independent of the budget of the query: offsets into its buffers have 32 bits.
const MAX_ROW_BYTES: ByteSize = ByteSize::gib(1);

/// Buffers that stages reuse.
#[derive(Debug, Default)]
pub(crate) struct Scratch {
    pub(crate) name: String,
    pub(crate) bytes: Vec<u8>,
}

/// The current line.
#[derive(Debug, Default)]
pub(crate) struct Line<'a> {
    /// The stored line, until a stage changes it.
    loaded: Option<&'a [u8]>,
    changed: Vec<u8>,
    spare: Vec<u8>,
}

impl<'a> Row<'a> {
    /// `now` is the time of the query, which templates can read.
    pub fn new(now: Timestamp) -> Self {
        Self::within(now, &QueryBudget::new(MAX_ROW_BYTES))
    }

    /// A row of a query that has a budget and can be stopped.
    pub fn within(now: Timestamp, budget: &Arc<QueryBudget>) -> Self {
        Self {
            line: Line::default(),
            labels: RowLabels::default(),
            scratch: Scratch::default(),
            has_hit_template_limit: false,
            timestamp: Timestamp::EPOCH,
            now,
            memory: Memory::of(budget),
            end: None,
        }
    }

    /// Loads a row and drops the previous one.
    pub fn load(&mut self, stream: &'a Labels, timestamp: Timestamp, line: &'a [u8]) {
        self.labels.begin(stream);
        self.line.loaded = Some(line);
        self.has_hit_template_limit = false;
        self.timestamp = timestamp;
    }

    /// Adds a pair of metadata. Call it after `load` and before any stage.
    pub fn add_metadata(&mut self, name: &str, value: &[u8]) {
        self.labels.add_metadata(name, value);
    }

    pub fn line(&self) -> &[u8] {
        self.line.bytes()
    }

    pub fn labels(&self) -> &RowLabels<'a> {
        &self.labels
    }

    pub fn timestamp(&self) -> Timestamp {
        self.timestamp
    }

    pub(crate) fn now(&self) -> Timestamp {
        self.now
    }

    pub(crate) fn budget(&self) -> &Arc<QueryBudget> {
        self.memory.budget()
    }

    /// A stage with many operands checks this between them. It must then keep the row, so that
    /// [`Row::may_continue`] records the reason.
    pub(super) fn is_stopped(&self) -> bool {
        self.memory.budget().is_stopped()
    }

    /// Whether stages may continue with the row. If not, the row is dropped, and [`Row::check`] returns the
    /// reason.
    pub(crate) fn may_continue(&mut self) -> bool {
        if self.end.is_none() {
            self.end = self.count().err();
        }
        self.end.is_none()
    }

    /// Fails if the work on a row ended early. The query then has no answer.
    pub fn check(&self) -> Result<(), BudgetError> {
        self.end.map_or(Ok(()), Err)
    }

    fn count(&mut self) -> Result<(), BudgetError> {
        self.memory.budget().check()?;
        if self.labels.is_full() {
            return Err(BudgetError::Memory(MAX_VALUES_BYTES));
        }
        let held = self.line.capacity() + self.labels.capacity() + self.scratch.capacity();
        let counted = self.memory.used() as usize + UNCOUNTED_BYTES;
        if held <= counted {
            return Ok(());
        }
        if held > MAX_ROW_BYTES.as_usize() {
            return Err(BudgetError::Memory(MAX_ROW_BYTES));
        }
        self.memory.take(held - counted)
    }
}

impl Scratch {
    fn capacity(&self) -> usize {
        self.name.capacity() + self.bytes.capacity()
    }
}

impl Line<'_> {
    fn capacity(&self) -> usize {
        self.changed.capacity() + self.spare.capacity()
    }

    pub(crate) fn bytes(&self) -> &[u8] {
        self.loaded.unwrap_or(&self.changed)
    }

    /// Replaces the line. `make` appends the new line to the buffer and returns whether to use it.
    pub(crate) fn replace(&mut self, make: impl FnOnce(&[u8], &mut Vec<u8>) -> bool) {
        let mut new = std::mem::take(&mut self.spare);
        new.clear();
        if make(self.bytes(), &mut new) {
            self.spare = std::mem::replace(&mut self.changed, new);
            self.loaded = None;
        } else {
            self.spare = new;
        }
    }
}
