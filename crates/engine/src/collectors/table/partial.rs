//! The result of one thread: batches of rows, or of groups.

use std::sync::Arc;

use foldhash::HashMap;
use larch_logql::{EvalError, Memory, QueryBudget};
use larch_proto::sql::{Grouping, TableBatch, TableQuestion, TextColumn};

use super::line::Places;
use super::measure::Totals;
use super::values::{Selected, column_bytes};
use crate::operators::groups::combine_codes;
use crate::operators::marked::Readings;

/// A batch of rows is sent when it has this size. The same as for the parts of other answers.
const ROWS_BYTES: usize = 1 << 20;

/// The same for groups, of which about 80,000 fit without measures. The next batch may repeat them.
const GROUPS_BYTES: usize = 4 << 20;

/// Batches grow by doubling, and the index has a copy of the keys.
const MEMORY_FACTOR: usize = 3;

/// The number of a group or the code of an entry that is not known yet.
const UNKNOWN: u32 = u32::MAX;

#[derive(Debug)]
pub struct PartialTable {
    pub(super) places: Places,
    pub(super) readings: Readings,
    full: Vec<TableBatch>,
    open: TableBatch,
    /// The groups of the open batch, by their keys.
    groups: HashMap<Box<[u8]>, u32>,
    /// For each measure of the open batch.
    totals: Vec<Totals>,
    rows: u64,
    memory: Memory,
}

/// The rows of a chunk that have the same codes.
#[derive(Clone, Copy)]
struct Tally {
    rows: u32,
    example: u32,
    first: i64,
    last: i64,
}

impl Tally {
    const EMPTY: Self = Self { rows: 0, example: 0, first: i64::MAX, last: i64::MIN };
}

impl PartialTable {
    pub(super) fn new(question: &TableQuestion, budget: &Arc<QueryBudget>) -> Self {
        let (places, full, groups) = Default::default();
        Self {
            places,
            readings: Readings::new(1),
            full,
            open: new_batch(question),
            groups,
            totals: new_totals(question),
            rows: 0,
            memory: Memory::of(budget),
        }
    }

    /// The number of rows that were added.
    pub const fn rows(&self) -> u64 {
        self.rows
    }

    pub(super) fn take_batches(&mut self) -> Vec<TableBatch> {
        if !self.open.times_ns.is_empty() {
            self.close_batch(TableBatch::default());
        }
        std::mem::take(&mut self.full)
    }

    /// Returns by how many bytes the result has grown. `times` is by row.
    pub(super) fn add(
        &mut self,
        question: &TableQuestion,
        selected: &Selected,
        times: &[i64],
    ) -> Result<usize, EvalError> {
        if selected.rows.is_empty() {
            return Ok(0);
        }
        let before = self.open_bytes();
        let times: Vec<i64> = selected.rows.iter().map(|row| times[*row as usize]).collect();
        let outputs: Vec<&TextColumn> =
            question.outputs.iter().map(|column| selected.column(*column)).collect();
        self.rows += times.len() as u64;
        match &question.grouping {
            Some(grouping) => self.add_groups(grouping, selected, &outputs, &times)?,
            None => {
                self.open.times_ns.extend(times);
                self.open.texts.iter_mut().zip(outputs).for_each(|(all, more)| append(all, more));
            }
        }
        let after = self.open_bytes();
        if after >= if question.grouping.is_some() { GROUPS_BYTES } else { ROWS_BYTES } {
            self.close_batch(new_batch(question));
        }
        self.memory.take(MEMORY_FACTOR * (after - before))?;
        Ok(after - before)
    }

    /// Unlike its encoded size, this needs no pass over its entries.
    fn open_bytes(&self) -> usize {
        let TableBatch { times_ns, last_times_ns, counts, texts, .. } = &self.open;
        let numbers = (times_ns.len() + last_times_ns.len() + counts.len()) * size_of::<i64>();
        numbers
            + texts.iter().map(column_bytes).sum::<usize>()
            + self.totals.iter().map(Totals::bytes).sum::<usize>()
    }

    fn close_batch(&mut self, next: TableBatch) {
        self.open.totals = self.totals.iter_mut().map(Totals::take).collect();
        self.full.push(std::mem::replace(&mut self.open, next));
        self.groups.clear();
    }

