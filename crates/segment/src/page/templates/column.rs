//! Encoding of the values of one slot column. The shortest of these is used:
//!
//! ```text
//! packed   := 0 · format u8 · minimum varint · width u8 · bit-packed distances to the minimum
//! entries  := 1 · format u8 · entries varint · entry varint* · bit-packed index of each value's entry
//! runs     := 2 · format u8 · runs varint · (distance to the last value signed · rows varint)*
//! hex      := 3 · digits varint · bytes, two digits each; an odd last digit fills the high half
//! text     := 4 · length varint · blob((value · NUL)*)
//! ```
//!
//! The format restores leading zeros of numbers:
//!
//! ```text
//! 0         7 12 340     written without leading zeros
//! 1 to 18   007 012 340  at least that many digits, here 3
//! 255       07 012 1     any leading zeros: stored with a 1 in front, as 107, 1012, 11
//! ```

use bytes::Bytes;

use crate::compress::Encoder;
use crate::pack::{pack, packed_len, width_of};
use crate::page::plain::{PlainLinesBuf, SEPARATOR};
use crate::page::templates::SlotKind;
use crate::page::templates::block_buffer::{BLOCK, BlockBuffer};
use crate::scan;
use crate::wire::{put_bytes, put_signed, put_varint, varint_len, zigzag};

pub(super) const PACKED: u8 = 0;
pub(super) const ENTRIES: u8 = 1;
pub(super) const RUNS: u8 = 2;
pub(super) const HEX: u8 = 3;
pub(super) const TEXT: u8 = 4;

/// Number formats besides the fixed numbers of digits.
pub(super) const PLAIN: u8 = 0;
pub(super) const PREFIXED: u8 = 255;

/// Decimal digits of the largest 64-bit number.
const MAX_U64_DIGITS: usize = 20;

/// Longer numbers are stored as text: with a 1 in front they would not fit 63 bits.
pub(super) const MAX_DIGITS: usize = 18;

/// With more entries, their indexes take more bits than they save.
pub(super) const MAX_ENTRIES: usize = 16;

/// Entries would save at most one bit of numbers with this width.
const SMALL_WIDTH: u32 = 2;

/// Collects the values of a column, as ranges in the buffer of all lines.
#[derive(Default)]
pub(super) struct Values {
    /// Start and length of each value.
    spans: Vec<(u32, u32)>,
    longest: u32,
}

impl Values {
    #[inline]
    pub(super) fn push(&mut self, start: u32, len: u32) {
        self.spans.push((start, len));
        self.longest = self.longest.max(len);
    }

    pub(super) fn len(&self) -> usize {
        self.spans.len()
    }

    /// Upper bound of the column's size in lines, at least as large as [`Column::max_total_bytes`].
    pub(super) fn max_total_bytes(&self) -> usize {
        self.longest as usize * self.spans.len()
    }

    fn texts<'a>(&self, lines: &'a [u8]) -> impl Iterator<Item = &'a [u8]> {
        self.spans.iter().map(|(start, len)| &lines[*start as usize..][..*len as usize])
    }

    fn has_one_length(&self) -> bool {
        self.spans.iter().all(|(_, len)| *len == self.longest)
    }

    pub(super) fn put(&self, kind: SlotKind, lines: &[u8], out: &mut Vec<u8>, encoder: &mut Encoder) {
        match kind {
            SlotKind::Digits if self.longest as usize <= MAX_DIGITS => self.put_numbers(lines, out),
            SlotKind::Hex if self.has_one_length() => self.put_hex(lines, out),
            SlotKind::Digits | SlotKind::Hex => {
                let (mut joined, mut blob) = (Vec::new(), Vec::new());
                for value in self.texts(lines) {
                    joined.extend_from_slice(value);
                    joined.push(SEPARATOR);
                }
                encoder.put_blob(&mut blob, &joined);
                out.push(TEXT);
                put_bytes(out, &blob);
            }
        }
    }

    fn put_numbers(&self, lines: &[u8], out: &mut Vec<u8>) {
        let mut has_leading_zeros = false;
        let parse = |(start, len): &(u32, u32)| {
            has_leading_zeros |= (lines[*start as usize] == b'0') & (*len > 1);
            scan::number(lines, *start as usize, *len as usize)
        };
        let mut numbers: Vec<u64> = self.spans.iter().map(parse).collect();
        let format = if !has_leading_zeros {
            PLAIN
        } else if self.has_one_length() {
            self.longest as u8
        } else {
            for (number, (_, len)) in numbers.iter_mut().zip(&self.spans) {
                *number += 10_u64.pow(*len);
            }
            PREFIXED
        };
        put_numbers(&numbers, format, out);
    }

    fn put_hex(&self, lines: &[u8], out: &mut Vec<u8>) {
        out.push(HEX);
        put_varint(out, self.longest.into());
        for value in self.texts(lines) {
            let (pairs, odd) = value.as_chunks();
            out.extend(pairs.iter().map(|[high, low]| nibble(*high) << 4 | nibble(*low)));
            out.extend(odd.first().map(|digit| nibble(*digit) << 4));
        }
    }
}

