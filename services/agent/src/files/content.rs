//! The bytes of an open file, after decompression.

use std::io::{self, BufReader, Read};
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::disk::{Handle, Stat};

/// `xz -9` looks back 64 MiB, and `zstd -19` 8 MiB. A file that asks for more memory counts as damaged.
const MAX_WINDOW_LOG: u32 = 26;
const MAX_XZ_KIB: u32 = (1 << (MAX_WINDOW_LOG - 10)) + 1024;

/// Logs shrink to a tenth or a fiftieth. All files wait while one is measured, and zstd can put 30 GiB into a megabyte.
const MAX_EXPANSION: u64 = 250;

/// Any file may expand to this size, which takes a fraction of a second.
const FREE_BYTES: u64 = 32 << 20;

/// The first bytes of each format. All others are tried as gzip.
const SIGNATURES: [(&[u8], Compression); 4] = [
    (b"BZh", Compression::Bz2),
    (b"\xFD7zXZ", Compression::Xz),
    (b"\x28\xB5\x2F\xFD", Compression::Zst),
    (b"\x04\x22\x4D\x18", Compression::Lz4),
];

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Compression {
    #[default]
    Gz,
    Bz2,
    /// zlib.
    Z,
    Xz,
    Zst,
    Lz4,
}

pub(super) struct Content {
    handle: Arc<dyn Handle>,
    compression: Option<Compression>,
    window: Option<Window>,
    /// The size after decompression, and the state of the file that it belongs to. No size if it is oversized.
    measured: Option<(Stat, Option<u64>)>,
}

/// A decoder and its last output. The next read usually overlaps with that.
struct Window {
    decoder: Box<dyn Read + Send>,
    start: u64,
    bytes: Vec<u8>,
}

struct Cursor {
    handle: Arc<dyn Handle>,
    offset: u64,
}

impl Compression {
    /// Names do not tell: logrotate may call every format `.gz`.
    pub(super) fn detect(handle: &dyn Handle) -> io::Result<Self> {
        let mut start = [0; 8];
        handle.read_at(0, &mut start)?;
        let known = SIGNATURES.iter().find(|(signature, _)| start.starts_with(signature));
        Ok(known.map_or(Self::Gz, |(_, compression)| *compression))
    }
}

impl Content {
    pub(super) fn new(handle: Box<dyn Handle>, compression: Option<Compression>) -> Self {
        Self { handle: handle.into(), compression, window: None, measured: None }
    }

    pub(super) fn is_compressed(&self) -> bool {
        self.compression.is_some()
    }

    /// Whether reading takes megabytes of memory.
    pub(super) fn needs_large_decoder(&self) -> bool {
        self.compression.is_some_and(|compression| !matches!(compression, Compression::Gz | Compression::Z))
    }

    pub(super) fn has_large_decoder(&self) -> bool {
        self.window.is_some() && self.needs_large_decoder()
    }

    pub(super) fn stat(&self) -> io::Result<Stat> {
        self.handle.stat()
    }

    /// Size of the content of the file in this state. Fails if a compressed file is incomplete, damaged or oversized.
    pub(super) fn size(&mut self, stat: Stat) -> io::Result<u64> {
        let Some(compression) = self.compression else { return Ok(stat.size) };
        if let Some((_, size)) = self.measured.filter(|(measured, _)| measured.size == stat.size) {
            return size.ok_or_else(oversized);
        }
        self.window = None;
        let limit = stat.size.saturating_mul(MAX_EXPANSION).saturating_add(FREE_BYTES);
        let decoded = io::copy(&mut decoder(&self.handle, compression)?.take(limit), &mut io::sink())?;
        let size = (decoded < limit).then_some(decoded);
        self.measured = Some((stat, size));
        size.ok_or_else(oversized)
    }

    /// Fills the buffer. Returns fewer bytes only at the end.
    pub(super) fn read_at(&mut self, offset: u64, buffer: &mut [u8]) -> io::Result<usize> {
        let Some(compression) = self.compression else { return self.handle.read_at(offset, buffer) };
        let mut window = match self.window.take().filter(|window| window.start <= offset) {
            Some(window) => window,
            None => Window { decoder: decoder(&self.handle, compression)?, start: 0, bytes: Vec::new() },
        };
        let read = window.read_at(offset, buffer)?;
        self.window = Some(window);
        Ok(read)
    }

    /// Up to `length` bytes from the offset.
    pub(super) fn bytes_at(&mut self, offset: u64, length: usize) -> io::Result<Vec<u8>> {
        let mut bytes = vec![0; length];
        let read = self.read_at(offset, &mut bytes)?;
        bytes.truncate(read);
        Ok(bytes)
    }

    /// Frees the decoder's memory.
    pub(super) fn rest(&mut self) {
        self.window = None;
    }
}

impl Window {
    fn read_at(&mut self, offset: u64, buffer: &mut [u8]) -> io::Result<usize> {
        let skipped = offset - self.start;
        let kept = self.bytes.len() as u64;
        self.bytes.drain(..skipped.min(kept) as usize);
        io::copy(&mut (&mut self.decoder).take(skipped.saturating_sub(kept)), &mut io::sink())?;
        self.start = offset;
        let missing = buffer.len().saturating_sub(self.bytes.len());
        (&mut self.decoder).take(missing as u64).read_to_end(&mut self.bytes)?;
        let read = buffer.len().min(self.bytes.len());
        buffer[..read].copy_from_slice(&self.bytes[..read]);
        Ok(read)
    }
}

impl Read for Cursor {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let read = self.handle.read_at(self.offset, buffer)?;
        self.offset += read as u64;
        Ok(read)
    }
}

fn oversized() -> io::Error {
    let text =
        format!("it expands to more than {MAX_EXPANSION} times its size: decompress it, if it is a log");
    io::Error::new(io::ErrorKind::FileTooLarge, text)
}

fn decoder(handle: &Arc<dyn Handle>, compression: Compression) -> io::Result<Box<dyn Read + Send>> {
    let cursor = Cursor { handle: Arc::clone(handle), offset: 0 };
    Ok(match compression {
        Compression::Gz => Box::new(flate2::read::MultiGzDecoder::new(cursor)),
        Compression::Bz2 => Box::new(bzip2::read::MultiBzDecoder::new(cursor)),
        Compression::Z => Box::new(flate2::read::ZlibDecoder::new(cursor)),
        Compression::Xz => {
            Box::new(lzma_rust2::XzReader::new_mem_limit(BufReader::new(cursor), true, MAX_XZ_KIB))
        }
        Compression::Lz4 => Box::new(lz4_flex::frame::FrameDecoder::new(cursor)),
        Compression::Zst => {
            let mut decoder = zstd::Decoder::new(cursor)?;
            decoder.window_log_max(MAX_WINDOW_LOG)?;
            Box::new(decoder)
        }
    })
}
