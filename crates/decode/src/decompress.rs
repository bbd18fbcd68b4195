//! Decompresses bodies with limits on size and compression ratio.
//!
//! Bodies above [`COLLECTED_BYTES`] are decompressed twice, first only to measure them. A body that is too
//! large therefore never uses more memory than that.

use std::io::{self, Read};

use bytes::Bytes;
use flate2::read::{DeflateDecoder, MultiGzDecoder, ZlibDecoder};
use larch_runtime::BufferPool;
use lz4_flex::frame::FrameDecoder;

use crate::memory::{HeldMemory, InflightLimitReached};

/// Limit for the decompressed size. Below `FREE_BYTES`, the compression ratio does not matter, because small
/// bodies can be very repetitive.
#[derive(Debug, Clone, Copy)]
pub struct SizeBound {
    pub max: u64,
}

/// Maximum compression ratio. Log lines compress by 5 to 30; only attacks exceed 200.
const MAX_RATIO: u64 = 200;
const FREE_BYTES: u64 = 16 << 20;

/// Maximum ratio of snappy: three bytes can represent at most 64.
const MAX_SNAPPY_RATIO: u64 = 22;

/// Maximum zstd window as a power of two: 8 MiB, which every decoder should support. This memory is allocated
/// before any output.
const MAX_ZSTD_WINDOW_LOG: u32 = 23;

/// Bytes to decompress between checks of the limits.
const STEP_BYTES: usize = 64 << 10;

/// Bodies up to this size are decompressed once. Shippers send smaller batches.
const COLLECTED_BYTES: usize = 16 << 20;

#[derive(Debug, thiserror::Error)]
pub enum DecompressError {
    #[error("decompressed message size too large than max ({size} vs {max})")]
    TooLarge { size: u64, max: u64 },
    #[error("snappy: corrupt input")]
    Snappy,
    #[error("{0}")]
    Stream(&'static str),
    #[error("the limit for the memory of concurrent pushes is reached")]
    InflightLimitReached,
}

impl From<InflightLimitReached> for DecompressError {
    fn from(_: InflightLimitReached) -> Self {
        Self::InflightLimitReached
    }
}

impl SizeBound {
    fn of(self, compressed: usize) -> u64 {
        self.max.min((compressed as u64).saturating_mul(MAX_RATIO).max(FREE_BYTES))
    }
}

/// Decompresses a snappy block. Its declared length is only trusted up to the maximum ratio.
pub fn snappy(
    body: &[u8],
    bound: SizeBound,
    held: &dyn HeldMemory,
    buffers: &BufferPool,
) -> Result<Bytes, DecompressError> {
    let size = snap::raw::decompress_len(body).map_err(|_| DecompressError::Snappy)?;
    if size as u64 > (body.len() as u64).saturating_mul(MAX_SNAPPY_RATIO) {
        return Err(DecompressError::Snappy);
    }
    if size as u64 > bound.max {
        return Err(DecompressError::TooLarge { size: size as u64, max: bound.max });
    }
    held.grow(size)?;
    let mut buffer = buffers.filled(size);
    let written =
        snap::raw::Decoder::new().decompress(body, &mut buffer).map_err(|_| DecompressError::Snappy)?;
    // Remove data of earlier pushes from the reused buffer.
    buffer.truncate(written);
    held.shrink(body.len());
    Ok(buffers.share(buffer))
}

/// Decompresses one or more gzip members.
pub fn gzip(body: &[u8], bound: SizeBound, held: &dyn HeldMemory) -> Result<Bytes, DecompressError> {
    stream(|| Ok(MultiGzDecoder::new(body)), body.len(), bound, held, "gzip: invalid data")
}

/// Decompresses one or more zstd frames.
pub fn zstd(body: &[u8], bound: SizeBound, held: &dyn HeldMemory) -> Result<Bytes, DecompressError> {
    let open = || {
        refuse_old_zstd(body)?;
        let mut reader = zstd::stream::read::Decoder::with_buffer(body)?;
        reader.window_log_max(MAX_ZSTD_WINDOW_LOG)?;
        Ok(reader)
    };
    stream(open, body.len(), bound, held, "zstd: invalid data")
}

/// Another crate may have compiled the decoders for versions before 0.8, which ignore the limit of the window.
fn refuse_old_zstd(mut body: &[u8]) -> io::Result<()> {
    while !body.is_empty() {
        let is_known = matches!(body, [0x28, 0xb5, 0x2f, 0xfd, ..] | [0x50..=0x5f, 0x2a, 0x4d, 0x18, ..]);
        let size = is_known.then(|| zstd::zstd_safe::find_frame_compressed_size(body).ok()).flatten();
        body = size.and_then(|size| body.get(size..)).ok_or(io::ErrorKind::InvalidData)?;
    }
    Ok(())
}

/// Decompresses one or more LZ4 frames.
pub fn lz4(body: &[u8], bound: SizeBound, held: &dyn HeldMemory) -> Result<Bytes, DecompressError> {
    stream(|| Ok(Lz4Frames(FrameDecoder::new(body))), body.len(), bound, held, "lz4: invalid data")
}

/// Reads consecutive LZ4 frames, because the decoder stops after each one.
struct Lz4Frames<'b>(FrameDecoder<&'b [u8]>);

