//! Pages of log queries, and the places of rows that their cursors name.

use std::cmp::Ordering;

use bytes::{Buf, BufMut, Bytes};
use larch_types::{PushStamp, RowOrder, Span, StreamId, StreamOrder, StreamShard, Timestamp};

use crate::matching::{direction, to_direction};
use crate::{Direction, InvalidMessage, TieOrder, wire};

/// Entries of a log query with their places.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PageQuestion {
    pub query: String,
    pub direction: Direction,
    pub limit: u64,
    pub page: Page,
}

/// Selects the rows of a page. The default is the first page.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Page {
    /// The page has only rows beyond this place.
    pub cursor: Option<RowPlace>,
    /// Whether the page has only rows of the cursor's stream.
    pub is_one_stream: bool,
}

/// Sort key of a row among all rows, oldest first. It does not depend on the query, or on where the row is stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct RowPlace {
    timestamp: Timestamp,
    stream: StreamPlace,
    /// Of the copy that was pushed first.
    tie: TieOrder,
    /// Hash of the row as it was pushed. It separates rows with the same `tie`, such as those of two write shards.
    identity: u64,
}

/// Sort key of a stream among the rows of one time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct StreamPlace {
    order: u64,
    /// The first bits of the stored stream's id.
    id_prefix: u32,
}

impl Page {
    pub fn contains(&self, place: &RowPlace, direction: Direction) -> bool {
        let Some(cursor) = &self.cursor else { return true };
        // The cursor's own row moves if a copy with a smaller stamp arrives.
        cursor.compare(place, direction).is_lt()
            && !cursor.is_same_row(place)
            && (!self.is_one_stream || cursor.stream == place.stream)
    }

    /// The smallest shard that has all rows of the page. `None` if they can be in any.
    pub fn shard(&self) -> Option<StreamShard> {
        let cursor = self.cursor.filter(|_| self.is_one_stream)?;
        StreamShard::new(cursor.stream.id_prefix >> 1, 1 << 31)
    }

    /// The part of a time range that can have rows of the page. The end is exclusive.
    pub fn narrow(
        &self,
        (start, end): (Timestamp, Timestamp),
        direction: Direction,
    ) -> (Timestamp, Timestamp) {
        match (self.cursor, direction) {
            (None, _) => (start, end),
            (Some(cursor), Direction::Forward) => (start.max(cursor.timestamp), end),
            (Some(cursor), Direction::Backward) => {
                (start, end.min(cursor.timestamp.plus(Span::from_nanos(1))))
            }
        }
    }
}

impl StreamPlace {
    /// With several tenants, `order` includes the tenant's label and `stored` does not.
    pub const fn new(order: StreamOrder, stored: StreamId) -> Self {
        Self { order: order.as_u64(), id_prefix: (stored.as_u128() >> 96) as u32 }
    }
}

impl RowPlace {
    pub const BYTES: usize = 48;

    pub const fn new(stream: StreamPlace, order: RowOrder, identity: u64) -> Self {
        let tie = TieOrder { stamp: order.stamp, index: order.index };
        Self { timestamp: order.timestamp, stream, tie, identity }
    }

    pub const fn timestamp(&self) -> Timestamp {
        self.timestamp
    }

    /// The order of a page. Backward is the exact reverse of forward.
    pub fn compare(&self, other: &Self, direction: Direction) -> Ordering {
        match direction {
            Direction::Forward => self.cmp(other),
            Direction::Backward => other.cmp(self),
        }
    }

    /// Whether both are places of one row, perhaps of different copies.
    pub fn is_same_row(&self, other: &Self) -> bool {
        (self.timestamp, self.stream, self.identity) == (other.timestamp, other.stream, other.identity)
    }

    /// The cursor of a forward page that begins with this row.
    #[must_use]
    pub const fn just_before(self) -> Self {
        Self { identity: self.identity.saturating_sub(1), ..self }
    }

    /// The fields in their order, big-endian. Clients store these bytes in cursors, so they must not change.
    pub fn to_bytes(self) -> [u8; Self::BYTES] {
        let mut bytes = [0; Self::BYTES];
        let mut out = bytes.as_mut_slice();
        out.put_i64(self.timestamp.nanos());
        out.put_u64(self.stream.order);
        out.put_u32(self.stream.id_prefix);
        out.put_u128(self.tie.stamp.0);
        out.put_u32(self.tie.index);
        out.put_u64(self.identity);
        bytes
    }

    pub fn from_bytes(bytes: &[u8; Self::BYTES]) -> Self {
        let mut rest = bytes.as_slice();
        Self {
            timestamp: Timestamp::from_nanos(rest.get_i64()),
            stream: StreamPlace { order: rest.get_u64(), id_prefix: rest.get_u32() },
            tie: TieOrder { stamp: PushStamp(rest.get_u128()), index: rest.get_u32() },
            identity: rest.get_u64(),
        }
    }
}

// === conversions ===

pub(crate) fn to_places(places: &[RowPlace]) -> Bytes {
    places.iter().map(|place| place.to_bytes()).collect::<Vec<_>>().into_flattened().into()
}

/// Parses `count` places, or none.
pub(crate) fn places(field: &str, bytes: &[u8], count: usize) -> Result<Vec<RowPlace>, InvalidMessage> {
    let expected = count * RowPlace::BYTES;
    if !bytes.is_empty() && bytes.len() != expected {
        return Err(InvalidMessage::new(field, format!("{} bytes, expected {expected}", bytes.len())));
    }
    Ok(bytes.as_chunks().0.iter().map(RowPlace::from_bytes).collect())
}

impl From<PageQuestion> for wire::query::PageQuestion {
    fn from(question: PageQuestion) -> Self {
        Self {
            query: question.query,
            direction: to_direction(question.direction),
            limit: question.limit,
            cursor: to_places(question.page.cursor.as_slice()),
            is_one_stream: question.page.is_one_stream,
        }
    }
}

impl TryFrom<wire::query::PageQuestion> for PageQuestion {
    type Error = InvalidMessage;

    fn try_from(question: wire::query::PageQuestion) -> Result<Self, InvalidMessage> {
        let cursor = places("cursor", &question.cursor, 1)?.pop();
        Ok(Self {
            query: question.query,
            direction: direction("direction", question.direction)?,
            limit: question.limit,
            page: Page { cursor, is_one_stream: question.is_one_stream },
        })
    }
}
