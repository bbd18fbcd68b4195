//! Computes the sample of a row from the number slots in its line, without decoding the line.

use larch_logql::{FormPart, FormReader};
use larch_segment::{NumberFormat, SlotColumns, SlotValues};

/// A column of slot values, read from front to back.
#[derive(Debug)]
pub(crate) struct ReadColumn<'c> {
    /// Number of the column in the page.
    pub(crate) column: usize,
    pub(crate) values: SlotValues<'c>,
    /// `None` if the column does not store numbers.
    pub(crate) format: Option<NumberFormat>,
    /// Whether every row of the page has a value.
    pub(crate) is_dense: bool,
    /// Index of the next value.
    pub(crate) next: usize,
}

impl<'c> ReadColumn<'c> {
    pub(crate) fn new(column: usize, templates: SlotColumns<'c>, rows: usize) -> Self {
        let values = templates.values(column);
        Self { column, values, is_dense: values.count() == rows, format: values.number_format(), next: 0 }
    }

    /// The next value, if the column stores numbers.
    pub(crate) fn next_number(&self) -> Option<u64> {
        self.values.number(self.next)
    }
}

/// How to assemble the value of the unwrapped label. Columns are indexes into the columns that the page
/// reader reads.
#[derive(Debug)]
pub(crate) enum FormValue {
    /// For example `17` or `-17.25`.
    Number {
        is_negative: bool,
        whole: usize,
        fraction: Option<usize>,
    },
    Text(Vec<ValuePart>),
}

#[derive(Debug)]
pub(crate) enum ValuePart {
    Text(Vec<u8>),
    Column(usize),
}

/// Integers below 2^53 are exact as `f64`. Dividing one by a power of ten up to 10^22 rounds exactly like
/// parsing the decimal text.
const MAX_EXACT: u64 = 1 << 53;
const POWERS: [f64; 16] =
    [1e0, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9, 1e10, 1e11, 1e12, 1e13, 1e14, 1e15];

impl FormValue {
    pub(crate) fn new(
        reader: &FormReader,
        parts: &[FormPart],
        place_of: &mut dyn FnMut(u32) -> usize,
    ) -> Self {
        if reader.value_is_number() {
            let (is_negative, unsigned) = match parts {
                [FormPart::Text(sign), unsigned @ ..] if sign == b"-" => (true, unsigned),
                _ => (false, parts),
            };
            match unsigned {
                [FormPart::Slot(whole)] => {
                    return Self::Number { is_negative, whole: place_of(*whole), fraction: None };
                }
                [FormPart::Slot(whole), FormPart::Text(point), FormPart::Slot(fraction)] if point == b"." => {
                    let (whole, fraction) = (place_of(*whole), Some(place_of(*fraction)));
                    return Self::Number { is_negative, whole, fraction };
                }
                _ => {}
            }
        }
        let mut placed = Vec::with_capacity(parts.len());
        for part in parts {
            placed.push(match part {
                FormPart::Text(text) => ValuePart::Text(text.clone()),
                FormPart::Slot(slot) => ValuePart::Column(place_of(*slot)),
            });
        }
        Self::Text(placed)
    }

    /// The value of the next row. `None` if its text is not a valid value. `text` is a scratch buffer.
    pub(crate) fn sample(
        &self,
        reader: &FormReader,
        columns: &[ReadColumn<'_>],
        text: &mut Vec<u8>,
    ) -> Option<f64> {
        text.clear();
        let put = |place: usize, text: &mut Vec<u8>| {
            let column = &columns[place];
            column.values.append(column.next, text);
        };
        match self {
            Self::Number { is_negative, whole, fraction } => {
                let number = exact_number(&columns[*whole], fraction.map(|place| &columns[place]));
                if let Some(number) = number {
                    return Some(if *is_negative { -number } else { number });
                }
                text.extend_from_slice(if *is_negative { b"-" } else { b"" });
                put(*whole, text);
                if let Some(fraction) = fraction {
                    text.push(b'.');
                    put(*fraction, text);
                }
            }
            Self::Text(parts) => {
                for part in parts {
                    match part {
                        ValuePart::Text(part) => text.extend_from_slice(part),
                        ValuePart::Column(place) => put(*place, text),
                    }
                }
            }
        }
        reader.value_of(text)
    }
}

/// Computes the number without parsing text. `None` if that could round differently.
fn exact_number(whole: &ReadColumn<'_>, fraction: Option<&ReadColumn<'_>>) -> Option<f64> {
    let (whole, _) = digits(whole)?;
    let (fraction, digits) = fraction.map_or(Some((0, 0)), digits)?;
    let scale = *POWERS.get(digits as usize)?;
    // Both factors are whole numbers below 2^63.
    let number = whole.checked_mul(scale as u64)?.checked_add(fraction)?;
    (number < MAX_EXACT).then(|| number as f64 / scale)
}

/// The next value and its number of digits, including leading zeros.
fn digits(column: &ReadColumn<'_>) -> Option<(u64, u32)> {
    let (form, value) = (column.format?, column.next_number()?);
    let len = value.checked_ilog10().unwrap_or(0) + 1;
    Some(match form {
        NumberFormat::Plain => (value, len),
        NumberFormat::Fixed(least) => (value, len.max(least.into())),
        NumberFormat::AfterLeadingOne if len == 1 => return None,
        NumberFormat::AfterLeadingOne => (value.checked_sub(10_u64.pow(len - 1))?, len - 1),
    })
}
