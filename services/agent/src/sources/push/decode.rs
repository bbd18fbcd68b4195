//! Decodes the bodies of Loki's push API within a budget of memory.

use std::borrow::Cow;
use std::io::Read;

use flate2::read::{DeflateDecoder, MultiGzDecoder, ZlibDecoder};
use larch_types::{Timestamp, canonical_pairs, quoted};
use serde::Deserialize;

use crate::intake::LabelMap;
use crate::sources::lines::{is_label_name, without_newline};
use crate::sources::listener::{MAX_BODY_BYTES, Refusal};
use crate::sources::wire::{Field, InvalidProtobuf, bytes_field, next_field};

/// Streams, labels, lines and pairs of metadata in one push. Each takes about 100 bytes besides its text.
const MAX_ITEMS: usize = 200_000;

#[derive(Debug, Clone, Copy)]
pub(super) enum Format {
    Protobuf,
    Json,
    /// Text, with one entry per line.
    Raw,
}

#[derive(Debug, Default, PartialEq)]
pub(super) struct PushedStream {
    pub(super) labels: LabelMap,
    pub(super) lines: Vec<PushedLine>,
}

#[derive(Debug, Default, PartialEq)]
pub(super) struct PushedLine {
    pub(super) timestamp: Option<Timestamp>,
    pub(super) text: String,
    pub(super) metadata: Vec<(String, String)>,
}

/// The number of items that a push may still have.
struct Allowance(usize);

impl Allowance {
    fn take(&mut self, items: usize) -> Result<(), Refusal> {
        self.0 = self.0.checked_sub(items).ok_or(Refusal::TooLarge)?;
        Ok(())
    }
}

impl From<InvalidProtobuf> for Refusal {
    fn from(error: InvalidProtobuf) -> Self {
        Self::Invalid(error.to_string())
    }
}

/// `encoding` is the value of `Content-Encoding`. Protobuf is always compressed with snappy below it.
pub(super) fn decode(body: &[u8], format: Format, encoding: &str) -> Result<Vec<PushedStream>, Refusal> {
    let (body, allowance) = (decompress(body, encoding)?, &mut Allowance(MAX_ITEMS));
    let streams = match format {
        Format::Protobuf => decode_protobuf(&unsnap(&body)?, allowance)?,
        Format::Json => decode_json(&body, allowance)?,
        Format::Raw => vec![decode_raw(&body, allowance)?],
    };
    match streams.iter().flat_map(|stream| stream.labels.keys()).find(|name| !is_label_name(name)) {
        Some(name) => Err(invalid("is not a label name: use letters, digits and _", name)),
        None => Ok(streams),
    }
}

fn decompress<'a>(body: &'a [u8], encoding: &str) -> Result<Cow<'a, [u8]>, Refusal> {
    let reader: Box<dyn Read> = match encoding {
        "" | "identity" | "snappy" => return Ok(Cow::Borrowed(body)),
        "gzip" => Box::new(MultiGzDecoder::new(body)),
        // The standard asks for zlib's header, which starts with this byte. Many clients leave it out.
        "deflate" if body.starts_with(&[0x78]) => Box::new(ZlibDecoder::new(body)),
        "deflate" => Box::new(DeflateDecoder::new(body)),
        _ => return Err(Refusal::Unsupported("this Content-Encoding is not supported: use gzip".to_owned())),
    };
    let mut plain = Vec::new();
    let read = reader.take(MAX_BODY_BYTES as u64 + 1).read_to_end(&mut plain);
    read.map_err(|error| Refusal::Invalid(format!("the body is not valid {encoding}: {error}")))?;
    if plain.len() > MAX_BODY_BYTES { Err(Refusal::TooLarge) } else { Ok(Cow::Owned(plain)) }
}

fn unsnap(body: &[u8]) -> Result<Vec<u8>, Refusal> {
    let invalid = |_| {
        Refusal::Invalid("the body is not snappy: for JSON, set Content-Type: application/json".to_owned())
    };
    if snap::raw::decompress_len(body).map_err(invalid)? > MAX_BODY_BYTES {
        return Err(Refusal::TooLarge);
    }
    snap::raw::Decoder::new().decompress_vec(body).map_err(invalid)
}

fn decode_protobuf(mut request: &[u8], allowance: &mut Allowance) -> Result<Vec<PushedStream>, Refusal> {
    let mut streams = Vec::new();
    while let Some(field) = next_field(&mut request)? {
        let (1, Field::Bytes(mut message)) = field else { continue };
        let labels = String::from_utf8_lossy(bytes_field(message, 1)?);
        allowance.take(1 + labels.matches("=\"").count())?;
        let mut stream = PushedStream { labels: parse_labels(&labels)?, lines: Vec::new() };
        while let Some(field) = next_field(&mut message)? {
            if let (2, Field::Bytes(entry)) = field {
                stream.lines.push(decode_entry(entry, allowance)?);
            }
        }
        streams.push(stream);
    }
    Ok(streams)
}

