//! The partial result of a pattern query: rows by level, mask and step.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

use larch_logql::{BudgetError, EvalError, Memory, QueryBudget};
use larch_types::Timestamp;

use super::mask::{WILDCARD, render};
use super::miner::{CountedMask, generalize};

/// More masks are mined before the query ends. Mining this many takes some tens of milliseconds.
const MAX_MASKS: usize = 10_000;

/// The most frequent results of such a mining stay: eight times as many as an answer has.
const KEPT_MASKS: usize = 2_400;

/// Memory of a mask without its text, including the first node of its steps, and memory of a step.
const MASK_BYTES: usize = 320;
const STEP_BYTES: usize = 32;

/// Counts of masks. They depend on the order of additions only beyond ten thousand different masks.
#[derive(Debug)]
pub struct PatternCounts {
    by_level: BTreeMap<String, foldhash::HashMap<Vec<u8>, BTreeMap<i64, u64>>>,
    masks: usize,
    memory: Memory,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Pattern {
    /// Has `<_>` for the parts that vary.
    pub text: String,
    pub level: String,
    /// Start and rows of each step with rows, ascending.
    pub counts: Vec<(Timestamp, u64)>,
}

impl PatternCounts {
    pub(super) fn new(budget: &Arc<QueryBudget>) -> Self {
        Self { by_level: BTreeMap::new(), masks: 0, memory: Memory::of(budget) }
    }

    pub fn merge(&mut self, mut other: Self) -> Result<(), EvalError> {
        for mask in other.take_sorted() {
            self.add(&mask.level, &mask.text, mask.steps)?;
        }
        Ok(())
    }

    /// Mines the patterns. Those with the most rows come first.
    pub fn finish(mut self) -> Result<Vec<Pattern>, EvalError> {
        let mut masks = self.take_generalized()?;
        masks.iter_mut().for_each(|mask| mask.text = render(&mask.text));
        masks.retain(|mask| !mask.text.is_empty() && mask.text != WILDCARD);
        let mut patterns = Vec::new();
        for CountedMask { level, text, steps } in combine(masks) {
            let counts =
                steps.into_iter().map(|(start, rows)| (Timestamp::from_nanos(start), rows)).collect();
            patterns.push(Pattern { text: String::from_utf8_lossy(&text).into_owned(), level, counts });
        }
        Ok(patterns)
    }

    /// `steps` has the start and the rows of each step. Fails if the query was cancelled.
    pub(super) fn add(
        &mut self,
        level: &str,
        mask: &[u8],
        steps: impl IntoIterator<Item = (i64, u64)>,
    ) -> Result<(), BudgetError> {
        self.memory.budget().check()?;
        if self.masks >= MAX_MASKS {
            let kept = combine(self.take_generalized()?);
            self.memory = Memory::of(self.memory.budget());
            for one in kept.into_iter().take(KEPT_MASKS) {
                self.insert(&one.level, &one.text, one.steps)?;
            }
        }
        self.insert(level, mask, steps)
    }

    fn insert(
        &mut self,
        level: &str,
        mask: &[u8],
        steps: impl IntoIterator<Item = (i64, u64)>,
    ) -> Result<(), BudgetError> {
        if let Some(known) = self.by_level.get_mut(level).and_then(|masks| masks.get_mut(mask)) {
            let before = known.len();
            add_steps(known, steps);
            let added = known.len() - before;
            return if added == 0 { Ok(()) } else { self.memory.take(added * STEP_BYTES) };
        }
        let known = self.by_level.entry(level.to_owned()).or_default().entry(mask.to_vec()).or_default();
        add_steps(known, steps);
        self.masks += 1;
        self.memory.take(MASK_BYTES + level.len() + mask.len() + known.len() * STEP_BYTES)
    }

    /// Sorted by level and text. Their memory stays counted.
    fn take_sorted(&mut self) -> Vec<CountedMask> {
        let mut all = Vec::with_capacity(std::mem::take(&mut self.masks));
        for (level, masks) in std::mem::take(&mut self.by_level) {
            all.extend(masks.into_iter().map(|(text, steps)| CountedMask {
                level: level.clone(),
                text,
                steps,
            }));
        }
        sort(&mut all);
        all
    }

    fn take_generalized(&mut self) -> Result<Vec<CountedMask>, BudgetError> {
        let mut masks = self.take_sorted();
        for of_level in masks.chunk_by_mut(|one, next| one.level == next.level) {
            generalize(of_level, self.memory.budget())?;
        }
        Ok(masks)
    }
}

/// Adds up equal masks. Those with the most rows come first.
fn combine(mut masks: Vec<CountedMask>) -> Vec<CountedMask> {
    sort(&mut masks);
    masks.dedup_by(|next, kept| {
        let is_equal = next.level == kept.level && next.text == kept.text;
        if is_equal {
            add_steps(&mut kept.steps, std::mem::take(&mut next.steps));
        }
        is_equal
    });
    masks.sort_by_cached_key(|mask| Reverse(mask.rows()));
    masks
}

fn sort(masks: &mut [CountedMask]) {
    masks.sort_unstable_by(|left, right| (&left.level, &left.text).cmp(&(&right.level, &right.text)));
}

fn add_steps(sums: &mut BTreeMap<i64, u64>, steps: impl IntoIterator<Item = (i64, u64)>) {
    for (start, rows) in steps {
        *sums.entry(start).or_default() += rows;
    }
}
