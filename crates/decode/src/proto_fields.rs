//! Encodes the few protobuf fields of OTLP's responses. A message is its fields one after another.

const VARINT: u64 = 0;
const LENGTH_DELIMITED: u64 = 2;

pub fn number_field(field: u64, value: u64) -> Vec<u8> {
    [varint(field << 3 | VARINT), varint(value)].concat()
}

/// For strings, bytes and nested messages.
pub fn bytes_field(field: u64, value: &[u8]) -> Vec<u8> {
    [&varint(field << 3 | LENGTH_DELIMITED), &varint(value.len() as u64), value].concat()
}

fn varint(mut value: u64) -> Vec<u8> {
    let mut bytes = Vec::new();
    while value >= 0x80 {
        bytes.push(value as u8 | 0x80);
        value >>= 7;
    }
    bytes.push(value as u8);
    bytes
}
