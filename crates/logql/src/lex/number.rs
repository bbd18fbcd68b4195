//! Finds the end of a number such as `1e3`, `0x1p-2` or `1_000`. Loki's lexer uses Go's `text/scanner`, so this
//! module accepts the same numbers and reports the same errors.

use larch_template::underscores_separate_digits;

pub(super) struct Number {
    /// Length in bytes.
    pub(super) len: usize,
    /// The first error that Go's scanner reports.
    pub(super) error: Option<String>,
}

/// Scans the number at the start of the text. The text begins with a digit, or with a dot and a digit.
pub(super) fn scan(text: &str) -> Number {
    let mut scan =
        Scan { bytes: text.as_bytes(), at: 0, has_digits: false, has_underscores: false, error: None };
    let radix = scan.skip_prefix();
    // `08` is an error, since 8 is no octal digit, but `08.5` is a float. So the error has to wait.
    let invalid = scan.skip_digits(radix);
    let mut is_float = false;
    if scan.peek() == b'.' {
        is_float = true;
        if matches!(radix, Radix::Binary | Radix::Octal) {
            scan.record_error(format!("invalid radix point in {}", radix.name()));
        }
        scan.at += 1;
        scan.skip_digits(radix);
    }
    if !scan.has_digits {
        scan.record_error(format!("{} has no digits", radix.name()));
    }
    let exponent = scan.peek().to_ascii_lowercase();
    if exponent == b'e' || exponent == b'p' {
        is_float = true;
        scan.skip_exponent(radix, exponent);
    } else if radix == Radix::Hex && is_float {
        scan.record_error("hexadecimal mantissa requires a 'p' exponent".to_owned());
    }
    if let Some(digit) = invalid.filter(|_| !is_float) {
        scan.record_error(format!("invalid digit '{}' in {}", char::from(digit), radix.name()));
    }
    if scan.has_underscores && !underscores_separate_digits(&scan.bytes[..scan.at]) {
        scan.record_error("'_' must separate successive digits".to_owned());
    }
    Number { len: scan.at, error: scan.error }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Radix {
    Decimal,
    /// `017`, which Go reads as octal.
    LeadingZero,
    Octal,
    Binary,
    Hex,
}

impl Radix {
    const fn name(self) -> &'static str {
        match self {
            Self::Decimal => "decimal literal",
            Self::LeadingZero | Self::Octal => "octal literal",
            Self::Binary => "binary literal",
            Self::Hex => "hexadecimal literal",
        }
    }

    /// The lowest ASCII digit that is invalid in this radix, or the byte after `9` if all are valid.
    const fn first_invalid_digit(self) -> u8 {
        match self {
            Self::Binary => b'2',
            Self::LeadingZero | Self::Octal => b'8',
            Self::Decimal | Self::Hex => b'9' + 1,
        }
    }
}

struct Scan<'a> {
    bytes: &'a [u8],
    at: usize,
    /// Whether the mantissa has a digit so far; from the exponent on, whether that has one.
    has_digits: bool,
    has_underscores: bool,
    error: Option<String>,
}

impl Scan<'_> {
    /// The next byte, or zero at the end of the text.
    fn peek(&self) -> u8 {
        self.bytes.get(self.at).copied().unwrap_or(0)
    }

    /// Keeps only the first error.
    fn record_error(&mut self, error: String) {
        self.error.get_or_insert(error);
    }

    fn skip_prefix(&mut self) -> Radix {
        if self.peek() != b'0' {
            return Radix::Decimal;
        }
        self.at += 1;
        let radix = match self.peek().to_ascii_lowercase() {
            b'x' => Radix::Hex,
            b'o' => Radix::Octal,
            b'b' => Radix::Binary,
            _ => {
                self.has_digits = true;
                return Radix::LeadingZero;
            }
        };
        self.at += 1;
        radix
    }

    /// Skips digits. Returns the first one that is too large for the radix.
    fn skip_digits(&mut self, radix: Radix) -> Option<u8> {
        let mut invalid = None;
        loop {
            let byte = self.peek();
            match byte {
                b'_' => self.has_underscores = true,
                b'0'..=b'9' => {
                    self.has_digits = true;
                    if byte >= radix.first_invalid_digit() {
                        invalid.get_or_insert(byte);
                    }
                }
                b'a'..=b'f' | b'A'..=b'F' if radix == Radix::Hex => self.has_digits = true,
                _ => return invalid,
            }
            self.at += 1;
        }
    }

    fn skip_exponent(&mut self, radix: Radix, kind: u8) {
        let written = char::from(self.peek());
        if kind == b'e' && !matches!(radix, Radix::Decimal | Radix::LeadingZero) {
            self.record_error(format!("'{written}' exponent requires decimal mantissa"));
        }
        if kind == b'p' && radix != Radix::Hex {
            self.record_error(format!("'{written}' exponent requires hexadecimal mantissa"));
        }
        self.at += 1;
        if matches!(self.peek(), b'+' | b'-') {
            self.at += 1;
        }
        self.has_digits = false;
        self.skip_digits(Radix::Decimal);
        if !self.has_digits {
            self.record_error("exponent has no digits".to_owned());
        }
    }
}
