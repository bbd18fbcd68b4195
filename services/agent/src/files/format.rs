//! How the bytes of a file become lines.

use std::borrow::Cow;
use std::path::{Component, Path, PathBuf};
use std::time::Duration;

use encoding_rs::{Encoding, UTF_16BE, UTF_16LE};

use super::content::Compression;

/// Text has hardly any control characters. A kilobyte of an executable, an archive or `wtmp` has dozens.
const MAX_CONTROLS_IN_TEXT: usize = 16;

/// The settings of a job that concern its files.
#[derive(Debug, Clone, Default)]
pub(crate) struct Format {
    /// `None` passes the bytes on unchanged.
    pub(crate) encoding: Option<&'static Encoding>,
    pub(crate) compression: Option<Compression>,
    /// A compressed file is read when it has not changed for this long.
    pub(crate) initial_delay: Duration,
    /// The rest of a longer line is skipped.
    pub(crate) max_line_bytes: usize,
    /// Absolute, or relative to the directory of a file.
    pub(crate) rotated_directories: Vec<PathBuf>,
}

impl Format {
    /// The other directories to which the files of this one are rotated.
    pub(crate) fn rotated_directories_of(&self, directory: &Path) -> Vec<PathBuf> {
        let mut directories = Vec::new();
        for setting in &self.rotated_directories {
            let mut path = directory.to_owned();
            for component in setting.components() {
                match component {
                    Component::ParentDir => _ = path.pop(),
                    Component::CurDir => {}
                    name => path.push(name),
                }
            }
            directories.push(path);
        }
        directories
    }

    /// Length of the whole lines at the start of the bytes.
    pub(super) fn whole_lines(&self, bytes: &[u8]) -> usize {
        match self.wide_newline() {
            Some(newline) => {
                bytes.chunks_exact(2).rposition(|unit| unit == newline).map_or(0, |at| 2 * at + 2)
            }
            None => memchr::memrchr(b'\n', bytes).map_or(0, |at| at + 1),
        }
    }

    /// Length of the zeros at the start. A power cut leaves them, and so does a truncation if the writer keeps its offset.
    pub(super) fn hole(&self, bytes: &[u8]) -> usize {
        let zeros = bytes.iter().take_while(|byte| **byte == 0).count();
        if self.wide_newline().is_some() { zeros & !1 } else { zeros }
    }

    pub(super) fn is_binary(&self, head: &[u8]) -> bool {
        let is_control = |pair: &&[u8]| match pair[1] {
            0 => pair[0] != 0,
            b'\t' | b'\n' | b'\r' | 0x1b => false,
            byte => byte < b' ',
        };
        self.wide_newline().is_none()
            && head.contains(&0)
            && head.windows(2).filter(is_control).count() > MAX_CONTROLS_IN_TEXT
    }

    /// Converts a block to UTF-8. Also returns whether invalid characters were replaced.
    pub(crate) fn decode<'a>(&self, block: &'a [u8], is_first: bool) -> (Cow<'a, [u8]>, bool) {
        let (encoding, mark) = match Encoding::for_bom(block).filter(|_| is_first) {
            Some((marked, length)) if marked.output_encoding() == marked || self.encoding == Some(marked) => {
                (self.encoding, length)
            }
            _ => (self.encoding, 0),
        };
        let Some(encoding) = encoding else { return (Cow::Borrowed(&block[mark..]), false) };
        let (text, has_errors) = encoding.decode_without_bom_handling(&block[mark..]);
        (Cow::Owned(text.into_owned().into_bytes()), has_errors)
    }

    fn wide_newline(&self) -> Option<[u8; 2]> {
        match self.encoding {
            Some(encoding) if encoding == UTF_16LE => Some([b'\n', 0]),
            Some(encoding) if encoding == UTF_16BE => Some([0, b'\n']),
            _ => None,
        }
    }
}

/// The lines of a decoded block with their offsets, without line ends and leading zeros.
pub(crate) fn lines(text: &[u8]) -> impl Iterator<Item = (usize, &[u8])> {
    let mut start = 0;
    let last = (!text.is_empty() && !text.ends_with(b"\n")).then_some(text.len());
    memchr::memchr_iter(b'\n', text).chain(last).filter_map(move |end| {
        let offset = start;
        let line = &text[start..end];
        start = end + 1;
        let zeros = line.iter().take_while(|byte| **byte == 0).count();
        let line = &line[zeros..];
        (zeros == 0 || !line.is_empty()).then(|| (offset, line.strip_suffix(b"\r").unwrap_or(line)))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(encoding: Option<&'static Encoding>, bytes: &[u8], expected: &[&str]) {
        let format = Format { encoding, ..Format::default() };
        let (text, _) = format.decode(&bytes[..format.whole_lines(bytes)], true);
        let found: Vec<_> = lines(&text).map(|(_, line)| String::from_utf8_lossy(line)).collect();
        assert_eq!(found, expected);
    }

    #[test]
    fn blocks_end_with_whole_lines() {
        check(None, b"\xEF\xBB\xBFa\r\n\n\0\0b\nhalf", &["a", "", "b"]);
        check(Some(encoding_rs::WINDOWS_1252), b"gr\xFCn\nhalf", &["grün"]);
        // The last character, U+010A, contains the byte of a newline.
        check(Some(UTF_16LE), b"\xFF\xFEa\0\r\0\n\0\n\x01", &["a"]);
        check(Some(UTF_16BE), b"\0a\0\n\x01\0\n\x01", &["a"]);
    }
}
