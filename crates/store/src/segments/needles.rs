//! Searches lines for texts that the query's line filters need.
//!
//! A line matches if it contains at least one needle of every group. The filter `|= "error" |~ "user (1|2)"`
//! gives the groups `["error"]` and `["user 1", "user 2"]`.

use aho_corasick::AhoCorasick;
use larch_logql::RequiredNeedles;
use larch_proto::{Needle, NeedleGroup};
use larch_segment::{Lines, OrdinalSet, Probe, Segment};
use memchr::memmem::Finder;

use super::selection::CompileError;

/// A needle is searched in all lines of a chunk at once if more than one line in this many is a candidate.
const FEW_CANDIDATES: usize = 4;

#[derive(Debug)]
pub struct Needles(Vec<Group>);

#[derive(Debug)]
struct Group {
    exact: Vec<Finder<'static>>,
    /// Needles that ignore the case of ASCII letters.
    any_case: Option<AhoCorasick>,
}

impl Needles {
    pub fn new(groups: &[NeedleGroup]) -> Result<Self, CompileError> {
        let mut all = Vec::with_capacity(groups.len());
        for group in groups {
            let (any_case, exact): (Vec<_>, Vec<_>) =
                group.any_of.iter().partition(|needle| needle.ignore_case);
            let exact = exact.iter().map(|needle| Finder::new(&needle.text[..]).into_owned()).collect();
            let any_case = if any_case.is_empty() {
                None
            } else {
                let texts = any_case.iter().map(|needle| &needle.text[..]);
                Some(AhoCorasick::builder().ascii_case_insensitive(true).build(texts)?)
            };
            all.push(Group { exact, any_case });
        }
        Ok(Self(all))
    }

    /// Without needles, all lines match.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn match_line(&self, line: &[u8]) -> bool {
        self.0.iter().all(|group| group.matches(line))
    }

    /// Returns the candidates whose lines match. `candidates` are rows of `lines`, ascending.
    pub fn filter_rows(&self, mut candidates: Vec<u32>, lines: Lines<'_>) -> Vec<u32> {
        for group in &self.0 {
            candidates = group.filter_rows(candidates, lines);
            if candidates.is_empty() {
                break;
            }
        }
        candidates
    }
}

/// Converts the needles of a query to those of a plan.
pub fn needle_groups(required: &RequiredNeedles) -> Vec<NeedleGroup> {
    let needle = |needle: &larch_logql::Needle| Needle {
        text: needle.bytes.to_vec().into(),
        ignore_case: needle.ignore_ascii_case,
    };
    required.0.iter().map(|any| NeedleGroup { any_of: any.0.iter().map(needle).collect() }).collect()
}

/// Returns the chunks that can contain at least one needle of every group. `resolve` completes a probe with the pages
/// of the segment's filter.
pub async fn possible_chunks<E, F>(
    segment: &Segment,
    groups: &[NeedleGroup],
    resolve: impl Fn(Probe) -> F,
) -> Result<OrdinalSet, E>
where
    F: Future<Output = Result<OrdinalSet, E>>,
{
    let chunks = segment.totals().chunks;
    let mut possible = OrdinalSet::all(chunks);
    let Some(filter) = segment.filter() else { return Ok(possible) };
    for group in groups {
        let mut any = OrdinalSet::none(chunks);
        for needle in &group.any_of {
            let probe = if needle.ignore_case {
                filter.substring_without_case(&needle.text)
            } else {
                Some(filter.substring(&needle.text))
            };
            match probe {
                None => any = OrdinalSet::all(chunks),
                Some(probe) if probe.possible().is_empty() => {}
                Some(probe) => any.add(&resolve(probe).await?),
            }
        }
        possible.keep(&any);
        if possible.is_empty() {
            break;
        }
    }
    Ok(possible)
}

impl Group {
    fn matches(&self, line: &[u8]) -> bool {
        self.exact.iter().any(|finder| finder.find(line).is_some())
            || self.any_case.as_ref().is_some_and(|any_case| any_case.is_match(line))
    }

    fn filter_rows(&self, candidates: Vec<u32>, lines: Lines<'_>) -> Vec<u32> {
        if let ([finder], None) = (self.exact.as_slice(), &self.any_case)
            && candidates.len() * FEW_CANDIDATES > lines.len()
        {
            let mut rows = lines.rows_with(finder);
            if candidates.len() < lines.len() {
                rows.retain(|row| candidates.binary_search(row).is_ok());
            }
            return rows;
        }
        let picked = lines.pick(&candidates);
        let matching = (0..candidates.len()).filter(|number| self.matches(picked.get(*number)));
        matching.map(|number| candidates[number]).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn group(needles: &[(&'static str, bool)]) -> NeedleGroup {
        let needle = |(text, ignore_case): &(&'static str, bool)| Needle {
            text: bytes::Bytes::from_static(text.as_bytes()),
            ignore_case: *ignore_case,
        };
        NeedleGroup { any_of: needles.iter().map(needle).collect() }
    }

    #[test]
    fn a_line_needs_one_needle_of_each_group() {
        let needles =
            Needles::new(&[group(&[("error", true), ("warn", false)]), group(&[("42", false)])]).unwrap();
        for (line, matches) in
            [("ERROR 42", true), ("warn 42", true), ("WARN 42", false), ("error 4 2", false), ("", false)]
        {
            assert_eq!(needles.match_line(line.as_bytes()), matches, "{line}");
        }
        assert!(Needles::new(&[]).unwrap().match_line(b""));
    }
}
