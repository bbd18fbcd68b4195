//! Encodes counts and texts, and decodes untrusted bytes.

/// Version of the format of facts.
pub(super) const VERSION: u16 = 2;

/// The bytes are not a valid fact.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    #[error("it is truncated")]
    Short,
    #[error("it is not a catalog object")]
    Magic,
    #[error(
        "it has version {0}, but this program reads only version {VERSION}: use the build of Larch that wrote it"
    )]
    Version(u16),
    #[error("its checksum is wrong")]
    Checksum,
    #[error("its content belongs to {0}")]
    Name(String),
    #[error("{0}")]
    Invalid(&'static str),
}

/// Reads forward. Counts are checked against the remaining bytes before memory is allocated.
pub(super) struct Cursor<'a>(pub(super) &'a [u8]);

impl<'a> Cursor<'a> {
    pub(super) fn take(&mut self, length: usize) -> Result<&'a [u8], DecodeError> {
        let (head, rest) = self.0.split_at_checked(length).ok_or(DecodeError::Short)?;
        self.0 = rest;
        Ok(head)
    }

    pub(super) fn array<const N: usize>(&mut self) -> Result<[u8; N], DecodeError> {
        let (head, rest) = self.0.split_first_chunk::<N>().ok_or(DecodeError::Short)?;
        self.0 = rest;
        Ok(*head)
    }

    pub(super) fn u8(&mut self) -> Result<u8, DecodeError> {
        Ok(u8::from_le_bytes(self.array()?))
    }

    pub(super) fn u32(&mut self) -> Result<u32, DecodeError> {
        Ok(u32::from_le_bytes(self.array()?))
    }

    pub(super) fn u64(&mut self) -> Result<u64, DecodeError> {
        Ok(u64::from_le_bytes(self.array()?))
    }

    pub(super) fn i64(&mut self) -> Result<i64, DecodeError> {
        Ok(i64::from_le_bytes(self.array()?))
    }

    pub(super) fn u128(&mut self) -> Result<u128, DecodeError> {
        Ok(u128::from_le_bytes(self.array()?))
    }

    /// A count of items with a minimum size each.
    pub(super) fn count(&mut self, least_bytes: usize) -> Result<usize, DecodeError> {
        let count = self.u32()? as usize;
        if count > self.0.len() / least_bytes.max(1) { Err(DecodeError::Short) } else { Ok(count) }
    }

    pub(super) fn text(&mut self) -> Result<&'a str, DecodeError> {
        let length = self.count(1)?;
        std::str::from_utf8(self.take(length)?).map_err(|_| DecodeError::Invalid("a text is not UTF-8"))
    }

    pub(super) fn finish(&self) -> Result<(), DecodeError> {
        if self.0.is_empty() { Ok(()) } else { Err(DecodeError::Invalid("it has extra bytes at the end")) }
    }
}

pub(super) fn put_count(out: &mut Vec<u8>, count: usize) {
    // Objects are below MAX_FACT_BYTES, which the writer checks.
    out.extend_from_slice(&(count as u32).to_le_bytes());
}

pub(super) fn put_text(out: &mut Vec<u8>, text: &str) {
    put_count(out, text.len());
    out.extend_from_slice(text.as_bytes());
}
