//! zstd with reusable contexts and a limit on decompressed size.

use std::borrow::Cow;
use std::fmt;
use std::io;

use zstd::bulk::{Compressor, Decompressor};
use zstd::zstd_safe::CParameter;

use crate::error::Corrupt;
use crate::wire::{Cursor, put_varint};

/// Maximum decoded size of a page. Chunks close long before; only a single huge row can reach it.
pub(crate) const MAX_PAGE_BYTES: usize = 64 << 20;

/// Kinds of blobs: raw bytes or a zstd frame.
const STORED: u8 = 0;
const ZSTD: u8 = 1;

/// Shorter data is stored raw: the zstd header would eat most of the savings.
const MIN_COMPRESSED_BYTES: usize = 64;

/// Compresses pages with one reusable zstd context.
pub(crate) struct Encoder {
    zstd: Compressor<'static>,
    /// Context for planes of numbers and codes.
    planes: Compressor<'static>,
    level: i32,
    /// Created on first use.
    thorough: Option<Compressor<'static>>,
}

/// Planes have no repeats that higher levels could find. Short matches in them are chance: they save nothing, and decode
/// several times more slowly than literals.
const PLANE_LEVEL: i32 = 1;
const MIN_PLANE_MATCH: u32 = 7;

/// Texts that shrink this much, such as the messages of Windows, consist of long repeats. A higher level finds more of them:
/// it saves a quarter, and is fast on such input.
const REPETITIVE_RATIO: usize = 24;
const MIN_REPETITIVE_BYTES: usize = 64 << 10;
const THOROUGH_LEVEL: i32 = 7;

impl Encoder {
    pub(crate) fn new(level: i32) -> Self {
        let planes = new_compressor(PLANE_LEVEL, MIN_PLANE_MATCH);
        Self { zstd: new_compressor(level, 0), planes, level, thorough: None }
    }

    /// Appends a blob: decoded length, kind, and the bytes. A blob extends to the end of its page.
    pub(crate) fn put_blob(&mut self, out: &mut Vec<u8>, data: &[u8]) {
        let start = out.len();
        put_blob(&mut self.zstd, out, data);
        let is_repetitive = data.len() >= MIN_REPETITIVE_BYTES.max((out.len() - start) * REPETITIVE_RATIO);
        if is_repetitive && self.level < THOROUGH_LEVEL {
            out.truncate(start);
            put_blob(self.thorough.get_or_insert_with(|| new_compressor(THOROUGH_LEVEL, 0)), out, data);
        }
    }

    /// Like `put_blob`, for a plane of numbers or codes.
    pub(crate) fn put_plane(&mut self, out: &mut Vec<u8>, data: &[u8]) {
        put_blob(&mut self.planes, out, data);
    }
}

fn put_blob(zstd: &mut Compressor<'static>, out: &mut Vec<u8>, data: &[u8]) {
    put_varint(out, data.len() as u64);
    let kind = out.len();
    out.push(ZSTD);
    if data.len() < MIN_COMPRESSED_BYTES || !compress(zstd, data, out) {
        out.truncate(kind);
        out.push(STORED);
        out.extend_from_slice(data);
    }
}

/// Appends the compressed data. Returns false if that is not shorter than the data; the caller then truncates `out`.
fn compress(zstd: &mut Compressor<'static>, data: &[u8], out: &mut Vec<u8>) -> bool {
    let start = out.len();
    out.reserve(zstd::zstd_safe::compress_bound(data.len()));
    let mut target = io::Cursor::new(std::mem::take(out));
    target.set_position(start as u64);
    let written = zstd.compress_to_buffer(data, &mut target);
    *out = target.into_inner();
    written.is_ok() && out.len() - start < data.len()
}

/// Decodes pages with one reusable zstd context. Use one decoder per thread.
pub struct Decoder {
    /// Created for the first compressed page: setting it up takes longer than a short read, and rows in
    /// memory do not need it.
    zstd: Option<Decompressor<'static>>,
    /// Buffers of earlier pages, reused for the next large ones.
    spare: Vec<Vec<u8>>,
}

