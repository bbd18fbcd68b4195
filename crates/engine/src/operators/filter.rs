//! Drops the rows of a frame that fail a filter. Large columns are searched first, and only the hits are decoded.

use larch_logql::stage::{ErrorName, Unwrap};
use larch_logql::{Needle, RequiredNeedles};
use larch_segment::Fields;

use crate::operators::frame::{Frame, Part};
use crate::operators::source::{Halt, SourceId};
use crate::plan::condition::{Condition, LabelTest, TestKind};
use crate::plan::line_filter::{LineFilter, MAX_SEARCHES, substring};
use crate::scan::row_lists::{intersect, keep_rows, subtract};

/// A search reads the whole column. For fewer than one of its values in this many, decoding them is cheaper.
const VALUES_PER_SEARCHED_ROW: usize = 8;

/// Shorter texts are in most values.
const MIN_NEEDLE_BYTES: usize = 3;

#[derive(Clone, Copy, PartialEq, Eq)]
enum TestResult {
    Fails,
    Passes,
    Invalid,
}

#[derive(Clone, Copy)]
enum Unwrapped {
    Nothing,
    Value(f64),
    Invalid,
}

impl Frame<'_> {
    pub(super) fn filter_lines(&mut self, filter: &LineFilter) -> Result<(), Halt> {
        let rows = std::mem::take(&mut self.rows);
        let mut passes = vec![filter.test.keeps(b""); self.layout_of.len()];
        for (source, rows) in self.by_source(Part::Line, &rows) {
            if source == SourceId::LINE {
                let chunk = self.input.chunk;
                let budget = self.input.budget;
                let kept = filter
                    .select_rows(Some(&rows), &[], chunk, self.decoder(), budget)
                    .map_err(Halt::Failed)?;
                rows.iter().for_each(|row| passes[*row as usize] = false);
                kept.iter().for_each(|row| passes[*row as usize] = true);
                continue;
            }
            let hits = self.search(source, &rows, &filter.required)?;
            if hits.is_some() {
                rows.iter().for_each(|row| passes[*row as usize] = filter.negated);
            }
            let mut keeps = |line: &[u8]| Ok(filter.test.keeps(line));
            self.map_hits(source, hits.as_deref().unwrap_or(&rows), &mut passes, &mut keeps)?;
        }
        self.rows = keep_rows(rows, |row| passes[row]);
        Ok(())
    }

    pub(crate) fn filter_labels(&mut self, conditions: &[Condition]) -> Result<(), Halt> {
        for condition in conditions {
            let rows = std::mem::take(&mut self.rows);
            self.rows = self.passing(condition, rows)?;
        }
        Ok(())
    }

    /// Drops the rows without a sample. Returns the samples by row.
    pub(crate) fn unwrap(&mut self, label: usize, unwrap: &Unwrap) -> Result<Vec<f64>, Halt> {
        let rows = std::mem::take(&mut self.rows);
        let mut found = vec![Unwrapped::Nothing; self.layout_of.len()];
        for (source, rows) in self.by_source(Part::Label(label), &rows) {
            if unwrap.is_of_numbers()
                && let Some(floats) = self.floats(source, &rows)?
            {
                rows.iter()
                    .zip(floats)
                    .for_each(|(row, float)| found[*row as usize] = Unwrapped::Value(float));
                continue;
            }
            self.sources.map(source, &rows, &mut found, &mut |value| {
                let converted = unwrap.convert(value);
                Ok(converted
                    .map_or(Unwrapped::Invalid, |sample| sample.map_or(Unwrapped::Nothing, Unwrapped::Value)))
            })?;
        }
        let mut samples = vec![0.0; found.len()];
        for row in &rows {
            match found[*row as usize] {
                Unwrapped::Nothing => continue,
                Unwrapped::Value(value) => samples[*row as usize] = value,
                Unwrapped::Invalid => self.set_error(*row, ErrorName::SampleExtraction),
            }
            self.rows.push(*row);
        }
        Ok(samples)
    }

    fn passing(&mut self, condition: &Condition, mut rows: Vec<u32>) -> Result<Vec<u32>, Halt> {
        if rows.is_empty() {
            return Ok(rows);
        }
        self.input.budget.check()?;
        match condition {
            Condition::Test(test) => self.test(test, rows),
            Condition::And(parts) => {
                // Another branch may keep a row that fails here, with the errors of all parts.
                let all = condition.uses_errors().then(|| rows.clone());
                for part in parts {
                    rows = match &all {
                        Some(all) => intersect(&rows, &self.passing(part, all.clone())?),
                        None => self.passing(part, rows)?,
                    };
                }
                Ok(rows)
            }
            Condition::Or(parts) => {
                let mut failing = rows.clone();
                for part in parts {
                    let passed = self.passing(part, failing.clone())?;
                    failing = subtract(failing, &passed);
                }
                Ok(subtract(rows, &failing))
            }
        }
    }

    fn test(&mut self, test: &LabelTest, rows: Vec<u32>) -> Result<Vec<u32>, Halt> {
        let passes = |value: &str| test.filter.test(value.as_bytes()) == Some(true);
        if test.kind == TestKind::Error {
            let without = passes("");
            let passing: Vec<ErrorName> =
                ErrorName::ALL.into_iter().filter(|name| passes(name.as_str())).collect();
            return Ok(keep_rows(rows, |row| {
                self.error(row as u32).map_or(without, |name| passing.contains(&name))
            }));
        }
        let absent = TestResult::of(Some(test.kind == TestKind::Text && passes("")));
        let mut results = vec![absent; self.layout_of.len()];
        for (source, rows) in self.by_source(Part::Label(test.label), &rows) {
            self.test_source(test, source, &rows, &mut results)?;
        }
        if test.kind == TestKind::Ip && !self.errors.is_empty() {
            return Ok(keep_rows(rows, |row| {
                results[row] == TestResult::Passes || self.errors[row].is_some()
            }));
        }
        if test.kind == TestKind::Quantity && results.contains(&TestResult::Invalid) {
            for row in &rows {
                if results[*row as usize] == TestResult::Invalid && self.error(*row).is_none() {
                    self.set_error(*row, ErrorName::LabelFilter);
                }
            }
        }
        Ok(keep_rows(rows, |row| results[row] != TestResult::Fails))
    }

    fn test_source(
        &mut self,
        test: &LabelTest,
        source: SourceId,
        rows: &[u32],
        results: &mut [TestResult],
    ) -> Result<(), Halt> {
        if test.filter.test_number(0.0).is_some()
            && let Some(floats) = self.floats(source, rows)?
        {
            for (row, float) in rows.iter().zip(floats) {
                results[*row as usize] = TestResult::of(test.filter.test_number(float));
            }
            return Ok(());
        }
        let hits = self.search(source, rows, &test.required)?;
        if hits.is_some() {
            rows.iter().for_each(|row| results[*row as usize] = TestResult::of(Some(test.is_negated)));
        }
        let mut run = |value: &[u8]| Ok(TestResult::of(test.filter.test(value)));
        self.map_hits(source, hits.as_deref().unwrap_or(rows), results, &mut run)
    }

    fn map_hits<T: Copy>(
        &mut self,
        source: SourceId,
        rows: &[u32],
        results: &mut [T],
        each: &mut impl FnMut(&[u8]) -> Result<T, Halt>,
    ) -> Result<(), Halt> {
        if rows.is_empty() { Ok(()) } else { self.sources.map(source, rows, results, each) }
    }

    fn floats(&mut self, source: SourceId, rows: &[u32]) -> Result<Option<Vec<f64>>, Halt> {
        let Some((fields, column)) = self.sources.encoded_column(source)? else { return Ok(None) };
        Ok(fields.floats(column, rows, self.decoder())?)
    }

    /// The rows whose value may have the literals. `None` if no search is worth its cost.
    fn search(
        &mut self,
        source: SourceId,
        rows: &[u32],
        required: &RequiredNeedles,
    ) -> Result<Option<Vec<u32>>, Halt> {
        let Some((fields, column)) = self.sources.encoded_column(source)? else { return Ok(None) };
        if rows.len() * VALUES_PER_SEARCHED_ROW < fields.count(column) {
            return Ok(None);
        }
        let Some(needles) = stored_needles(required, fields) else { return Ok(None) };
        let mut is_hit = vec![false; self.layout_of.len()];
        for needle in &needles {
            let Some(found) = fields.search(column, &substring(needle), self.decoder())? else {
                return Ok(None);
            };
            is_hit.iter_mut().zip(found).for_each(|(any, one)| *any |= one);
        }
        Ok(Some(keep_rows(rows.to_vec(), |row| is_hit[row])))
    }
}

