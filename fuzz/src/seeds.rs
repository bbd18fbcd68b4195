//! First inputs and dictionaries of the targets. They come from the sources and test data, so they cannot go stale.

use std::collections::BTreeSet;
use std::fs;
use std::io::{self, Read, Write};
use std::path::{Path, PathBuf};

/// Longer literals are sentences, not keywords.
const MAX_WORD_BYTES: usize = 32;

/// Paths name a file or folder, relative to the root of the repository.
pub(crate) enum Source {
    /// The string literals of Rust files: test cases as inputs, and keywords for the dictionary.
    Literals(&'static str),
    Files(&'static str),
    Examples(fn() -> Vec<Vec<u8>>),
}

/// Writes `corpus/seed-N` and `dictionary` into the folder.
pub(crate) fn write(sources: &[Source], folder: &Path) -> io::Result<()> {
    let mut seeds = BTreeSet::new();
    for source in sources {
        match source {
            Source::Literals(path) => {
                for file in files(path).iter().filter(|file| file.extension() == Some("rs".as_ref())) {
                    seeds.extend(literals(&fs::read_to_string(file)?).into_iter().map(String::into_bytes));
                }
            }
            Source::Files(path) => {
                for file in files(path) {
                    seeds.insert(fs::read(file)?);
                }
            }
            Source::Examples(make) => seeds.extend(make()),
        }
    }
    fs::create_dir_all(folder.join("corpus"))?;
    // libFuzzer refuses an empty dictionary.
    let mut dictionary = "\"0\"\n".to_owned();
    for (number, seed) in seeds.iter().enumerate() {
        fs::write(folder.join(format!("corpus/seed-{number}")), seed)?;
        if (2..=MAX_WORD_BYTES).contains(&seed.len()) {
            let word: String = seed.iter().map(|byte| format!("\\x{byte:02x}")).collect();
            dictionary.push_str(&format!("\"{word}\"\n"));
        }
    }
    fs::write(folder.join("dictionary"), dictionary)
}

fn files(path: &str) -> Vec<PathBuf> {
    let start = Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(path);
    assert!(start.exists(), "{path} does not exist: correct it in fuzz/src");
    let mut found = Vec::new();
    let mut open = vec![start];
    while let Some(path) = open.pop() {
        match fs::read_dir(&path) {
            Ok(entries) => open.extend(entries.flatten().map(|entry| entry.path())),
            Err(_) => found.push(path),
        }
    }
    found
}

/// Finds `"…"` and `r#"…"#`. It knows only the common escapes, because a wrong seed does no harm.
fn literals(source: &str) -> Vec<String> {
    let pattern = r##"(?s)//[^\n]*|'\\?"'|r#"(.*?)"#|\br"([^"]*)"|"((?:[^"\\]|\\.)*)""##;
    let mut found = Vec::new();
    for groups in regex::Regex::new(pattern).expect("a valid regex").captures_iter(source) {
        if let Some(raw) = groups.get(1).or(groups.get(2)) {
            found.push(raw.as_str().to_owned());
        } else if let Some(text) = groups.get(3) {
            let escapes = [("\\\n", ""), ("\\n", "\n"), ("\\t", "\t"), ("\\\"", "\""), ("\\\\", "\\")];
            found.push(
                escapes.iter().fold(text.as_str().to_owned(), |text, (from, to)| text.replace(from, to)),
            );
        }
    }
    found
}

pub(crate) fn segments() -> Vec<Vec<u8>> {
    let objects = files("crates/segment/testdata").into_iter().flat_map(fs::read);
    objects.flat_map(|object| larch_segment::segment_examples(&object)).collect()
}

/// One text in each format.
pub(crate) fn compressed() -> Vec<Vec<u8>> {
    let text = b"level=info msg=\"a line and again a line\" took=15ms\n".repeat(20);
    let read = |encoder: &mut dyn Read| {
        let mut bytes = Vec::new();
        encoder.read_to_end(&mut bytes).map(|_| bytes).ok()
    };
    let mut lz4 = lz4_flex::frame::FrameEncoder::new(Vec::new());
    let all = [
        read(&mut flate2::read::GzEncoder::new(&text[..], Default::default())),
        read(&mut flate2::read::DeflateEncoder::new(&text[..], Default::default())),
        read(&mut flate2::read::ZlibEncoder::new(&text[..], Default::default())),
        snap::raw::Encoder::new().compress_vec(&text).ok(),
        zstd::bulk::compress(&text, 1).ok(),
        lz4.write_all(&text).ok().and_then(|()| lz4.finish().ok()),
    ];
    all.into_iter().flatten().collect()
}

/// A `PushRequest` with a stream, a row and its metadata.
pub(crate) fn pushes() -> Vec<Vec<u8>> {
    let pair = [field(1, b"trace_id"), field(2, b"abc")].concat();
    let entry =
        [field(1, &[0x08, 100, 0x10, 5]), field(2, b"a line"), field(3, &pair), field(4, &pair)].concat();
    vec![field(1, &[field(1, br#"{app="shop"}"#), field(2, &entry), vec![0x18, 7]].concat())]
}

/// An `ExportLogsServiceRequest` for each kind of value, which is the body and all attributes.
pub(crate) fn otlp() -> Vec<Vec<u8>> {
    let text = field(1, b"shop");
    let attribute = |value: &[u8]| [field(1, b"service.name"), field(2, value)].concat();
    let list = field(5, &field(1, &text));
    let map = field(6, &field(1, &attribute(&text)));
    let double = [&[0x21][..], &1.5_f64.to_le_bytes()].concat();
    let mut all = Vec::new();
    for value in [text, vec![0x10, 1], vec![0x18, 42], double, list, map, field(7, b"bytes")] {
        let pair = attribute(&value);
        let time_and_severity = vec![0x09, 0, 0, 0, 0, 0, 0, 0, 0x18, 0x10, 9];
        let ids = [field(9, &[1; 16]), field(10, &[2; 8])].concat();
        let record = [time_and_severity, field(3, b"INFO"), field(5, &value), field(6, &pair), ids].concat();
        let scope = [field(1, &[field(1, b"library"), field(3, &pair)].concat()), field(2, &record)].concat();
        all.push(field(1, &[field(1, &field(1, &pair)), field(2, &scope)].concat()));
    }
    all
}

/// The same requests as messages of gRPC calls.
pub(crate) fn otlp_frames() -> Vec<Vec<u8>> {
    let frame = |message: Vec<u8>| [&[0][..], &(message.len() as u32).to_be_bytes(), &message].concat();
    otlp().into_iter().map(frame).collect()
}

/// A protobuf field with a length.
fn field(number: u8, content: &[u8]) -> Vec<u8> {
    let mut bytes = vec![number << 3 | 2];
    prost::encoding::encode_varint(content.len() as u64, &mut bytes);
    bytes.extend(content);
    bytes
}
