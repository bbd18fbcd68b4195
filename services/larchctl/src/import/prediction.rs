//! Predicts how Larch stores the rows of an import under the tenant's ingest rules.
//!
//! Only the server has the key of masks and pseudonyms. So rows are compared without their tags. Several rows can then look
//! the same, and they are verified together: when Larch has as many of them as it should.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::sync::Arc;

use larch_client::{LabelSet, Row};
use larch_ingest_rules::{IngestRules, RuleRun, without_tags};
use larch_logql::LogExpr;
use larch_types::{MatchOp, Matcher};

use super::identity::{HashedRow, hash_row};
use crate::ingest_rules::effect::{Effect, effect_on};

/// `None` for a tenant without rules.
pub(super) struct Predictor(pub(super) Option<IngestRules>);

/// The rows that Larch should have of a slice.
#[derive(Default)]
pub(super) struct Expected {
    /// The number of rows with each comparable hash.
    pub(super) counts: HashMap<u128, usize>,
    /// They find the streams that have lost the label by which the slice was selected.
    pub(super) more_selectors: Vec<LogExpr>,
}

impl Predictor {
    /// Removes the rows that rules drop. Gives the others their stored form and their comparable hash.
    pub(super) fn predict(&self, selector: &LogExpr, rows: &mut Vec<HashedRow>) -> Expected {
        let mut run = self.0.as_ref().map(|rules| RuleRun::new(rules, "", &|| false));
        let mut expected = Expected::default();
        let mut distinct = HashSet::new();
        let mut names = BTreeSet::new();
        rows.retain_mut(|hashed| {
            match run.as_mut().map(|run| effect_on(run, &hashed.row)) {
                Some(Ok(Effect::Dropped { .. })) => return false,
                Some(Ok(Effect::Changed { row, .. })) => {
                    let is_lost = |matcher: &Matcher| {
                        matcher.op == MatchOp::Regex && !row.labels.contains_key(&matcher.name)
                    };
                    if selector.matchers.iter().any(is_lost) {
                        names.extend(row.labels.keys().next().cloned());
                    }
                    hashed.hash = hash_row(&row);
                    hashed.stored = Some(row);
                }
                // After an error, the row is imported, and Larch says why it refuses it.
                Some(Ok(Effect::None) | Err(_)) | None => {}
            }
            let is_new = distinct.insert(hashed.hash);
            hashed.hash = self.comparable_hash(hashed);
            *expected.counts.entry(hashed.hash).or_default() += usize::from(is_new);
            true
        });
        for name in names {
            let matchers = vec![Matcher { name, op: MatchOp::Regex, value: ".+".to_owned() }];
            expected.more_selectors.push(LogExpr { matchers, pipeline: Vec::new() });
        }
        expected
    }

    /// A hash of the stored form that does not depend on the key.
    pub(super) fn comparable_hash(&self, hashed: &HashedRow) -> u128 {
        if self.0.is_none() {
            return hashed.hash;
        }
        let row = hashed.as_stored();
        let plain = |pairs: &LabelSet| {
            pairs.iter().map(|(name, value)| (name.clone(), without_tags(value))).collect()
        };
        hash_row(&Row {
            timestamp: row.timestamp,
            labels: Arc::new(plain(&row.labels)),
            metadata: plain(&row.metadata),
            parsed: LabelSet::new(),
            line: without_tags(&row.line),
            cursor: None,
        })
    }
}
