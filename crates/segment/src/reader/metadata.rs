//! The decoded metadata of a chunk, restricted to some names and possibly to some rows.

use std::borrow::Cow;

use crate::page::optional::OptionalTexts;
use crate::page::shapes::{Place, Shapes};

/// Result of [`Chunk::metadata`](crate::Chunk::metadata).
pub struct MetadataColumns<'c> {
    pub(super) shapes: &'c Shapes,
    /// By name.
    pub(super) wanted: Vec<bool>,
    /// By column. `None` if its name is not wanted.
    pub(super) columns: Vec<Option<Cow<'c, OptionalTexts>>>,
    /// Only if it has values of a wanted name.
    pub(super) rest: Option<&'c Rest>,
}

/// Metadata values without a column of their own.
pub(super) struct Rest {
    /// Its rows are the values.
    pub(super) texts: OptionalTexts,
    /// Index of each row's first value.
    pub(super) starts: Vec<u32>,
}

impl<'c> MetadataColumns<'c> {
    /// The wanted names that some row has.
    pub fn names(&self) -> impl Iterator<Item = &'c str> {
        self.shapes
            .names
            .iter()
            .zip(&self.wanted)
            .filter(|(_, is_wanted)| **is_wanted)
            .map(|(name, _)| &**name)
    }

    /// The columns that hold all wanted values, with their names. `None` if some values are stored row by row.
    pub fn columns(&self) -> Option<impl Iterator<Item = (&'c str, &OptionalTexts)>> {
        let named = self.shapes.columns.iter().zip(&self.columns);
        let wanted = named
            .filter_map(|(name, column)| Some((&*self.shapes.names[*name as usize], column.as_deref()?)));
        self.rest.is_none().then_some(wanted)
    }

    /// Appends the wanted pairs of a row, in the order in which they were pushed. Panics if the row does not exist.
    pub fn add_pairs<'s>(&'s self, row: usize, pairs: &mut Vec<(&'s str, &'s str)>) {
        if self.wanted.is_empty() {
            return;
        }
        let mut in_rest = 0;
        for pair in self.shapes.of_row(row) {
            let value = match pair.place {
                Place::Column(column) => self.columns[column].as_ref().and_then(|column| column.get(row)),
                Place::Rest => {
                    in_rest += 1;
                    let rest = self.rest.filter(|_| self.wanted[pair.name as usize]);
                    rest.map(|rest| rest.get(row, in_rest - 1))
                }
            };
            pairs.extend(value.map(|value| (&*self.shapes.names[pair.name as usize], value)));
        }
    }
}

impl Rest {
    pub(super) fn get(&self, row: usize, index: usize) -> &str {
        self.texts.get(self.starts[row] as usize + index).unwrap_or_default()
    }
}
