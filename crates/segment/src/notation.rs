//! Converts decimal numbers, times and IPv4 addresses to integers, and back to the same text.
//!
//! ```text
//! text                     digits           format
//! -012.50                  1250             2 after the point, 3 before it, negative
//! 1970-01-02T00:00:00.5    864005           1 after the point, the first layout
//! 10.0.0.1                 0x0a000001
//! ```

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Notation {
    Decimal = 0,
    Time = 1,
    Address = 2,
}

/// A text as integers.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Number {
    pub(crate) digits: u64,
    /// The low five bits count the digits after the point.
    pub(crate) format: u16,
}

const SCALE: u16 = 0x1f;
/// Bit of a decimal with a minus sign, and of a time with a comma instead of a point.
const VARIANT: u16 = 0x20;
/// The high byte of a format: the least number of digits before the point, or the layout of a time.
pub(crate) const SHAPE: u16 = 0xff00;

/// More digits may not fit into 64 bits.
pub(crate) const MAX_DIGITS: usize = 19;

/// `b` is a letter of the month's name.
const LAYOUTS: [&[u8]; 5] = [
    b"YYYY-MM-DDThh:mm:ss",
    b"YYYY-MM-DD hh:mm:ss",
    b"YYYY/MM/DD hh:mm:ss",
    b"DD/bbb/YYYY:hh:mm:ss",
    b"hh:mm:ss",
];
const WITH_MONTH_NAME: usize = 3;
const WITHOUT_DATE: usize = 4;

const MONTHS: &[u8; 36] = b"JanFebMarAprMayJunJulAugSepOctNovDec";

/// In these years, nanoseconds since 1970 fit into 64 bits.
const YEARS: std::ops::RangeInclusive<u64> = 1970..=2500;

/// Days from March of the year 0 to 1970. Counting from March puts the leap day last.
const EPOCH_DAYS: u64 = 719_468;

/// Eight digits are printed at once.
const BLOCK: u64 = 100_000_000;

pub(crate) const POWERS_OF_TEN: [u64; MAX_DIGITS + 1] = {
    let mut powers = [1; MAX_DIGITS + 1];
    let mut exponent = 1;
    while exponent <= MAX_DIGITS {
        powers[exponent] = 10 * powers[exponent - 1];
        exponent += 1;
    }
    powers
};

impl Notation {
    pub(crate) const ALL: [Self; 3] = [Self::Decimal, Self::Time, Self::Address];

    /// Reads the number at the start of the text. Also returns its length.
    #[inline]
    pub(crate) fn parse_prefix(self, text: &[u8]) -> Option<(Number, usize)> {
        match self {
            Self::Decimal => parse_decimal(text),
            Self::Time => parse_time(text),
            Self::Address => parse_address(text),
        }
    }

    #[inline]
    pub(crate) fn parse(self, text: &[u8]) -> Option<Number> {
        self.parse_prefix(text).filter(|(_, len)| *len == text.len()).map(|(number, _)| number)
    }

    /// Appends the text. Any number gives some text.
    #[inline]
    pub(crate) fn print(self, number: Number, out: &mut Vec<u8>) {
        match self {
            Self::Decimal => print_decimal(number, out),
            Self::Time => print_time(number, out),
            Self::Address => {
                for octet in (number.digits as u32).to_be_bytes() {
                    put_block(octet.into(), 1, out);
                    out.push(b'.');
                }
                out.pop();
            }
        }
    }

    /// All bytes that numbers of this format can have, or those of any format.
    pub(crate) fn alphabet(self, format: Option<u16>) -> Vec<u8> {
        let mut bytes = b"0123456789".to_vec();
        match (self, format) {
            (_, Some(format)) => self.print(Number { digits: 0, format }, &mut bytes),
            (Self::Time, None) => bytes.extend_from_slice(b"-/:T .,"),
            (_, None) => bytes.extend_from_slice(b"-."),
        }
        if self == Self::Time && format.is_none_or(|format| usize::from(format >> 8) == WITH_MONTH_NAME) {
            bytes.extend_from_slice(MONTHS);
        }
        bytes
    }
}

