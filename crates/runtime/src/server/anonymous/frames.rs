//! Follows the frames of HTTP/2, which can take far more memory than their bytes.
//!
//! One byte can be a whole header: 16 KiB of `0x90` decode to 16,384 times `accept-encoding: gzip, deflate`, which take
//! 1.2 MB. The server sees such a head only when it is complete, and trailers only when a handler reads them. So frames are
//! charged on their way in, by their type and length.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use tokio::io::{AsyncRead, ReadBuf};

use super::HEADER_BYTES;
use super::account::{Account, Balance};
use super::socket::poll_read_at_most;
use super::turns::MAX_TURN_BYTES;

const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";

/// The length in three bytes, the type, the flags, and the stream in four bytes.
const FRAME_HEAD_BYTES: usize = 9;
const DATA: u8 = 0;
const HEADERS: u8 = 1;
const PUSH_PROMISE: u8 = 5;
const CONTINUATION: u8 = 9;
const END_HEADERS: u8 = 4;

/// The first buffers and the header tables of HTTP/2.
const HTTP2_BYTES: usize = 32 << 10;

/// The place of a frame in the queue of its stream, or the state of a new stream.
const QUEUED_BYTES: usize = 512;

/// A head may have 1 MiB, in which each header counts as at least 33 bytes. The decoder discards the rest.
const MAX_DECODED_BYTES: usize = (1 << 20) / 32 * HEADER_BYTES;

/// The work for any frame of an anonymous connection. A turn then has eight requests, resets or pings.
const FRAME_WORK_BYTES: usize = MAX_TURN_BYTES / 8;

/// Reads along with the server, and charges the account of the connection.
#[derive(Default)]
pub(crate) struct Frames {
    /// The bytes of the preface that have arrived.
    preface_bytes: usize,
    is_http1: bool,
    head: [u8; FRAME_HEAD_BYTES],
    /// The bytes of the current frame that have arrived, including its head.
    frame_bytes: usize,
    last_stream: u32,
    /// Whether the current block of headers starts a request. Otherwise it has trailers.
    starts_request: bool,
    /// The most that the current block can take after decoding.
    decoded_bytes: usize,
    /// The payload of the current block's complete frames.
    block_bytes: usize,
}

/// The effect of some input.
#[derive(Debug, Default, PartialEq, Eq)]
struct Cost {
    kept_bytes: usize,
    encoded_header_bytes: usize,
    /// With each further frame of a block, the decoder starts an unfinished header again. That may be the whole block.
    repeated_header_bytes: usize,
    frames: usize,
}

impl Frames {
    pub(crate) fn is_http2(&self) -> bool {
        self.preface_bytes == PREFACE.len()
    }

    /// Reads from the connection, above TLS.
    pub(crate) fn poll_read(
        &mut self,
        stream: &mut (impl AsyncRead + Unpin),
        account: &Account,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if self.is_http1 {
            return Pin::new(stream).poll_read(cx, buf);
        }
        // HTTP/2 decodes all input that it can get before it passes on a request. So trusted connections yield too.
        if account.read(|balance| balance.turn_bytes >= MAX_TURN_BYTES) {
            cx.waker().wake_by_ref();
            return Poll::Pending;
        }
        let before = buf.filled().len();
        if self.is_http2() && (self.block_bytes > 0 || account.read(Balance::needs_turns)) {
            ready!(poll_read_at_most(stream, cx, buf, self.missing_bytes()))?;
        } else {
            ready!(Pin::new(stream).poll_read(cx, buf))?;
        }
        let cost = self.read(&buf.filled()[before..]);
        account.change(|balance| {
            let frame_work = if balance.needs_turns() { cost.frames * FRAME_WORK_BYTES } else { 0 };
            let work = frame_work + cost.repeated_header_bytes;
            balance.charge(cost.kept_bytes, work);
            balance.unfinished_bytes = self.decoded_bytes;
            balance.turn_bytes += work + cost.encoded_header_bytes;
        });
        Poll::Ready(Ok(()))
    }

    /// The rest of the current frame's head, or else of its payload.
    fn missing_bytes(&self) -> usize {
        let payload = if self.frame_bytes < FRAME_HEAD_BYTES { 0 } else { self.payload_bytes() };
        FRAME_HEAD_BYTES + payload - self.frame_bytes
    }

