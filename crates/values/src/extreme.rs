//! The choice that `min` and `max` make.

use crate::compare::Rank;
use crate::value::Value;

/// Both choose a text only if there is nothing else, so that one `"-"` among durations is not their maximum.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Extreme {
    Min,
    Max,
}

/// The first byte of an encoded text, for the maximum and for the minimum. Other ranks begin with bytes between them.
const LOWEST_TEXT: u8 = 0;
const HIGHEST_TEXT: u8 = u8::MAX;

impl Extreme {
    /// Whether it chooses the first of two different ranks.
    pub fn prefers(self, one: Rank<'_>, other: Rank<'_>) -> bool {
        let is_text = |rank| matches!(rank, Rank::Text(_));
        if is_text(one) != is_text(other) {
            return is_text(other);
        }
        self.prefers_by_order(&one, &other)
    }

    /// The same for the bytes of [`Extreme::encode`].
    pub fn prefers_by_order<T: Ord + ?Sized>(self, one: &T, other: &T) -> bool {
        match self {
            Self::Min => one < other,
            Self::Max => one > other,
        }
    }

    /// Appends bytes of which the plain minimum or maximum is the right one. They also decide between equal values.
    pub fn encode(self, value: Value<'_>, out: &mut Vec<u8>) {
        match Rank::of(value) {
            Rank::Text(text) => {
                out.push(if self == Self::Min { HIGHEST_TEXT } else { LOWEST_TEXT });
                out.extend_from_slice(text.as_bytes());
            }
            rank => {
                rank.encode(out);
                value.encode(out);
            }
        }
    }

    pub fn decode(bytes: &[u8]) -> Option<Value<'_>> {
        match bytes {
            [LOWEST_TEXT | HIGHEST_TEXT, text @ ..] => Value::decode(text),
            _ => Value::decode(bytes.get(Rank::BYTES..)?),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::compare::tests::SORTED;

    #[test]
    fn bytes_make_the_same_choice_as_ranks() {
        for extreme in [Extreme::Min, Extreme::Max] {
            let encode = |value| {
                let mut bytes = Vec::new();
                extreme.encode(value, &mut bytes);
                bytes
            };
            for one in SORTED.concat() {
                assert_eq!(Extreme::decode(&encode(one)).unwrap().to_text(), one.to_text());
                for other in SORTED.concat().into_iter().filter(|other| Rank::of(*other) != Rank::of(one)) {
                    let expected = extreme.prefers(Rank::of(one), Rank::of(other));
                    assert_eq!(
                        extreme.prefers_by_order(&encode(one), &encode(other)),
                        expected,
                        "{one:?} {other:?}"
                    );
                }
            }
            assert!(extreme.prefers(Rank::of(Value::Json("5")), Rank::of(Value::Text("-"))));
        }
    }
}
