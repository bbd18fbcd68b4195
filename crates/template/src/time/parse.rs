//! Parses times with Go's layouts. Callers do not show the reason of a failure, so it is just `None`.

use std::sync::Arc;

use crate::time::civil::{MONTHS, WEEKDAYS, days_in_month, is_leap, seconds_from_date};
use crate::time::layout::{LayoutElement, OffsetShape, next_element};
use crate::time::{Time, Zone};

/// `GMT+0…01` could have megabytes of zeros, which each `MST` of a layout would print again.
const MAX_ZONE_NAME_BYTES: usize = 16;

/// Parses a time. `zone` applies if the text contains no time zone.
pub(crate) fn parse_time(layout: &[u8], text: &[u8], zone: &Zone) -> Option<Time> {
    let mut fields = Fields::default();
    let mut layout = layout;
    let mut rest = text;
    loop {
        let (literal, element, tail) = next_element(layout);
        rest = skip_literal(rest, literal)?;
        let Some(element) = element else {
            return if rest.is_empty() { fields.finish(zone) } else { None };
        };
        layout = tail;
        rest = fields.take(element, rest, layout)?;
    }
}

/// Skips literal text of the layout. Spaces match any number of spaces, and also the end of the text.
fn skip_literal<'t>(mut text: &'t [u8], mut literal: &[u8]) -> Option<&'t [u8]> {
    while let Some(byte) = literal.first() {
        if *byte == b' ' {
            if text.first().is_some_and(|b| *b != b' ') {
                return None;
            }
            literal = without_blanks(literal);
            text = without_blanks(text);
            continue;
        }
        text = text.strip_prefix(&[*byte])?;
        literal = &literal[1..];
    }
    Some(text)
}

fn without_blanks(text: &[u8]) -> &[u8] {
    let blanks = text.iter().take_while(|b| **b == b' ').count();
    &text[blanks..]
}

#[derive(Debug, Default)]
struct Fields {
    year: i64,
    month: Option<i64>,
    day: Option<i64>,
    year_day: Option<i64>,
    hour: i64,
    minute: i64,
    second: i64,
    nanos: u32,
    is_am: bool,
    is_pm: bool,
    utc: bool,
    offset: Option<i32>,
    zone_name: Vec<u8>,
}

