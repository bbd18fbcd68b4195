//! `label_replace`.

use std::sync::Arc;

use super::{OperatorBudget, Vector};
use crate::ast::LabelReplace;
use crate::error::{ParseError, SemanticError};
use crate::eval::{EvalError, LabelSet};
use crate::regex::{Flavor, Regex};

/// Bounds the new value, because a replacement can name a group thousands of times. Real values of labels are
/// far shorter.
const MAX_VALUE_BYTES: usize = 1 << 20;

/// A search cannot be interrupted, so it gets at most as many steps as a template.
const MAX_SEARCH_STEPS: usize = 1_000_000;

/// A step of a search takes at least as long as copying this many bytes.
const WORK_PER_SEARCH_STEP: usize = 256;

#[derive(Debug)]
pub(crate) struct Replace {
    target: String,
    source: String,
    replacement: String,
    regex: Regex,
}

impl Replace {
    pub(crate) fn new(replace: &LabelReplace) -> Result<Self, EvalError> {
        let regex = Regex::with_groups(&replace.regex, Flavor::Whole)
            .map_err(|error| ParseError::Semantic(SemanticError::LabelReplaceRegex(error.to_string())))?;
        Ok(Self {
            target: replace.target.clone(),
            source: replace.source.clone(),
            replacement: replace.replacement.clone(),
            regex,
        })
    }

    /// Replaces the label of each series. Several series may then have the same labels.
    pub(crate) fn apply(
        &self,
        mut vector: Vector,
        budget: &mut OperatorBudget<'_>,
    ) -> Result<Vector, EvalError> {
        for sample in &mut vector {
            if let Some(labels) = self.replaced(&sample.labels, budget)? {
                budget.hold(&labels)?;
                sample.labels = Arc::new(labels);
            }
        }
        Ok(vector)
    }

    /// Returns `None` if the regex does not match.
    fn replaced(
        &self,
        labels: &LabelSet,
        budget: &mut OperatorBudget<'_>,
    ) -> Result<Option<LabelSet>, EvalError> {
        let value = labels.get(&self.source).unwrap_or("");
        let steps = self.regex.first_match_steps(value.len());
        if steps > MAX_SEARCH_STEPS {
            return Err(EvalError::RegexTooSlow(value.len()));
        }
        budget.spend(steps * WORK_PER_SEARCH_STEP + self.replacement.len() * self.regex.names().len())?;
        let mut groups: Vec<Option<&[u8]>> = Vec::new();
        if !self.regex.first_match(value.as_bytes(), |_, span| groups.push(span)) {
            return Ok(None);
        }
        let group = |number: usize| groups.get(number).copied().flatten();
        let mut new = Vec::new();
        larch_template::expand(self.replacement.as_bytes(), self.regex.names(), group, |part| {
            new.extend_from_slice(part);
            if new.len() > MAX_VALUE_BYTES { Err(EvalError::LabelTooLong(MAX_VALUE_BYTES)) } else { Ok(()) }
        })?;
        Ok(Some(labels.with(&self.target, &String::from_utf8_lossy(&new))))
    }
}
