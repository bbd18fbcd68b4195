//! Compares values, and turns them into keys that DataFusion can compare.

use std::cmp::Ordering;
use std::sync::Arc;

use datafusion::arrow::array::{ArrayRef, AsArray, BinaryViewBuilder, BooleanArray, Int64Array, StringArray};
use larch_values::{Number, Rank, Value, ValueSet, compare, equals, identity};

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

pub(super) fn rank(values: &Values) -> ArrayRef {
    encode_keys(values, |value, out| Rank::encode_with_value(value, out))
}

pub(super) fn unrank(ranks: &ArrayRef) -> ArrayRef {
    encode_values::<i64>(ranks.as_binary_view().iter().map(|rank| Rank::decode_value(rank?)))
}

pub(super) fn greatest(first: &Values, others: &[Values]) -> ArrayRef {
    choose(first, others, Ordering::Greater)
}

pub(super) fn least(first: &Values, others: &[Values]) -> ArrayRef {
    choose(first, others, Ordering::Less)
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

/// NULL is ignored.
fn choose(first: &Values, others: &[Values], wanted: Ordering) -> ArrayRef {
    let chosen = first.iter().enumerate().map(|(row, first)| {
        let all = first.into_iter().chain(others.iter().filter_map(|other| other.get(row)));
        all.reduce(|best, next| if compare(next, best) == Some(wanted) { next } else { best })
    });
    encode_values::<i64>(chosen)
}