impl Fields {
    /// Parses one element and returns the rest of the text.
    fn take<'t>(&mut self, element: LayoutElement, text: &'t [u8], layout_tail: &[u8]) -> Option<&'t [u8]> {
        match element {
            LayoutElement::Year => {
                let (digits, rest) = text.split_at_checked(2)?;
                let year = parse_signed(digits)?;
                // Unix time 0 is still in 1969 in some time zones.
                self.year = if year >= 69 { year + 1900 } else { year + 2000 };
                Some(rest)
            }
            LayoutElement::LongYear => {
                let (digits, rest) = text.split_at_checked(4)?;
                self.year = if digits[0].is_ascii_digit() { parse_signed(digits)? } else { return None };
                Some(rest)
            }
            LayoutElement::Month | LayoutElement::LongMonth => {
                let (index, rest) = parse_name(&MONTHS, element == LayoutElement::Month, text)?;
                self.month = Some(index + 1);
                Some(rest)
            }
            LayoutElement::NumMonth | LayoutElement::ZeroMonth => {
                let (month, rest) = parse_number(text, element == LayoutElement::ZeroMonth, 1..=12)?;
                self.month = Some(month);
                Some(rest)
            }
            LayoutElement::Weekday | LayoutElement::LongWeekday => {
                parse_name(&WEEKDAYS, element == LayoutElement::Weekday, text).map(|(_, rest)| rest)
            }
            LayoutElement::Day | LayoutElement::UnderDay | LayoutElement::ZeroDay => {
                let text = if element == LayoutElement::UnderDay {
                    text.strip_prefix(b" ").unwrap_or(text)
                } else {
                    text
                };
                let (day, rest) = parse_number(text, element == LayoutElement::ZeroDay, 0..=99)?;
                self.day = Some(day);
                Some(rest)
            }
            LayoutElement::UnderYearDay | LayoutElement::ZeroYearDay => self.take_year_day(element, text),
            LayoutElement::Hour => self.take_hour(text, false, 23),
            LayoutElement::Hour12 | LayoutElement::ZeroHour12 => {
                self.take_hour(text, element == LayoutElement::ZeroHour12, 12)
            }
            LayoutElement::Minute | LayoutElement::ZeroMinute => {
                let (minute, rest) = parse_number(text, element == LayoutElement::ZeroMinute, 0..=59)?;
                self.minute = minute;
                Some(rest)
            }
            LayoutElement::Second | LayoutElement::ZeroSecond => self.take_second(element, text, layout_tail),
            LayoutElement::UpperPm => self.take_am_pm(text, b"AM", b"PM"),
            LayoutElement::LowerPm => self.take_am_pm(text, b"am", b"pm"),
            LayoutElement::Offset { iso, shape } => self.take_offset(text, iso, shape),
            LayoutElement::ZoneName => self.take_zone_name(text),
            LayoutElement::Fraction { digits, trims: false, .. } => self.take_fraction(text, 1 + digits),
            LayoutElement::Fraction { trims: true, .. } => {
                let digits = fraction_digits(text);
                if digits == 0 { Some(text) } else { self.take_fraction(text, 1 + digits) }
            }
        }
    }

    fn take_hour<'t>(&mut self, text: &'t [u8], two_digits: bool, max: i64) -> Option<&'t [u8]> {
        let (hour, rest) = parse_number(text, two_digits, 0..=max)?;
        self.hour = hour;
        Some(rest)
    }
    fn take_year_day<'t>(&mut self, element: LayoutElement, text: &'t [u8]) -> Option<&'t [u8]> {
        let mut rest = text;
        if element == LayoutElement::UnderYearDay {
            for _ in 0..2 {
                rest = rest.strip_prefix(b" ").unwrap_or(rest);
            }
        }
        let digits = rest.iter().take(3).take_while(|b| b.is_ascii_digit()).count();
        if digits == 0 || (element == LayoutElement::ZeroYearDay && digits != 3) {
            return None;
        }
        self.year_day = parse_signed(&rest[..digits]);
        Some(&rest[digits..])
    }

    /// Parses seconds. Go accepts a fraction after them even if the layout has none.
    fn take_second<'t>(
        &mut self,
        element: LayoutElement,
        text: &'t [u8],
        layout_tail: &[u8],
    ) -> Option<&'t [u8]> {
        let (second, rest) = parse_number(text, element == LayoutElement::ZeroSecond, 0..=59)?;
        self.second = second;
        let digits = fraction_digits(rest);
        let expected = matches!(next_element(layout_tail).1, Some(LayoutElement::Fraction { .. }));
        if digits == 0 || expected { Some(rest) } else { self.take_fraction(rest, 1 + digits) }
    }

    /// Parses a fraction. `len` includes the separator.
    fn take_fraction<'t>(&mut self, text: &'t [u8], len: usize) -> Option<&'t [u8]> {
        let (fraction, rest) = text.split_at_checked(len)?;
        if !matches!(fraction[0], b'.' | b',') {
            return None;
        }
        let digits = &fraction[1..len.min(10)];
        let value = u32::try_from(parse_signed(digits)?).ok()?;
        self.nanos = value * 10_u32.pow(9 - digits.len() as u32);
        Some(rest)
    }

    fn take_am_pm<'t>(&mut self, text: &'t [u8], am: &[u8], pm: &[u8]) -> Option<&'t [u8]> {
        if let Some(rest) = text.strip_prefix(am) {
            self.is_am = true;
            return Some(rest);
        }
        self.is_pm = true;
        text.strip_prefix(pm)
    }

    fn take_offset<'t>(&mut self, text: &'t [u8], iso: bool, shape: OffsetShape) -> Option<&'t [u8]> {
        if iso && let Some(rest) = text.strip_prefix(b"Z") {
            self.utc = true;
            return Some(rest);
        }
        // Positions of the minutes, the seconds and the colons.
        let (len, minutes, seconds, colons): (usize, Option<usize>, Option<usize>, &[usize]) = match shape {
            OffsetShape::Hours => (3, None, None, &[]),
            OffsetShape::Minutes => (5, Some(3), None, &[]),
            OffsetShape::ColonMinutes => (6, Some(4), None, &[3]),
            OffsetShape::Seconds => (7, Some(3), Some(5), &[]),
            OffsetShape::ColonSeconds => (9, Some(4), Some(7), &[3, 6]),
        };
        let (offset, rest) = text.split_at_checked(len)?;
        if colons.iter().any(|at| offset[*at] != b':') {
            return None;
        }
        let two =
            |at: usize, max: i64| parse_number(&offset[at..at + 2], true, 0..=max).map(|(value, _)| value);
        let hour = two(1, 24)?;
        let minute = minutes.map_or(Some(0), |at| two(at, 60))?;
        let second = seconds.map_or(Some(0), |at| two(at, 60))?;
        let total = i32::try_from((hour * 60 + minute) * 60 + second).ok()?;
        self.offset = Some(match offset[0] {
            b'+' => total,
            b'-' => -total,
            _ => return None,
        });
        Some(rest)
    }

    fn take_zone_name<'t>(&mut self, text: &'t [u8]) -> Option<&'t [u8]> {
        if let Some(rest) = text.strip_prefix(b"UTC") {
            self.utc = true;
            return Some(rest);
        }
        let len = zone_name_len(text).filter(|len| *len <= MAX_ZONE_NAME_BYTES)?;
        self.zone_name = text[..len].to_vec();
        Some(&text[len..])
    }

    fn finish(mut self, zone: &Zone) -> Option<Time> {
        if self.is_pm && self.hour < 12 {
            self.hour += 12;
        } else if self.is_am && self.hour == 12 {
            self.hour = 0;
        }
        let (month, day) = self.date()?;
        if day < 1 || day > days_in_month(self.year, month) {
            return None;
        }
        let wall = seconds_from_date(self.year, month, day, self.hour, self.minute, self.second);
        let time = |seconds: i64, zone: Zone| Some(Time { seconds, nanos: self.nanos, zone });
        if self.utc {
            return time(wall, Zone::Utc);
        }
        let name = String::from_utf8_lossy(&self.zone_name);
        // In Go, -1 means that the text had no offset, so `-00:00:01` is ignored too.
        if let Some(offset) = self.offset.filter(|offset| *offset != -1) {
            let seconds = wall - i64::from(offset);
            let fits =
                zone.offset_at(seconds) == offset && (name.is_empty() || zone.name_at(seconds) == name);
            let fixed = || Zone::Fixed { name: Arc::from(&*name), offset };
            return time(seconds, if fits { zone.clone() } else { fixed() });
        }
        if name.is_empty() {
            return time(zone.seconds_of(wall), zone.clone());
        }
        if let Some(offset) = zone.offset_of_name(&name, wall) {
            return time(wall - i64::from(offset), zone.clone());
        }
        let hours = self.zone_name.strip_prefix(b"GMT").and_then(parse_signed).unwrap_or(0);
        let offset = i32::try_from(hours * 3600).unwrap_or(0);
        // Go shows the offset, but interprets the time as UTC.
        time(wall, Zone::Fixed { name: Arc::from(&*name), offset })
    }

    fn date(&self) -> Option<(i64, i64)> {
        let Some(mut of_year) = self.year_day else {
            return Some((self.month.unwrap_or(1), self.day.unwrap_or(1)));
        };
        let length = if is_leap(self.year) { 366 } else { 365 };
        if !(1..=length).contains(&of_year) {
            return None;
        }
        let mut month = 1;
        while of_year > days_in_month(self.year, month) {
            of_year -= days_in_month(self.year, month);
            month += 1;
        }
        let agrees = self.month.is_none_or(|m| m == month) && self.day.is_none_or(|d| d == of_year);
        agrees.then_some((month, of_year))
    }
}

