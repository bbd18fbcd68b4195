//! `json`: makes a label from every member of a JSON object.

use crate::stage::labels::RowLabels;
use crate::stage::name::append_part;
use crate::stage::scan::{JsonFault, Members, Value, ValueKind};
use crate::stage::text::{push_unescaped, unescape_json};
use crate::stage::{ErrorName, Hints, Row};

/// The deepest nesting of objects. Deeper ones count as malformed.
const MAX_DEPTH: usize = 128;

/// The name of a nested member contains the names of all objects around it, so a line of 200 KB can produce
/// 900 MB of names. All names of a line together may take this much, or as much as the line. The largest
/// audit logs of Kubernetes need less than 300 KB.
const MAX_NAME_BYTES: usize = 1 << 20;

#[derive(Debug, Clone)]
pub struct Json {
    hints: Hints,
}

/// Reasons to stop before the end of the line.
enum Stop {
    Fault(JsonFault),
    /// The row has all labels that are needed.
    Enough,
}

impl From<JsonFault> for Stop {
    fn from(fault: JsonFault) -> Self {
        Self::Fault(fault)
    }
}

impl Json {
    pub fn new(hints: Hints) -> Self {
        Self { hints }
    }

    pub fn run(&self, row: &mut Row<'_>) {
        let Row { line, labels, scratch, .. } = row;
        if labels.has_all(&self.hints) {
            return;
        }
        scratch.name.clear();
        let name_bytes_left = MAX_NAME_BYTES.max(line.bytes().len());
        let name = &mut scratch.name;
        let key = &mut scratch.bytes;
        let mut walk = Walk { labels, hints: &self.hints, name, key, name_bytes_left };
        if let Err(Stop::Fault(fault)) = walk.object(line.bytes(), 0) {
            labels.set_parser_error(ErrorName::Json, Some(&fault.to_string()), &self.hints);
        }
    }
}

struct Walk<'w, 'a> {
    labels: &'w mut RowLabels<'a>,
    hints: &'w Hints,
    /// The path to the current member, joined by underscores.
    name: &'w mut String,
    /// A buffer for keys with escapes.
    key: &'w mut Vec<u8>,
    /// Counts all names, also those of labels that are not needed, because building a name takes time too.
    name_bytes_left: usize,
}

impl Walk<'_, '_> {
    fn object(&mut self, text: &[u8], depth: usize) -> Result<(), Stop> {
        if depth >= MAX_DEPTH {
            return Err(JsonFault::Malformed.into());
        }
        let mut members = Members::new(text)?;
        while let Some((key, is_escaped)) = members.key()? {
            if depth == 0 && !is_escaped && !self.hints.may_want(key) {
                members.value()?;
                members.advance()?;
                continue;
            }
            let parent = self.name.len();
            self.append_key(key, is_escaped)?;
            self.member(members.value()?, depth)?;
            self.name.truncate(parent);
            members.advance()?;
        }
        Ok(())
    }

    fn append_key(&mut self, key: &[u8], is_escaped: bool) -> Result<(), Stop> {
        if !is_escaped {
            append_part(self.name, key);
            return Ok(());
        }
        self.key.clear();
        if !unescape_json(self.key, key) {
            return Err(JsonFault::Escape.into());
        }
        append_part(self.name, self.key);
        Ok(())
    }

    fn member(&mut self, value: Value<'_>, depth: usize) -> Result<(), Stop> {
        if value.kind == ValueKind::Object {
            if self.hints.wants_prefix(self.name) {
                self.object(value.text, depth + 1)?;
            }
            return Ok(());
        }
        // Nulls, arrays and members with blank names make no labels.
        if matches!(value.kind, ValueKind::Null | ValueKind::Array) || self.name.is_empty() {
            return Ok(());
        }
        let bytes_left = self.name_bytes_left.checked_sub(self.name.len());
        self.name_bytes_left = bytes_left.ok_or(JsonFault::Names)?;
        let is_added = self.labels.extract(self.name, self.hints, |out| {
            if value.kind == ValueKind::String {
                push_unescaped(out, value.text);
            } else {
                out.extend_from_slice(value.text);
            }
        });
        if is_added && self.labels.has_all(self.hints) {
            return Err(Stop::Enough);
        }
        Ok(())
    }
}
