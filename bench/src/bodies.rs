//! Files of pushes. Each push is a length of four bytes, lowest first, and a body in protobuf and snappy.

use std::fs;
use std::path::Path;
use std::time::Duration;

use prost::bytes::Bytes;
use prost::encoding::{bytes, uint64};

use crate::Result;

/// The rows of all benchmarks begin at 2026-10-01T00:00:00Z.
pub(crate) const START_SECONDS: u64 = 1_790_812_800;
pub(crate) const DAY_SECONDS: u64 = 86_400;

pub(crate) const MIB: f64 = (1 << 20) as f64;

/// Lines in one push, about what an agent sends.
const PUSH_BYTES: usize = 750 << 10;

/// Each program appears to run on this many hosts, which take turns.
const HOSTS: usize = 5;

pub(crate) const NANOS_PER_SECOND: u64 = 1_000_000_000;

pub(crate) struct Program {
    /// `app="caddy"` for `caddy.json`, and `job="redis"` for `redis.log`.
    pub(crate) label: String,
    pub(crate) lines: Vec<Vec<u8>>,
}

pub(crate) fn read(file: &str) -> Result<Vec<Bytes>> {
    let data = fs::read(file).map_err(|error| format!("read {file}: {error}"))?;
    let mut rest = data.as_slice();
    let mut bodies = Vec::new();
    while let Some((len, behind)) = rest.split_first_chunk() {
        let body;
        (body, rest) = behind
            .split_at_checked(u32::from_le_bytes(*len) as usize)
            .ok_or("the last push is incomplete")?;
        bodies.push(Bytes::copy_from_slice(body));
    }
    Ok(bodies)
}

pub(crate) fn pack(dir: &Path, file: &str, max_mib: f64) -> Result<()> {
    let mut out = Vec::new();
    for body in encode(&read_programs(dir)?, max_mib)? {
        out.extend(u32::try_from(body.len())?.to_le_bytes());
        out.extend(body);
    }
    Ok(fs::write(file, out)?)
}

/// Spreads the lines of each program over the pushes of one day. No line is changed or repeated.
pub(crate) fn encode(programs: &[Program], max_mib: f64) -> Result<Vec<Vec<u8>>> {
    let pushes =
        programs.iter().flat_map(|program| &program.lines).map(Vec::len).sum::<usize>().div_ceil(PUSH_BYTES);
    let mut bodies = Vec::new();
    for push in (0..pushes).take((max_mib * MIB) as usize / PUSH_BYTES) {
        let host = push % HOSTS;
        let mut request = Vec::new();
        let env = if host == 0 { "staging" } else { "prod" };
        let start = START_SECONDS + DAY_SECONDS * push as u64 / pushes as u64;
        for Program { label, lines } in programs {
            let name = label.split('"').nth(1).unwrap_or_default();
            let labels = format!(r#"{{{label}, pod="{name}-{host}", env="{env}"}}"#);
            let lines = &lines[lines.len() * push / pushes..lines.len() * (push + 1) / pushes];
            put_stream(&mut request, labels, times_from(start).zip(lines));
        }
        bodies.push(snap::raw::Encoder::new().compress_vec(&request)?);
    }
    Ok(bodies)
}

pub(crate) fn read_programs(dir: &Path) -> Result<Vec<Program>> {
    let mut programs = Vec::new();
    for entry in fs::read_dir(dir)? {
        let path = entry?.path();
        let kind = if path.extension().is_some_and(|extension| extension == "json") { "app" } else { "job" };
        let label = format!(r#"{kind}="{}""#, path.file_stem().unwrap_or_default().display());
        let lines =
            fs::read(path)?.trim_ascii_end().split(|byte| *byte == b'\n').map(<[u8]>::to_vec).collect();
        programs.push(Program { label, lines });
    }
    programs.sort_by(|one, other| one.label.cmp(&other.label));
    Ok(programs)
}

/// Times since 1970 with irregular gaps of up to half a millisecond. Even ones would take no space.
fn times_from(start_seconds: u64) -> impl Iterator<Item = Duration> {
    let mut nanos = start_seconds * NANOS_PER_SECOND;
    std::iter::repeat_with(move || {
        nanos += 1 + (nanos.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 45);
        Duration::from_nanos(nanos)
    })
}

/// Appends a stream to a push in protobuf. Each row is a time since 1970 and a line.
pub(crate) fn put_stream<'a>(
    push: &mut Vec<u8>,
    labels: String,
    rows: impl Iterator<Item = (Duration, &'a Vec<u8>)>,
) {
    let mut stream = Vec::new();
    bytes::encode(1, &labels.into_bytes(), &mut stream);
    for (since_1970, line) in rows {
        let mut time = Vec::new();
        let mut entry = Vec::new();
        uint64::encode(1, &since_1970.as_secs(), &mut time);
        uint64::encode(2, &since_1970.subsec_nanos().into(), &mut time);
        bytes::encode(1, &time, &mut entry);
        bytes::encode(2, line, &mut entry);
        bytes::encode(2, &entry, &mut stream);
    }
    bytes::encode(1, &stream, push);
}