fn parse_labels(text: &str) -> Result<LabelMap, Refusal> {
    let pairs =
        canonical_pairs(text.trim()).map_err(|_| invalid("are not labels such as {app=\"a\"}", text))?;
    // Clients differ in the spaces between the pairs.
    Ok(pairs.into_iter().map(|(name, value)| (name.trim_matches([',', ' ']).into(), value.into())).collect())
}

fn decode_entry(mut entry: &[u8], allowance: &mut Allowance) -> Result<PushedLine, Refusal> {
    let text = |bytes| String::from_utf8_lossy(bytes).into_owned();
    allowance.take(1)?;
    let mut line = PushedLine::default();
    while let Some(field) = next_field(&mut entry)? {
        match field {
            (1, Field::Bytes(time)) => line.timestamp = Some(decode_time(time)?),
            (2, Field::Bytes(bytes)) => line.text = text(bytes),
            (3, Field::Bytes(pair)) => {
                allowance.take(1)?;
                line.metadata.push((text(bytes_field(pair, 1)?), text(bytes_field(pair, 2)?)));
            }
            _ => {}
        }
    }
    Ok(line)
}

fn decode_time(mut time: &[u8]) -> Result<Timestamp, InvalidProtobuf> {
    let (mut seconds, mut nanos) = (0, 0);
    while let Some(field) = next_field(&mut time)? {
        match field {
            (1, Field::Number(number)) => seconds = number.cast_signed(),
            (2, Field::Number(number)) => nanos = number.cast_signed(),
            _ => {}
        }
    }
    Ok(Timestamp::from_nanos(Timestamp::from_secs(seconds).nanos().saturating_add(nanos)))
}

#[derive(Deserialize)]
struct JsonPush {
    streams: Vec<JsonStream>,
}

#[derive(Deserialize)]
struct JsonStream {
    #[serde(default)]
    stream: LabelMap,
    values: Vec<JsonLine>,
}

/// Nanoseconds, text and metadata.
#[derive(Deserialize)]
struct JsonLine(String, String, #[serde(default)] LabelMap);

fn decode_json(body: &[u8], allowance: &mut Allowance) -> Result<Vec<PushedStream>, Refusal> {
    allowance.take(count_json_items(body))?;
    let push: JsonPush = serde_json::from_slice(body).map_err(|error| {
        let (line, column) = (error.line(), error.column());
        let form = r#"{"streams":[{"stream":{"app":"a"},"values":[["NANOSECONDS","text"]]}]}"#;
        Refusal::Invalid(format!("invalid JSON at line {line}, column {column}: send {form}"))
    })?;
    let mut streams = Vec::new();
    for JsonStream { stream: labels, values } in push.streams {
        let mut lines = Vec::new();
        for JsonLine(time, text, metadata) in values {
            let nanos =
                time.parse().map_err(|_| invalid("is not a time in nanoseconds since 1970", &time))?;
            let (timestamp, metadata) = (Some(Timestamp::from_nanos(nanos)), metadata.into_iter().collect());
            lines.push(PushedLine { timestamp, text, metadata });
        }
        streams.push(PushedStream { labels, lines });
    }
    Ok(streams)
}

/// Counts arrays, objects and members, before the parser allocates them.
fn count_json_items(body: &[u8]) -> usize {
    let (mut items, mut is_in_text, mut bytes) = (0, false, body.iter());
    while let Some(byte) = bytes.next() {
        match byte {
            b'"' => is_in_text = !is_in_text,
            b'\\' => _ = bytes.next(),
            b'[' | b'{' | b':' if !is_in_text => items += 1,
            _ => {}
        }
    }
    items
}

fn decode_raw(body: &[u8], allowance: &mut Allowance) -> Result<PushedStream, Refusal> {
    let mut stream = PushedStream::default();
    for line in body.split(|byte| *byte == b'\n').map(without_newline).filter(|line| !line.is_empty()) {
        allowance.take(1)?;
        stream.lines.push(PushedLine { text: String::from_utf8_lossy(line).into(), ..PushedLine::default() });
    }
    Ok(stream)
}

fn invalid(problem: &str, value: &str) -> Refusal {
    const SHOWN_BYTES: usize = 100;
    Refusal::Invalid(format!("{} {problem}", quoted(&value[..value.floor_char_boundary(SHOWN_BYTES)])))
}

/// Decodes arbitrary bytes in every format.
pub fn fuzz_pushed_body(data: &[u8]) {
    drop(decode_protobuf(data, &mut Allowance(MAX_ITEMS)));
    for format in [Format::Json, Format::Raw] {
        drop(decode(data, format, ""));
    }
}
