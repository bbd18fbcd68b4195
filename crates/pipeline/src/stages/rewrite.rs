//! Stages that change the line or an extracted value: `template`, `replace`, `output`, `decolorize` and `pack`.

use larch_config::Problem;
use larch_logql::compile_for_template;
use larch_template::{Digests, Input};
use sha3::{Digest, Sha3_256};

use crate::entry::Entry;
use crate::keys::Keys;
use crate::pattern::{Pattern, searchable};
use crate::stage::{Flow, Scratch, Stage, Work};

const DIGESTS: Digests = Digests {
    sha2: |text| ring::digest::digest(&ring::digest::SHA256, text).as_ref().to_vec(),
    sha3: |text| Sha3_256::digest(text).to_vec(),
};

/// A Go template over the extracted values, `.Value` and `.Entry`.
#[derive(Debug)]
struct EntryTemplate(larch_template::Template);

impl EntryTemplate {
    fn new(keys: &Keys<'_>, key: &str) -> Result<Self, Problem> {
        let text = keys.text(key)?.unwrap_or_default();
        let parsed = larch_template::Template::parse_collector(key, &text, compile_for_template, DIGESTS);
        parsed.map(Self).map_err(|error| keys.problem_at(key, error.to_string()))
    }

    /// Appends the output, after an error the part before it. Returns whether there was no error.
    fn render(&self, entry: &Entry, value: Option<&[u8]>, out: &mut Vec<u8>) -> bool {
        let get = |name: &str| match name {
            "Value" => value,
            "Entry" => Some(entry.text.as_slice()),
            _ => entry.value(name),
        };
        let input = Input {
            get: &get,
            all: &|| entry.all_values().into_iter().collect(),
            line: &entry.text,
            timestamp: entry.timestamp.nanos(),
            now: entry.now.nanos(),
            is_stopped: &|| false,
        };
        self.0.execute(&input, out).is_ok()
    }
}

#[derive(Debug)]
pub(crate) struct Template {
    source: String,
    template: EntryTemplate,
}

impl Template {
    pub(crate) fn new(keys: &Keys<'_>) -> Result<Self, Problem> {
        keys.allow(&["source", "template"])?;
        Ok(Self { source: keys.required_text("source")?, template: EntryTemplate::new(keys, "template")? })
    }
}

impl Stage for Template {
    fn run(&self, entry: &mut Entry, work: &mut Work<'_>) -> Flow {
        let out = &mut work.scratch.text;
        match self.template.render(entry, entry.value(&self.source), out) {
            true if out.is_empty() => entry.extracted.remove(&self.source),
            true => entry.extracted.set(&self.source, out),
            false => {}
        }
        Flow::Next
    }
}

#[derive(Debug)]
pub(crate) struct Replace {
    source: Option<String>,
    pattern: Pattern,
    replacement: EntryTemplate,
}

impl Replace {
    pub(crate) fn new(keys: &Keys<'_>) -> Result<Self, Problem> {
        keys.allow(&["expression", "source", "replace"])?;
        Ok(Self {
            source: keys.text("source")?,
            pattern: keys.require("expression")?.as_pattern()?,
            replacement: EntryTemplate::new(keys, "replace")?,
        })
    }

    /// Writes the new text and the named groups of the first match to `scratch`. Returns whether anything matched.
    fn replace(&self, entry: &Entry, text: &[u8], scratch: &mut Scratch) -> bool {
        let Scratch { text: out, fields, .. } = scratch;
        let mut copied = 0;
        let mut has_matched = false;
        for groups in self.pattern.regex.captures_iter(text) {
            for (name, group) in self.pattern.names.iter().zip(groups.iter()).skip(1) {
                // A group inside another one is already replaced.
                let Some(group) = group.filter(|group| group.start() >= copied) else { continue };
                out.extend_from_slice(&text[copied..group.start()]);
                let start = out.len();
                // The group is removed even if the template fails, because this stage usually hides a secret.
                self.replacement.render(entry, Some(group.as_bytes()), out);
                copied = group.end();
                if let Some(name) = name.as_ref().filter(|_| !has_matched) {
                    fields.set(name, &out[start..]);
                }
            }
            has_matched = true;
        }
        if has_matched {
            out.extend_from_slice(&text[copied..]);
        }
        has_matched
    }
}

impl Stage for Replace {
    fn run(&self, entry: &mut Entry, work: &mut Work<'_>) -> Flow {
        let Some(text) = entry.input(self.source.as_deref()).map(searchable) else { return Flow::Next };
        if self.replace(entry, text.as_bytes(), work.scratch) {
            match &self.source {
                Some(source) => entry.extracted.set(source, &work.scratch.text),
                None => std::mem::swap(&mut entry.text, &mut work.scratch.text),
            }
            entry.extracted.extend(&work.scratch.fields);
        }
        Flow::Next
    }
}

#[derive(Debug)]
pub(crate) struct Output {
    source: String,
}

impl Output {
    pub(crate) fn new(keys: &Keys<'_>) -> Result<Self, Problem> {
        keys.allow(&["source"])?;
        Ok(Self { source: keys.required_text("source")? })
    }
}

impl Stage for Output {
    fn run(&self, entry: &mut Entry, work: &mut Work<'_>) -> Flow {
        if let Some(value) = entry.value(&self.source) {
            work.scratch.text.extend_from_slice(value);
            std::mem::swap(&mut entry.text, &mut work.scratch.text);
        }
        Flow::Next
    }
}

#[derive(Debug)]
pub(crate) struct Decolorize;

impl Decolorize {
    pub(crate) fn new(keys: &Keys<'_>) -> Result<Self, Problem> {
        keys.allow(&[]).map(|()| Self)
    }
}

impl Stage for Decolorize {
    fn run(&self, entry: &mut Entry, work: &mut Work<'_>) -> Flow {
        if larch_logql::stage::Decolorize.copy(&entry.text, &mut work.scratch.text) {
            std::mem::swap(&mut entry.text, &mut work.scratch.text);
        }
        Flow::Next
    }
}

/// Moves labels into the line, in the form that LogQL's `unpack` reads: `{"pod":"p1","_entry":"the line"}`.
#[derive(Debug)]
pub(crate) struct Pack {
    names: Vec<String>,
    sets_time: bool,
}

impl Pack {
    pub(crate) fn new(keys: &Keys<'_>) -> Result<Self, Problem> {
        keys.allow(&["labels", "ingest_timestamp"])?;
        let mut names = keys.texts("labels")?;
        names.sort();
        Ok(Self { names, sets_time: keys.switch("ingest_timestamp")?.unwrap_or(true) })
    }
}

impl Stage for Pack {
    fn run(&self, entry: &mut Entry, _: &mut Work<'_>) -> Flow {
        let mut object = serde_json::Map::new();
        for name in &self.names {
            if let Some(value) = entry.value(name).or_else(|| entry.label(name)) {
                object.insert(name.clone(), searchable(value).into());
                entry.labels.remove(name);
            }
        }
        object.insert("_entry".to_owned(), searchable(&entry.text).into());
        entry.text = serde_json::Value::Object(object).to_string().into_bytes();
        if self.sets_time {
            entry.set_time(entry.now);
        }
        Flow::Next
    }
}
