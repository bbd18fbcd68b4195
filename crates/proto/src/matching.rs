//! Selection of streams, time range and lines.

use bytes::Bytes;
use larch_types::{Direction, MatchOp, Matcher, StreamShard, Timestamp};

use crate::check::{list, missing, to_list};
use crate::{InvalidMessage, wire};

/// Selects streams that match all matchers.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct Selector {
    pub matchers: Vec<Matcher>,
}

/// Streams of a tenant that the caller may use.
///
/// Cache keys contain the `Debug` text, so it must show all selectors.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum AccessPolicy {
    Unrestricted,
    /// Streams that match any of the selectors. Without selectors, none.
    AnyOf(Vec<Selector>),
}

impl AccessPolicy {
    pub const fn is_restricted(&self) -> bool {
        matches!(self, Self::AnyOf(_))
    }

    /// `None` if all streams are allowed.
    pub fn selectors(&self) -> Option<&[Selector]> {
        match self {
            Self::Unrestricted => None,
            Self::AnyOf(selectors) => Some(selectors),
        }
    }
}

/// Streams and time range of a read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Selection {
    /// Selectors. A stream must match at least one of them. Empty selects all streams.
    pub any_of: Vec<Selector>,
    pub policy: AccessPolicy,
    /// Inclusive.
    pub start: Timestamp,
    /// Exclusive.
    pub end: Timestamp,
    pub shard: Option<StreamShard>,
}

/// Text that a line must contain.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Needle {
    pub text: Bytes,
    /// Applies to ASCII letters only.
    pub ignore_case: bool,
}

/// Value that a label must have. The labels of the row's stream and its metadata can always provide it.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct LabelNeedle {
    pub name: String,
    /// Never empty.
    pub value: String,
    /// A parser may copy the value from any part of the line.
    pub may_be_capture: bool,
    /// A parser may decode the value from a JSON or logfmt field of the line.
    pub may_be_field: bool,
    /// The label must only contain the value, in any case of its ASCII letters.
    pub is_part: bool,
}

/// Alternatives. A row must have at least one of them. Never empty.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum NeedleGroup {
    Line(Vec<Needle>),
    /// Receivers may keep rows that have none of them.
    Labels(Vec<LabelNeedle>),
}

impl NeedleGroup {
    /// Bytes of the text or value of each alternative.
    pub fn lengths(&self) -> Vec<usize> {
        match self {
            Self::Line(any_of) => any_of.iter().map(|needle| needle.text.len()).collect(),
            Self::Labels(any_of) => any_of.iter().map(|needle| needle.value.len()).collect(),
        }
    }

    /// Memory of the alternatives.
    pub fn bytes(&self) -> usize {
        match self {
            Self::Line(any_of) => any_of.iter().map(|one| size_of_val(one) + one.text.len()).sum(),
            Self::Labels(any_of) => {
                any_of.iter().map(|one| size_of_val(one) + one.name.len() + one.value.len()).sum()
            }
        }
    }
}

// === conversions ===

/// Free functions, because both types belong to other crates.
fn matcher(matcher: wire::types::Matcher) -> Result<Matcher, InvalidMessage> {
    use wire::types::MatchOp as Wire;
    let op = match Wire::try_from(matcher.op) {
        Ok(Wire::Equal) => MatchOp::Equal,
        Ok(Wire::NotEqual) => MatchOp::NotEqual,
        Ok(Wire::Regex) => MatchOp::Regex,
        Ok(Wire::NotRegex) => MatchOp::NotRegex,
        Ok(Wire::Unspecified) | Err(_) => return Err(missing("op")),
    };
    if matcher.name.is_empty() {
        return Err(InvalidMessage::new("name", "empty"));
    }
    Ok(Matcher { name: matcher.name, op, value: matcher.value })
}

fn to_matcher(matcher: Matcher) -> wire::types::Matcher {
    use wire::types::MatchOp as Wire;
    let op = match matcher.op {
        MatchOp::Equal => Wire::Equal,
        MatchOp::NotEqual => Wire::NotEqual,
        MatchOp::Regex => Wire::Regex,
        MatchOp::NotRegex => Wire::NotRegex,
    };
    wire::types::Matcher { name: matcher.name, op: op.into(), value: matcher.value }
}

impl From<Selector> for wire::types::Selector {
    fn from(selector: Selector) -> Self {
        Self { matchers: selector.matchers.into_iter().map(to_matcher).collect() }
    }
}

impl TryFrom<wire::types::Selector> for Selector {
    type Error = InvalidMessage;

    fn try_from(selector: wire::types::Selector) -> Result<Self, InvalidMessage> {
        let mut matchers = Vec::with_capacity(selector.matchers.len());
        for (index, one) in selector.matchers.into_iter().enumerate() {
            matchers.push(matcher(one).map_err(|error| error.inside(&format!("matchers[{index}]")))?);
        }
        Ok(Self { matchers })
    }
}

/// A message without a policy is unrestricted.
pub(crate) fn policy(
    field: &str,
    policy: Option<wire::types::AccessPolicy>,
) -> Result<AccessPolicy, InvalidMessage> {
    let Some(policy) = policy else { return Ok(AccessPolicy::Unrestricted) };
    list("any_of", policy.any_of).map(AccessPolicy::AnyOf).map_err(|error| error.inside(field))
}

