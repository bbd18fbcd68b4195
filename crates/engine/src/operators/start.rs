//! Starts a frame with the labels of streams and metadata, and runs the operators of its plan.

use larch_logql::stage::Category;
use larch_segment::{Decoder, OptionalTexts};

use crate::operators::frame::{Frame, FrameInput, Layout, LayoutTable};
use crate::operators::marked::Readings;
use crate::operators::outputs::Outputs;
use crate::operators::source::{Decoded, Entries, Halt, SourceId, Sources};
use crate::plan::stages::Operator;
use crate::scan::metadata::is_error_label;
use crate::scan::streams::KnownStream;

impl<'c> Frame<'c> {
    /// `rows` must ascend, and belong to the planned streams.
    pub(crate) fn new(input: FrameInput<'c>, rows: Vec<u32>, decoder: &'c mut Decoder) -> Result<Self, Halt> {
        let columns = input.metadata.named_columns().ok_or(Halt::NeedsRows)?;
        if columns.iter().any(|(name, _)| is_error_label(name)) {
            return Err(Halt::NeedsRows);
        }
        let mut frame = Self {
            input,
            rows,
            layout_of: vec![0; input.chunk.rows()],
            layouts: vec![Layout::new(input.plan.labels.len())],
            errors: Vec::new(),
            sources: Sources::new(input.chunk, decoder, input.budget),
            undecided: None,
        };
        if !input.plan.labels.is_empty() {
            frame.add_streams()?;
        }
        for (name, column) in columns {
            if let Some(label) = input.plan.position(name) {
                frame.add_metadata(label, column)?;
            }
        }
        Ok(frame)
    }

    pub(crate) fn run(&mut self, readings: &mut Readings) -> Result<(), Halt> {
        for (number, operator) in self.input.plan.operators.iter().enumerate() {
            if self.rows.is_empty() {
                break;
            }
            self.input.budget.check()?;
            match operator {
                Operator::LineFilter(filter) => self.filter_lines(filter)?,
                Operator::LabelFilter(conditions) => self.filter_labels(conditions)?,
                Operator::Parser(parser) => self.parse(number, parser, readings)?,
                Operator::Stage(stage) => self.run_stage(stage)?,
                Operator::ClearError => self.errors.clear(),
                Operator::LineFromLabel(label) => {
                    self.layouts.iter_mut().for_each(|layout| layout.line = layout.values[*label]);
                }
                Operator::Delete(labels) => {
                    for layout in &mut self.layouts {
                        labels.iter().for_each(|label| layout.delete(*label));
                    }
                }
                Operator::Rename { from, to } => {
                    for layout in
                        self.layouts.iter_mut().filter(|layout| layout.values[*from] != SourceId::ABSENT)
                    {
                        if let Some(to) = to {
                            layout.set(*to, Category::Parsed, layout.values[*from]);
                        }
                        layout.delete(*from);
                    }
                }
            }
        }
        Ok(())
    }

    fn add_streams(&mut self) -> Result<(), Halt> {
        let FrameInput { plan, planned, chunk, .. } = self.input;
        let mut outputs = Outputs::new(plan.labels.len(), chunk.rows());
        let mut table = LayoutTable::default();
        let mut layout = Layout::new(plan.labels.len());
        let mut found = Vec::new();
        // The stream whose labels were read last, and one of its rows.
        let mut last: Option<(&KnownStream, usize)> = None;
        let mut left = &self.rows[..];
        for one in &planned.streams {
            let end = one.first_row.saturating_add(one.rows);
            if left.first().is_none_or(|first| *first >= end) {
                continue;
            }
            let (own, rest) = left.split_at(left.partition_point(|row| *row < end));
            let rows = own[0] as usize..own[own.len() - 1] as usize + 1;
            left = rest;
            let model = match last.filter(|(stream, _)| stream.shares_labels(&one.stream)) {
                Some((_, model)) => model,
                None => {
                    one.stream
                        .for_each_label(|name, value| found.extend(plan.position(name).zip(Some(value))));
                    layout.states.fill(Default::default());
                    layout.values.fill(SourceId::ABSENT);
                    for (label, value) in found.drain(..) {
                        let source = outputs.set(label, rows.start, value.as_bytes(), &mut self.sources)?;
                        layout.set(label, Category::Stream, source);
                        layout.states[label].is_in_stream = true;
                    }
                    self.layout_of[rows.start] = table.number(&layout)?;
                    last.insert((&one.stream, rows.start)).1
                }
            };
            let number = self.layout_of[model];
            self.layout_of[rows.clone()].fill(number);
            outputs.copy(model, rows);
        }
        if !table.all.is_empty() {
            self.layouts = table.all;
        }
        outputs.finish(&mut self.sources)
    }

    fn add_metadata(&mut self, label: usize, column: &'c OptionalTexts) -> Result<(), Halt> {
        let source = self.sources.add_listed();
        let codes = column.codes().into();
        self.sources.fill(source, Decoded { entries: Entries::Metadata(column), rows: None, codes });
        let extracted = self.input.plan.extracted(label);
        let add = |layout: &mut Layout| {
            let target = if layout.states[label].is_in_stream { extracted } else { Some(label) };
            target.into_iter().for_each(|target| layout.set(target, Category::Metadata, source));
        };
        // Only the last code can stand for rows without a value.
        let last = column.code_count().saturating_sub(1);
        if column.text_of(last).is_some() {
            self.layouts.iter_mut().for_each(add);
            return Ok(());
        }
        let has_value: Vec<u32> =
            column.codes().iter().map(|code| u32::from(*code as usize != last)).collect();
        self.split(&has_value, 2, |_, layout, has_value| {
            let mut layout = layout.clone();
            if has_value == 1 {
                add(&mut layout);
            }
            Ok(layout)
        })
    }
}
