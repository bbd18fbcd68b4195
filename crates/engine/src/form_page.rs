//! Prepares a page of templates for one range: finds the slots that each template needs, and reads their columns.

use std::borrow::Cow;
use std::ops::Range;
use std::sync::Arc;

use larch_logql::{FormReader, FormReading};
use larch_segment::{PageTemplates, SlotColumns, SlotKind};

use crate::form_cache::{FormCache, FormKey, KeyParts};
use crate::form_value::{FormValue, ReadColumn};

/// Stands for the value of a slot. Templates have no digits, so it cannot come from another part of a line.
pub(crate) const MARKER: &str = "9070605";

/// Each variant takes a pass over the rows. With more, one lookup for each row is faster.
const MAX_VARIANTS: usize = 32;

pub(crate) struct TemplatePage<'c> {
    outline: &'c PageTemplates,
    /// `None` if no plan reads a slot.
    templates: Option<SlotColumns<'c>>,
    /// Templates share a plan if they differ only in text that the range ignores. `None` is the plan of rows that must be
    /// evaluated one by one.
    pub(crate) plans: Vec<Option<TemplatePlan>>,
    /// By template: its index in `plans`.
    plan_of: Vec<u16>,
    /// The slot columns that any of the plans reads.
    pub(crate) columns: Vec<ReadColumn<'c>>,
    /// By template: the part of `slot_columns` that lists the read columns in which its rows have a value.
    /// Columns with a value for every row are left out.
    slot_ranges: Vec<Range<usize>>,
    slot_columns: Vec<u16>,
    /// The row whose values are next in the columns.
    pub(crate) row: usize,
}

/// How to evaluate the rows of some templates. Columns are indexes into [`TemplatePage::columns`].
pub(crate) struct TemplatePlan {
    /// The first template with this plan.
    template: usize,
    pub(crate) reading: Arc<FormReading>,
    pub(crate) group: u32,
    pub(crate) key_columns: Vec<usize>,
    /// How to compute the sample's value, if it comes from the line.
    pub(crate) value: Option<FormValue>,
}

impl<'c> TemplatePage<'c> {
    /// `readings` has an entry for each template. `templates` is needed if one of them reads a slot.
    pub(crate) fn new(
        forms: &FormReader,
        outline: &'c PageTemplates,
        templates: Option<SlotColumns<'c>>,
        readings: Vec<Option<Arc<FormReading>>>,
        cache: &mut FormCache,
    ) -> Self {
        let mut page = Self {
            outline,
            templates,
            plans: Vec::new(),
            plan_of: Vec::with_capacity(readings.len()),
            columns: Vec::new(),
            slot_ranges: Vec::new(),
            slot_columns: Vec::new(),
            row: 0,
        };
        // By column of the page: its index among the columns that are read.
        let mut indexes = vec![None; templates.map_or(0, |templates| templates.columns())];
        for (template, reading) in readings.into_iter().enumerate() {
            let number = page.find_plan(template, reading.as_ref()).unwrap_or_else(|| {
                let plan =
                    reading.map(|reading| page.new_plan(forms, template, reading, cache, &mut indexes));
                page.plans.push(plan);
                page.plans.len() - 1
            });
            // A page has at most 2^16 templates.
            page.plan_of.push(number as u16);
        }
        let has_gaps = page.columns.iter().any(|column| !column.is_dense);
        let Some(templates) = templates.filter(|_| has_gaps) else { return page };
        for column in page.columns.iter().filter(|column| column.is_dense) {
            indexes[column.column] = None;
        }
        for template in 0..outline.count() {
            let start = page.slot_columns.len();
            for column in templates.columns_of(template) {
                // A page has at most 4096 columns.
                page.slot_columns.extend(indexes[column].map(|index: usize| index as u16));
            }
            page.slot_ranges.push(start..page.slot_columns.len());
        }
        page
    }

    fn find_plan(&self, template: usize, reading: Option<&Arc<FormReading>>) -> Option<usize> {
        self.plans.iter().take(MAX_VARIANTS).position(|plan| match (plan, reading) {
            (Some(plan), Some(reading)) => {
                let has_same_column = |slot| self.column(template, slot) == self.column(plan.template, slot);
                Arc::ptr_eq(&plan.reading, reading) && reading.all_slots().all(has_same_column)
            }
            _ => plan.is_none() && reading.is_none(),
        })
    }

