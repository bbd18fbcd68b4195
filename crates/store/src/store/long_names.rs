//! Splits long parts of keys.
//!
//! Many stores keep objects as files and reject names above 255 bytes. Tenant ids with many special characters exceed
//! that, because each one is encoded with three bytes. A long part becomes several nested folders. All but the last end
//! with a mark that keys never contain.

use object_store::path::Path;

/// File systems allow names of 255 bytes, including the mark.
const MAX_NAME_BYTES: usize = 250;

const CONTINUED: char = '~';

/// Converts a key for the store.
pub(super) fn split(key: &str) -> String {
    let mut text = String::new();
    for part in key.split('/').filter(|part| !part.is_empty()) {
        let mut rest = part;
        while rest.len() > MAX_NAME_BYTES {
            let (piece, behind) = rest.split_at(rest.floor_char_boundary(MAX_NAME_BYTES));
            text.push_str(piece);
            text.push(CONTINUED);
            text.push('/');
            rest = behind;
        }
        text.push_str(rest);
        text.push('/');
    }
    text.truncate(text.trim_end_matches('/').len());
    text
}

/// Converts a name from the store.
pub(super) fn rejoin(name: &str) -> String {
    name.replace(&format!("{CONTINUED}/"), "")
}

/// Whether a folder is the first piece of a longer name.
pub(super) fn is_continued(folder: &Path) -> bool {
    folder.as_ref().ends_with(CONTINUED)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn short_names_stay() {
        assert_eq!(split("t/seg/x"), "t/seg/x");
        assert_eq!(split("/t//x/"), "t/x");
        assert_eq!(split(""), "");
        assert_eq!(split(&"x".repeat(250)), "x".repeat(250));
    }

    proptest! {
        #[test]
        fn names_come_back(key in "[A-Za-z0-9%_-]{1,600}(/[A-Za-z0-9%_-]{1,600}){0,3}") {
            let split = split(&key);
            prop_assert!(split.split('/').all(|part| part.len() <= 251));
            prop_assert_eq!(rejoin(&split), key);
        }
    }
}
