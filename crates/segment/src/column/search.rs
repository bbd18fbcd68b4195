//! Searches a column without rebuilding its values.
//!
//! A dictionary searches its entries. Templates cut the needle at their slots, and search the parts in the columns below.
//! Only columns that have all bytes of their part are decoded.

use foldhash::HashMap;
use memchr::memmem::Finder;

use crate::column::align::{Aligner, Condition, Needle, TooCostly};
use crate::column::blobs::Pages;
use crate::column::byte_set::ByteSet;
use crate::column::lines::StoredLines;
use crate::column::stored::{Codec, OpenColumn, Picks, in_pages, times_below};
use crate::column::templates::Templates;
use crate::compress::Decoder;
use crate::error::ReadError;
use crate::texts::{Substring, Texts};

/// A step is about one byte or value. With more steps for each byte of the lines, rebuilding them is cheaper.
const STEPS_PER_BYTE: usize = 4;

enum SearchError {
    Read(ReadError),
    TooCostly,
}

/// For each value: whether it matches. `None` if none does.
type Matches = Option<Vec<bool>>;

struct Search<'a> {
    decoder: &'a mut Decoder,
    ignores_case: bool,
    steps_left: usize,
}

/// Templates, and the columns below them.
#[derive(Clone, Copy)]
struct Below<'c> {
    templates: &'c Templates,
    pages: &'c Pages,
    columns: &'c [OpenColumn<'c>],
    /// Of the values that the templates make.
    times: &'c [i64],
}

/// The conditions that templates have for the columns below them.
#[derive(Default)]
struct Tests<'n> {
    /// The index in `matches`, unless no value meets the condition.
    numbers: HashMap<Condition<'n>, Option<usize>>,
    /// With their columns.
    matches: Vec<(u32, Vec<bool>)>,
}

/// The rows whose line contains the text, ascending. `None` if the caller should search the rebuilt lines.
pub(crate) fn rows_with(
    lines: &StoredLines,
    substring: &Substring,
    times: &[i64],
    raw_bytes: usize,
    decoder: &mut Decoder,
) -> Result<Option<Vec<u32>>, ReadError> {
    let needle = Needle { text: substring.finder.needle(), at_start: false, at_end: false };
    if needle.text.is_empty() {
        return Ok(Some((0..times.len() as u32).collect()));
    }
    let columns = lines.all_columns(decoder)?;
    let below = Below { templates: &lines.skeletons, pages: &lines.pages, columns: &columns, times };
    let Some(matches) = unless_costly(Search::new(substring, raw_bytes, decoder).templates(below, needle))?
    else {
        return Ok(None);
    };
    // Writes every row and keeps only the matching ones, because a branch would be mispredicted.
    let mut rows = vec![0; matches.len()];
    let mut len = 0;
    for (row, is_match) in (0..).zip(matches) {
        rows[len] = row;
        len += usize::from(is_match);
    }
    rows.truncate(len);
    Ok(Some(rows))
}

/// For each value: whether it contains the text. Empty if none does, and `None` if the caller should decode them.
pub(crate) fn values_with(
    column: OpenColumn<'_>,
    substring: &Substring,
    times: &[i64],
    raw_bytes: usize,
    decoder: &mut Decoder,
) -> Result<Option<Vec<bool>>, ReadError> {
    let needle = Needle { text: substring.finder.needle(), at_start: false, at_end: false };
    unless_costly(Search::new(substring, raw_bytes, decoder).column(column, needle, times))
}

fn unless_costly(found: Result<Matches, SearchError>) -> Result<Option<Vec<bool>>, ReadError> {
    match found {
        Ok(matches) => Ok(Some(matches.unwrap_or_default())),
        Err(SearchError::TooCostly) => Ok(None),
        Err(SearchError::Read(error)) => Err(error),
    }
}

impl<'a> Search<'a> {
    const fn new(substring: &Substring, raw_bytes: usize, decoder: &'a mut Decoder) -> Self {
        Self {
            decoder,
            ignores_case: substring.ignores_case,
            steps_left: raw_bytes.saturating_mul(STEPS_PER_BYTE),
        }
    }

