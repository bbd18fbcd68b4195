//! Shared validation: errors that name the field, ids, lists and indexes.

use std::num::NonZeroU32;
use std::time::Duration;

use bytes::Bytes;
use larch_types::{DeleteRequestId, ErrorKind, NodeId, Span, TenantId};

/// Error for a message that decodes but has an invalid field.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("invalid message: {field}: {reason}")]
pub struct InvalidMessage {
    /// Path of the field, with the names of the .proto files: `streams[2].entries[0].level`.
    field: String,
    reason: String,
}

/// For generated types that are used as they are.
impl From<std::convert::Infallible> for InvalidMessage {
    fn from(never: std::convert::Infallible) -> Self {
        match never {}
    }
}

impl InvalidMessage {
    pub(crate) fn new(field: &str, reason: impl Into<String>) -> Self {
        Self { field: field.to_owned(), reason: reason.into() }
    }

    /// Adds the enclosing field to the path.
    pub(crate) fn inside(self, field: &str) -> Self {
        Self { field: format!("{field}.{}", self.field), reason: self.reason }
    }

    /// User input is validated before it becomes a message, so this is a bug or version mismatch within
    /// Larch. `Invalid` would make clients discard their pushed lines.
    pub fn kind(&self) -> ErrorKind {
        ErrorKind::Internal
    }
}

pub(crate) fn missing(field: &str) -> InvalidMessage {
    InvalidMessage::new(field, "missing, or of an unknown kind")
}

/// Converts a field that must be set.
pub(crate) fn required<W, T>(field: &str, value: Option<W>) -> Result<T, InvalidMessage>
where
    T: TryFrom<W, Error: Into<InvalidMessage>>,
{
    let value = value.ok_or_else(|| missing(field))?;
    T::try_from(value).map_err(|error| error.into().inside(field))
}

pub(crate) fn optional<W, T>(field: &str, value: Option<W>) -> Result<Option<T>, InvalidMessage>
where
    T: TryFrom<W, Error = InvalidMessage>,
{
    match value {
        None => Ok(None),
        some => required(field, some).map(Some),
    }
}

pub(crate) fn list<W, T>(field: &str, values: Vec<W>) -> Result<Vec<T>, InvalidMessage>
where
    T: TryFrom<W, Error = InvalidMessage>,
{
    let mut checked = Vec::with_capacity(values.len());
    for (index, value) in values.into_iter().enumerate() {
        let value = T::try_from(value).map_err(|error| error.inside(&format!("{field}[{index}]")))?;
        checked.push(value);
    }
    Ok(checked)
}

pub(crate) fn to_list<T, W: From<T>>(values: Vec<T>) -> Vec<W> {
    values.into_iter().map(W::from).collect()
}

/// Parses an id: 16 bytes, big-endian.
pub(crate) fn id(field: &str, bytes: &Bytes) -> Result<u128, InvalidMessage> {
    let bytes: [u8; 16] = bytes
        .as_ref()
        .try_into()
        .map_err(|_| InvalidMessage::new(field, format!("{} bytes, expected 16", bytes.len())))?;
    Ok(u128::from_be_bytes(bytes))
}

pub(crate) fn to_id(id: u128) -> Bytes {
    Bytes::copy_from_slice(&id.to_be_bytes())
}

pub(crate) fn node_id(field: &str, bytes: &Bytes) -> Result<NodeId, InvalidMessage> {
    id(field, bytes).map(NodeId::from_u128)
}

pub(crate) fn node_ids(field: &str, ids: &[Bytes]) -> Result<Vec<NodeId>, InvalidMessage> {
    ids.iter().enumerate().map(|(index, bytes)| node_id(&format!("{field}[{index}]"), bytes)).collect()
}

pub(crate) fn to_node_ids(nodes: &[NodeId]) -> Vec<Bytes> {
    nodes.iter().map(|node| to_id(node.as_u128())).collect()
}

pub(crate) fn delete_ids(field: &str, ids: &[Bytes]) -> Result<Vec<DeleteRequestId>, InvalidMessage> {
    let mut checked = Vec::with_capacity(ids.len());
    for (index, bytes) in ids.iter().enumerate() {
        checked.push(DeleteRequestId::from_u128(id(&format!("{field}[{index}]"), bytes)?));
    }
    Ok(checked)
}

pub(crate) fn to_delete_ids(ids: &[DeleteRequestId]) -> Vec<Bytes> {
    ids.iter().map(|id| to_id(id.as_u128())).collect()
}

/// Checks that an index is within a list of the same message.
pub(crate) fn place(field: &str, place: u32, list: usize) -> Result<u32, InvalidMessage> {
    if usize::try_from(place).is_ok_and(|place| place < list) {
        return Ok(place);
    }
    Err(InvalidMessage::new(field, format!("index {place} in a list of {list}")))
}

/// Like [`place`], for an optional index.
pub(crate) fn place_if_set(
    field: &str,
    value: Option<u32>,
    list: usize,
) -> Result<Option<u32>, InvalidMessage> {
    value.map(|value| place(field, value, list)).transpose()
}

/// Parses an exact tenant id. Remarks after a colon, which clients may append, are only valid at the
/// distributor.
pub(crate) fn tenant(field: &str, text: &str) -> Result<TenantId, InvalidMessage> {
    let tenant: TenantId =
        text.parse().map_err(|error| InvalidMessage::new(field, format!("invalid tenant: {error}")))?;
    if tenant.as_str() != text {
        return Err(InvalidMessage::new(field, "invalid tenant: remark after the id"));
    }
    Ok(tenant)
}

pub(crate) fn span(field: &str, nanos: u64) -> Result<Span, InvalidMessage> {
    i64::try_from(nanos)
        .map(Span::from_nanos)
        .map_err(|_| InvalidMessage::new(field, "longer than 292 years"))
}

/// Negative spans are meaningless in messages and are sent as 0.
pub(crate) fn to_span(span: Span) -> u64 {
    u64::try_from(span.nanos()).unwrap_or(0)
}

/// Durations that do not fit become the maximum.
pub(crate) fn to_nanos(duration: Duration) -> u64 {
    u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX)
}

pub(crate) fn minutes_per_cell(minutes: u32) -> Result<NonZeroU32, InvalidMessage> {
    NonZeroU32::new(minutes).ok_or_else(|| InvalidMessage::new("minutes_per_cell", "must not be 0"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_have_sixteen_bytes() {
        assert_eq!(id("x", &to_id(7)), Ok(7));
        let error = id("x", &Bytes::from_static(b"short")).unwrap_err();
        assert_eq!(error.to_string(), "invalid message: x: 5 bytes, expected 16");
        assert_eq!(error.inside("b").inside("a[3]").field, "a[3].b.x");
    }

    #[test]
    fn indexes_must_be_within_their_list() {
        assert_eq!(place("x", 1, 2), Ok(1));
        assert_eq!(place("x", 2, 2).unwrap_err().to_string(), "invalid message: x: index 2 in a list of 2");
        assert_eq!(place_if_set("x", None, 0), Ok(None));
    }

    #[test]
    fn tenant_ids_must_be_exact() {
        assert!(tenant("t", "a").is_ok());
        for text in ["", "a:b", "a|b", ".."] {
            assert!(tenant("t", text).is_err(), "{text}");
        }
    }
}
