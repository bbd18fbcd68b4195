//! The bytes of an open file, after decompression.

use std::io::{self, BufReader, Read};
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::disk::{Handle, Stat};

/// `xz -9` looks back 64 MiB, and `zstd -19` 8 MiB. A file that asks for more memory counts as damaged.
const MAX_WINDOW_LOG: u32 = 26;
const MAX_XZ_KIB: u32 = (1 << (MAX_WINDOW_LOG - 10)) + 1024;

/// One turn decodes this much of a file. It takes bzip2, the slowest, about 50 ms.
pub(super) const STEP_BYTES: u64 = 1 << 20;

/// Logs shrink to a tenth or a fiftieth, but zstd can put 30 GiB into a megabyte.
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
    /// With the state of the file that it belongs to.
    measured: Option<(Stat, Measurement)>,
}

/// The result of one pass through a compressed file.
#[derive(Clone)]
pub(super) struct Measurement {
    /// After decompression.
    pub(super) size: Result<u64, Arc<io::Error>>,
    /// The bytes at some offsets, so that comparisons need no further pass.
    pub(super) samples: Vec<(u64, Vec<u8>)>,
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

    /// Another reader of the same file.
    pub(super) fn duplicate(&self) -> Self {
        Self { handle: Arc::clone(&self.handle), compression: self.compression, window: None, measured: None }
    }

    pub(super) fn set_measurement(&mut self, stat: Stat, measurement: Measurement) {
        self.measured = Some((stat, measurement));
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
        if let Some((_, known)) = self.measured.as_ref().filter(|(measured, _)| measured.size == stat.size) {
            return known.size();
        }
        self.window = None;
        let mut decoder = decoder(&self.handle, compression)?.take(expansion_limit(stat));
        let size = check_expansion(stat, io::copy(&mut decoder, &mut io::sink())?).map_err(Arc::new);
        self.measured.insert((stat, Measurement { size, samples: Vec::new() })).1.size()
    }

    /// Fills the buffer. Returns fewer bytes only at the end.
    pub(super) fn read_at(&mut self, offset: u64, buffer: &mut [u8]) -> io::Result<usize> {
        let Some(compression) = self.compression else { return self.handle.read_at(offset, buffer) };
        if let Some((_, known)) = &self.measured {
            if offset >= known.size()? {
                return Ok(0);
            }
            let is_wanted =
                |(start, bytes): &&(u64, Vec<u8>)| *start == offset && bytes.len() >= buffer.len();
            if let Some((_, bytes)) = known.samples.iter().find(is_wanted) {
                buffer.copy_from_slice(&bytes[..buffer.len()]);
                return Ok(buffer.len());
            }
        }
        self.decode_at(compression, offset, buffer)
    }

    fn decode_at(&mut self, compression: Compression, offset: u64, buffer: &mut [u8]) -> io::Result<usize> {
        let mut window = match self.window.take().filter(|window| window.start <= offset) {
            Some(window) => window,
            None => Window { decoder: decoder(&self.handle, compression)?, start: 0, bytes: Vec::new() },
        };
        let read = window.read_at(offset, buffer)?;
        self.window = Some(window);
        Ok(read)
    }

    /// Moves the decoder one step towards a distant offset. Returns false if a read there is quick.
    pub(super) fn approach(&mut self, offset: u64) -> io::Result<bool> {
        let Some(compression) = self.compression else { return Ok(false) };
        let reached = self.window.as_ref().map(|window| window.start).filter(|start| *start <= offset);
        let next = reached.unwrap_or(0) + STEP_BYTES;
        if next < offset {
            self.decode_at(compression, next, &mut [])?;
        }
        Ok(next < offset)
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

impl Measurement {
    fn size(&self) -> io::Result<u64> {
        self.size.clone().map_err(|error| io::Error::new(error.kind(), error))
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

/// Fails if a file has expanded to this many bytes, and may not.
pub(super) fn check_expansion(stat: Stat, decoded: u64) -> io::Result<u64> {
    if decoded < expansion_limit(stat) {
        return Ok(decoded);
    }
    let text =
        format!("it expands to more than {MAX_EXPANSION} times its size: decompress it, if it is a log");
    Err(io::Error::new(io::ErrorKind::FileTooLarge, text))
}

fn expansion_limit(stat: Stat) -> u64 {
    stat.size.saturating_mul(MAX_EXPANSION).saturating_add(FREE_BYTES)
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
