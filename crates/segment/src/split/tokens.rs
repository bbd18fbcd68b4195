//! Cuts a text into tokens. Its *frame* is the rest, with a letter for each token.
//!
//! ```text
//! text     10.0.0.1 GET /cart took 1.5ms
//! frame    a w /w w nw
//! ```

use crate::notation::{MAX_DIGITS, Notation};

/// The classes of tokens. A frame has no other letters.
pub(super) const WORD: u8 = b'w';
const NUMBER: u8 = b'n';
const TIME: u8 = b't';
const ADDRESS: u8 = b'a';
const HEX: u8 = b'h';
pub(super) const ID: u8 = b'i';

/// Classes of bytes. Others separate tokens.
const DIGIT: u8 = 1;
const HEX_LETTER: u8 = 2;
const OTHER_LETTER: u8 = 4;
const LOWER: u8 = 8;
const UPPER: u8 = 16;

static CLASSES: [u8; 256] = {
    let mut classes = [0; 256];
    let mut byte = 0;
    while byte < 256 {
        classes[byte] = match byte as u8 {
            b'0'..=b'9' => DIGIT,
            b'a'..=b'f' => HEX_LETTER | LOWER,
            b'A'..=b'F' => HEX_LETTER | UPPER,
            b'g'..=b'z' => OTHER_LETTER | LOWER,
            b'G'..=b'Z' => OTHER_LETTER | UPPER,
            0x80.. => OTHER_LETTER,
            _ => 0,
        };
        byte += 1;
    }
    classes
};

/// Shorter hexadecimal words are mostly plain words, or numbers with a unit.
const MIN_HEX: usize = 8;

/// A word of this length with digits and both cases is random.
const MIN_RANDOM: usize = 12;

/// Texts with more tokens, such as stack traces, compress better whole.
const MAX_TOKENS: usize = 256;

/// Start and end in a text.
#[derive(Debug, Clone, Copy)]
pub(super) struct Token(u16, u16);

impl Token {
    #[inline]
    pub(super) fn of(self, text: &[u8]) -> &[u8] {
        &text[usize::from(self.0)..usize::from(self.1)]
    }
}

/// Replaces the frame and appends the tokens. Returns false if the text should stay whole.
pub(super) fn cut(text: &[u8], frame: &mut Vec<u8>, tokens: &mut Vec<Token>) -> bool {
    frame.clear();
    if text.len() > usize::from(u16::MAX) {
        return false;
    }
    let mut at = 0;
    let max_tokens = tokens.len() + MAX_TOKENS;
    while let Some(byte) = text.get(at) {
        let start = at;
        let mut classes = CLASSES[usize::from(*byte)];
        at += 1;
        if classes == 0 {
            frame.push(*byte);
            continue;
        }
        while let Some(class @ 1..) = text.get(at).map(|byte| CLASSES[usize::from(*byte)]) {
            classes |= class;
            at += 1;
        }
        let mut class = WORD;
        if classes & DIGIT != 0 {
            let len;
            (class, len) =
                first_token(&text[start..], at - start, classes, start >= 2 && is_dotted(&text[start - 2..]));
            at = start + len;
        }
        frame.push(class);
        tokens.push(Token(start as u16, at as u16));
        if tokens.len() > max_tokens {
            return false;
        }
    }
    true
}

/// The class and length of the token at the start of a word that has `len` bytes and a digit.
fn first_token(text: &[u8], len: usize, classes: u8, follows_number: bool) -> (u8, usize) {
    let notation = match (classes, len, text.get(len)) {
        (DIGIT, 2 | 4, Some(b'-' | b'/' | b':')) => Some((Notation::Time, TIME)),
        (DIGIT, ..=3, Some(b'.')) => Some((Notation::Address, ADDRESS)),
        _ => None,
    };
    if let Some((notation, class)) = notation
        && let Some((_, len)) = notation.parse_prefix(text)
    {
        return (class, len);
    }
    if classes & OTHER_LETTER == 0 && len >= MIN_HEX {
        if is_uuid(text) {
            return (HEX, 36);
        } else if classes != DIGIT || len > MAX_DIGITS {
            return (HEX, len);
        }
    }
    let word = &text[..len];
    let letters = word.iter().take_while(|byte| !byte.is_ascii_digit()).count();
    let digits = word[letters..].iter().take_while(|byte| byte.is_ascii_digit()).count();
    let is_random = len >= MIN_RANDOM && classes & (LOWER | UPPER) == LOWER | UPPER;
    if is_random || digits > MAX_DIGITS || word[letters + digits..].iter().any(u8::is_ascii_digit) {
        return (ID, len);
    } else if letters > 0 {
        return (WORD, letters);
    }
    // The parts of a version such as `1.2.3` are no fractions.
    let decimal = Notation::Decimal.parse_prefix(text).map_or(digits, |(_, len)| len);
    (NUMBER, if follows_number || is_dotted(&text[decimal - 1..]) { digits } else { decimal })
}

const fn is_dotted(text: &[u8]) -> bool {
    matches!(text, [b'0'..=b'9', b'.', b'0'..=b'9', ..])
}

fn is_uuid(text: &[u8]) -> bool {
    let fits = |(at, byte): (usize, &u8)| {
        if matches!(at, 8 | 13 | 18 | 23) { *byte == b'-' } else { byte.is_ascii_hexdigit() }
    };
    text.get(..36).is_some_and(|uuid| uuid.iter().enumerate().all(fits))
}