    fn column(
        &mut self,
        OpenColumn { column, pages }: OpenColumn<'_>,
        needle: Needle<'_>,
        times: &[i64],
    ) -> Result<Matches, SearchError> {
        if needle.text.is_empty() && !(needle.at_start && needle.at_end) {
            return Ok(Some(vec![true; column.count]));
        }
        let matches: Vec<bool> = match &column.codec {
            Codec::Templates(templates, columns) => {
                return self.templates(
                    Below { templates, pages, columns: &in_pages(columns, pages), times },
                    needle,
                );
            }
            Codec::Dictionary(codes, entries) => {
                let Some(matches) = self.column(OpenColumn { column: entries, pages }, needle, &[])? else {
                    return Ok(None);
                };
                self.spend(column.count)?;
                let codes = codes.decode(column.count, entries.count, pages, self.decoder)?;
                codes.iter().map(|code| matches[*code as usize]).collect()
            }
            Codec::Text(_) | Codec::Numbers(_) | Codec::HexIds(_) => {
                let values = column.shared_values(Picks { indexes: None, times }, pages, self.decoder)?;
                self.spend(values.entries.bytes.len())?;
                let matches = self.texts(&values.entries, needle);
                match values.codes.filter(|_| matches.contains(&true)) {
                    Some(codes) => codes.iter().map(|code| matches[*code as usize]).collect(),
                    None => matches,
                }
            }
        };
        Ok(matches.contains(&true).then_some(matches))
    }

    fn texts(&self, texts: &Texts, needle: Needle<'_>) -> Vec<bool> {
        if !needle.at_start && !needle.at_end {
            let mut matches = vec![false; texts.len()];
            for number in texts.view().rows_with(&Finder::new(needle.text), self.ignores_case) {
                matches[number as usize] = true;
            }
            return matches;
        }
        let is_match = |text: &[u8]| {
            let Some(spare) = text.len().checked_sub(needle.text.len()) else { return false };
            let part = if needle.at_start { &text[..needle.text.len()] } else { &text[spare..] };
            let is_equal = || {
                if self.ignores_case { part.eq_ignore_ascii_case(needle.text) } else { part == needle.text }
            };
            (spare == 0 || needle.at_start != needle.at_end) && is_equal()
        };
        texts.iter().map(is_match).collect()
    }

