//! Changes to a set of named values, in one buffer that is reused for each line.

use std::collections::BTreeMap;

use larch_types::Labels;

/// In the place of a value's length, marks the name as removed.
const REMOVED: u32 = u32::MAX;

/// A list of changes, of which the last one for a name counts. Each has two lengths, the name and the value.
#[derive(Debug, Clone, Default)]
pub(crate) struct Fields(Vec<u8>);

impl Fields {
    pub(crate) fn from_bytes(bytes: &[u8]) -> Self {
        Self(bytes.to_vec())
    }

    pub(crate) fn as_bytes(&self) -> &[u8] {
        &self.0
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn clear(&mut self) {
        clear_buffer(&mut self.0);
    }

    pub(crate) fn set(&mut self, name: &str, value: &[u8]) {
        self.push_name(name, value.len() as u32);
        self.0.extend_from_slice(value);
    }

    pub(crate) fn remove(&mut self, name: &str) {
        self.push_name(name, REMOVED);
    }

    pub(crate) fn extend(&mut self, later: &Self) {
        self.0.extend_from_slice(&later.0);
    }

    /// The value of the name after applying the changes to `base`.
    pub(crate) fn get<'a>(&'a self, base: &'a Labels, name: &str) -> Option<&'a [u8]> {
        match self.changes().filter(|(changed, _)| *changed == name.as_bytes()).last() {
            Some((_, value)) => value,
            None => base.get(name).map(str::as_bytes),
        }
    }

    /// All values after applying the changes to `base`.
    pub(crate) fn all<'a>(&'a self, base: &'a Labels) -> BTreeMap<&'a str, &'a [u8]> {
        let mut all: BTreeMap<_, _> =
            base.iter().map(|label| (&*label.name, label.value.as_bytes())).collect();
        for (name, value) in self.changes() {
            let Ok(name) = str::from_utf8(name) else { continue };
            match value {
                Some(value) => all.insert(name, value),
                None => all.remove(name),
            };
        }
        all
    }

    /// The changes, oldest first. The value is `None` for a removal.
    pub(crate) fn changes(&self) -> impl Iterator<Item = (&[u8], Option<&[u8]>)> {
        let mut rest = self.0.as_slice();
        std::iter::from_fn(move || {
            let (name_len, tail) = rest.split_first_chunk()?;
            let (value_len, tail) = tail.split_first_chunk()?;
            let (name, tail) = tail.split_at_checked(u32::from_le_bytes(*name_len) as usize)?;
            let (value, tail) = match u32::from_le_bytes(*value_len) {
                REMOVED => (None, tail),
                len => tail.split_at_checked(len as usize).map(|(value, tail)| (Some(value), tail))?,
            };
            rest = tail;
            Some((name, value))
        })
    }

    fn push_name(&mut self, name: &str, value_len: u32) {
        self.0.extend_from_slice(&(name.len() as u32).to_le_bytes());
        self.0.extend_from_slice(&value_len.to_le_bytes());
        self.0.extend_from_slice(name.as_bytes());
    }
}

/// Empties a buffer. One long line must not keep its memory for as long as the source exists.
pub(crate) fn clear_buffer(buffer: &mut Vec<u8>) {
    /// Most lines fit, and a thousand sources keep a few megabytes at most.
    const KEPT_BYTES: usize = 8 << 10;
    buffer.clear();
    buffer.shrink_to(KEPT_BYTES);
}
