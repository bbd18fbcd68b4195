//! The labels of results. Unlike the labels of streams they may have empty values: `| json a="x"` sets an
//! empty `a` if there is no `x`.

use std::fmt;

use larch_types::{Label, Labels, write_canonical};

use crate::ast::Grouping;

/// Labels sorted by name, without duplicate names. Sets are ordered by names, then values; a prefix sorts
/// first.
#[derive(Clone, Default, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct LabelSet(Box<[Label]>);

impl LabelSet {
    /// Sorts the labels. If a name occurs several times, the last label stays.
    pub fn from_pairs<N, V>(pairs: impl IntoIterator<Item = (N, V)>) -> Self
    where
        N: Into<Box<str>>,
        V: Into<Box<str>>,
    {
        let pairs = pairs.into_iter();
        let mut labels: Vec<Label> = Vec::with_capacity(pairs.size_hint().0);
        for (name, value) in pairs {
            labels.push(Label { name: name.into(), value: value.into() });
        }
        labels.sort_by(|left, right| left.name.cmp(&right.name));
        // Move the later label to the place of the earlier one.
        labels.dedup_by(|later, earlier| {
            let is_same = later.name == earlier.name;
            if is_same {
                std::mem::swap(later, earlier);
            }
            is_same
        });
        Self(labels.into_boxed_slice())
    }

    pub fn get(&self, name: &str) -> Option<&str> {
        let index = self.0.binary_search_by(|label| (*label.name).cmp(name)).ok()?;
        Some(&self.0[index].value)
    }

    pub fn iter(&self) -> std::slice::Iter<'_, Label> {
        self.0.iter()
    }

    pub fn len(&self) -> usize {
        self.0.len()
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The approximate memory.
    pub fn bytes(&self) -> usize {
        let text: usize = self.0.iter().map(|label| label.name.len() + label.value.len()).sum();
        text + std::mem::size_of_val(&*self.0)
    }

    /// The labels for which `keep` returns true.
    pub(crate) fn only(&self, mut keep: impl FnMut(&Label) -> bool) -> Self {
        Self(self.0.iter().filter(|label| keep(label)).cloned().collect())
    }

    /// The labels of the group of a series. `by` keeps empty values apart from absent labels. `without` drops
    /// them.
    pub fn group(&self, grouping: &Grouping) -> Self {
        let is_named = |label: &Label| grouping.labels.iter().any(|name| **name == *label.name);
        if grouping.without {
            self.only(|label| !is_named(label) && *label.name != *"__name__" && !label.value.is_empty())
        } else {
            self.only(is_named)
        }
    }

    /// Returns a copy with one label changed, and without empty values. An empty value removes the label.
    pub(crate) fn with(&self, name: &str, value: &str) -> Self {
        let mut labels: Vec<Label> =
            self.only(|label| *label.name != *name && !label.value.is_empty()).0.into_vec();
        if !value.is_empty() {
            let at = labels.partition_point(|label| *label.name < *name);
            labels.insert(at, Label { name: name.into(), value: value.into() });
        }
        Self(labels.into_boxed_slice())
    }
}

impl From<&Labels> for LabelSet {
    fn from(labels: &Labels) -> Self {
        Self(labels.iter().cloned().collect())
    }
}

impl<'a> IntoIterator for &'a LabelSet {
    type Item = &'a Label;
    type IntoIter = std::slice::Iter<'a, Label>;

    fn into_iter(self) -> Self::IntoIter {
        self.iter()
    }
}

impl fmt::Display for LabelSet {
    /// `{a="1", b=""}` with Go-quoted values.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut out = String::new();
        write_canonical(&mut out, self.0.iter().map(|label| (&*label.name, &*label.value)));
        f.write_str(&out)
    }
}

impl fmt::Debug for LabelSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_of_a_name_stays() {
        let set = LabelSet::from_pairs([("b", "1"), ("a", ""), ("b", "2"), ("b", "3")]);
        assert_eq!(set.to_string(), r#"{a="", b="3"}"#);
        assert_eq!(set.get("a"), Some(""));
    }

    #[test]
    fn groups_and_changes() {
        let set = LabelSet::from_pairs([("__name__", "n"), ("a", ""), ("b", "1"), ("c", "2")]);
        for (without, labels, want) in [
            (false, vec!["a", "c", "z"], r#"{a="", c="2"}"#),
            (false, vec![], "{}"),
            (true, vec!["c"], r#"{b="1"}"#),
            (true, vec![], r#"{b="1", c="2"}"#),
        ] {
            let labels = labels.into_iter().map(str::to_owned).collect();
            assert_eq!(set.group(&Grouping { without, labels }).to_string(), want);
        }
        assert_eq!(set.with("b", "").with("bb", "x").to_string(), r#"{__name__="n", bb="x", c="2"}"#);
    }
}
