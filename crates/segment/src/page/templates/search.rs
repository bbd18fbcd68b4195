//! Searches lines without rebuilding them. For each template, the search finds all alignments of the needle
//! with its text and slots, and looks up the required slot values in their columns.
//!
//! ```text
//! template  GET /cart took #ms
//! needle    took 17ms     =>  the slot equals 17
//! needle    ook 1         =>  the slot starts with 1
//! needle    7ms           =>  the slot ends with 7
//! needle    cart          =>  every row of the template matches
//! ```

use memchr::{memchr_iter, memmem};

use crate::page::plain::{PlainLines, PlainLinesBuf};
use crate::page::templates::Template;
use crate::page::templates::decode::TemplateLines;
use crate::page::templates::encoded_column::EncodedColumn;

/// Condition on the value of a slot for one alignment of the needle.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Condition<'a> {
    column: usize,
    relation: Relation,
    text: &'a [u8],
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Relation {
    Equals,
    StartsWith,
    EndsWith,
    Contains,
}

/// With more conditions, searching the rebuilt lines is cheaper.
const MAX_CONDITIONS: usize = 128;

/// Result of matching the needle with a template.
enum TemplateMatch {
    /// No row of the template contains the needle.
    None,
    /// Every row of the template contains the needle.
    All,
    /// A row contains the needle if all conditions of one alignment hold. Conditions are given by number.
    Any(Vec<Vec<usize>>),
}

/// All distinct conditions. Templates that share columns often share conditions.
#[derive(Default)]
struct Conditions<'a> {
    list: Vec<Condition<'a>>,
}

impl<'a> Conditions<'a> {
    fn numbers(&mut self, way: Vec<Condition<'a>>) -> Vec<usize> {
        let mut numbers = Vec::with_capacity(way.len());
        for condition in way {
            let known = self.list.iter().position(|known| *known == condition);
            numbers.push(known.unwrap_or(self.list.len()));
            if known.is_none() {
                self.list.push(condition);
            }
        }
        numbers
    }

    /// For each condition, whether each value of its column meets it.
    fn hold(&self, columns: &[EncodedColumn]) -> Vec<Vec<bool>> {
        let mut texts: Vec<Option<PlainLinesBuf>> = columns.iter().map(|_| None).collect();
        let mut results = Vec::with_capacity(self.list.len());
        for condition in &self.list {
            let column = condition.column;
            let values = texts[column].get_or_insert_with(|| columns[column].get().joined()).view();
            results.push(condition.holds(values));
        }
        results
    }

    /// Columns of the template that occur in a condition.
    fn columns_of(&self, template: &Template) -> Vec<usize> {
        let is_asked = |column: &usize| self.list.iter().any(|condition| condition.column == *column);
        template.slots.iter().map(|slot| slot.column).filter(is_asked).collect()
    }
}

impl TemplateLines {
    /// Rows whose line contains the needle, which must not be empty.
    pub(crate) fn rows_with(&self, needle: &[u8]) -> Vec<u32> {
        if let Some(rows) = self.page_templates.rows_with(&memmem::Finder::new(needle)) {
            return rows;
        }
        let found = self.rows_of(&self.templates, needle);
        found.unwrap_or_else(|| self.plain().rows_with(&memmem::Finder::new(needle)))
    }

    /// Like [`TemplateLines::rows_with`], ignoring ASCII case. The needle must be lower case, as slot values
    /// always are.
    pub(crate) fn rows_with_any_case(&self, needle: &[u8]) -> Vec<u32> {
        if let Some(rows) = self.page_templates.rows_with_any_case(needle) {
            return rows;
        }
        let mut templates = self.templates.clone();
        templates.iter_mut().for_each(|template| template.text.make_ascii_lowercase());
        let found = self.rows_of(&templates, needle);
        found.unwrap_or_else(|| self.plain().rows_with_any_case(needle))
    }