    fn templates(&mut self, below: Below<'_>, needle: Needle<'_>) -> Result<Matches, SearchError> {
        let Below { templates, pages, .. } = below;
        let ways = self.find_ways(below, needle)?;
        let mut tests = Tests::default();
        // By template: the tests of each way that is still possible.
        let mut possible: Vec<Vec<Vec<usize>>> = vec![Vec::new(); templates.len()];
        'ways: for (template, mut conditions) in ways {
            // Long parts are the most likely to match nothing.
            conditions.sort_by_key(|condition| std::cmp::Reverse(condition.needle.text.len()));
            let mut numbers = Vec::with_capacity(conditions.len());
            for condition in conditions {
                let Some(number) = self.test(condition, below, &mut tests)? else {
                    continue 'ways;
                };
                numbers.push(number);
            }
            possible[template].push(numbers);
        }
        if possible.iter().all(Vec::is_empty) {
            return Ok(None);
        }
        let codes = templates.codes(pages, self.decoder)?;
        self.spend(codes.len() * (1 + tests.matches.len()))?;
        let by_value: Vec<Vec<bool>> = tests
            .matches
            .iter()
            .map(|(column, matches)| spread(matches, &templates.users(*column), codes))
            .collect();
        let matches = self.combine(&possible, &by_value, codes)?;
        Ok(matches.contains(&true).then_some(matches))
    }

    /// Returns each way with its template.
    fn find_ways<'n>(
        &mut self,
        Below { templates, pages, columns, .. }: Below<'_>,
        needle: Needle<'n>,
    ) -> Result<Vec<(usize, Vec<Condition<'n>>)>, TooCostly> {
        let fold = |bytes: ByteSet| if self.ignores_case { bytes.with_lower_case() } else { bytes };
        let bytes: Vec<ByteSet> = columns.iter().map(|open| fold(open.column.bytes(open.pages))).collect();
        // Spares the alignments if no value can have the first byte.
        if let Some(first) = needle.text.first().filter(|byte| !byte.is_ascii_alphabetic())
            && !bytes.iter().any(|bytes| bytes.has(*first))
            && !templates.iter(&pages.head).any(|template| template.text().contains(first))
        {
            return Ok(Vec::new());
        }
        let finder = Finder::new(needle.text);
        let mut lower = Vec::new();
        let mut ways = Vec::new();
        let mut aligner = Aligner::new(needle, self.ignores_case, &bytes, &mut self.steps_left);
        for (number, template) in templates.iter(&pages.head).enumerate() {
            let mut has_needle = |text: &[u8]| {
                if !self.ignores_case {
                    return finder.find(text).is_some();
                }
                text.clone_into(&mut lower);
                lower.make_ascii_lowercase();
                finder.find(&lower).is_some()
            };
            if needle.at_start {
                aligner.start_with(template)?;
            } else if !needle.at_end && has_needle(template.text()) && template.pieces().any(has_needle) {
                aligner.ways.push(Vec::new());
            } else {
                for (place, piece) in template.pieces().enumerate() {
                    aligner.start_at(template, place, piece)?;
                }
            }
            ways.extend(aligner.ways.drain(..).map(|conditions| (number, conditions)));
        }
        Ok(ways)
    }

    /// Returns the index of the condition's matches, unless no value meets it.
    fn test<'n>(
        &mut self,
        condition: Condition<'n>,
        Below { templates, pages, columns, times }: Below<'_>,
        tests: &mut Tests<'n>,
    ) -> Result<Option<usize>, SearchError> {
        if let Some(known) = tests.numbers.get(&condition) {
            return Ok(*known);
        }
        let column = columns[condition.column as usize];
        let codes = if column.column.needs_times { templates.codes(pages, self.decoder)? } else { &[] };
        self.spend(codes.len())?;
        let times = times_below(templates, column.column, condition.column, codes, times);
        let matches = self.column(column, condition.needle, &times)?;
        let number = matches.is_some().then_some(tests.matches.len());
        tests.matches.extend(matches.map(|matches| (condition.column, matches)));
        tests.numbers.insert(condition, number);
        Ok(number)
    }

    /// A value matches if it passes all tests of one way of its template. Templates often have the same ways, so each
    /// distinct one takes a pass over the values.
    fn combine(
        &mut self,
        possible: &[Vec<Vec<usize>>],
        by_value: &[Vec<bool>],
        codes: &[u32],
    ) -> Result<Vec<bool>, SearchError> {
        let mut users: HashMap<&[usize], Vec<bool>> = HashMap::default();
        for (template, ways) in possible.iter().enumerate() {
            for way in ways {
                if !users.contains_key(way.as_slice()) {
                    self.spend(codes.len() * (1 + way.len()))?;
                }
                users.entry(way).or_insert_with(|| vec![false; possible.len()])[template] = true;
            }
        }
        let mut matches = vec![false; codes.len()];
        for (way, users) in users {
            let mut passes: Vec<bool> = codes.iter().map(|code| users[*code as usize]).collect();
            for test in way {
                passes.iter_mut().zip(&by_value[*test]).for_each(|(all, one)| *all &= one);
            }
            matches.iter_mut().zip(passes).for_each(|(any, one)| *any |= one);
        }
        Ok(matches)
    }

    fn spend(&mut self, steps: usize) -> Result<(), TooCostly> {
        self.steps_left = self.steps_left.checked_sub(steps).ok_or(TooCostly)?;
        Ok(())
    }
}

/// Turns the matches of a column into those of the values above it. They are arbitrary where the template lacks the column.
pub(crate) fn spread(matches: &[bool], users: &[bool], codes: &[u32]) -> Vec<bool> {
    let mut next = 0;
    let take = |code: &u32| {
        let is_match = matches.get(next).copied().unwrap_or(false);
        next += usize::from(users[*code as usize]);
        is_match
    };
    codes.iter().map(take).collect()
}

impl From<ReadError> for SearchError {
    fn from(error: ReadError) -> Self {
        Self::Read(error)
    }
}

impl From<TooCostly> for SearchError {
    fn from(_: TooCostly) -> Self {
        Self::TooCostly
    }
}
