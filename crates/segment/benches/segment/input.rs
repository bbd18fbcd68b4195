//! Reads the file of pushes.

use std::fs;
use std::ops::Range;

use larch_types::Labels;

pub(crate) struct Push {
    pub(crate) body: Vec<u8>,
    pub(crate) streams: Vec<Stream>,
}

pub(crate) struct Stream {
    pub(crate) labels: Labels,
    pub(crate) rows: Vec<(i64, Range<usize>)>,
}

impl Stream {
    pub(crate) fn raw_bytes(&self) -> usize {
        self.rows.iter().map(|(_, line)| line.len()).sum()
    }
}

pub(crate) fn load(file: &str) -> Vec<Push> {
    let data = fs::read(file).unwrap_or_else(|error| panic!("read {file}: {error}"));
    let mut pushes = Vec::new();
    let mut rest = data.as_slice();
    while let Some((len, tail)) = rest.split_first_chunk::<4>() {
        let (body, tail) = tail.split_at(u32::from_le_bytes(*len) as usize);
        let body = snap::raw::Decoder::new().decompress_vec(body).unwrap();
        let streams = fields(&body, 0..body.len()).map(|(_, stream)| read_stream(&body, stream)).collect();
        pushes.push(Push { body, streams });
        rest = tail;
    }
    pushes
}

fn read_stream(body: &[u8], stream: Range<usize>) -> Stream {
    let mut labels = Labels::default();
    let mut rows = Vec::new();
    for (number, part) in fields(body, stream) {
        match number {
            1 => labels = read_labels(std::str::from_utf8(&body[part]).unwrap()),
            _ => {
                let mut time = 0;
                let mut line = 0..0;
                for (number, part) in fields(body, part) {
                    match number {
                        1 => time = read_time(&body[part]),
                        _ => line = part,
                    }
                }
                rows.push((time, line));
            }
        }
    }
    Stream { labels, rows }
}

/// Parses `{a="b", c="d"}`, without escapes.
fn read_labels(text: &str) -> Labels {
    let inner = text.trim_start_matches('{').trim_end_matches('}');
    let pair = |pair: &str| {
        let (name, value) = pair.split_once('=').unwrap();
        (name.to_owned(), value.trim_matches('"').to_owned())
    };
    Labels::from_pairs(inner.split(", ").map(pair)).unwrap()
}

fn read_time(bytes: &[u8]) -> i64 {
    let mut at = 0;
    let mut time = 0;
    while at < bytes.len() {
        let number = varint(bytes, &mut at) >> 3;
        let value = varint(bytes, &mut at) as i64;
        time += if number == 1 { value * 1_000_000_000 } else { value };
    }
    time
}

/// Length-delimited fields of a message.
fn fields(body: &[u8], range: Range<usize>) -> impl Iterator<Item = (u64, Range<usize>)> {
    let mut at = range.start;
    std::iter::from_fn(move || {
        if at >= range.end {
            return None;
        }
        let key = varint(body, &mut at);
        let len = varint(body, &mut at) as usize;
        at += len;
        Some((key >> 3, at - len..at))
    })
}

fn varint(bytes: &[u8], at: &mut usize) -> u64 {
    let mut value = 0;
    let mut shift = 0;
    loop {
        let byte = bytes[*at];
        *at += 1;
        value |= u64::from(byte & 0x7f) << shift;
        if byte < 0x80 {
            return value;
        }
        shift += 7;
    }
}
