//! Splits text into words, and hashes words, samples of long words, UUIDs, addresses, metadata and letter
//! triples. The builder and the reader of a filter must agree on all of this.

use std::ops::Range;

use larch_types::SegmentId;
use memchr::memchr_iter;
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

/// Character classes of word bytes.
pub(super) const DIGIT: u8 = 1;
pub(super) const HEX_LETTER: u8 = 2;
pub(super) const OTHER: u8 = 4;

/// Number of non-empty sets of classes.
pub(super) const MASKS: usize = 7;

/// Class of each byte; 0 for separators.
static KINDS: [u8; 256] = kinds();

const fn kinds() -> [u8; 256] {
    let mut kinds = [0; 256];
    let mut byte = 0;
    while byte < 256 {
        kinds[byte] = match byte as u8 {
            b'0'..=b'9' => DIGIT,
            b'a'..=b'f' | b'A'..=b'F' => HEX_LETTER,
            b'g'..=b'z' | b'G'..=b'Z' | b'_' | 0x80.. => OTHER,
            _ => 0,
        };
        byte += 1;
    }
    kinds
}

/// Maximal run of word bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Word {
    pub(super) start: usize,
    pub(super) end: usize,
    /// Classes of its bytes; at least one.
    pub(super) mask: u8,
}

pub(super) fn for_each_word(text: &[u8], mut each: impl FnMut(Word)) {
    let mut at = 0;
    while at < text.len() {
        let mut mask = KINDS[usize::from(text[at])];
        let start = at;
        at += 1;
        if mask == 0 {
            continue;
        }
        while at < text.len() {
            let kind = KINDS[usize::from(text[at])];
            if kind == 0 {
                break;
            }
            mask |= kind;
            at += 1;
        }
        each(Word { start, end: at, mask });
    }
}

/// Shorter words occur in most chunks.
const MIN_WORD: usize = 5;

/// Shorter decimal numbers are counts, sizes and durations. Every chunk has thousands, and few are searched
/// for.
const MIN_DECIMAL: usize = 7;

/// Whether the map contains words of this length and these classes. Others never rule out a chunk.
pub(super) const fn is_mapped(len: usize, mask: u8) -> bool {
    len >= if mask == DIGIT { MIN_DECIMAL } else { MIN_WORD }
}

/// Longer words are sampled: needles are often parts of them.
pub(super) const LONG_WORD: usize = 32;

/// Length of a sample.
const GRAM: usize = 8;

/// Of this many consecutive samples, the one with the smallest hash is kept.
const WINDOW: usize = 9;

/// Minimum length of a piece to look up its samples: it then covers a whole window, so the map has one of
/// them.
pub(super) const MIN_SAMPLED: usize = GRAM + WINDOW - 1;

/// Keyed hash function for the entries of a map.
#[derive(Debug, Clone, Copy)]
pub(super) struct Hasher {
    key: u64,
}

/// Keys that keep the hashes of different kinds of entries apart.
const GRAM_KEY: u64 = 0x9e37_79b9_7f4a_7c15;
const UUID_KEY: u64 = 0xc2b2_ae3d_27d4_eb4f;
const METADATA_KEY: u64 = 0x1656_67b1_9e37_79f9;
const CORE_KEY: u64 = 0x85eb_ca77_c2b2_ae63;
const LOCAL_PART_KEY: u64 = 0xff51_afd7_ed55_8ccd;
const TRIPLE_KEY: u64 = 0x27d4_eb2f_1656_67c5;

impl Hasher {
    /// All maps share this key, so that they merge without lines. A crafted collision only adds a false
    /// positive, which a client also gets by pushing the word itself.
    pub(super) const SHARED: Self = Self { key: u64::from_le_bytes(*b"LARCHMAP") };

    /// The key derives from the segment's id, which has a random part that is unknown before the segment is written. An
    /// attacker can therefore not craft lines that collide.
    pub(super) fn new(id: SegmentId) -> Self {
        Self { key: xxh3_64(&id.as_u128().to_le_bytes()) }
    }

    pub(super) fn word(&self, word: &[u8]) -> u64 {
        hash_folded(word, self.key)
    }

    pub(super) fn uuid(&self, uuid: &[u8]) -> u64 {
        hash_folded(uuid, self.key ^ UUID_KEY)
    }