/// Texts of which a stored value has one, if it has the literals once its escapes are resolved.
fn stored_needles(required: &RequiredNeedles, fields: Fields<'_>) -> Option<Vec<Needle>> {
    let longest_part = |needle: &Needle| {
        let is_escaped = |byte: &u8| {
            fields.may_be_escaped(*byte)
                || (needle.ignore_ascii_case && fields.may_be_escaped(byte.to_ascii_uppercase()))
        };
        let part = needle.bytes.split(is_escaped).max_by_key(|part| part.len()).unwrap_or_default();
        Needle { bytes: part.into(), ignore_ascii_case: needle.ignore_ascii_case }
    };
    let shortest = |needles: &Vec<Needle>| needles.iter().map(|needle| needle.bytes.len()).min().unwrap_or(0);
    let groups = required.0.iter().filter(|any| any.0.len() <= MAX_SEARCHES);
    let best = groups.map(|any| any.0.iter().map(longest_part).collect()).max_by_key(shortest);
    best.filter(|needles| shortest(needles) >= MIN_NEEDLE_BYTES)
}

impl TestResult {
    #[inline]
    const fn of(passes: Option<bool>) -> Self {
        match passes {
            Some(true) => Self::Passes,
            Some(false) => Self::Fails,
            None => Self::Invalid,
        }
    }
}