    fn new_plan(
        &mut self,
        forms: &FormReader,
        template: usize,
        reading: Arc<FormReading>,
        cache: &mut FormCache,
        indexes: &mut [Option<usize>],
    ) -> TemplatePlan {
        let (mut key_columns, mut value) = (Vec::new(), None);
        if let Some(templates) = self.templates {
            let mut index_of = |slot: u32| {
                let column = templates.column(template, slot as usize);
                *indexes[column].get_or_insert_with(|| {
                    self.columns.push(ReadColumn::new(column, templates, self.outline.of_rows().len()));
                    self.columns.len() - 1
                })
            };
            key_columns.extend(reading.slots.iter().map(|slot| index_of(*slot)));
            value = reading.value.as_ref().map(|parts| FormValue::new(forms, parts, &mut index_of));
        }
        let formats = key_columns.iter().map(|key| self.columns[*key].values.key_format());
        TemplatePlan {
            template,
            group: cache.group(&reading.signature, formats),
            reading,
            key_columns,
            value,
        }
    }

    fn column(&self, template: usize, slot: u32) -> Option<usize> {
        Some(self.templates?.column(template, slot as usize))
    }

    /// Index in `plans`.
    #[inline]
    pub(crate) fn plan_of_row(&self, row: usize) -> usize {
        self.plan_of[usize::from(self.outline.of_rows()[row])].into()
    }

    /// Moves all columns to this row. Only a page with [`TemplatePage::variants`] can move backwards.
    #[inline]
    pub(crate) fn seek(&mut self, row: usize) {
        if !self.slot_columns.is_empty() {
            for template in &self.outline.of_rows()[self.row..row] {
                for column in &self.slot_columns[self.slot_ranges[usize::from(*template)].clone()] {
                    self.columns[usize::from(*column)].next += 1;
                }
            }
        }
        self.columns.iter_mut().filter(|column| column.is_dense).for_each(|column| column.next = row);
        self.row = row;
    }

    /// Numbers the combinations of plan and slot value, and returns the number for each of `rows`. `None` if there can be
    /// more than a few.
    ///
    /// ```text
    /// by (level, status)   info 200, info 200, warn 404, info 304   =>   0 0 4 2
    /// ```
    pub(crate) fn variants(&self, rows: &[u32]) -> Option<Cow<'c, [u8]>> {
        let (values, codes) = match &self.columns[..] {
            [] => (1, &[][..]),
            [column] if column.is_dense => column.values.codes()?,
            _ => return None,
        };
        let variant = |row: &u32| {
            let row = *row as usize;
            (self.plan_of_row(row) * values) as u8 + codes.get(row).unwrap_or(&0)
        };
        match self.plans.len() {
            plans if plans * values > MAX_VARIANTS => None,
            1 if values == 1 => Some(vec![0; rows.len()].into()),
            1 if rows.len() == codes.len() => Some(codes.into()),
            _ => Some(rows.iter().map(variant).collect()),
        }
    }

    /// By row: the number in its first key slot. Rows without one have 0, or are beyond the end.
    pub(crate) fn key_numbers(&mut self) -> Cow<'c, [u64]> {
        let key_of = |plan: &Option<TemplatePlan>| plan.as_ref()?.key_columns.first().copied();
        let keys: Vec<Option<usize>> = self.plans.iter().map(key_of).collect();
        let Some(first) = keys.iter().flatten().next() else { return Cow::Borrowed(&[]) };
        if self.columns[*first].is_dense
            && self.plans.iter().flatten().all(|plan| plan.key_columns.first() == Some(first))
        {
            return self.columns[*first].values.numbers();
        }
        let mut numbers = vec![0; self.outline.of_rows().len()];
        for (row, number) in numbers.iter_mut().enumerate() {
            if let Some(key) = keys[self.plan_of_row(row)] {
                self.seek(row);
                *number = self.columns[key].next_number().unwrap_or(0);
            }
        }
        self.row = 0;
        self.columns.iter_mut().for_each(|column| column.next = 0);
        Cow::Owned(numbers)
    }

    pub(crate) fn key(&self, plan: &TemplatePlan, parts: &KeyParts) -> FormKey {
        let key_of = |column: &usize| {
            let column = &self.columns[*column];
            column.values.key(column.next)
        };
        parts.key(plan.key_columns.iter().map(key_of))
    }

    /// Assembles the line of the current row. Slots that no plan reads get placeholders, because they cannot
    /// change the outcome. The `marked` column gets [`MARKER`].
    pub(crate) fn line(&self, marked: Option<usize>) -> Vec<u8> {
        let template = usize::from(self.outline.of_rows()[self.row]);
        let mut line = Vec::new();
        let mut slots = (0..).zip(self.outline.slots(template));
        for piece in self.outline.pieces(template) {
            line.extend_from_slice(piece);
            let Some((slot, kind)) = slots.next() else { break };
            let column = self.column(template, slot);
            match self.columns.iter().find(|read| Some(read.column) == column) {
                Some(_) if marked == column => line.extend_from_slice(MARKER.as_bytes()),
                Some(read) => read.values.append(read.next, &mut line),
                None => line.extend_from_slice(if kind == SlotKind::Hex { b"1a1a1a1a" } else { b"1" }),
            }
        }
        line
    }
}