    pub(super) fn core(&self, core: &[u8]) -> u64 {
        hash_folded(core, self.key ^ CORE_KEY)
    }

    pub(super) fn local_part(&self, local_part: &[u8]) -> u64 {
        hash_folded(local_part, self.key ^ LOCAL_PART_KEY)
    }

    pub(super) fn metadata(&self, name: &str, value: &str) -> u64 {
        let name = hash_folded(name.as_bytes(), self.key ^ METADATA_KEY);
        hash_folded(value.as_bytes(), name)
    }

    pub(super) fn triple(&self, triple: Triple) -> u64 {
        hash_folded(&triple.letters(), self.key ^ TRIPLE_KEY)
    }

    /// Hashes of the samples of a word (minimizers). A long enough part of the word yields some of the same
    /// hashes:
    ///
    /// ```text
    /// word     abcdefghijklmnopqrst...   8-byte samples at 0, 1, 2, ...; one of 9 in a row is kept
    /// piece       defghijklmnopqrs       covers 9 samples in a row, so one of them is in the map
    /// ```
    pub(super) fn samples(&self, word: &[u8]) -> Vec<u64> {
        let grams: Vec<u64> = word.windows(GRAM).map(|gram| hash_folded(gram, self.key ^ GRAM_KEY)).collect();
        let mut samples: Vec<u64> =
            grams.windows(WINDOW).filter_map(|window| window.iter().min().copied()).collect();
        samples.sort_unstable();
        samples.dedup();
        samples
    }
}

/// Three adjacent ASCII letters, ignoring case, such as `rac` in `trace`. Triples of only `a` to `f` are left
/// out: every chunk with hexadecimal ids has them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Triple(u16);

const LETTERS: u16 = 26;
const HEX_LETTERS: u16 = 6;

/// Number of possible triples.
pub(super) const TRIPLES: usize = LETTERS.pow(3) as usize;

/// Letters by frequency in text, the most frequent first.
const BY_FREQUENCY: &[u8; LETTERS as usize] = b"etaoinsrhldcumfpgwybvkxjqz";

impl Triple {
    /// Triple with this number.
    pub(super) const fn new(number: u16) -> Self {
        Self(number)
    }

    pub(super) fn number(self) -> usize {
        usize::from(self.0)
    }

    fn letters(self) -> [u8; 3] {
        let letter = |number: u16| b'a' + (number % LETTERS) as u8;
        [letter(self.0 / LETTERS / LETTERS), letter(self.0 / LETTERS), letter(self.0)]
    }

    /// Estimated rarity: greater for triples of letters that are rare in text.
    pub(super) fn rarity(self) -> usize {
        let of = |letter: u8| BY_FREQUENCY.iter().position(|known| *known == letter).unwrap_or_default();
        self.letters().into_iter().map(of).sum()
    }
}

pub(super) fn for_each_triple(word: &[u8], mut each: impl FnMut(Triple)) {
    // The two preceding letters; `None` after a byte that is no letter.
    let mut before: Option<u16> = None;
    let mut last: Option<u16> = None;
    for byte in word {
        let letter = match byte | 0x20 {
            letter @ b'a'..=b'z' if byte.is_ascii_alphabetic() => Some(u16::from(letter - b'a')),
            _ => None,
        };
        if let (Some(first), Some(second), Some(third)) = (before, last, letter)
            && first.max(second).max(third) >= HEX_LETTERS
        {
            each(Triple((first * LETTERS + second) * LETTERS + third));
        }
        before = last;
        last = letter;
    }
}

/// Hashes the text with bit 5 of every byte set, which makes upper and lower case equal. Some other bytes
/// become equal too, which only adds rare false positives.
fn hash_folded(text: &[u8], key: u64) -> u64 {
    const FOLD: u8 = 0x20;
    if text.iter().fold(FOLD, |all, byte| all & byte) == FOLD {
        return xxh3_64_with_seed(text, key);
    }
    let mut buffer = [0_u8; 64];
    if let Some(folded) = buffer.get_mut(..text.len()) {
        for (to, from) in folded.iter_mut().zip(text) {
            *to = from | FOLD;
        }
        return xxh3_64_with_seed(folded, key);
    }
    let folded: Vec<u8> = text.iter().map(|byte| byte | FOLD).collect();
    xxh3_64_with_seed(&folded, key)
}

