//! `keep`: deletes all labels except the listed ones. Errors always stay.

use crate::stage::{LabelTarget, Row};

#[derive(Debug, Clone)]
pub struct KeepLabels {
    items: Vec<LabelTarget>,
}

impl KeepLabels {
    /// If several items have the same name, one match is enough to keep the label.
    pub fn new(items: Vec<LabelTarget>) -> Self {
        Self { items }
    }

    pub fn run(&self, row: &mut Row<'_>) {
        let Row { labels, memory, .. } = row;
        labels.retain(|name, value| {
            memory.budget().is_stopped()
                || self.items.iter().any(|item| item.name() == name && item.selects(value))
        });
    }
}
