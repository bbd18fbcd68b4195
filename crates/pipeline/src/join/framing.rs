//! Removes the framing that a container runtime writes around each line, and joins the parts of long lines.
//!
//! ```text
//! CRI     2026-03-04T05:06:07.5Z stdout F crate packed
//! Docker  {"log":"crate packed\n","stream":"stdout","time":"2026-03-04T05:06:07.5Z"}
//! ```

use std::ops::Range;
use std::sync::Arc;

use larch_config::Problem;
use larch_logql::stage::{Members, ValueKind, unescape_json};
use larch_types::Timestamp;

use super::MAX_HELD;
use crate::counters::Counters;
use crate::entry::Entry;
use crate::keys::Keys;
use crate::stage::{Flow, Memory, Stage, Work};
use crate::time::parse_rfc3339;

/// Docker splits lines at this length. A shorter record without a line break is the last output of a container.
const DOCKER_PART_BYTES: usize = 16 << 10;

/// `2026-03-04T05:06:07.123456789+01:00`.
const MAX_TIME_BYTES: usize = 35;

/// The time, ` stdout `, and a flag with a few tags.
const MAX_HEADER_BYTES: usize = 64;

/// Key of the number that says that the last line was a CRI record. Only then is `20` the start of a torn one.
const AFTER_CRI_RECORD: u128 = 0;

/// State of a held line whose end was discarded.
const CUT: u8 = 1;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Runtime {
    Cri,
    Docker,
    Any,
}

/// Lines without framing pass unchanged.
#[derive(Debug)]
pub(crate) struct Framing {
    runtime: Runtime,
    max_held: usize,
    max_bytes: usize,
    counters: Arc<Counters>,
}

struct Record {
    time: Timestamp,
    /// The place of the time in the record.
    time_text: Range<usize>,
    stream: &'static str,
    is_partial: bool,
}

impl Framing {
    pub(crate) fn new(runtime: Runtime, max_bytes: usize, counters: &Arc<Counters>) -> Self {
        Self { runtime, max_held: MAX_HELD, max_bytes, counters: Arc::clone(counters) }
    }

    pub(crate) fn cri(keys: &Keys<'_>, max_bytes: usize, counters: &Arc<Counters>) -> Result<Self, Problem> {
        keys.allow(&["max_partial_lines", "max_partial_line_size", "max_partial_line_size_truncate"])?;
        let mut stage = Self::new(Runtime::Cri, max_bytes, counters);
        if let Some(count) = keys.count("max_partial_lines")?.filter(|count| *count > 0) {
            stage.max_held = count as usize;
        }
        let size = keys.size("max_partial_line_size")?.filter(|size| *size > 0);
        if keys.switch("max_partial_line_size_truncate")? == Some(true) {
            stage.max_bytes = size.unwrap_or(max_bytes);
        }
        Ok(stage)
    }

    /// A power cut can leave the start of a record, or zeros, and the runtime then appends the next record to that line.
    /// Removes such remains, and returns false if nothing else is left.
    fn skip_damage(&self, line: &mut Vec<u8>, memory: &Memory) -> bool {
        let follows_record = memory.numbers.contains_key(&AFTER_CRI_RECORD);
        let is_record_at = |at: &usize| parse_cri(&line[*at..]).is_some();
        let after_zeros = memchr::memrchr(0, line).map(|zero| zero + 1).filter(is_record_at);
        let start = match after_zeros {
            Some(start) => start,
            None if !follows_record || parse_cri(line).is_some() => return true,
            None => match (1..=line.len().min(MAX_HEADER_BYTES)).find(is_record_at) {
                Some(start) if is_torn_header(&line[..start]) => start,
                _ if is_torn_header(line) => line.len(),
                _ => return true,
            },
        };
        self.counters.damaged_records.increment();
        line.drain(..start);
        !line.is_empty()
    }

