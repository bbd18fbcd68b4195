//! Runs a stage of the reference evaluator once for each combination of the values that it reads.

use std::collections::BTreeMap;

use larch_logql::stage::{CompiledStage, ErrorName, PartialRow};

use crate::operators::frame::{Frame, Layout, LayoutTable, Left, Part};
use crate::operators::groups::Groups;
use crate::operators::outputs::Outputs;
use crate::operators::source::{Halt, SourceId, Sources};
use crate::plan::stages::ValueStage;

/// Where the rows have one part.
struct Input {
    part: Part,
    /// By row: the entry in its source.
    entries: Vec<u32>,
}

/// The first row of a group, and the error that the stage has given it.
#[derive(Clone, Copy)]
struct Model {
    row: usize,
    error: Option<ErrorName>,
}

impl Frame<'_> {
    pub(super) fn run_stage(&mut self, stage: &ValueStage) -> Result<(), Halt> {
        let mut parts: Vec<Part> = stage.labels.iter().map(|label| Part::Label(*label)).collect();
        parts.extend(stage.reads_line.then_some(Part::Line));
        self.run_on(&stage.stage, &parts, stage.changes_line, &self.rows.clone())
    }

    /// The line must be the last part.
    pub(super) fn run_on(
        &mut self,
        stage: &CompiledStage,
        parts: &[Part],
        changes_line: bool,
        rows: &[u32],
    ) -> Result<(), Halt> {
        let mut groups = Groups::new(rows.len());
        groups.codes = rows.iter().map(|row| self.layout_of[*row as usize]).collect();
        groups.count = self.layouts.len();
        if parts.len() > 1 {
            self.decode_together(parts, rows)?;
        }
        let mut inputs = Vec::new();
        for part in parts {
            inputs.push(self.read_input(*part, rows, &mut groups)?);
        }
        let labels = self.input.plan.labels.len();
        let mut work = PartialRow::new(&self.input.plan.labels, self.input.now, self.input.budget);
        let mut outputs = Outputs::new(labels, self.layout_of.len());
        let mut table = LayoutTable::after(self.layouts.clone());
        let mut layout = Layout::new(labels);
        let mut models: Vec<Option<Model>> = vec![None; groups.count];
        let mut buffer = Vec::new();
        for (row, group) in rows.iter().zip(&groups.codes) {
            let row = *row as usize;
            let model = match models[*group as usize] {
                Some(model) => {
                    self.layout_of[row] = self.layout_of[model.row];
                    outputs.copy(model.row, row..row + 1);
                    model
                }
                None => {
                    let before = &self.layouts[self.layout_of[row] as usize];
                    load(&mut work, before, &inputs, row, &self.sources, &mut buffer);
                    work.run(stage)?;
                    layout.line = before.line;
                    layout.left = Left::Nothing;
                    for label in 0..labels {
                        layout.states[label] = work.state(label);
                        layout.values[label] = match work.written(label) {
                            Some(value) => outputs.set(label, row, value, &mut self.sources)?,
                            None if layout.states[label].origin.is_none() => SourceId::ABSENT,
                            None => before.values[label],
                        };
                    }
                    // A template that fails leaves the line as it is.
                    if changes_line && work.error().is_none() {
                        layout.line = outputs.set(labels, row, work.line(), &mut self.sources)?;
                    }
                    self.layout_of[row] = table.number(&layout)?;
                    *models[*group as usize].insert(Model { row, error: work.error() })
                }
            };
            if let Some(error) = model.error {
                self.set_error(row as u32, error);
            }
        }
        self.layouts = table.all;
        outputs.finish(&mut self.sources)
    }

    /// Several parts can have one source in different rows. Decoding it again for the second would renumber its entries.
    fn decode_together(&mut self, parts: &[Part], rows: &[u32]) -> Result<(), Halt> {
        let mut users = BTreeMap::<SourceId, Vec<u32>>::new();
        for (source, rows) in parts.iter().flat_map(|part| self.by_source(*part, rows)) {
            users.entry(source).or_default().extend_from_slice(&rows);
        }
        for (source, mut rows) in users {
            // The stable sort merges ascending runs.
            rows.sort();
            rows.dedup();
            self.sources.codes(source, &rows)?;
        }
        Ok(())
    }

    /// Decodes a part, and splits the groups by its values. Rows of a group have the same layout, and so the same source.
    fn read_input(&mut self, part: Part, rows: &[u32], groups: &mut Groups) -> Result<Input, Halt> {
        let mut entries = vec![0; self.layout_of.len()];
        let mut count = 1;
        for (source, rows) in self.by_source(part, rows) {
            for (row, entry) in rows.iter().zip(self.sources.codes(source, &rows)?) {
                entries[*row as usize] = entry;
            }
            count = count.max(self.sources.entries(source));
        }
        groups.refine(&rows.iter().map(|row| entries[*row as usize]).collect::<Vec<_>>(), count);
        Ok(Input { part, entries })
    }
}

fn load(
    work: &mut PartialRow,
    layout: &Layout,
    inputs: &[Input],
    row: usize,
    sources: &Sources<'_>,
    buffer: &mut Vec<u8>,
) {
    match inputs.last().filter(|input| !matches!(input.part, Part::Label(_))) {
        Some(line) => {
            work.load(&layout.states, sources.value(layout.source(line.part), line.entries[row], buffer))
        }
        None => work.load(&layout.states, &[]),
    }
    for input in inputs {
        if let Part::Label(label) = input.part {
            work.set_value(label, sources.value(layout.values[label], input.entries[row], buffer));
        }
    }
}