/// Length of a UUID such as `01234567-89ab-4def-8123-456789abcdef`.
pub(super) const UUID_LEN: usize = 36;

/// Length of its last group. The search for UUIDs starts at words that can be one.
pub(super) const UUID_LAST: usize = 12;

/// UUID whose last group begins at `last_group`, if there is one.
pub(super) fn uuid_around(text: &[u8], last_group: usize) -> Option<&[u8]> {
    let start = last_group.checked_sub(UUID_LEN - UUID_LAST)?;
    let uuid = text.get(start..last_group + UUID_LAST)?;
    for (at, byte) in uuid.iter().enumerate() {
        let fits = match at {
            8 | 13 | 18 | 23 => *byte == b'-',
            _ => KINDS[usize::from(*byte)] & (DIGIT | HEX_LETTER) != 0,
        };
        if !fits {
            return None;
        }
    }
    Some(uuid)
}

/// Most digits in one of the four numbers of an IPv4 address.
const MAX_OCTET: usize = 3;

/// *Core* of the IPv4 address whose second number is this word, if there is one: `2.104.197.1` for `22.104.197.16`.
///
/// The numbers of an address are too short for the map. Its outer digits are left out, because a line that contains the
/// text `22.104.197.16` may have the address `122.104.197.160`.
#[inline]
pub(super) fn core_around(text: &[u8], word: Word) -> Option<&[u8]> {
    if text.get(word.end) != Some(&b'.') || word.mask != DIGIT || word.end - word.start > MAX_OCTET {
        return None;
    }
    let start = word.start.checked_sub(2)?;
    if !matches!(text[start..word.start], [b'0'..=b'9', b'.']) {
        return None;
    }
    let third = word.end + 1;
    let digits = text[third..].iter().take(MAX_OCTET).take_while(|byte| byte.is_ascii_digit()).count();
    let end = third + digits + 2;
    let core = text.get(start..end)?;
    (digits > 0 && matches!(core, [.., b'.', b'0'..=b'9'])).then_some(core)
}

/// RFC 5321 allows no longer local part.
const MAX_LOCAL_PART: usize = 64;

/// Finds the *local parts* of email addresses that have several words: `ann.lee+shop` in `to=ann.lee+shop@example.org`.
///
/// Each of the words is common, but their combination is rare. A local part is the whole run of word bytes, `.`, `+` and
/// `-` before an `@`.
pub(super) fn for_each_local_part(text: &[u8], mut each: impl FnMut(Range<usize>)) {
    let is_local = |byte: u8| KINDS[usize::from(byte)] != 0 || matches!(byte, b'.' | b'+' | b'-');
    for end in memchr_iter(b'@', text) {
        let len =
            text[..end].iter().rev().take(MAX_LOCAL_PART + 1).take_while(|byte| is_local(**byte)).count();
        let mut words = 0;
        for_each_word(&text[end - len..end], |_| words += 1);
        if words > 1 && len <= MAX_LOCAL_PART {
            each(end - len..end);
        }
    }
}

/// Length of the longest word for each set of classes. Lengths above 255 are stored as 255.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct WordTable {
    /// Over all words, and over words of at most [`LONG_WORD`] bytes.
    pub(super) longest: [u8; MASKS],
    pub(super) longest_short: [u8; MASKS],
}

impl WordTable {
    pub(super) const fn new() -> Self {
        Self { longest: [0; MASKS], longest_short: [0; MASKS] }
    }

    #[inline]
    pub(super) fn add(&mut self, len: usize, mask: u8) {
        let place = usize::from(mask) - 1;
        let len_byte = len.min(255) as u8;
        self.longest[place] = self.longest[place].max(len_byte);
        if len <= LONG_WORD {
            self.longest_short[place] = self.longest_short[place].max(len_byte);
        }
    }

    /// Longest word that has at least these classes, over all words and over short ones.
    pub(super) fn longest_with(&self, mask: u8) -> (usize, usize) {
        let mut longest = 0;
        let mut short = 0;
        for place in 0..MASKS {
            if (place as u8 + 1) & mask == mask {
                longest = longest.max(self.longest[place]);
                short = short.max(self.longest_short[place]);
            }
        }
        // 255 stands for any greater length.
        (if longest == u8::MAX { usize::MAX } else { usize::from(longest) }, usize::from(short))
    }
}
