//! Splits the response of `/containers/ID/logs` into pieces: a time, a space, and a line or a part of one.
//!
//! Each piece has a header of eight bytes: its stream, three zeros, and its length. A container with a terminal has
//! no headers.

use larch_types::Timestamp;

use crate::sources::lines::MAX_LINE_BYTES;

/// `2026-03-04T05:06:07.000000089+01:00` and a space.
const MAX_PREFIX_BYTES: usize = 36;
/// Enough to tell that a line is too long.
const MAX_PIECE_BYTES: usize = MAX_PREFIX_BYTES + MAX_LINE_BYTES + 8;
const HEADER_BYTES: usize = 8;

pub(super) const STDOUT: usize = 0;
pub(super) const STDERR: usize = 1;

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(super) enum InvalidLogs {
    #[error("the logs have an invalid header")]
    Header,
    #[error("the daemon cannot read the logs: {0}")]
    Daemon(String),
}

#[derive(Debug, PartialEq, Eq)]
pub(super) struct LinePiece {
    /// [`STDOUT`] or [`STDERR`].
    pub(super) stream: usize,
    pub(super) time: Option<Timestamp>,
    /// Without the newline.
    pub(super) text: Vec<u8>,
    pub(super) ends_line: bool,
}

pub(super) struct Splitter {
    has_terminal: bool,
    header: Vec<u8>,
    /// Bytes that the present frame still lacks.
    missing: usize,
    piece: Vec<u8>,
}

impl Splitter {
    pub(super) fn new(has_terminal: bool) -> Self {
        Self { has_terminal, header: Vec::new(), missing: 0, piece: Vec::new() }
    }

    /// Adds the pieces that end in this chunk of the response.
    pub(super) fn push(&mut self, chunk: &[u8], pieces: &mut Vec<LinePiece>) -> Result<(), InvalidLogs> {
        if self.has_terminal {
            self.push_raw(chunk, pieces);
            return Ok(());
        }
        self.push_frames(chunk, pieces)
    }

    /// Returns the last text of a terminal, after the response has ended properly.
    pub(super) fn finish(mut self) -> Option<LinePiece> {
        (self.has_terminal && !self.piece.is_empty()).then(|| self.take(STDOUT, false))
    }

    fn push_frames(&mut self, mut chunk: &[u8], pieces: &mut Vec<LinePiece>) -> Result<(), InvalidLogs> {
        while !chunk.is_empty() {
            if self.header.len() < HEADER_BYTES {
                let (start, rest) = chunk.split_at(chunk.len().min(HEADER_BYTES - self.header.len()));
                self.header.extend_from_slice(start);
                chunk = rest;
                match self.header[..] {
                    [0..=3, 0, 0, 0, a, b, c, d] => self.missing = u32::from_be_bytes([a, b, c, d]) as usize,
                    [_, _, _, _, _, _, _, _] => return Err(InvalidLogs::Header),
                    _ => break,
                }
            }
            let (bytes, rest) = chunk.split_at(chunk.len().min(self.missing));
            chunk = rest;
            self.missing -= bytes.len();
            let line = bytes.strip_suffix(b"\n").filter(|_| self.missing == 0);
            self.keep(line.unwrap_or(bytes));
            if self.missing == 0 {
                pieces.push(match self.header[0] {
                    2 => self.take(STDERR, line.is_some()),
                    3 => return Err(InvalidLogs::Daemon(String::from_utf8_lossy(&self.piece).into_owned())),
                    _ => self.take(STDOUT, line.is_some()),
                });
                self.header.clear();
            }
        }
        Ok(())
    }

    /// Podman starts a chunk with each piece. Nothing else tells its time from one in the text.
    fn push_raw(&mut self, chunk: &[u8], pieces: &mut Vec<LinePiece>) {
        if let (Some((time, prefix)), Some((next_time, next))) = (split_time(&self.piece), split_time(chunk))
            && next_time >= time
            && next.len() == prefix.len()
            && !(next == prefix && is_unique(prefix))
        {
            pieces.push(self.take(STDOUT, false));
        }
        for part in chunk.split_inclusive(|byte| *byte == b'\n') {
            let line = part.strip_suffix(b"\n");
            self.keep(line.unwrap_or(part));
            if line.is_some() {
                pieces.push(self.take(STDOUT, true));
            }
        }
    }

    fn keep(&mut self, bytes: &[u8]) {
        // A terminal's long line has a time in every 16 KiB.
        let limit = if self.has_terminal { MAX_PIECE_BYTES + MAX_PIECE_BYTES / 100 } else { MAX_PIECE_BYTES };
        self.piece.extend_from_slice(&bytes[..bytes.len().min(limit - self.piece.len())]);
    }

    fn take(&mut self, stream: usize, ends_line: bool) -> LinePiece {
        let piece = std::mem::take(&mut self.piece);
        let Some((time, prefix)) = split_time(&piece) else {
            return LinePiece { stream, time: None, text: piece, ends_line };
        };
        let mut text = Vec::new();
        let mut rest = &piece[prefix.len()..];
        // Docker repeats the time of a long line in front of each of its parts.
        while self.has_terminal
            && is_unique(prefix)
            && let Some(at) = memchr::memmem::find(rest, prefix)
        {
            text.extend_from_slice(&rest[..at]);
            rest = &rest[at + prefix.len()..];
        }
        text.extend_from_slice(rest);
        LinePiece { stream, time: Some(time), text, ends_line }
    }
}

/// Returns the time at the start, and its text with the space.
fn split_time(piece: &[u8]) -> Option<(Timestamp, &[u8])> {
    let space = memchr::memchr(b' ', &piece[..piece.len().min(MAX_PREFIX_BYTES)])?;
    Some((str::from_utf8(&piece[..space]).ok()?.parse().ok()?, &piece[..=space]))
}

/// A program cannot print the nanosecond at which the daemon will read its line.
fn is_unique(prefix: &[u8]) -> bool {
    prefix.contains(&b'.')
}