impl Number {
    /// The number of digits after the point.
    pub(crate) const fn scale(self) -> usize {
        (self.format & SCALE) as usize
    }

    /// Whether a decimal has leading zeros.
    pub(crate) fn is_padded(self) -> bool {
        let width = usize::from(self.format >> 8);
        width > 1 && self.digits < POWERS_OF_TEN[width + self.scale() - 1]
    }

    /// The value of a decimal, if one division gives the same as parsing its text.
    #[inline]
    pub(crate) fn to_float(self) -> Option<f64> {
        let power = POWERS_OF_TEN.get(self.scale()).filter(|_| self.digits < 1 << f64::MANTISSA_DIGITS)?;
        let value = self.digits as i64 as f64 / *power as f64;
        Some(if self.format & VARIANT == 0 { value } else { -value })
    }
}

/// Reads up to `max` digits into `value`. Returns their number.
#[inline]
fn take_digits(text: &[u8], max: usize, value: &mut u64) -> usize {
    let mut len = 0;
    while len < max
        && let Some(digit @ b'0'..=b'9') = text.get(len)
    {
        *value = *value * 10 + u64::from(digit - b'0');
        len += 1;
    }
    len
}

fn parse_decimal(text: &[u8]) -> Option<(Number, usize)> {
    let sign = usize::from(text.first() == Some(&b'-'));
    let mut digits = 0;
    let whole = take_digits(&text[sign..], MAX_DIGITS, &mut digits);
    let scale = match &text[sign + whole..] {
        [b'.', fraction @ ..] => take_digits(fraction, MAX_DIGITS - whole, &mut digits),
        _ => 0,
    };
    let format = (whole << 8 | scale) as u16 | (sign as u16 * VARIANT);
    (whole > 0).then_some((Number { digits, format }, sign + whole + usize::from(scale > 0) + scale))
}

fn parse_address(text: &[u8]) -> Option<(Number, usize)> {
    let mut digits = 0;
    let mut at = 0;
    for place in 0..4 {
        if place > 0 {
            (text.get(at) == Some(&b'.')).then_some(())?;
            at += 1;
        }
        let mut octet = 0;
        let len = take_digits(&text[at..], 4, &mut octet);
        if len == 0 || octet > 255 || (len > 1 && text[at] == b'0') {
            return None;
        }
        digits = digits << 8 | octet;
        at += len;
    }
    Some((Number { digits, format: 0 }, at))
}

fn parse_time(text: &[u8]) -> Option<(Number, usize)> {
    let at = |start: usize, len: usize| {
        let mut value = 0;
        (take_digits(text.get(start..)?, len, &mut value) == len).then_some(value)
    };
    let (layout, days) = match text {
        [_, _, b':', ..] => (WITHOUT_DATE, 0),
        [_, _, b'/', _, _, _, b'/', _, _, _, _, b':', ..] => {
            let month = MONTHS.chunks(3).position(|name| *name == text[3..6])?;
            (WITH_MONTH_NAME, days_of(at(7, 4)?, month as u64 + 1, at(0, 2)?)?)
        }
        [_, _, _, _, first, _, _, second, _, _, third, ..] => {
            let fits = |layout: &&[u8]| [layout[4], layout[7], layout[10]] == [*first, *second, *third];
            (LAYOUTS[..WITH_MONTH_NAME].iter().position(fits)?, days_of(at(0, 4)?, at(5, 2)?, at(8, 2)?)?)
        }
        _ => return None,
    };
    let end = LAYOUTS[layout].len();
    let hour = at(end - 8, 2)?;
    let minute = at(end - 5, 2)?;
    let second = at(end - 2, 2)?;
    if hour > 23 || minute > 59 || second > 59 || text[end - 6] != b':' || text[end - 3] != b':' {
        return None;
    }
    let mut digits = ((days * 24 + hour) * 60 + minute) * 60 + second;
    let scale = match &text[end..] {
        [b'.' | b',', fraction @ ..] => take_digits(fraction, 9, &mut digits),
        _ => 0,
    };
    let variant = if scale > 0 && text[end] == b',' { VARIANT } else { 0 };
    let format = (layout << 8 | scale) as u16 | variant;
    Some((Number { digits, format }, end + usize::from(scale > 0) + scale))
}

