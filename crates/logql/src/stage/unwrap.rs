//! `unwrap`: converts the value of a label to the value of a sample.

use std::error::Error;

use larch_template::{InvalidFloat, parse_float, parse_size};
use larch_types::Span;

use crate::ast::Conversion;
use crate::stage::{ErrorName, Row};

#[derive(Debug, Clone)]
pub struct Unwrap {
    name: Box<str>,
    conversion: Conversion,
}

impl Unwrap {
    pub fn new(name: &str, conversion: Conversion) -> Self {
        Self { name: name.into(), conversion }
    }

    pub fn name(&self) -> &str {
        &self.name
    }

    /// Whether values are plain numbers, without a unit.
    pub fn is_of_numbers(&self) -> bool {
        self.conversion == Conversion::Number
    }

    /// Returns the sample, or `None` if the label is absent or empty. An invalid value sets an error and
    /// gives 0, or an infinity if it is out of range. The label stays for the following filters; the
    /// aggregation deletes it.
    pub fn run(&self, row: &mut Row<'_>) -> Option<f64> {
        match self.convert(row.labels.get(&self.name)?) {
            Ok(sample) => sample,
            Err(ConversionError { sample, details }) => {
                row.labels.set_error(ErrorName::SampleExtraction, Some(&details));
                Some(sample)
            }
        }
    }

    /// Converts a value. An empty value gives no sample.
    pub fn convert(&self, value: &[u8]) -> Result<Option<f64>, ConversionError> {
        if value.is_empty() {
            return Ok(None);
        }
        let error_of =
            |sample: f64, error: &dyn Error| ConversionError { sample, details: error.to_string() };
        let converted = match self.conversion {
            Conversion::Number => parse_float(value).map_err(|error| match error {
                InvalidFloat::Range { value, .. } => error_of(value, &error),
                InvalidFloat::Syntax(_) => error_of(0.0, &error),
            }),
            Conversion::Duration | Conversion::DurationSeconds => {
                Span::parse_go(&String::from_utf8_lossy(value))
                    .map(seconds)
                    .map_err(|error| error_of(0.0, &error))
            }
            Conversion::Bytes => {
                parse_size(value).map(|bytes| bytes as f64).map_err(|error| error_of(0.0, &error))
            }
        };
        converted.map(Some)
    }
}

/// An invalid value: the sample to use instead, and the error text.
#[derive(Debug)]
pub struct ConversionError {
    sample: f64,
    details: String,
}

/// Converts seconds and nanoseconds separately, as Go does: this decides the last digit.
fn seconds(span: Span) -> f64 {
    let nanos = span.nanos();
    (nanos / 1_000_000_000) as f64 + (nanos % 1_000_000_000) as f64 / 1e9
}
