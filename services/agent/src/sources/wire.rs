//! Walks the fields of a protobuf message without allocating.
//!
//! Generated decoders build the whole message first, and two bytes of input can become a struct of a hundred.

use prost::encoding::decode_varint;

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the body is not valid protobuf")]
pub(super) struct InvalidProtobuf;

pub(super) enum Field<'a> {
    Number(u64),
    Bytes(&'a [u8]),
    /// A number of fixed width.
    Other,
}

/// Removes the first field from the message, and returns it with its number.
pub(super) fn next_field<'a>(message: &mut &'a [u8]) -> Result<Option<(u64, Field<'a>)>, InvalidProtobuf> {
    if message.is_empty() {
        return Ok(None);
    }
    let varint = |message: &mut &[u8]| decode_varint(message).or(Err(InvalidProtobuf));
    let take = |message: &mut &'a [u8], length: u64| {
        let length = usize::try_from(length).or(Err(InvalidProtobuf))?;
        message.split_off(..length).ok_or(InvalidProtobuf)
    };
    let key = varint(message)?;
    let field = match key & 7 {
        0 => Field::Number(varint(message)?),
        1 => take(message, 8).map(|_| Field::Other)?,
        2 => {
            let length = varint(message)?;
            Field::Bytes(take(message, length)?)
        }
        5 => take(message, 4).map(|_| Field::Other)?,
        _ => return Err(InvalidProtobuf),
    };
    Ok(Some((key >> 3, field)))
}

/// The text or message with this number. A missing one is empty, and the last one wins.
pub(super) fn bytes_field(mut message: &[u8], number: u64) -> Result<&[u8], InvalidProtobuf> {
    let mut found: &[u8] = &[];
    while let Some(field) = next_field(&mut message)? {
        if let (own, Field::Bytes(bytes)) = field
            && own == number
        {
            found = bytes;
        }
    }
    Ok(found)
}