    /// `templates` are those of the lines, possibly in lower case. Returns `None` if there are too many
    /// conditions.
    fn rows_of(&self, templates: &[Template], needle: &[u8]) -> Option<Vec<u32>> {
        let mut conditions = Conditions::default();
        let mut answers = Vec::with_capacity(templates.len());
        for template in templates {
            answers.push(self.match_template(template, needle, &mut conditions));
            if conditions.list.len() > MAX_CONDITIONS {
                return None;
            }
        }
        if answers.iter().all(|answer| matches!(answer, TemplateMatch::None)) {
            return Some(Vec::new());
        }
        let results = conditions.hold(&self.columns);
        let asked: Vec<Vec<usize>> =
            self.templates.iter().map(|template| conditions.columns_of(template)).collect();
        let mut next = vec![0_usize; self.columns.len()];
        let mut rows = Vec::new();
        for (row, template) in self.page_templates.of_rows().iter().enumerate() {
            let template = usize::from(*template);
            let holds = |number: &usize| results[*number][next[conditions.list[*number].column]];
            let has_it = match &answers[template] {
                TemplateMatch::None => false,
                TemplateMatch::All => true,
                TemplateMatch::Any(ways) => ways.iter().any(|way| way.iter().all(holds)),
            };
            if has_it {
                rows.push(row as u32);
            }
            for column in &asked[template] {
                next[*column] += 1;
            }
        }
        Some(rows)
    }

    fn match_template<'a>(
        &self,
        template: &Template,
        needle: &'a [u8],
        conditions: &mut Conditions<'a>,
    ) -> TemplateMatch {
        let mut ways = Vec::new();
        let Some(first) = needle.first() else { return TemplateMatch::All };
        for (number, piece) in template.pieces().enumerate() {
            for at in memchr_iter(*first, piece) {
                if let Some(way) = align(template, needle, number, at, 0, Vec::new()) {
                    if way.is_empty() {
                        return TemplateMatch::All;
                    }
                    ways.push(way);
                }
            }
        }
        for (number, slot) in template.slots.iter().enumerate() {
            let run = slot.kind.run(needle);
            if run == 0 {
                continue;
            }
            let relation = if run == needle.len() { Relation::Contains } else { Relation::EndsWith };
            let way = vec![Condition { column: slot.column, relation, text: &needle[..run] }];
            if run == needle.len() {
                ways.push(way);
            } else {
                ways.extend(align(template, needle, number + 1, 0, run, way));
            }
        }
        ways.retain(|way| way.iter().all(|condition| condition.is_possible(&self.columns)));
        if ways.is_empty() {
            return TemplateMatch::None;
        }
        TemplateMatch::Any(ways.into_iter().map(|way| conditions.numbers(way)).collect())
    }
}

/// Matches the needle from byte `done` on with the template, beginning at byte `at` of a piece. Returns the
/// conditions on the slots, or `None` if the text differs.
fn align<'a>(
    template: &Template,
    needle: &'a [u8],
    mut number: usize,
    mut at: usize,
    mut done: usize,
    mut way: Vec<Condition<'a>>,
) -> Option<Vec<Condition<'a>>> {
    loop {
        let piece = &template.piece(number)[at..];
        let len = piece.len().min(needle.len() - done);
        if piece[..len] != needle[done..done + len] {
            return None;
        }
        done += len;
        if done == needle.len() {
            return Some(way);
        }
        let slot = template.slots.get(number)?;
        let run = slot.kind.run(&needle[done..]);
        if run == 0 {
            return None;
        }
        let text = &needle[done..done + run];
        done += run;
        let relation = if done == needle.len() { Relation::StartsWith } else { Relation::Equals };
        way.push(Condition { column: slot.column, relation, text });
        if done == needle.len() {
            return Some(way);
        }
        number += 1;
        at = 0;
    }
}

impl Condition<'_> {
    fn is_possible(&self, columns: &[EncodedColumn]) -> bool {
        columns[self.column].can_hold(self.text, self.relation == Relation::Equals)
    }

    fn holds(&self, values: PlainLines<'_>) -> Vec<bool> {
        if self.relation == Relation::Contains {
            let mut results = vec![false; values.len()];
            for row in values.rows_with(&memmem::Finder::new(self.text)) {
                results[row as usize] = true;
            }
            return results;
        }
        let holds = |value: &[u8]| match self.relation {
            Relation::Equals | Relation::Contains => value == self.text,
            Relation::StartsWith => value.starts_with(self.text),
            Relation::EndsWith => value.ends_with(self.text),
        };
        values.iter().map(holds).collect()
    }
}