pub(crate) fn to_policy(policy: AccessPolicy) -> Option<wire::types::AccessPolicy> {
    match policy {
        AccessPolicy::Unrestricted => None,
        AccessPolicy::AnyOf(selectors) => Some(wire::types::AccessPolicy { any_of: to_list(selectors) }),
    }
}

pub(crate) fn shard(
    field: &str,
    shard: Option<wire::types::StreamShard>,
) -> Result<Option<StreamShard>, InvalidMessage> {
    let Some(shard) = shard else { return Ok(None) };
    let reason = || format!("invalid shard {} of {}", shard.index, shard.count);
    StreamShard::new(shard.index, shard.count).map(Some).ok_or_else(|| InvalidMessage::new(field, reason()))
}

pub(crate) fn to_shard(shard: Option<StreamShard>) -> Option<wire::types::StreamShard> {
    shard.map(|shard| wire::types::StreamShard { index: shard.index(), count: shard.count() })
}

/// Validates a time range. It may be empty, but must not end before it starts.
pub(crate) fn range(start_ns: i64, end_ns: i64) -> Result<(Timestamp, Timestamp), InvalidMessage> {
    if end_ns < start_ns {
        return Err(InvalidMessage::new("end_ns", "before start_ns"));
    }
    Ok((Timestamp::from_nanos(start_ns), Timestamp::from_nanos(end_ns)))
}

impl From<Selection> for wire::types::Selection {
    fn from(selection: Selection) -> Self {
        Self {
            any_of: to_list(selection.any_of),
            policy: to_policy(selection.policy),
            start_ns: selection.start.nanos(),
            end_ns: selection.end.nanos(),
            shard: to_shard(selection.shard),
        }
    }
}

impl TryFrom<wire::types::Selection> for Selection {
    type Error = InvalidMessage;

    fn try_from(selection: wire::types::Selection) -> Result<Self, InvalidMessage> {
        let (start, end) = range(selection.start_ns, selection.end_ns)?;
        Ok(Self {
            any_of: list("any_of", selection.any_of)?,
            policy: policy("policy", selection.policy)?,
            start,
            end,
            shard: shard("shard", selection.shard)?,
        })
    }
}

pub(crate) fn direction(field: &str, direction: i32) -> Result<Direction, InvalidMessage> {
    match wire::types::Direction::try_from(direction) {
        Ok(wire::types::Direction::Forward) => Ok(Direction::Forward),
        Ok(wire::types::Direction::Backward) => Ok(Direction::Backward),
        Ok(wire::types::Direction::Unspecified) | Err(_) => Err(missing(field)),
    }
}

pub(crate) fn to_direction(direction: Direction) -> i32 {
    match direction {
        Direction::Forward => wire::types::Direction::Forward.into(),
        Direction::Backward => wire::types::Direction::Backward.into(),
    }
}

impl From<LabelNeedle> for wire::types::LabelNeedle {
    fn from(needle: LabelNeedle) -> Self {
        let LabelNeedle { name, value, may_be_capture, may_be_field, is_part } = needle;
        Self { name, value, may_be_capture, may_be_field, is_part }
    }
}

impl TryFrom<wire::types::LabelNeedle> for LabelNeedle {
    type Error = InvalidMessage;

    fn try_from(needle: wire::types::LabelNeedle) -> Result<Self, InvalidMessage> {
        let wire::types::LabelNeedle { name, value, may_be_capture, may_be_field, is_part } = needle;
        // Rows without the label have the empty value, and no index lists them.
        if value.is_empty() {
            return Err(InvalidMessage::new("value", "empty"));
        }
        Ok(Self { name, value, may_be_capture, may_be_field, is_part })
    }
}

impl From<NeedleGroup> for wire::types::NeedleGroup {
    fn from(group: NeedleGroup) -> Self {
        let wire =
            |needle: Needle| wire::types::Needle { text: needle.text, ignore_case: needle.ignore_case };
        match group {
            NeedleGroup::Line(any_of) => {
                Self { any_of: any_of.into_iter().map(wire).collect(), labels: Vec::new() }
            }
            // Every line contains the empty text, so a receiver that ignores the labels keeps all rows.
            NeedleGroup::Labels(any_of) => {
                Self { any_of: vec![wire::types::Needle::default()], labels: to_list(any_of) }
            }
        }
    }
}

impl TryFrom<wire::types::NeedleGroup> for NeedleGroup {
    type Error = InvalidMessage;

    fn try_from(group: wire::types::NeedleGroup) -> Result<Self, InvalidMessage> {
        // No line could match such a group, so it would hide all results.
        if group.any_of.is_empty() {
            return Err(InvalidMessage::new("any_of", "no alternatives"));
        }
        if !group.labels.is_empty() {
            return Ok(Self::Labels(list("labels", group.labels)?));
        }
        let checked =
            |needle: wire::types::Needle| Needle { text: needle.text, ignore_case: needle.ignore_case };
        Ok(Self::Line(group.any_of.into_iter().map(checked).collect()))
    }
}
