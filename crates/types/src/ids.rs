//! Unique, sortable ids, and the stamp that orders pushes.

use std::fmt;
use std::str::FromStr;

use ulid::Ulid;

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("not a valid {what} id: {}", crate::quoted(.text))]
pub struct InvalidId {
    what: &'static str,
    text: String,
}

/// Declares an id type. A macro instead of a generic type, because each kind of id has its own methods and is
/// named in its errors.
macro_rules! ulid_type {
    ($(#[$doc:meta])* $name:ident, $what:literal) => {
        $(#[$doc])*
        #[derive(Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
        pub struct $name(Ulid);

        impl $name {
            /// The caller provides time and randomness, so that simulations are reproducible.
            pub const fn new(unix_millis: u64, random: u128) -> Self {
                Self(Ulid::from_parts(unix_millis, random))
            }

            pub const fn as_u128(self) -> u128 {
                self.0.0
            }

            pub const fn from_u128(value: u128) -> Self {
                Self(Ulid(value))
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                fmt::Display::fmt(&self.0, f)
            }
        }

        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, concat!(stringify!($name), "({})"), self.0)
            }
        }

        impl FromStr for $name {
            type Err = InvalidId;

            /// Accepts only the canonical text, so that an id has exactly one name.
            fn from_str(text: &str) -> Result<Self, InvalidId> {
                let invalid = || InvalidId { what: $what, text: text.to_owned() };
                let id = Ulid::from_string(text).map_err(|_| invalid())?;
                if id.to_string() != text {
                    return Err(invalid());
                }
                Ok(Self(id))
            }
        }
    };
}

ulid_type! {
    /// Node: a process with a WAL directory. The id is created with the directory, so an empty disk is a new
    /// node.
    NodeId, "node"
}
ulid_type! {
    /// Segment object in the store.
    SegmentId, "segment"
}
ulid_type! {
    /// Immutable object of the catalog.
    FactId, "fact"
}

ulid_type! {
    /// Accepted delete request.
    DeleteRequestId, "delete request"
}

/// Identifies and orders pushes. The distributor sets it once per push, before replication. Rows of a stream
/// with equal timestamps are sorted by it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct PushStamp(pub u128);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_round_trip_and_sort_by_time() {
        let early = SegmentId::new(1_700_000_000_000, u128::MAX);
        let late = SegmentId::new(1_700_000_000_001, 0);
        assert!(early < late);
        assert!(early.to_string() < late.to_string());
        assert_eq!(early.to_string().parse(), Ok(early));
        assert_eq!(SegmentId::from_u128(early.as_u128()), early);
    }

    #[test]
    fn only_canonical_text_is_accepted() {
        let text = NodeId::new(1_700_000_000_000, u128::MAX).to_string();
        assert!(text.to_lowercase().parse::<NodeId>().is_err());
        let error = "../x".parse::<SegmentId>().unwrap_err();
        assert_eq!(error.to_string(), r#"not a valid segment id: "../x""#);
    }
}