    fn add_groups(
        &mut self,
        grouping: &Grouping,
        selected: &Selected,
        keys: &[&TextColumn],
        times: &[i64],
    ) -> Result<(), EvalError> {
        let step = i64::try_from(grouping.step_ns).unwrap_or(i64::MAX);
        let (mut codes, mut count) = number_steps(times, step);
        for key in keys {
            count = combine_codes(&mut codes, count, &key.codes, key.ends.len() + 1);
        }
        let mut tallies = vec![Tally::EMPTY; count];
        for (row, (code, time)) in (0..).zip(codes.iter().zip(times)) {
            let tally = &mut tallies[*code as usize];
            *tally = Tally {
                rows: tally.rows + 1,
                example: row,
                first: tally.first.min(*time),
                last: tally.last.max(*time),
            };
        }
        // Rows can share a large value, of which each of their groups gets a copy.
        let mut groups = vec![UNKNOWN; count];
        let mut key = Vec::new();
        let mut copies = Memory::of(self.memory.budget());
        for (group, tally) in groups.iter_mut().zip(tallies).filter(|(_, tally)| tally.rows > 0) {
            let row = tally.example as usize;
            write_key(&mut key, tally.first.checked_div_euclid(step).unwrap_or(0), keys, row);
            *group = match self.groups.get(key.as_slice()) {
                Some(known) => *known,
                None => {
                    copies.take(MEMORY_FACTOR * key.len())?;
                    self.add_group(&key, keys, row, tally.first)
                }
            };
            let open = &mut self.open;
            let group = *group as usize;
            open.counts[group] += u64::from(tally.rows);
            open.times_ns[group] = open.times_ns[group].min(tally.first);
            open.last_times_ns[group] = open.last_times_ns[group].max(tally.last);
        }
        for (measure, totals) in grouping.measures.iter().zip(&mut self.totals) {
            let of_rows = codes.iter().map(|code| groups[*code as usize]);
            totals.add_rows(selected.column(measure.column), of_rows, self.groups.len(), &mut copies)?;
        }
        Ok(())
    }

    fn add_group(&mut self, key: &[u8], keys: &[&TextColumn], row: usize, time: i64) -> u32 {
        let open = &mut self.open;
        let number = self.groups.len() as u32;
        self.groups.insert(key.into(), number);
        open.times_ns.push(time);
        open.last_times_ns.push(time);
        open.counts.push(0);
        for (column, values) in open.texts.iter_mut().zip(keys) {
            let code = column.copy_entry(values, values.codes[row]);
            column.codes.push(code);
        }
        number
    }
}

fn new_batch(question: &TableQuestion) -> TableBatch {
    TableBatch { texts: vec![TextColumn::default(); question.outputs.len()], ..TableBatch::default() }
}

fn new_totals(question: &TableQuestion) -> Vec<Totals> {
    let measures = question.grouping.iter().flat_map(|grouping| &grouping.measures);
    measures.map(|measure| Totals::new(measure.kind())).collect()
}

/// Copies only the entries that rows use.
fn append(all: &mut TextColumn, more: &TextColumn) {
    let mut codes = vec![UNKNOWN; more.ends.len() + 1];
    for code in &more.codes {
        let new = &mut codes[*code as usize];
        if *new == UNKNOWN {
            *new = all.copy_entry(more, *code);
        }
        all.codes.push(*new);
    }
}

/// Gives times the same code if they are in the same step. There must be one. Also returns the number of codes.
fn number_steps(times: &[i64], step: i64) -> (Vec<u32>, usize) {
    if step == 0 {
        return (vec![0; times.len()], 1);
    }
    let (first, last) =
        times.iter().fold((i64::MAX, i64::MIN), |(first, last), time| (first.min(*time), last.max(*time)));
    let start = first.saturating_sub(first.rem_euclid(step));
    let length = step.unsigned_abs();
    let number_of = |time: i64| time.wrapping_sub(start).cast_unsigned() / length;
    if number_of(last) < times.len() as u64 {
        return (times.iter().map(|time| number_of(*time) as u32).collect(), number_of(last) as usize + 1);
    }
    let mut known = HashMap::<u64, u32>::default();
    let code_of = |time: &i64| {
        let next = known.len() as u32;
        *known.entry(number_of(*time)).or_insert(next)
    };
    let codes = times.iter().map(code_of).collect();
    (codes, known.len())
}

fn write_key(key: &mut Vec<u8>, step: i64, columns: &[&TextColumn], row: usize) {
    key.clear();
    key.extend(step.to_le_bytes());
    for column in columns {
        // UTF-8 has neither 0xfe nor 0xff.
        key.extend_from_slice(column.get(row).map_or(&[0xfe], str::as_bytes));
        key.extend([0xff, column.kind(column.codes[row]) as u8]);
    }
}
