//! Searches lines for texts that the query's line filters need.
//!
//! A line matches if it contains at least one needle of every group. The filter `|= "error" |~ "user (1|2)"`
//! gives the groups `["error"]` and `["user 1", "user 2"]`.

use aho_corasick::AhoCorasick;
use larch_logql::RequiredNeedles;
use larch_proto::{LabelNeedle, Needle, NeedleGroup};
use larch_segment::{Chunk, Decoder, ReadError, Substring};
use memchr::memmem::Finder;

use super::selection::CompileError;

/// A needle is searched in all lines of a chunk at once if more than one line in this many is a candidate.
const FEW_CANDIDATES: usize = 4;

#[derive(Debug)]
pub struct Needles(Vec<Group>);

#[derive(Debug)]
struct Group {
    exact: Vec<Finder<'static>>,
    /// The needle, if there is only one.
    only: Option<Substring>,
    /// Needles that ignore the case of ASCII letters.
    any_case: Option<AhoCorasick>,
}

impl Needles {
    /// Ignores the groups of labels.
    pub fn new(groups: &[NeedleGroup]) -> Result<Self, CompileError> {
        let mut all = Vec::with_capacity(groups.len());
        for group in groups {
            let NeedleGroup::Line(any_of) = group else { continue };
            let (any_case, exact): (Vec<_>, Vec<_>) = any_of.iter().partition(|needle| needle.ignore_case);
            let exact = exact.iter().map(|needle| Finder::new(&needle.text[..]).into_owned()).collect();
            let any_case = if any_case.is_empty() {
                None
            } else {
                let texts = any_case.iter().map(|needle| &needle.text[..]);
                Some(AhoCorasick::builder().ascii_case_insensitive(true).build(texts)?)
            };
            let only = match any_of.as_slice() {
                [needle] if needle.ignore_case => Some(Substring::any_case(&needle.text)),
                [needle] => Some(Substring::new(&needle.text)),
                _ => None,
            };
            all.push(Group { exact, only, any_case });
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

    /// Returns the candidates whose lines match. `candidates` are rows of the chunk, ascending.
    pub fn filter_rows(
        &self,
        mut candidates: Vec<u32>,
        chunk: &Chunk,
        decoder: &mut Decoder,
    ) -> Result<Vec<u32>, ReadError> {
        for group in &self.0 {
            candidates = group.filter_rows(candidates, chunk, decoder)?;
            if candidates.is_empty() {
                break;
            }
        }
        Ok(candidates)
    }
}

/// Converts the needles of a query to those of a plan.
pub fn needle_groups(line: &RequiredNeedles, labels: &[Vec<larch_logql::LabelNeedle>]) -> Vec<NeedleGroup> {
    let text = |needle: &larch_logql::Needle| Needle {
        text: needle.bytes.to_vec().into(),
        ignore_case: needle.ignore_ascii_case,
    };
    let label = |needle: &larch_logql::LabelNeedle| {
        let larch_logql::LabelNeedle { name, value, may_be_capture, may_be_field, is_part } = needle.clone();
        LabelNeedle { name, value, may_be_capture, may_be_field, is_part }
    };
    let line = line.0.iter().map(|any| NeedleGroup::Line(any.0.iter().map(text).collect()));
    line.chain(labels.iter().map(|any| NeedleGroup::Labels(any.iter().map(label).collect()))).collect()
}

/// Converts the label needles of a plan back to those of a query.
pub fn query_label_needles(groups: &[NeedleGroup]) -> Vec<Vec<larch_logql::LabelNeedle>> {
    let mut labels = Vec::new();
    for group in groups {
        if let NeedleGroup::Labels(any_of) = group {
            labels.push(any_of.iter().map(query_needle).collect());
        }
    }
    labels
}

pub(super) fn query_needle(needle: &LabelNeedle) -> larch_logql::LabelNeedle {
    let LabelNeedle { name, value, may_be_capture, may_be_field, is_part } = needle.clone();
    larch_logql::LabelNeedle { name, value, may_be_capture, may_be_field, is_part }
}

impl Group {
    fn matches(&self, line: &[u8]) -> bool {
        self.exact.iter().any(|finder| finder.find(line).is_some())
            || self.any_case.as_ref().is_some_and(|any_case| any_case.is_match(line))
    }

    fn filter_rows(
        &self,
        candidates: Vec<u32>,
        chunk: &Chunk,
        decoder: &mut Decoder,
    ) -> Result<Vec<u32>, ReadError> {
        if let Some(only) = self.only.as_ref().filter(|_| candidates.len() * FEW_CANDIDATES > chunk.rows()) {
            let mut rows = chunk.rows_with(only, decoder)?;
            if candidates.len() < chunk.rows() {
                rows.retain(|row| candidates.binary_search(row).is_ok());
            }
            return Ok(rows);
        }
        let picked = chunk.pick_lines(&candidates, decoder)?;
        let matching = (0..candidates.len()).filter(|number| self.matches(picked.get(*number)));
        Ok(matching.map(|number| candidates[number]).collect())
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
        NeedleGroup::Line(needles.iter().map(needle).collect())
    }

    #[test]
    fn receivers_that_ignore_labels_keep_all_lines() {
        let name = "user".to_owned();
        let value = "ann".to_owned();
        let labels = NeedleGroup::Labels(vec![LabelNeedle {
            name,
            value,
            may_be_capture: false,
            may_be_field: true,
            is_part: false,
        }]);
        let mut received = larch_proto::wire::types::NeedleGroup::from(labels);
        received.labels.clear();
        let needles = Needles::new(&[received.try_into().unwrap()]).unwrap();
        assert!(needles.match_line(b"") && needles.match_line(b"bob"));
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
