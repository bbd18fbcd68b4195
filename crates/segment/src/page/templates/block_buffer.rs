//! Output buffer that copies whole 16-byte blocks. Copies of a fixed length compile to a few instructions,
//! and most pieces of lines are shorter than a block. Surplus bytes are overwritten by the next copy.

pub(super) const BLOCK: usize = 16;

#[derive(Default)]
pub(super) struct BlockBuffer {
    bytes: Vec<u8>,
    len: usize,
}

impl BlockBuffer {
    /// `len` is the maximum size of the output.
    pub(super) fn new(len: usize) -> Self {
        Self { bytes: vec![0; len + BLOCK], len: 0 }
    }

    /// Makes room for this many more bytes.
    pub(super) fn reserve(&mut self, len: usize) {
        let wanted = self.len + len + BLOCK;
        if wanted > self.bytes.len() {
            self.bytes.resize(wanted.max(2 * self.bytes.len()), 0);
        }
    }

    pub(super) const fn len(&self) -> usize {
        self.len
    }

    /// Appends `len` bytes from `start` on. They must be padded to a multiple of [`BLOCK`].
    #[inline]
    pub(super) fn put_padded_block(&mut self, padded: &[u8], start: usize, len: usize) {
        let mut done = 0;
        while done < len {
            self.put_block(done, &padded[start + done..]);
            done += BLOCK;
        }
        self.len += len;
    }

    /// Appends the first `len` bytes of the text.
    #[inline]
    pub(super) fn put_prefix(&mut self, text: &[u8], len: usize) {
        match text.first_chunk() {
            Some(block) if len <= BLOCK => self.put_start(block, len),
            _ => self.put(&text[..len]),
        }
    }

    /// Appends the first `len` bytes of a block.
    #[inline]
    pub(super) fn put_start(&mut self, block: &[u8; BLOCK], len: usize) {
        self.put_block(0, block);
        self.len += len;
    }

    #[inline]
    fn put_block(&mut self, ahead: usize, from: &[u8]) {
        let at = self.len + ahead;
        self.bytes[at..at + BLOCK].copy_from_slice(&from[..BLOCK]);
    }

    #[inline]
    pub(super) fn put(&mut self, bytes: &[u8]) {
        let end = self.len + bytes.len();
        self.bytes[self.len..end].copy_from_slice(bytes);
        self.len = end;
    }

    /// Appends `len` bytes for the caller to fill.
    #[inline]
    pub(super) fn append_slice(&mut self, len: usize) -> &mut [u8] {
        let start = self.len;
        self.len += len;
        &mut self.bytes[start..start + len]
    }

    pub(super) fn as_bytes(&self) -> &[u8] {
        &self.bytes[..self.len]
    }

    pub(super) const fn clear(&mut self) {
        self.len = 0;
    }

    pub(super) fn finish(mut self) -> Vec<u8> {
        self.bytes.truncate(self.len);
        self.bytes
    }
}
