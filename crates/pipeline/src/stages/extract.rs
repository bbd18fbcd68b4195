//! The stages `logfmt` and `regex`.

use larch_config::Problem;
use larch_logql::stage::for_each_logfmt_pair;

use crate::entry::Entry;
use crate::keys::Keys;
use crate::pattern::{Pattern, searchable};
use crate::stage::{Flow, Stage, Work};

#[derive(Debug)]
pub(crate) struct Logfmt {
    source: Option<String>,
    /// Names with their keys.
    mapping: Vec<(String, String)>,
}

impl Logfmt {
    pub(crate) fn new(keys: &Keys<'_>) -> Result<Self, Problem> {
        keys.allow(&["mapping", "source"])?;
        Ok(Self { source: keys.text("source")?, mapping: keys.require("mapping")?.as_sources()? })
    }
}

impl Stage for Logfmt {
    fn run(&self, entry: &mut Entry, work: &mut Work<'_>) -> Flow {
        let Some(text) = entry.input(self.source.as_deref()) else { return Flow::Next };
        for_each_logfmt_pair(text, |key, value| {
            for (name, _) in self.mapping.iter().filter(|(_, wanted)| wanted.as_bytes() == key) {
                work.scratch.fields.set(name, value);
            }
        });
        entry.extracted.extend(&work.scratch.fields);
        Flow::Next
    }
}

#[derive(Debug)]
pub(crate) struct Regex {
    source: Option<String>,
    pattern: Pattern,
}

impl Regex {
    pub(crate) fn new(keys: &Keys<'_>) -> Result<Self, Problem> {
        keys.allow(&["expression", "source"])?;
        Ok(Self { source: keys.text("source")?, pattern: keys.require("expression")?.as_pattern()? })
    }
}

impl Stage for Regex {
    fn run(&self, entry: &mut Entry, work: &mut Work<'_>) -> Flow {
        let Some(text) = entry.input(self.source.as_deref()).map(searchable) else { return Flow::Next };
        if let Some(groups) = self.pattern.regex.captures(text.as_bytes()) {
            for (name, group) in self.pattern.names.iter().zip(groups.iter()) {
                if let Some(name) = name {
                    work.scratch.fields.set(name, group.map_or(b"", |group| group.as_bytes()));
                }
            }
        }
        entry.extracted.extend(&work.scratch.fields);
        Flow::Next
    }
}