/// Parses a number of one or two digits, or of exactly two digits.
fn parse_number(text: &[u8], two: bool, range: std::ops::RangeInclusive<i64>) -> Option<(i64, &[u8])> {
    let digits = text.iter().take(2).take_while(|b| b.is_ascii_digit()).count();
    if digits == 0 || (two && digits == 1) {
        return None;
    }
    let value = parse_signed(&text[..digits])?;
    range.contains(&value).then_some((value, &text[digits..]))
}

/// Parses digits with an optional sign.
fn parse_signed(text: &[u8]) -> Option<i64> {
    let (negative, digits) = match text.first() {
        Some(b'-') => (true, &text[1..]),
        Some(b'+') => (false, &text[1..]),
        _ => (false, text),
    };
    let mut value: i64 = 0;
    for byte in digits {
        if !byte.is_ascii_digit() {
            return None;
        }
        value = value.checked_mul(10)?.checked_add(i64::from(byte - b'0'))?;
    }
    Some(if negative { -value } else { value })
}

fn parse_name<'t>(names: &[&str], short: bool, text: &'t [u8]) -> Option<(i64, &'t [u8])> {
    for (index, name) in names.iter().enumerate() {
        let name = if short { &name[..3] } else { name };
        if text.len() >= name.len() && text[..name.len()].eq_ignore_ascii_case(name.as_bytes()) {
            return Some((index as i64, &text[name.len()..]));
        }
    }
    None
}

/// Returns the number of digits after a point or comma. Returns 0 if the text does not start with a fraction.
fn fraction_digits(text: &[u8]) -> usize {
    match text.first() {
        Some(b'.' | b',') => text[1..].iter().take_while(|b| b.is_ascii_digit()).count(),
        _ => 0,
    }
}

/// Returns the length of a time zone abbreviation: three to five capital letters, or one of the exceptions in
/// use.
fn zone_name_len(text: &[u8]) -> Option<usize> {
    if text.len() < 3 {
        return None;
    }
    if text.starts_with(b"ChST") || text.starts_with(b"MeST") {
        return Some(4);
    }
    if let Some(rest) = text.strip_prefix(b"GMT") {
        return Some(3 + signed_offset_len(rest));
    }
    if matches!(text[0], b'+' | b'-') {
        return Some(signed_offset_len(text)).filter(|len| *len > 0);
    }
    match text.iter().take(6).take_while(|b| b.is_ascii_uppercase()).count() {
        5 if text[4] == b'T' => Some(5),
        4 if text[3] == b'T' || text.starts_with(b"WITA") => Some(4),
        3 => Some(3),
        _ => None,
    }
}

/// Returns the length of an offset like `+5` or `-03`, up to 23 hours. Returns 0 if there is none.
fn signed_offset_len(text: &[u8]) -> usize {
    if !matches!(text.first(), Some(b'+' | b'-')) {
        return 0;
    }
    let digits = text[1..].iter().take_while(|b| b.is_ascii_digit()).count();
    match parse_signed(&text[1..1 + digits]) {
        Some(hours) if digits > 0 && hours <= 23 => 1 + digits,
        _ => 0,
    }
}
