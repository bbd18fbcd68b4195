//! Warnings of ingesters and planners for the answer.

use std::collections::BTreeSet;
use std::sync::Arc;

use parking_lot::Mutex;

/// Keeps each text once. Clones share the same list.
#[derive(Debug, Clone, Default)]
pub(crate) struct Warnings(Arc<Mutex<BTreeSet<String>>>);

impl Warnings {
    pub(crate) fn add(&self, texts: &[String]) {
        self.0.lock().extend(texts.iter().cloned());
    }

    pub(crate) fn list(&self) -> Vec<String> {
        self.0.lock().iter().cloned().collect()
    }
}
