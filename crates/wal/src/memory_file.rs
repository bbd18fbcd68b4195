//! A file whose bytes are in memory, for fuzz targets of file formats.

use std::io;

use crate::dir::DirFile;

/// A read-only file in memory.
#[derive(Debug)]
pub struct MemoryFile(pub Vec<u8>);

impl DirFile for MemoryFile {
    fn append(&mut self, _: &[u8]) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }

    fn sync(&mut self) -> io::Result<()> {
        Ok(())
    }

    fn read_at(&self, offset: u64, buffer: &mut [u8]) -> io::Result<usize> {
        let start = usize::try_from(offset).unwrap_or(usize::MAX).min(self.0.len());
        let read = buffer.len().min(self.0.len() - start);
        buffer[..read].copy_from_slice(&self.0[start..start + read]);
        Ok(read)
    }

    fn size(&self) -> io::Result<u64> {
        Ok(self.0.len() as u64)
    }

    fn is_in_place(&self) -> io::Result<bool> {
        Ok(true)
    }
}
