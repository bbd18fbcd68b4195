//! The text of a cursor: a version, the place of a row and a checksum, in URL-safe Base64.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use larch_proto::RowPlace;

/// Must change with the bytes of a place, or with the order of places.
const VERSION: u8 = 1;

/// The largest prime that fits in two bytes. The remainder changes with any single character.
const CHECKSUM_PRIME: u64 = 65_521;

const BYTES: usize = 1 + RowPlace::BYTES + 2;

/// Appends the cursor of a place, without quotes.
pub(crate) fn write_cursor(out: &mut Vec<u8>, place: RowPlace) {
    out.extend_from_slice(URL_SAFE_NO_PAD.encode(encode(place)).as_bytes());
}

/// Returns `None` for a damaged cursor, or one of another version.
pub(crate) fn parse_cursor(text: &str) -> Option<RowPlace> {
    let bytes = URL_SAFE_NO_PAD.decode(text).ok()?;
    let place = RowPlace::from_bytes(bytes.get(1..)?.first_chunk()?);
    (bytes == encode(place)).then_some(place)
}

fn encode(place: RowPlace) -> [u8; BYTES] {
    let place = place.to_bytes();
    let words = place.as_chunks().0.iter().map(|word| u64::from(u32::from_be_bytes(*word)));
    let checksum = words.fold(0, |rest, word| (rest << 32 | word) % CHECKSUM_PRIME) as u16;
    let mut bytes = [VERSION; BYTES];
    bytes[1..BYTES - 2].copy_from_slice(&place);
    bytes[BYTES - 2..].copy_from_slice(&checksum.to_be_bytes());
    bytes
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Clients store cursors, for example to resume an export.
    const FROZEN: &str = "ARQZHiMoLTI3PEFGS1BVWl9kaW5zeH2Ch4yRlpugpaqvtLm-w8jN0tfc4ebr8PX6_9aM";

    #[test]
    fn the_text_is_frozen() {
        let place = RowPlace::from_bytes(&std::array::from_fn(|index| 5 * index as u8 + 20));
        let mut text = Vec::new();
        write_cursor(&mut text, place);
        assert_eq!(String::from_utf8(text).unwrap(), FROZEN);
        assert_eq!(parse_cursor(FROZEN), Some(place));
    }

    #[test]
    fn any_changed_missing_or_added_character_is_noticed() {
        for index in 0..FROZEN.len() {
            assert_eq!(parse_cursor(&FROZEN[..index]), None);
            for other in ' '..='~' {
                let text = format!("{}{other}{}", &FROZEN[..index], &FROZEN[index + 1..]);
                assert_eq!(parse_cursor(&text).is_some(), text == FROZEN, "{text}");
            }
        }
        assert_eq!(parse_cursor(&format!("{FROZEN}AAAA")), None);
    }
}
