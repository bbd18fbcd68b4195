//! The frame around the message of a unary gRPC call.

use bytes::Bytes;

use super::DecodeError;

/// Returns the message, and whether it is compressed. It follows one byte for that flag, and four for its length.
pub fn read_frame(body: &Bytes) -> Result<(Bytes, bool), DecodeError> {
    match body.split_first_chunk() {
        Some((&[flag @ (0 | 1), a, b, c, d], message))
            if u32::from_be_bytes([a, b, c, d]) as usize == message.len() =>
        {
            Ok((body.slice_ref(message), flag == 1))
        }
        _ => Err(DecodeError::invalid("the call must have exactly one gRPC message")),
    }
}

/// Frames a message that is not compressed.
pub fn write_frame(message: &[u8]) -> Bytes {
    [&[0][..], &(message.len() as u32).to_be_bytes(), message].concat().into()
}
