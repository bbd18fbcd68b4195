//! Splits a TCP stream into syslog messages, as RFC 6587 describes.
//!
//! The first byte selects the framing: `5 <13>a` has its length in front, and `<13>a\n` ends with a newline.

/// Lengths of up to 999,999,999 bytes.
const MAX_DIGITS: usize = 9;

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error(
    "a message starts neither with its length nor with <: send syslog, and use TLS on both sides or on none"
)]
pub(super) struct InvalidFraming;

#[derive(Debug, PartialEq, Eq)]
pub(super) struct Frame {
    pub(super) bytes: Vec<u8>,
    /// Whether the message was longer than the limit.
    pub(super) is_cut: bool,
}

#[derive(Clone, Copy)]
enum Expected {
    FirstByte,
    Newline,
    Length { value: usize, digits: usize },
    Bytes(usize),
}

/// Keeps at most `max_bytes` of a message.
pub(super) struct Framer {
    max_bytes: usize,
    expected: Expected,
    message: Vec<u8>,
    is_cut: bool,
}

impl Framer {
    pub(super) fn new(max_bytes: usize) -> Self {
        Self { max_bytes, expected: Expected::FirstByte, message: Vec::new(), is_cut: false }
    }

    /// Consumes input up to the end of the next message. `None` means that all input is consumed.
    pub(super) fn next(&mut self, input: &mut &[u8]) -> Result<Option<Frame>, InvalidFraming> {
        const NO_LENGTH: Expected = Expected::Length { value: 0, digits: 0 };
        while let Some(&byte) = input.first() {
            match self.expected {
                Expected::FirstByte => {
                    self.expected = if byte == b'<' { Expected::Newline } else { NO_LENGTH }
                }
                Expected::Newline => {
                    let end = memchr::memchr(b'\n', input);
                    self.keep(input, end.unwrap_or(input.len()));
                    if end.is_some() {
                        *input = &input[1..];
                        return Ok(Some(self.take()));
                    }
                }
                Expected::Length { value, digits } => {
                    *input = &input[1..];
                    self.expected = match byte {
                        b'0'..=b'9' if digits < MAX_DIGITS => Expected::Length {
                            value: value * 10 + usize::from(byte - b'0'),
                            digits: digits + 1,
                        },
                        b' ' if value > 0 => Expected::Bytes(value),
                        // Some senders add a newline that they do not count.
                        b'\r' | b'\n' if digits == 0 => NO_LENGTH,
                        _ => return Err(InvalidFraming),
                    };
                }
                Expected::Bytes(missing) if missing > input.len() => {
                    self.expected = Expected::Bytes(missing - input.len());
                    self.keep(input, input.len());
                }
                Expected::Bytes(missing) => {
                    self.expected = NO_LENGTH;
                    self.keep(input, missing);
                    return Ok(Some(self.take()));
                }
            }
        }
        Ok(None)
    }

    /// Returns a last message that lacks only its newline. One that is shorter than its length is a fragment, which
    /// its sender repeats.
    pub(super) fn finish(mut self) -> Option<Frame> {
        (matches!(self.expected, Expected::Newline) && !self.message.is_empty()).then(|| self.take())
    }

    fn keep(&mut self, input: &mut &[u8], length: usize) {
        let (bytes, rest) = input.split_at(length);
        let room = self.max_bytes - self.message.len();
        self.is_cut |= length > room;
        self.message.extend_from_slice(&bytes[..length.min(room)]);
        *input = rest;
    }

    fn take(&mut self) -> Frame {
        Frame { bytes: std::mem::take(&mut self.message), is_cut: std::mem::take(&mut self.is_cut) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn split(input: &str, piece_bytes: usize) -> Vec<String> {
        let show =
            |frame: Frame| String::from_utf8(frame.bytes).unwrap() + if frame.is_cut { "…" } else { "" };
        let mut framer = Framer::new(8);
        let mut messages = Vec::new();
        for mut piece in input.as_bytes().chunks(piece_bytes) {
            while let Some(frame) = framer.next(&mut piece).transpose() {
                let Ok(frame) = frame else { return [messages, vec!["error".to_owned()]].concat() };
                messages.push(show(frame));
            }
        }
        messages.extend(framer.finish().map(show));
        messages
    }

    #[test]
    fn messages_do_not_depend_on_how_the_bytes_arrive() {
        for (input, messages) in [
            ("<1>a\n<2>b\n", &["<1>a", "<2>b"][..]),
            ("<1>a\n4 <2>\n<3>c", &["<1>a", "4 <2>", "<3>c"]),
            ("<1>very long\n<2>b\n", &["<1>very …", "<2>b"]),
            ("6 <1>a\nb4 <2>c\r\n4 <3>d", &["<1>a\nb", "<2>c", "<3>d"]),
            ("12 <1>very long4 <2>b", &["<1>very …", "<2>b"]),
            ("4 <1>a9 <2>b", &["<1>a"]),
            ("4 <1>a<2>b\n", &["<1>a", "error"]),
            ("GET / HTTP/1.1\n", &["error"]),
            ("0 ", &["error"]),
            ("99999999999999999999999 a", &["error"]),
        ] {
            for piece_bytes in 1..=input.len() {
                assert_eq!(split(input, piece_bytes), messages, "{input:?} in pieces of {piece_bytes}");
            }
        }
    }
}