/// Days since 1970. `None` if the date does not exist.
fn days_of(year: u64, month: u64, day: u64) -> Option<u64> {
    if !YEARS.contains(&year) || !(1..=12).contains(&month) || day == 0 {
        return None;
    }
    let (years, months) = if month > 2 { (year, month - 3) } else { (year - 1, month + 9) };
    let days = days_before(years) + (153 * months + 2) / 5 + day - 1 - EPOCH_DAYS;
    (day <= 28 || date_of(days) == (year, month, day)).then_some(days)
}

const fn days_before(years: u64) -> u64 {
    years * 365 + years / 4 - years / 100 + years / 400
}

const fn date_of(days: u64) -> (u64, u64, u64) {
    let days = days + EPOCH_DAYS;
    // 400 years have 146,097 days. The estimate is right or one too large.
    let estimate = (days + 2) * 400 / 146_097;
    let years = estimate - (days_before(estimate) > days) as u64;
    let in_year = days - days_before(years);
    let months = (5 * in_year + 2) / 153;
    let day = in_year - (153 * months + 2) / 5 + 1;
    if months < 10 { (years, months + 3, day) } else { (years + 1, months - 9, day) }
}

/// The eight decimal digits of a number below [`BLOCK`], the first in the lowest byte.
#[inline]
const fn eight_digits(value: u64) -> u64 {
    // Each step halves all groups of digits at once. The factors divide by 100 and by 10.
    let fours = (value / 10_000) | ((value % 10_000) << 32);
    let high = ((fours * 10_486) >> 20) & 0x0000_007f_0000_007f;
    let twos = high | ((fours - 100 * high) << 16);
    let tens = ((twos * 103) >> 10) & 0x000f_000f_000f_000f;
    tens | ((twos - 10 * tens) << 8)
}

#[inline]
const fn to_ascii(digits: u64) -> [u8; 8] {
    (digits | 0x3030_3030_3030_3030).to_le_bytes()
}

/// Appends a number below [`BLOCK`] with at least 1 to 8 digits.
#[inline]
fn put_block(value: u64, min_len: usize, out: &mut Vec<u8>) {
    let digits = eight_digits(value);
    let zeros = (digits.trailing_zeros() as usize / 8).min(8 - min_len);
    // A copy of fixed length needs no call.
    out.extend_from_slice(&to_ascii(digits >> (8 * zeros)));
    out.truncate(out.len() - zeros);
}

/// `min_len` is at least 1.
#[inline]
fn put_number(value: u64, min_len: usize, out: &mut Vec<u8>) {
    if value < BLOCK && min_len <= 8 {
        return put_block(value, min_len, out);
    }
    put_number(value / BLOCK, min_len.saturating_sub(8).max(1), out);
    put_block(value % BLOCK, 8, out);
}

/// The digits before and after the point.
#[inline]
fn split_at_point(number: Number) -> (u64, u64) {
    match POWERS_OF_TEN.get(number.scale()) {
        Some(1) => (number.digits, 0),
        Some(power) => (number.digits / power, number.digits % power),
        None => (0, number.digits),
    }
}

#[inline]
fn put_fraction(point: u8, fraction: u64, scale: usize, out: &mut Vec<u8>) {
    if scale > 0 {
        out.push(point);
        put_number(fraction, scale, out);
    }
}

#[inline]
fn print_decimal(number: Number, out: &mut Vec<u8>) {
    let (whole, fraction) = split_at_point(number);
    if number.format & VARIANT != 0 {
        out.push(b'-');
    }
    put_number(whole, usize::from(number.format >> 8).clamp(1, MAX_DIGITS), out);
    put_fraction(b'.', fraction, number.scale(), out);
}