/// Maximum number of spare buffers. A thread reads chunks one after the other, and each chunk has one page,
/// the lines, that is much larger than the others.
const MAX_SPARE: usize = 2;
/// Smaller buffers are cheap to allocate. Larger ones are rare and would only hold memory.
const MIN_SPARE_BYTES: usize = 512 << 10;
const MAX_SPARE_BYTES: usize = 8 << 20;

impl Decoder {
    pub fn new() -> Self {
        Self { zstd: None, spare: Vec::new() }
    }

    /// Keeps the buffer of a page that is no longer needed for the next one.
    pub(crate) fn keep(&mut self, mut buffer: Vec<u8>) {
        if self.spare.len() < MAX_SPARE && (MIN_SPARE_BYTES..=MAX_SPARE_BYTES).contains(&buffer.capacity()) {
            buffer.clear();
            self.spare.push(buffer);
        }
    }

    /// Returns an empty buffer with at least this capacity.
    pub(crate) fn buffer(&mut self, len: usize) -> Vec<u8> {
        let large = if len < MIN_SPARE_BYTES { None } else { self.spare.pop() };
        let mut buffer = large.unwrap_or_default();
        buffer.reserve_exact(len);
        buffer
    }

    /// Reads a blob that extends to the end of the page.
    pub(crate) fn blob<'a>(&mut self, cursor: &mut Cursor<'a>) -> Result<Cow<'a, [u8]>, Corrupt> {
        let len = cursor.at_most(MAX_PAGE_BYTES)?;
        let kind = cursor.u8()?;
        let bytes = cursor.rest();
        match kind {
            STORED if bytes.len() == len => Ok(Cow::Borrowed(bytes)),
            STORED => Err(cursor.corrupt("length of uncompressed data does not match")),
            ZSTD => {
                let mut out = self.buffer(len);
                let zstd = self.zstd.get_or_insert_with(new_decompressor);
                match zstd.decompress_to_buffer(bytes, &mut out) {
                    Ok(written) if written == len => Ok(Cow::Owned(out)),
                    Ok(_) => Err(cursor.corrupt("decompressed data is too short")),
                    Err(_) => Err(cursor.corrupt("zstd decompression failed")),
                }
            }
            _ => Err(cursor.corrupt("unknown compression")),
        }
    }
}

impl Default for Decoder {
    fn default() -> Self {
        Self::new()
    }
}

impl fmt::Debug for Decoder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Decoder")
    }
}

/// With `min_match` 0, the level decides.
#[expect(clippy::expect_used, reason = "fails only if memory is exhausted, as any allocation does")]
fn new_compressor(level: i32, min_match: u32) -> Compressor<'static> {
    let mut zstd = Compressor::new(level).expect("allocate a compression context");
    zstd.include_contentsize(false).expect("set a parameter that all zstd versions support");
    zstd.set_parameter(CParameter::MinMatch(min_match)).expect("set a parameter within its bounds");
    zstd
}

#[expect(clippy::expect_used, reason = "fails only if memory is exhausted, as any allocation does")]
fn new_decompressor() -> Decompressor<'static> {
    Decompressor::new().expect("allocate a decompression context")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::error::Section;

    fn check(data: &[u8]) {
        let mut encoder = Encoder::new(1);
        let mut bytes = vec![7];
        encoder.put_blob(&mut bytes, data);
        let mut cursor = Cursor::new(&bytes[1..], Section::Lines);
        assert_eq!(*Decoder::new().blob(&mut cursor).unwrap(), *data);
        for len in 1..bytes.len().min(40) {
            let mut cursor = Cursor::new(&bytes[1..len], Section::Lines);
            assert!(Decoder::new().blob(&mut cursor).is_err());
        }
    }

    #[test]
    fn blobs_round_trip() {
        check(b"");
        check(b"short");
        check(&[b'a'; 100_000]);
        check(&(0..=255).collect::<Vec<u8>>());
    }
}