/// Value of a hexadecimal digit that a slot can hold. Only letters have bit 6.
const fn nibble(digit: u8) -> u8 {
    (digit & 15) + 9 * (digit >> 6)
}

/// Encodes the numbers in the shortest of the three ways.
fn put_numbers(numbers: &[u64], format: u8, out: &mut Vec<u8>) {
    let (least, most) =
        numbers.iter().fold((u64::MAX, 0), |(least, most), number| (least.min(*number), most.max(*number)));
    let width = width_of(most.saturating_sub(least));
    let packed_bytes = packed_len(numbers.len(), width);
    let runs = 1 + numbers.windows(2).filter(|pair| pair[0] != pair[1]).count();
    // A run takes at least two bytes.
    let run_bytes = if 2 * runs < packed_bytes { size_of_runs(numbers) } else { usize::MAX };
    let entries = if width > SMALL_WIDTH { few_entries(numbers) } else { Vec::new() };
    let has_few = !entries.is_empty();
    let entry_width = width_of(entries.len().saturating_sub(1) as u64);
    let entry_bytes = packed_len(numbers.len(), entry_width) + entries.len() * 3;
    if run_bytes < packed_bytes && (!has_few || run_bytes < entry_bytes) {
        out.extend_from_slice(&[RUNS, format]);
        put_varint(out, runs as u64);
        put_runs(numbers, out);
    } else if has_few && entry_bytes < packed_bytes {
        out.extend_from_slice(&[ENTRIES, format]);
        put_varint(out, entries.len() as u64);
        for entry in &entries {
            put_varint(out, *entry);
        }
        let place = |number: &u64| entries.iter().position(|entry| entry == number).unwrap_or(0) as u64;
        pack(numbers.iter().map(place), entry_width, out);
    } else {
        out.extend_from_slice(&[PACKED, format]);
        put_varint(out, least);
        out.push(width as u8);
        pack(numbers.iter().map(|number| number - least), width, out);
    }
}

/// The distinct numbers; empty if there are too many.
fn few_entries(numbers: &[u64]) -> Vec<u64> {
    let mut entries = Vec::with_capacity(MAX_ENTRIES);
    for run in numbers.chunk_by(|a, b| a == b) {
        if !entries.contains(&run[0]) {
            if entries.len() == MAX_ENTRIES {
                return Vec::new();
            }
            entries.push(run[0]);
        }
    }
    entries
}

fn size_of_runs(numbers: &[u64]) -> usize {
    let (mut bytes, mut previous) = (0, 0);
    for run in numbers.chunk_by(|a, b| a == b) {
        bytes += 1 + varint_len(zigzag(run[0].wrapping_sub(previous) as i64));
        previous = run[0];
    }
    bytes
}

fn put_runs(numbers: &[u64], out: &mut Vec<u8>) {
    let mut previous = 0_u64;
    for run in numbers.chunk_by(|a, b| a == b) {
        put_signed(out, run[0].wrapping_sub(previous) as i64);
        put_varint(out, run.len() as u64);
        previous = run[0];
    }
}

/// Decoded column.
#[derive(Debug)]
pub(super) enum Column {
    Numbers {
        format: u8,
        values: Vec<u64>,
    },
    /// Numbers as indexes into `known`.
    Entries {
        format: u8,
        known: Vec<u64>,
        codes: Vec<u8>,
    },
    Hex {
        digits: usize,
        bytes: Bytes,
    },
    Text(PlainLinesBuf),
}

impl Column {
    /// Upper bound of the size of all values: each counts as much as the longest.
    pub(super) fn max_total_bytes(&self) -> usize {
        match self {
            Self::Numbers { format, values } | Self::Entries { format, known: values, .. } => {
                longest_number(*format, values.iter().copied().max().unwrap_or(0)) * self.len()
            }
            Self::Hex { digits, .. } => digits * self.len(),
            Self::Text(texts) => texts.view().buffer().len(),
        }
    }

    /// Upper bound of the length of the n-th value.
    pub(super) fn max_value_bytes(&self, n: usize) -> usize {
        match self {
            Self::Numbers { .. } | Self::Entries { .. } => MAX_U64_DIGITS,
            Self::Hex { digits, .. } => *digits,
            Self::Text(texts) => texts.view().get(n).len(),
        }
    }