fn print_time(number: Number, out: &mut Vec<u8>) {
    let (seconds, fraction) = split_at_point(number);
    let layout = usize::from(number.format >> 8);
    if layout < WITHOUT_DATE {
        let (year, month, day) = date_of(seconds / 86_400);
        let signs = LAYOUTS[layout];
        let [y0, y1, y2, y3, m0, m1, d0, d1] =
            to_ascii(eight_digits(year % 10_000 * 10_000 + month * 100 + day));
        if layout == WITH_MONTH_NAME {
            let name = &MONTHS[3 * month as usize - 3..];
            out.extend_from_slice(&[d0, d1, b'/', name[0], name[1], name[2], b'/', y0, y1, y2, y3, b':']);
        } else {
            out.extend_from_slice(&[y0, y1, y2, y3, signs[4], m0, m1, signs[4], d0, d1, signs[10]]);
        }
    }
    let in_day = seconds % 86_400;
    let [.., h0, h1, m0, m1, s0, s1] =
        to_ascii(eight_digits(in_day / 3600 * 10_000 + in_day / 60 % 60 * 100 + in_day % 60));
    out.extend_from_slice(&[h0, h1, b':', m0, m1, b':', s0, s1]);
    put_fraction(if number.format & VARIANT == 0 { b'.' } else { b',' }, fraction, number.scale(), out);
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// Returns the length of the longest number that the text starts with.
    fn check(text: &str) -> usize {
        let mut longest = 0;
        for notation in Notation::ALL {
            let Some((number, len)) = notation.parse_prefix(text.as_bytes()) else { continue };
            let mut printed = Vec::new();
            notation.print(number, &mut printed);
            assert_eq!(String::from_utf8_lossy(&printed), text[..len]);
            for alphabet in [notation.alphabet(None), notation.alphabet(Some(number.format))] {
                assert!(printed.iter().all(|byte| alphabet.contains(byte)), "{text}");
            }
            if let Some(value) = number.to_float().filter(|_| notation == Notation::Decimal) {
                assert_eq!(value.to_bits(), text[..len].parse::<f64>().unwrap().to_bits());
            }
            longest = longest.max(len);
        }
        longest
    }

    #[test]
    fn numbers_end_where_their_notation_ends() {
        for (text, len) in [
            ("-0", 2),
            ("007.50ms", 6),
            ("1.", 1),
            ("99999999999999999999", 19),
            ("10.0.0.255:80", 10),
            ("10.0.0.256", 4),
            ("2024-02-29T23:59:59.000000001Z", 29),
            ("2023-02-29T23:59:59", 4),
            ("2016-12-31 23:59:60", 4),
            ("2026/10/01 00:00:00,5", 21),
            ("01/Oct/2026:13:55:36 +0000", 20),
            ("13:55:36.", 8),
            ("x", 0),
        ] {
            assert_eq!(check(text), len, "{text}");
        }
    }

    #[test]
    fn all_groups_of_four_digits_are_printed() {
        for value in (0..10_000).map(|group| group * 10_001) {
            assert_eq!(to_ascii(eight_digits(value)), format!("{value:08}").as_bytes());
        }
    }

    #[test]
    fn all_dates_round_trip() {
        let mut days = 0;
        for year in YEARS {
            for (month, day) in (1..=12).flat_map(|month| (1..=31).map(move |day| (month, day))) {
                if let Some(found) = days_of(year, month, day) {
                    assert_eq!((found, date_of(found)), (days, (year, month, day)));
                    days += 1;
                }
            }
        }
        assert_eq!(days, 193_944);
    }

    proptest! {
        #[test]
        fn texts_round_trip(text in "-?[0-9]{1,21}(\\.[0-9]{0,21}){0,4}|\
            ([12][0-9]{3}[-/][01][0-9][-/][0-3][0-9][T ])?[0-2][0-9]:[0-6][0-9]:[0-6][0-9]([.,][0-9]{0,10})?")
        {
            check(&text);
        }

        #[test]
        fn any_number_prints(digits in any::<u64>(), format in any::<u16>()) {
            Notation::ALL.iter().for_each(|notation| notation.print(Number { digits, format }, &mut Vec::new()));
        }
    }
}