    fn read(&mut self, mut input: &[u8]) -> Cost {
        let mut cost = Cost::default();
        while !input.is_empty() && !self.is_http1 {
            let mut taken = 1;
            if !self.is_http2() {
                self.is_http1 = input[0] != PREFACE[self.preface_bytes];
                self.preface_bytes += usize::from(!self.is_http1);
                cost.kept_bytes += if self.is_http2() { HTTP2_BYTES } else { 0 };
            } else if self.frame_bytes < FRAME_HEAD_BYTES {
                self.head[self.frame_bytes] = input[0];
                self.frame_bytes += 1;
            } else {
                taken = input.len().min(self.missing_bytes());
                self.frame_bytes += taken;
            }
            input = &input[taken..];
            if self.frame_bytes == FRAME_HEAD_BYTES + self.payload_bytes() {
                self.end_frame(&mut cost);
                self.frame_bytes = 0;
            }
        }
        cost
    }

    fn payload_bytes(&self) -> usize {
        u32::from_be_bytes([0, self.head[0], self.head[1], self.head[2]]) as usize
    }

    fn end_frame(&mut self, cost: &mut Cost) {
        let [_, _, _, kind, flags, stream @ ..] = self.head;
        // The first bit is reserved.
        let stream = u32::from_be_bytes(stream) & (u32::MAX >> 1);
        cost.frames += 1;
        match kind {
            DATA => {
                cost.kept_bytes += QUEUED_BYTES;
                return;
            }
            HEADERS | PUSH_PROMISE => {
                cost.kept_bytes += QUEUED_BYTES;
                self.starts_request = stream > self.last_stream;
                self.last_stream = self.last_stream.max(stream);
            }
            CONTINUATION => {}
            _ => return,
        }
        cost.encoded_header_bytes += FRAME_HEAD_BYTES + self.payload_bytes();
        cost.repeated_header_bytes += self.block_bytes;
        self.block_bytes += self.payload_bytes();
        self.decoded_bytes = MAX_DECODED_BYTES.min(self.decoded_bytes + self.payload_bytes() * HEADER_BYTES);
        if flags & END_HEADERS != 0 {
            // A request is charged by its real size.
            cost.kept_bytes += if self.starts_request { 0 } else { self.decoded_bytes };
            self.decoded_bytes = 0;
            self.block_bytes = 0;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn frame(kind: u8, flags: u8, stream: u8, length: u8) -> Vec<u8> {
        [vec![0, 0, length, kind, flags, 0, 0, 0, stream], vec![HEADERS; length.into()]].concat()
    }

    #[test]
    fn unfinished_heads_and_trailers_count_as_decoded() {
        let request = frame(HEADERS, END_HEADERS, 3, 10);
        let begun = frame(HEADERS, 0, 1, 10);
        let end = frame(CONTINUATION, END_HEADERS, 1, 5);
        for (frames, kept, unfinished) in [
            (request.clone(), QUEUED_BYTES, 0),
            ([frame(4, 0, 0, 0), frame(DATA, 0, 1, 1), frame(DATA, 0, 1, 0)].concat(), 2 * QUEUED_BYTES, 0),
            ([&begun[..], &end[..end.len() - 1]].concat(), QUEUED_BYTES, 10 * HEADER_BYTES),
            ([&begun[..], &end].concat(), QUEUED_BYTES, 0),
            ([&request[..], &begun, &end].concat(), 2 * QUEUED_BYTES + 15 * HEADER_BYTES, 0),
        ] {
            let input = [PREFACE, &frames].concat();
            for piece in 1..=input.len() {
                let mut reader = Frames::default();
                let sum: usize = input.chunks(piece).map(|chunk| reader.read(chunk).kept_bytes).sum();
                assert_eq!(
                    (sum - HTTP2_BYTES, reader.decoded_bytes),
                    (kept, unfinished),
                    "{frames:?} {piece}"
                );
            }
        }
    }

    #[test]
    fn http1_has_no_frames() {
        let mut reader = Frames::default();
        assert_eq!(reader.read(&[b"PUT / HTTP/1.1\r\n", PREFACE].concat()), Cost::default());
        assert!(!reader.is_http2());
    }

    #[test]
    fn each_continuation_costs_its_whole_block() {
        let mut reader = Frames::default();
        assert_eq!(reader.read(&[PREFACE, &frame(HEADERS, 0, 1, 200)].concat()).repeated_header_bytes, 0);
        assert_eq!(reader.read(&frame(CONTINUATION, 0, 1, 1)).repeated_header_bytes, 200);
        assert_eq!(reader.read(&frame(CONTINUATION, END_HEADERS, 1, 1)).repeated_header_bytes, 201);
        assert_eq!(reader.read(&frame(HEADERS, END_HEADERS, 3, 200)).repeated_header_bytes, 0);
    }
}