    pub(super) fn len(&self) -> usize {
        match self {
            Self::Numbers { values, .. } => values.len(),
            Self::Entries { codes, .. } => codes.len(),
            Self::Hex { digits, bytes } => bytes.len().checked_div(digits.div_ceil(2)).unwrap_or(0),
            Self::Text(texts) => texts.view().len(),
        }
    }

    /// All values as separated lines, to search them.
    pub(super) fn joined(&self) -> PlainLinesBuf {
        let mut out = BlockBuffer::new(self.max_total_bytes() + self.len());
        let mut starts = Vec::with_capacity(self.len() + 1);
        starts.push(0);
        for n in 0..self.len() {
            self.put_value(n, &mut out);
            out.put(&[SEPARATOR]);
            starts.push(out.len() as u32);
        }
        PlainLinesBuf::joined(out.finish(), starts)
    }

    /// Appends the text of the n-th value.
    pub(super) fn put_value(&self, n: usize, out: &mut BlockBuffer) {
        match self {
            Self::Numbers { format, values } => put_number(values[n], *format, out),
            Self::Entries { format, known, codes } => put_number(known[usize::from(codes[n])], *format, out),
            Self::Hex { digits, bytes } => {
                let len = digits / 2;
                let value = &bytes[n * digits.div_ceil(2)..];
                for (pair, byte) in out.append_slice(2 * len).chunks_exact_mut(2).zip(value) {
                    pair.copy_from_slice(&HEX_PAIRS[usize::from(*byte)]);
                }
                if digits % 2 == 1 {
                    out.put(&HEX_PAIRS[usize::from(value[len])][..1]);
                }
            }
            Self::Text(texts) => out.put(texts.view().get(n)),
        }
    }
}

/// Length of the longest number in this format, if none is greater than `most`.
pub(super) fn longest_number(format: u8, most: u64) -> usize {
    let digits = most.checked_ilog10().unwrap_or(0) as usize + 1;
    match format {
        PLAIN => digits,
        PREFIXED => digits - 1,
        fixed => digits.max(usize::from(fixed)),
    }
}

/// Two hexadecimal digits for each byte.
static HEX_PAIRS: [[u8; 2]; 256] = hex_pairs();

const fn hex_pairs() -> [[u8; 2]; 256] {
    let digits = b"0123456789abcdef";
    let mut pairs = [[0; 2]; 256];
    let mut byte = 0;
    while byte < 256 {
        pairs[byte] = [digits[byte >> 4], digits[byte & 15]];
        byte += 1;
    }
    pairs
}

/// Two decimal digits for each number below 100.
static DECIMAL_PAIRS: [[u8; 2]; 100] = decimal_pairs();

const fn decimal_pairs() -> [[u8; 2]; 100] {
    let mut pairs = [[0; 2]; 100];
    let mut number = 0;
    while number < 100 {
        pairs[number] = [b'0' + (number / 10) as u8, b'0' + (number % 10) as u8];
        number += 1;
    }
    pairs
}

fn put_number(value: u64, format: u8, out: &mut BlockBuffer) {
    if format <= 4 && value < 10_000 {
        put_short_number(value as usize, format, out);
        return;
    }
    let mut digits = [b'0'; MAX_U64_DIGITS];
    let mut start = digits.len();
    let mut left = value;
    while left >= 100 {
        start -= 2;
        digits[start..start + 2].copy_from_slice(&DECIMAL_PAIRS[(left % 100) as usize]);
        left /= 100;
    }
    start -= 2;
    digits[start..start + 2].copy_from_slice(&DECIMAL_PAIRS[left as usize]);
    start += usize::from(left < 10);
    match format {
        PLAIN => {}
        PREFIXED => start += 1,
        fixed => start = start.min(digits.len() - usize::from(fixed)),
    }
    out.put(&digits[start..]);
}

/// Appends a number below 10,000. Its four digits are written as one block, shifted to drop those not needed.
fn put_short_number(value: usize, format: u8, out: &mut BlockBuffer) {
    let [a, b] = DECIMAL_PAIRS[value / 100];
    let [c, d] = DECIMAL_PAIRS[value % 100];
    let least = if format == PLAIN { 1 } else { usize::from(format) };
    let len =
        (1 + usize::from(value >= 10) + usize::from(value >= 100) + usize::from(value >= 1000)).max(least);
    let digits = u32::from_le_bytes([a, b, c, d]) >> (8 * (4 - len));
    let mut block = [0; BLOCK];
    block[..4].copy_from_slice(&digits.to_le_bytes());
    out.put_start(&block, len);
}
