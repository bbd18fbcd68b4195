//! Labels that a [`PartialRow`](crate::stage::PartialRow) restores from columns. The declared labels are the
//! first entries.

use super::{Category, Entry, LabelState, RowLabels, span};

impl RowLabels<'_> {
    pub(in crate::stage) fn declare(&mut self, names: &[String]) {
        for name in names {
            self.entry_for(name, "");
        }
    }

    pub(in crate::stage) fn restore(&mut self, states: &[LabelState]) {
        self.entries.truncate(states.len());
        self.names.truncate(self.entries.last().map_or(0, |last| last.name.end as usize));
        self.table.clear();
        self.values.clear();
        self.error.clear();
        self.details.clear();
        self.has_metadata = false;
        self.made = 0;
        for (entry, state) in self.entries.iter_mut().zip(states) {
            entry.value = span(0, 0);
            entry.category = state.origin.unwrap_or(Category::Parsed);
            entry.live = state.origin.is_some();
            entry.is_made = state.is_made;
            entry.is_in_stream = state.is_in_stream;
            self.has_metadata |= state.is_taken();
            self.made += usize::from(state.is_made);
        }
    }

    pub(in crate::stage) fn restore_value(&mut self, at: usize, value: &[u8]) {
        self.values.extend_from_slice(value);
        self.entries[at].value = span(self.values.len() - value.len(), self.values.len());
    }

    /// Returns an offset that is above the start of all restored values.
    pub(in crate::stage) fn end_restoring(&mut self) -> usize {
        self.values.push(0);
        self.values.len()
    }

    pub(in crate::stage) fn state(&self, at: usize) -> LabelState {
        let Entry { live, category, is_made, is_in_stream, .. } = self.entries[at];
        LabelState { is_in_stream, origin: live.then_some(category), is_made }
    }

    pub(in crate::stage) fn value_from(&self, at: usize, offset: usize) -> Option<&[u8]> {
        let entry = &self.entries[at];
        (entry.live && entry.value.start as usize >= offset).then(|| &self.values[entry.value.range()])
    }
}
