//! Compares values, and turns them into keys that DataFusion can compare.

use std::cmp::Ordering;
use std::sync::Arc;

use datafusion::arrow::array::{
    ArrayRef, AsArray, BinaryViewBuilder, BooleanArray, Int64Array, StringArray, UInt64Array,
};
use larch_values::{Extreme, Number, Rank, Value, ValueSet, compare, equality_hash, equals, identity};

use super::values::{Values, encode_values};

const QUOTED_NUMBERS: &str = "numbers in quotes were sorted as texts, in which \"9\" comes after \"10\"; \
    write number(name) to sort them by value, or name::text to keep this order";

/// As for `IN`, a NULL in the list gives NULL unless another member is equal.
pub(super) fn is_in(values: &Values, list: &[Values]) -> ArrayRef {
    let mut constants = ValueSet::default();
    let mut others = Vec::new();
    for member in list {
        match member.is_constant().then(|| member.get(0)).flatten() {
            Some(constant) => constants.insert(constant),
            None => others.push(member),
        }
    }
    let is_row_in = |(row, value): (usize, Option<Value<'_>>)| {
        let value = value?;
        // Options are ordered as wanted here: None, then false, then true.
        let mut found = constants.contains(value);
        let mut has_null = false;
        for member in &others {
            match member.get(row) {
                Some(member) => found = found.max(equals(value, member)),
                None => has_null = true,
            }
        }
        found.filter(|is_found| *is_found || !has_null)
    };
    Arc::new(values.iter().enumerate().map(is_row_in).collect::<BooleanArray>())
}

pub(super) fn compare_all(left: &Values, right: &Values) -> ArrayRef {
    let orders = left.iter().zip(right.iter()).map(|(left, right)| Some(compare(left?, right?)? as i64));
    Arc::new(orders.collect::<Int64Array>())
}

pub(super) fn identities(values: &Values) -> ArrayRef {
    Arc::new(values.iter().map(|value| value.map(identity)).collect::<StringArray>())
}

pub(super) fn sort_keys(values: &Values) -> ArrayRef {
    encode_keys(values, |value, out| Rank::of(value).encode(out))
}

pub(super) fn hashes(values: &Values) -> ArrayRef {
    Arc::new(values.iter().map(|value| value.map(equality_hash)).collect::<UInt64Array>())
}

pub(super) fn rank(values: &Values, extreme: Extreme) -> ArrayRef {
    encode_keys(values, |value, out| extreme.encode(value, out))
}

pub(super) fn unrank(ranks: &ArrayRef) -> ArrayRef {
    encode_values::<i64>(ranks.as_binary_view().iter().map(|rank| Extreme::decode(rank?)))
}

/// Programs such as nginx put all their numbers in quotes. A few numbers among other texts are ids.
pub(super) fn order_warning(values: &Values) -> Option<&'static str> {
    let mut numbers = 0;
    let mut others = 0;
    for value in values.iter().flatten() {
        match value {
            // These stand for a missing number.
            Value::Text("" | "-") => {}
            Value::Text(text) if Number::parse(text).is_some() => numbers += 1,
            Value::Text(_) => others += 1,
            _ => {}
        }
    }
    (numbers > others).then_some(QUOTED_NUMBERS)
}

fn encode_keys(values: &Values, encode: impl Fn(Value<'_>, &mut Vec<u8>)) -> ArrayRef {
    let mut keys = BinaryViewBuilder::with_capacity(values.iter().len());
    let mut bytes = Vec::new();
    for value in values.iter() {
        bytes.clear();
        keys.append_option(value.map(|value| {
            encode(value, &mut bytes);
            &bytes
        }));
    }
    Arc::new(keys.finish())
}

/// For `least` and `greatest`, which ignore NULL.
pub(super) fn choose(first: &Values, others: &[Values], extreme: Extreme) -> ArrayRef {
    let chosen = first.iter().enumerate().map(|(row, first)| {
        let all = first.into_iter().chain(others.iter().filter_map(|other| other.get(row)));
        all.reduce(|best, next| {
            let is_better = match compare(next, best) {
                Some(order) => extreme.prefers_by_order(&order, &Ordering::Equal),
                None => extreme.prefers(Rank::of(next), Rank::of(best)),
            };
            if is_better { next } else { best }
        })
    });
    encode_values::<i64>(chosen)
}