    /// Writes the content of the record to `content`.
    fn parse(&self, line: &mut Vec<u8>, memory: &mut Memory, content: &mut Vec<u8>) -> Result<Record, Flow> {
        if self.runtime == Runtime::Docker
            || (self.runtime == Runtime::Any && line.starts_with(br#"{"log":""#))
        {
            return parse_docker(line, content).ok_or(Flow::Next);
        }
        let mut parsed = parse_cri(line);
        if parsed.is_none() || memchr::memchr(0, line).is_some() {
            if !self.skip_damage(line, memory) {
                return Err(Flow::Dropped);
            }
            parsed = parse_cri(line);
        }
        let Some((record, start)) = parsed else {
            memory.numbers.clear();
            return Err(Flow::Next);
        };
        if memory.numbers.is_empty() {
            memory.numbers.insert(AFTER_CRI_RECORD, 1);
        }
        content.extend_from_slice(&line[start..]);
        Ok(record)
    }

    /// Returns whether the entry is now a whole line.
    fn join_parts(&self, entry: &mut Entry, record: &Record, memory: &mut Memory) -> bool {
        if !record.is_partial && memory.held.is_empty() {
            return true;
        }
        // Only files are detected, and the labels of a pod may change between two parts.
        let key =
            if self.runtime == Runtime::Any { (record.stream == "stdout").into() } else { entry.labels_id() };
        let Some(index) = memory.find(key) else {
            if record.is_partial {
                memory.make_room(self.max_held);
                memory.hold(key, entry, Timestamp::MAX, 0);
            }
            return !record.is_partial;
        };
        let held = &mut memory.held[index];
        if held.state != CUT {
            let text = &mut held.entry.text;
            text.extend_from_slice(&entry.text);
            if text.len() > self.max_bytes {
                let is_inside_character = |at: &usize| text[*at] & 0xc0 == 0x80;
                let inside = (1..=self.max_bytes).rev().take(3).take_while(is_inside_character).count();
                text.truncate(self.max_bytes - inside);
                held.state = CUT;
                self.counters.cut_lines.increment();
            }
        }
        if !record.is_partial {
            *entry = memory.held.remove(index).entry;
        }
        !record.is_partial
    }
}

impl Stage for Framing {
    fn run(&self, entry: &mut Entry, work: &mut Work<'_>) -> Flow {
        let record = match self.parse(&mut entry.text, work.memory, &mut work.scratch.text) {
            Ok(record) => record,
            Err(flow) => return flow,
        };
        // Later stages may name the values that Promtail's stages extract.
        let names = match self.runtime {
            Runtime::Cri => Some(("time", "content")),
            Runtime::Docker => Some(("timestamp", "output")),
            Runtime::Any => None,
        };
        if let Some((time, _)) = names {
            entry.extracted.set(time, &entry.text[record.time_text.clone()]);
        }
        std::mem::swap(&mut entry.text, &mut work.scratch.text);
        entry.set_time(record.time);
        entry.labels.set("stream", record.stream.as_bytes());
        entry.extracted.set("stream", record.stream.as_bytes());
        if !self.join_parts(entry, &record, work.memory) {
            return Flow::Held;
        }
        if let Some((_, content)) = names {
            entry.extracted.set(content, &entry.text);
        }
        Flow::Next
    }
}

/// Also returns the offset of the content.
fn parse_cri(line: &[u8]) -> Option<(Record, usize)> {
    let time_end = memchr::memchr(b' ', &line[..line.len().min(MAX_TIME_BYTES + 1)])?;
    let stream = stream_name(line.get(time_end + 1..time_end + 7)?)?;
    let tags = line[time_end + 7..].strip_prefix(b" ")?;
    let tags_len = match tags {
        [b'F' | b'P'] | [b'F' | b'P', b' ', ..] => 1,
        [b'F' | b'P', b':', ..] => memchr::memchr(b' ', tags).unwrap_or(tags.len()),
        _ => return None,
    };
    let time = parse_rfc3339(&line[..time_end])?;
    let record = Record { time, time_text: 0..time_end, stream, is_partial: tags[0] == b'P' };
    Some((record, line.len().min(time_end + 8 + tags_len + 1)))
}

/// Whether the text is only the start of a CRI header, such as `2026-03-04T05:06:07.5Z std`.
fn is_torn_header(text: &[u8]) -> bool {
    let text = &text[..memchr::memchr(0, text).unwrap_or(text.len())];
    let (time, rest) = text.split_at(memchr::memchr(b' ', text).unwrap_or(text.len()));
    let fits = |(byte, shape): (&u8, &u8)| byte == shape || (*shape == b'0' && byte.is_ascii_digit());
    let is_time = time.iter().zip(b"0000-00-00T00:00:00").all(fits)
        && time.iter().skip(19).all(|byte| b"0123456789.Z+-:".contains(byte));
    let is_stream =
        [b" stdout F", b" stdout P", b" stderr F", b" stderr P"].iter().any(|whole| whole.starts_with(rest));
    !time.is_empty() && is_time && is_stream
}

fn parse_docker(line: &[u8], content: &mut Vec<u8>) -> Option<Record> {
    let mut members = Members::new(line).ok()?;
    let mut log = None;
    let mut stream = None;
    let mut time_text = None;
    while let Some((key, _)) = members.key().ok()? {
        let value = members.value().ok()?;
        match key {
            _ if value.kind != ValueKind::String => {}
            b"log" => log = Some(value.text),
            b"stream" => stream = stream_name(value.text),
            b"time" => time_text = Some(value.text),
            _ => {}
        }
        members.advance().ok()?;
    }
    let stream = stream?;
    let time_text = time_text?;
    let time = parse_rfc3339(time_text)?;
    if !unescape_json(content, log?) {
        return None;
    }
    let has_break = content.pop_if(|byte| *byte == b'\n').is_some();
    if has_break {
        content.pop_if(|byte| *byte == b'\r');
    }
    let time_start = time_text.as_ptr().addr() - line.as_ptr().addr();
    let is_partial = !has_break && content.len() >= DOCKER_PART_BYTES;
    Some(Record { time, time_text: time_start..time_start + time_text.len(), stream, is_partial })
}

fn stream_name(text: &[u8]) -> Option<&'static str> {
    ["stdout", "stderr"].into_iter().find(|name| name.as_bytes() == text)
}
