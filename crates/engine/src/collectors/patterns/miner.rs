//! Finds the words that vary among similar masks, such as names.
//!
//! Masks with the same punctuation and keys, and mostly the same words, form a cluster. A position with few different words
//! tells statements apart, so the cluster is split by them. All other differences become placeholders:
//!
//! ```text
//! user ann logged in      user bob logged in      user eve logged out      ... and many more names
//! user 0 logged in        user 0 logged out
//! ```

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use larch_logql::{BudgetError, Memory, QueryBudget};

use super::mask::{PLACEHOLDER, find_words};

/// A position with more different words holds a value. Loki draws the same line.
const MAX_WORDS: usize = 15;

/// Answers omit patterns with fewer rows, so rarer words stay together.
const MIN_ROWS: u64 = 30;

/// A position holds a value if one in this many rows has a placeholder there. Single odd lines must not decide that.
const PLACEHOLDER_RATIO: u64 = 10;

/// A mask is compared with this many clusters, the most frequent ones. It keeps the time linear for unrelated masks.
const MAX_COMPARISONS: usize = 128;

/// A mask and the number of its rows.
#[derive(Debug)]
pub(super) struct CountedMask {
    pub(super) level: String,
    pub(super) text: Vec<u8>,
    /// By the start of the step.
    pub(super) steps: BTreeMap<i64, u64>,
}

impl CountedMask {
    pub(super) fn rows(&self) -> u64 {
        self.steps.values().sum()
    }
}

/// A mask with the positions of its words.
struct SplitMask {
    /// Index in the caller's list.
    index: usize,
    text: Vec<u8>,
    /// Without keys: they never vary.
    words: Vec<Range<usize>>,
    rows: u64,
}

struct CountedWord<'m> {
    word: &'m [u8],
    rows: u64,
}

/// Replaces the words that vary by placeholders. Many masks are equal afterwards.
pub(super) fn generalize(masks: &mut [CountedMask], budget: &Arc<QueryBudget>) -> Result<(), BudgetError> {
    let mut split = Vec::with_capacity(masks.len());
    let mut memory = Memory::of(budget);
    for (index, mask) in masks.iter_mut().enumerate() {
        let text = std::mem::take(&mut mask.text);
        let rows = mask.rows();
        let mut words = find_words(&text);
        words.retain(|word| text.get(word.end) != Some(&b'='));
        memory.take(size_of::<SplitMask>() + size_of_val(words.as_slice()) + 2 * text.len())?;
        split.push(SplitMask { index, text, words, rows });
    }
    split.sort_by_key(|mask| Reverse(mask.rows));
    let mut groups = find_clusters(&split, budget)?;
    while let Some(group) = groups.pop() {
        budget.check()?;
        if let Some(parts) = split_group(&group) {
            groups.extend(parts);
            continue;
        }
        let first = group[0];
        let text = first.replace_words(|at| group.iter().any(|mask| mask.word(at) != first.word(at)));
        for mask in &group {
            masks[mask.index].text.clone_from(&text);
        }
    }
    Ok(())
}

/// Each mask joins the first cluster whose first mask is similar.
fn find_clusters<'m>(
    masks: &'m [SplitMask],
    budget: &QueryBudget,
) -> Result<Vec<Vec<&'m SplitMask>>, BudgetError> {
    let mut by_layout: BTreeMap<Vec<u8>, Vec<Vec<&SplitMask>>> = BTreeMap::new();
    for mask in masks {
        budget.check()?;
        let clusters = by_layout.entry(mask.replace_words(|_| true)).or_default();
        match clusters.iter().take(MAX_COMPARISONS).position(|cluster| cluster[0].is_similar(mask)) {
            Some(index) => clusters[index].push(mask),
            None => clusters.push(vec![mask]),
        }
    }
    Ok(by_layout.into_values().flatten().collect())
}

/// Splits by the position with the fewest different words: in its parts, positions that depend on it have fewer too.
/// Returns at least two parts, or `None` if no position tells statements apart.
fn split_group<'m>(group: &[&'m SplitMask]) -> Option<Vec<Vec<&'m SplitMask>>> {
    let candidates = (0..group[0].words.len()).filter_map(|at| Some((at, statement_words(group, at)?)));
    let (at, mut words) = candidates.min_by_key(|(_, words)| words.len())?;
    words.retain(|counted| counted.rows >= MIN_ROWS);
    // The last part has the rare words.
    let mut parts = vec![Vec::new(); words.len() + 1];
    for mask in group {
        let part = words.iter().position(|counted| counted.word == mask.word(at));
        parts[part.unwrap_or(words.len())].push(*mask);
    }
    parts.retain(|part| !part.is_empty());
    Some(parts)
}

/// The different words at a position. `None` if it is constant or holds a value.
fn statement_words<'m>(group: &[&'m SplitMask], at: usize) -> Option<Vec<CountedWord<'m>>> {
    let mut words: Vec<CountedWord<'m>> = Vec::new();
    for mask in group.iter().copied() {
        let word = mask.word(at);
        let rows = mask.rows;
        match words.iter().position(|counted| counted.word == word) {
            Some(known) => words[known].rows += rows,
            None if words.len() == MAX_WORDS => return None,
            None => words.push(CountedWord { word, rows }),
        }
    }
    let rows: u64 = words.iter().map(|counted| counted.rows).sum();
    let is_value = words.iter().all(|counted| counted.rows < MIN_ROWS)
        || words
            .iter()
            .any(|counted| counted.word == PLACEHOLDER && counted.rows * PLACEHOLDER_RATIO >= rows);
    (words.len() > 1 && !is_value).then_some(words)
}

impl SplitMask {
    fn word(&self, at: usize) -> &[u8] {
        &self.text[self.words[at].clone()]
    }

    /// Whether at least half of the words are equal, not counting placeholders. Both masks must have the same layout.
    fn is_similar(&self, other: &Self) -> bool {
        let mut equal = 0;
        let mut compared = 0;
        for at in 0..self.words.len() {
            let own = self.word(at);
            let others = other.word(at);
            if own != PLACEHOLDER && others != PLACEHOLDER {
                equal += usize::from(own == others);
                compared += 1;
            }
        }
        equal > 0 && 2 * equal >= compared
    }

    /// The mask with placeholders at some positions. With all of them, it is the layout.
    fn replace_words(&self, is_replaced: impl Fn(usize) -> bool) -> Vec<u8> {
        let mut text = Vec::with_capacity(self.text.len());
        let mut copied = 0;
        for (at, word) in self.words.iter().enumerate() {
            if is_replaced(at) {
                text.extend_from_slice(&self.text[copied..word.start]);
                text.extend_from_slice(PLACEHOLDER);
                copied = word.end;
            }
        }
        text.extend_from_slice(&self.text[copied..]);
        text
    }
}
