//! The bytes of an open file, after decompression.

use std::io::{self, Read};
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::disk::{Handle, Stat};

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Compression {
    #[default]
    Gz,
    Bz2,
    /// zlib.
    Z,
}

pub(super) struct Content {
    handle: Arc<dyn Handle>,
    compression: Option<Compression>,
    window: Option<Window>,
    /// The size after decompression, and the state of the file that it belongs to.
    measured: Option<(Stat, u64)>,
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

impl Content {
    pub(super) fn new(handle: Box<dyn Handle>, compression: Option<Compression>) -> Self {
        Self { handle: handle.into(), compression, window: None, measured: None }
    }

    pub(super) fn is_compressed(&self) -> bool {
        self.compression.is_some()
    }

    pub(super) fn stat(&self) -> io::Result<Stat> {
        self.handle.stat()
    }

    /// Size of the content of the file in this state. Fails if a compressed file is incomplete or damaged.
    pub(super) fn size(&mut self, stat: Stat) -> io::Result<u64> {
        let Some(compression) = self.compression else { return Ok(stat.size) };
        if let Some((_, size)) = self.measured.filter(|(measured, _)| measured.size == stat.size) {
            return Ok(size);
        }
        self.window = None;
        let size = io::copy(&mut decoder(&self.handle, compression), &mut io::sink())?;
        self.measured = Some((stat, size));
        Ok(size)
    }

    /// Fills the buffer. Returns fewer bytes only at the end.
    pub(super) fn read_at(&mut self, offset: u64, buffer: &mut [u8]) -> io::Result<usize> {
        let Some(compression) = self.compression else { return self.handle.read_at(offset, buffer) };
        let window = self.window.take().filter(|window| window.start <= offset);
        let new = || Window { decoder: decoder(&self.handle, compression), start: 0, bytes: Vec::new() };
        let mut window = window.unwrap_or_else(new);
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

fn decoder(handle: &Arc<dyn Handle>, compression: Compression) -> Box<dyn Read + Send> {
    let cursor = Cursor { handle: Arc::clone(handle), offset: 0 };
    match compression {
        Compression::Gz => Box::new(flate2::read::MultiGzDecoder::new(cursor)),
        Compression::Bz2 => Box::new(bzip2::read::MultiBzDecoder::new(cursor)),
        Compression::Z => Box::new(flate2::read::ZlibDecoder::new(cursor)),
    }
}
