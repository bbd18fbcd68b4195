//! The three kinds of facts, and their effect on the sets of a partition.

use std::collections::BTreeSet;

use larch_proto::{Partition, SegmentEntry};
use larch_types::FactId;

use super::sets::{CatalogSets, Input, Removal};
use crate::key::{FactKind, FactName};

/// One object of the catalog.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Fact {
    pub id: FactId,
    pub partition: Partition,
    pub body: FactBody,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum FactBody {
    /// Announces segments.
    Add {
        entries: Vec<SegmentEntry>,
        /// Adds that the same process wrote before and that no other add names yet.
        earlier: Vec<FactId>,
    },
    /// Replaces segments by others.
    Swap { outputs: Vec<SegmentEntry>, inputs: Vec<Input> },
    /// Summarizes other facts.
    Snap {
        sets: CatalogSets,
        folds: BTreeSet<FactName>,
        /// Adds that somebody deleted.
        missing: BTreeSet<FactId>,
    },
}

impl Fact {
    pub fn name(&self) -> FactName {
        let kind = match self.body {
            FactBody::Add { .. } => FactKind::Add,
            FactBody::Swap { .. } => FactKind::Swap,
            FactBody::Snap { .. } => FactKind::Snap,
        };
        FactName { kind, id: self.id }
    }
}

impl CatalogSets {
    /// Adds the content of a fact. Applying one twice has no effect.
    pub fn apply(&mut self, fact: &Fact) {
        match &fact.body {
            FactBody::Add { entries, .. } => {
                for entry in entries {
                    self.add(entry.clone());
                }
            }
            FactBody::Swap { outputs, inputs } => {
                let removal = Removal {
                    outputs: outputs.iter().map(|entry| entry.id).collect(),
                    inputs: inputs.iter().copied().collect(),
                };
                self.remove(fact.id, removal);
                for entry in outputs {
                    self.add(entry.clone());
                }
            }
            FactBody::Snap { sets, .. } => self.unite(sets),
        }
    }
}
