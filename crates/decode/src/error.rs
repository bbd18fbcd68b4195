//! The reasons why a push cannot be decoded.

/// Maximum size of labels and metadata with their copies. It equals the default limit for a decompressed body.
pub(crate) const MAX_COPIED_BYTES: usize = 128 << 20;

/// Limit for text that is generated while decoding: names of nested attributes, which repeat their parents'
/// names, and labels of streams, which repeat those of the resource.
pub(crate) const MAX_GENERATED_BYTES: usize = 64 << 20;

/// Size limit for an error message, which can contain parts of the body.
const MAX_TEXT_BYTES: usize = 512;

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    /// Position and reason, from the decoder.
    #[error("{0}")]
    Invalid(String),
    #[error("more than {max} streams, entries and pairs of metadata")]
    TooMany { max: u32 },
    #[error("labels and names of nested attributes exceed {MAX_GENERATED_BYTES} bytes")]
    TooLong,
    #[error("labels and metadata exceed {MAX_COPIED_BYTES} bytes when they are copied to their entries")]
    TooManyCopies,
    #[error("the limit for the memory of concurrent pushes is reached")]
    InflightLimitReached,
}

impl DecodeError {
    pub fn invalid(text: impl Into<String>) -> Self {
        let mut text: String = text.into();
        text.truncate(text.floor_char_boundary(MAX_TEXT_BYTES));
        Self::Invalid(text)
    }
}
