//! Reads the blocks of a configuration, and collects all their problems with their lines.

use larch_config::{IgnoredKeys, Node, Problem, read_over};
use larch_types::Section;

pub(super) struct Reader {
    ignored: IgnoredKeys,
    pub(super) local_zone: Option<String>,
    pub(super) problems: Vec<Problem>,
    pub(super) warnings: Vec<Problem>,
}

impl Reader {
    pub(super) fn new() -> Self {
        Self {
            ignored: IgnoredKeys::parse(include_str!("ignored_keys.txt")),
            local_zone: None,
            problems: Vec::new(),
            warnings: Vec::new(),
        }
    }

    /// Reads the block at a key of the top.
    pub(super) fn block<S: Section>(&mut self, top: &Node, key: &str) -> S {
        top.child(key).map(|node| self.section(node, key, key)).unwrap_or_default()
    }

    /// Returns the defaults after a problem. `table` names the node's part of the ignored keys.
    pub(super) fn section<S: Section>(&mut self, node: &Node, path: &str, table: &str) -> S {
        let ignored = self.ignored.in_block(table);
        self.warnings.extend(ignored.warnings(path, &[node]));
        match read_over::<S>(&Node::empty_map(node.origin().clone()), node, &ignored, path) {
            Ok((section, unknown)) => {
                // A misspelt key often leaves a setting empty, and one message is enough.
                if let Some(invalid) = section.check().err().filter(|_| unknown.is_empty()) {
                    self.refuse(node, path, &invalid.key, invalid.reason);
                }
                self.problems.extend(unknown);
                section
            }
            Err(problem) => {
                self.problems.push(problem);
                S::default()
            }
        }
    }

    /// The elements of the list at a key of the top, with their paths.
    pub(super) fn list<'n>(&mut self, top: &'n Node, key: &str) -> Vec<(String, &'n Node)> {
        let Some(list) = top.child(key) else { return Vec::new() };
        if list.is_mapping() || list.text().is_some() {
            self.refuse(
                top,
                "",
                key,
                format!("expected a list, found {}: begin each entry with \"- \"", list.kind()),
            );
        }
        list.elements().iter().enumerate().map(|(index, node)| (format!("{key}.{index}"), node)).collect()
    }

    /// Reports a problem at a dotted key below the node, or at the nearest key above it that is written.
    pub(super) fn refuse(&mut self, node: &Node, path: &str, key: &str, text: impl Into<String>) {
        let mut keys = std::iter::successors(Some(key), |key| key.rsplit_once('.').map(|(above, _)| above));
        let origin = keys.find_map(|key| node.below(key)).unwrap_or(node).origin().clone();
        self.problems.push(Problem::new(origin, format!("{path}.{key}").trim_matches('.'), text));
    }
}
