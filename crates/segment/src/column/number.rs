//! Columns of decimal numbers, times or IPv4 addresses. They store how far each number is from a prediction.

use std::sync::OnceLock;

use crate::column::blobs::{HeadReader, PageBuffers, Pages};
use crate::column::byte_set::ByteSet;
use crate::column::integers::{self, Integers};
use crate::compress::Decoder;
use crate::error::{Corrupt, ReadError};
use crate::notation::{Notation, Number, POWERS_OF_TEN, SHAPE};
use crate::once::once;
use crate::pack::width_of;
use crate::split::Value;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Prediction {
    Zero,
    Previous,
    /// The time of the row, in units of 10^n nanoseconds.
    RowTime(u8),
}

/// In the order of their codes.
const PREDICTIONS: [Prediction; 6] = [
    Prediction::Zero,
    Prediction::Previous,
    Prediction::RowTime(9),
    Prediction::RowTime(6),
    Prediction::RowTime(3),
    Prediction::RowTime(0),
];

/// Predictions are compared on this many values.
const SAMPLES: usize = 32;

/// A column that is ready to be written.
pub(super) struct Parsed {
    notation: Notation,
    numbers: Vec<Number>,
    /// Index in [`PREDICTIONS`].
    prediction: usize,
    /// Estimated size of a value.
    pub(super) bits: usize,
}

#[derive(Debug)]
pub(super) struct Numbers {
    pub(super) notation: Notation,
    prediction: Prediction,
    differences: Integers,
    formats: Integers,
    /// The digits, unless they depend on the times of rows, and the formats, unless they are constant.
    decoded: OnceLock<(Vec<i64>, Vec<i64>)>,
}

/// `None` unless all values have one notation.
pub(super) fn parse(values: &[Value<'_>], has_times: bool) -> Option<Parsed> {
    let notation = Notation::ALL.into_iter().find(|notation| notation.parse(values[0].text).is_some())?;
    let mut numbers = Vec::with_capacity(values.len());
    for value in values {
        numbers.push(notation.parse(value.text)?);
    }
    if notation == Notation::Decimal && !numbers.iter().any(|number| number.is_padded()) {
        numbers.iter_mut().for_each(|number| number.format &= !SHAPE);
    }
    let tried = if has_times { PREDICTIONS.len() } else { 2 };
    // One bit in favour of no prediction, which decodes fastest.
    let cost = |code: usize| estimate_bits(PREDICTIONS[code], &numbers, values) + usize::from(code > 0);
    let (bits, prediction) = (0..tried).map(|code| (cost(code), code)).min()?;
    Some(Parsed { notation, numbers, prediction, bits })
}

/// The mean width of the distances between differences and their median.
fn estimate_bits(prediction: Prediction, numbers: &[Number], values: &[Value<'_>]) -> usize {
    let places = (0..numbers.len()).rev().step_by(numbers.len().div_ceil(SAMPLES));
    let mut sample: Vec<i64> =
        places.map(|at| difference(prediction, numbers, at, values[at].time)).collect();
    let middle = sample.len() / 2;
    let median = *sample.select_nth_unstable(middle).1;
    sample.iter().map(|one| width_of(one.abs_diff(median)) as usize).sum::<usize>().div_ceil(sample.len())
}

#[inline]
fn difference(prediction: Prediction, numbers: &[Number], at: usize, time: i64) -> i64 {
    let predicted = match prediction {
        Prediction::Zero => 0,
        Prediction::Previous => numbers[at.saturating_sub(1)].digits as i64,
        Prediction::RowTime(unit) => in_unit(time, unit, numbers[at]),
    };
    (numbers[at].digits as i64).wrapping_sub(predicted)
}

/// The time with as many digits after the point as the number has.
#[inline]
fn in_unit(time: i64, unit: u8, number: Number) -> i64 {
    time / POWERS_OF_TEN[usize::from(unit).saturating_sub(number.scale())] as i64
}

impl Parsed {
    pub(super) const fn is_predicted(&self) -> bool {
        self.prediction > 0
    }

    pub(super) fn put(&self, values: &[Value<'_>], out: &mut PageBuffers<'_>) {
        out.head.extend([self.notation as u8, self.prediction as u8]);
        let prediction = PREDICTIONS[self.prediction];
        let numbers = &self.numbers;
        let mut differences: Vec<i64> = values
            .iter()
            .enumerate()
            .map(|(at, value)| difference(prediction, numbers, at, value.time))
            .collect();
        if prediction == Prediction::Previous {
            differences[0] = numbers[0].digits as i64;
        }
        integers::put(differences.iter().copied(), out);
        integers::put(numbers.iter().map(|number| number.format.into()), out);
    }
}

impl Numbers {
    pub(super) fn read(head: &mut HeadReader<'_>) -> Result<Self, Corrupt> {
        Ok(Self {
            notation: Notation::ALL[head.cursor.at_most(Notation::ALL.len() - 1)?],
            prediction: PREDICTIONS[head.cursor.at_most(PREDICTIONS.len() - 1)?],
            differences: Integers::read(head)?,
            formats: Integers::read(head)?,
            decoded: OnceLock::new(),
        })
    }

    pub(super) const fn needs_times(&self) -> bool {
        matches!(self.prediction, Prediction::RowTime(_))
    }

    pub(super) fn bytes(&self) -> ByteSet {
        ByteSet::of(&self.notation.alphabet(self.formats.constant().map(|format| format as u16)))
    }

    /// Returns a function from the index of a value and the time of its row to its number.
    pub(super) fn decode(
        &self,
        count: usize,
        pages: &Pages,
        decoder: &mut Decoder,
    ) -> Result<impl Fn(usize, i64) -> Number + use<'_>, ReadError> {
        let constant = self.formats.constant();
        let (digits, formats) = once(&self.decoded, || {
            let mut digits = self.differences.decode(count, pages, decoder)?;
            if self.prediction == Prediction::Previous {
                (1..count).for_each(|at| digits[at] = digits[at].wrapping_add(digits[at - 1]));
            }
            let formats =
                if constant.is_some() { Vec::new() } else { self.formats.decode(count, pages, decoder)? };
            Ok::<_, ReadError>((digits, formats))
        })?;
        Ok(move |index: usize, time: i64| {
            let format = constant.unwrap_or_else(|| formats[index]) as u16;
            let mut number = Number { digits: digits[index] as u64, format };
            if let Prediction::RowTime(unit) = self.prediction {
                number.digits = number.digits.wrapping_add(in_unit(time, unit, number) as u64);
            }
            number
        })
    }
}