impl Read for Lz4Frames<'_> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        loop {
            let read = self.0.read(out)?;
            // Each frame consumes input, so the loop ends.
            if read > 0 || self.0.get_ref().is_empty() {
                return Ok(read);
            }
        }
    }
}

/// Decompresses a raw deflate stream, which most clients send, or a zlib stream, which the HTTP standard
/// requires.
pub fn deflate(body: &[u8], bound: SizeBound, held: &dyn HeldMemory) -> Result<Bytes, DecompressError> {
    if is_zlib(body) {
        return stream(|| Ok(ZlibDecoder::new(body)), body.len(), bound, held, "zlib: invalid data");
    }
    stream(|| Ok(DeflateDecoder::new(body)), body.len(), bound, held, "flate: corrupt input")
}

/// Detects a zlib header. In a raw stream, the same bytes would start a stored block, whose length must be
/// repeated inverted.
fn is_zlib(body: &[u8]) -> bool {
    let &[method, flags, ref rest @ ..] = body else { return false };
    let is_header = method & 0x0f == 8
        && method >> 4 <= 7
        && (u16::from(method) << 8 | u16::from(flags)).is_multiple_of(31);
    let stored = match *rest {
        [high, low_check, high_check, ..] => flags == !low_check && high == !high_check,
        _ => false,
    };
    is_header && !stored
}

/// Decompresses a stream. `open` creates a new decoder, and `compressed` is the size of its input.
fn stream<R: Read>(
    open: impl Fn() -> io::Result<R>,
    compressed: usize,
    bound: SizeBound,
    held: &dyn HeldMemory,
    damaged: &'static str,
) -> Result<Bytes, DecompressError> {
    let max = bound.of(compressed);
    let damaged = |_| DecompressError::Stream(damaged);
    let mut reader = open().map_err(damaged)?;
    let mut out = Vec::new();
    let mut size = 0;
    let mut step = vec![0; STEP_BYTES];
    loop {
        let read = match reader.read(&mut step) {
            Ok(0) => break,
            Ok(read) => read,
            Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
            Err(error) => return Err(damaged(error)),
        };
        size += read;
        if size as u64 > max {
            return Err(DecompressError::TooLarge { size: size as u64, max });
        }
        if size <= COLLECTED_BYTES {
            held.grow(read)?;
            out.extend_from_slice(&step[..read]);
        }
    }
    if size > COLLECTED_BYTES {
        held.grow(size - out.len())?;
        out = Vec::with_capacity(size);
        open().and_then(|reader| reader.take(size as u64).read_to_end(&mut out)).map_err(damaged)?;
    }
    held.shrink(compressed);
    Ok(out.into())
}

#[cfg(test)]
mod tests;
