//! The list of `IN`, for many lookups.

use std::mem::discriminant;

use foldhash::HashMap;

use crate::compare::{equality_hash, equals};
use crate::value::Value;

#[derive(Debug, Default)]
pub struct ValueSet {
    /// Encoded values, by a hash that equal values share.
    by_hash: HashMap<u64, Vec<Vec<u8>>>,
    /// One encoded value of each type.
    examples: Vec<Vec<u8>>,
}

impl ValueSet {
    pub fn insert(&mut self, value: Value<'_>) {
        let bytes = value.to_bytes();
        if !decode_all(&self.examples).any(|example| discriminant(&example) == discriminant(&value)) {
            self.examples.push(bytes.clone());
        }
        let known = self.by_hash.entry(equality_hash(value)).or_default();
        if !known.contains(&bytes) {
            known.push(bytes);
        }
    }

    pub fn is_empty(&self) -> bool {
        self.by_hash.is_empty()
    }

    /// `None` if the value can be compared with no member.
    pub fn contains(&self, value: Value<'_>) -> Option<bool> {
        if self.is_empty() {
            return None;
        }
        let similar = self.by_hash.get(&equality_hash(value)).map_or(&[][..], Vec::as_slice);
        if decode_all(similar).any(|member| equals(value, member) == Some(true)) {
            return Some(true);
        }
        decode_all(&self.examples).any(|example| can_compare(value, example)).then_some(false)
    }
}

fn decode_all(values: &[Vec<u8>]) -> impl Iterator<Item = Value<'_>> {
    values.iter().filter_map(|bytes| Value::decode(bytes))
}

fn can_compare(left: Value<'_>, right: Value<'_>) -> bool {
    (left.written().is_some() && right.written().is_some()) || equals(left, right).is_some()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::compare::tests::SORTED;

    #[test]
    fn agrees_with_the_equality_of_two_values() {
        for member in SORTED.concat() {
            let mut set = ValueSet::default();
            set.insert(member);
            for value in SORTED.concat() {
                assert_eq!(set.contains(value), equals(value, member), "{value:?} in {member:?}");
            }
        }
    }
}
