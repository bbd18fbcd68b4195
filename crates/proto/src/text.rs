//! Text that shares the memory of the message that it was received in.

use std::fmt;

use bytes::Bytes;
use bytestring::ByteString;

use crate::InvalidMessage;

/// UTF-8 text, validated on creation and never copied.
#[derive(Clone, Default, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Text(ByteString);

impl Text {
    /// Returns `None` if the bytes are not valid UTF-8.
    #[inline]
    pub fn from_utf8(bytes: Bytes) -> Option<Self> {
        ByteString::try_from(bytes).ok().map(Self)
    }

    #[inline]
    pub fn as_str(&self) -> &str {
        &self.0
    }

    #[inline]
    pub fn as_bytes(&self) -> &Bytes {
        self.0.as_bytes()
    }

    pub(crate) fn checked(field: &str, bytes: Bytes) -> Result<Self, InvalidMessage> {
        Self::from_utf8(bytes).ok_or_else(|| InvalidMessage::new(field, "not UTF-8"))
    }

    pub(crate) fn into_bytes(self) -> Bytes {
        self.0.into_bytes()
    }
}

impl From<String> for Text {
    fn from(text: String) -> Self {
        Self(ByteString::from(text))
    }
}

impl From<&str> for Text {
    fn from(text: &str) -> Self {
        Self(ByteString::from(text))
    }
}

impl fmt::Display for Text {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

impl fmt::Debug for Text {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self.as_str(), f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_utf8_is_accepted() {
        assert_eq!(Text::from("naïve").as_str(), "naïve");
        assert_eq!(Text::from_utf8(Bytes::from_static(b"\xff")), None);
        let error = Text::checked("value", Bytes::from_static(b"\xc3")).unwrap_err();
        assert_eq!(error.to_string(), "invalid message: value: not UTF-8");
    }

    #[test]
    fn memory_is_shared() {
        let message = Bytes::from_static(b"name=value");
        let text = Text::from_utf8(message.slice(5..)).unwrap();
        assert_eq!(text.as_bytes().as_ptr(), message[5..].as_ptr());
    }
}
