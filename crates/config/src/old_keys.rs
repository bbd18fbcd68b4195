//! Keys of other Loki versions. They are renamed or removed, with one warning each.

use crate::ignored::Handling;
use crate::{Problem, Schema, Tree};

impl Tree {
    /// Applies the renamed and obsolete keys of the schema, in the order of their table.
    pub fn apply_old_keys(&mut self, schema: &Schema) {
        for key in &schema.ignored().0 {
            match key.handling {
                Handling::Renamed(target) => self.rename(&key.full_path(), target),
                Handling::Obsolete(reason) => self.discard(&key.full_path(), &format!("ignored: {reason}")),
                Handling::NoEffect(_) | Handling::Silent => {}
            }
        }
    }

    /// Moves the value of an old key to `target`, unless that is set too.
    pub fn rename(&mut self, old: &str, target: &str) {
        let Some(node) = self.take(old) else { return };
        let origin = node.origin.clone();
        let text = if self.put_if_absent(target, node) {
            format!("deprecated config key, read as {target}")
        } else {
            format!("deprecated config key, ignored because {target} is set")
        };
        self.warn(Problem::new(origin, old, text));
    }

    /// Removes an old key, with this warning if it was set.
    pub fn discard(&mut self, old: &str, warning: &str) {
        if let Some(node) = self.take(old) {
            self.warn(Problem::new(node.origin, old, warning));
        }
    }
}
