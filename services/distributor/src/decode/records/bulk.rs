//! Decodes Elasticsearch's bulk requests and single documents.
//!
//! ```text
//! {"index":{"_index":"logs"}}
//! {"@timestamp":"2026-03-04T05:06:07Z","message":"paid"}
//! ```

use bytes::Bytes;

use super::collector::Collector;
use super::document::{Document, add_document};
use super::lines::filled_lines;
use super::object::{JsonMember, find, read_object, text_of};
use crate::decode::DecodeError;

/// The limit of Elasticsearch.
const MAX_INDEX_BYTES: usize = 255;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum BulkAction {
    Index,
    Create,
    Update,
    Delete,
}

impl BulkAction {
    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Index => "index",
            Self::Create => "create",
            Self::Update => "update",
            Self::Delete => "delete",
        }
    }
}

/// A parsed action line.
struct ActionLine<'t> {
    text: &'t str,
    action: BulkAction,
    /// JSON values.
    index: Option<&'t str>,
    id: Option<&'t str>,
}

/// Returns the action of each record. As in Elasticsearch, an unreadable action fails the whole request, because
/// nothing tells which of the following lines are documents.
pub(super) fn read_bulk(text: &str, collector: &mut Collector<'_>) -> Result<Vec<BulkAction>, DecodeError> {
    let mut lines = filled_lines(text);
    let mut members = Vec::new();
    let mut actions = Vec::new();
    let mut previous: Option<ActionLine<'_>> = None;
    while let Some(line) = lines.next() {
        // Most clients repeat the same action.
        let known = previous.take().filter(|previous| previous.text == line);
        let Some(current) = known.or_else(|| read_action(line, &mut members)) else {
            let number = actions.len() + 1;
            let text = format!(
                "action {number} is invalid: expected a line such as {{\"index\":{{\"_index\":\"logs\"}}}}"
            );
            return Err(DecodeError::invalid(text));
        };
        actions.push(current.action);
        let document = if current.action == BulkAction::Delete { None } else { lines.next() };
        match (current.action, document) {
            (BulkAction::Update | BulkAction::Delete, _) => {
                let reason = "logs cannot be updated or deleted here: use the action index or create";
                collector.refuse(document.map_or(0, str::len), &reason)?;
            }
            (_, None) => collector.refuse(0, &"no document follows its action")?,
            (_, Some(document)) => {
                let options = collector.context.options;
                let index = current.index.map_or(options.index.as_str().into(), text_of);
                let id = current.id.map(|id| collector.share(text_of(id))).transpose()?.unwrap_or_default();
                add_indexed(document, &index, id, &mut members, collector)?;
            }
        }
        previous = Some(current);
    }
    Ok(actions)
}

pub(super) fn read_document(text: &str, collector: &mut Collector<'_>) -> Result<(), DecodeError> {
    let options = collector.context.options;
    add_indexed(text.trim_ascii(), &options.index, options.id.clone().into(), &mut Vec::new(), collector)
}

fn read_action<'t>(text: &'t str, members: &mut Vec<JsonMember<'t>>) -> Option<ActionLine<'t>> {
    read_object(text, members).ok()?;
    // Elasticsearch reads only the first member, and winston-elasticsearch adds another.
    let &[JsonMember { name, value }, ..] = members.as_slice() else { return None };
    let all = [BulkAction::Index, BulkAction::Create, BulkAction::Update, BulkAction::Delete];
    let action = all.into_iter().find(|action| action.name() == name)?;
    read_object(value, members).ok()?;
    Some(ActionLine { text, action, index: find(members, "_index"), id: find(members, "_id") })
}

fn add_indexed<'t>(
    text: &'t str,
    index: &str,
    id: Bytes,
    members: &mut Vec<JsonMember<'t>>,
    collector: &mut Collector<'_>,
) -> Result<(), DecodeError> {
    if index.is_empty() || index.len() > MAX_INDEX_BYTES {
        let reason =
            format!("it needs an index of 1 to {MAX_INDEX_BYTES} bytes, in its action or in the path");
        return collector.refuse(text.len(), &reason);
    }
    match read_object(text, members) {
        Ok(()) => add_document(Document { text, members, index, id }, collector),
        Err(reason) => collector.refuse(text.len(), &reason),
    }
}
