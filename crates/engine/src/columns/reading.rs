//! Finds the slots of a skeleton that hold the needed labels. The parsers read the skeleton with markers as values:
//!
//! ```text
//! skeleton   {"http":{"status":▯},"user":"▯"}
//! line       {"http":{"status":0QZX0Z},"user":"0QZX1Z"}
//! labels     http_status is slot 0, user is slot 1
//! ```
//!
//! That is right only if the parser takes the same way through the line for all values. Writers guarantee it for `json` on JSON
//! and for `logfmt` on logfmt. For the other pairs, the bytes of the columns decide.

use std::ops::Range;
use std::sync::Arc;

use foldhash::HashMap;
use larch_logql::{FieldParser, FieldPlan, ParserKind, PatternPart, QueryBudget};
use larch_segment::{ByteSet, Fields, Occurrence, Skeleton, SkeletonKind, SkeletonOffset};
use memchr::memmem::{self, Finder};
use xxhash_rust::xxh3::Xxh3;

use crate::columns::selected::SelectedRows;

/// A marker is this, the number of the slot, and `Z`. It is a valid number, string and key for all parsers.
const MARKER: &[u8] = b"0QZX";

/// Each needed column takes a pass over all rows. With more, parsing lines is cheaper.
pub(super) const MAX_COLUMNS: usize = 128;

/// For all ranges of a query. A full cache is cleared. Readings take about 200 bytes, and those with many fields are not kept.
const MAX_READINGS: usize = 1 << 13;
const MAX_KEPT_FIELDS: usize = 8;

/// The needed labels in the lines of one skeleton.
#[derive(Debug, Default)]
pub(super) struct Reading {
    /// Rows with equal signatures and equal fields have the same labels, even if their skeletons differ.
    pub(super) signature: u128,
    pub(super) fields: Vec<Field>,
    /// The reading does not hold for lines that contain one of these bytes.
    pub(super) hazards: Vec<u8>,
}

/// A slot that is the value of a label, or a part of it.
#[derive(Debug, Clone, Copy)]
pub(super) struct Field {
    pub(super) slot: usize,
    /// Index in [`FieldPlan::labels`].
    pub(super) label: usize,
    /// Whether its text matters, and not only its verdict.
    pub(super) is_exact: bool,
}

/// The readings of the JSON and logfmt skeletons that one thread has seen. Most chunks of a service have the same ones.
#[derive(Debug, Default)]
pub(crate) struct Readings {
    known: HashMap<u128, Option<Arc<Reading>>>,
    max: usize,
}

/// A skeleton with markers in its slots.
struct MarkedLine<'a> {
    skeleton: Skeleton<'a>,
    text: Vec<u8>,
    /// The offset of each piece in the text.
    starts: Vec<usize>,
    /// By column. Only for [`SkeletonKind::Text`].
    bytes: &'a [ByteSet],
}

type ExtractedLabels = Vec<(String, Vec<u8>)>;

impl Readings {
    /// For one of this many ranges.
    pub(crate) fn new(ranges: usize) -> Self {
        Self { known: HashMap::default(), max: MAX_READINGS / ranges }
    }

    /// By skeleton. `None` if its lines must be parsed one by one, or if no selected row has it.
    pub(super) fn of_chunk(
        &mut self,
        plan: &FieldPlan,
        fields: Fields<'_>,
        selected: SelectedRows<'_>,
        budget: &Arc<QueryBudget>,
    ) -> Vec<Option<Arc<Reading>>> {
        let mut readings = Vec::with_capacity(fields.skeletons().len());
        let mut bytes = None;
        let is_used = selected.used_codes(fields.of_rows(), fields.skeletons().len());
        for (skeleton, is_used) in fields.skeletons().zip(is_used) {
            if !is_used {
                readings.push(None);
                continue;
            }
            if skeleton.kind() == SkeletonKind::Text {
                readings.push(read(plan, skeleton, bytes.get_or_insert_with(|| fields.bytes()), budget));
                continue;
            }
            let key = skeleton.key();
            let known = self.known.get(&key).cloned();
            readings.push(known.unwrap_or_else(|| {
                let reading = read(plan, skeleton, &[], budget);
                if self.known.len() >= self.max {
                    self.known.clear();
                }
                if reading.as_ref().is_none_or(|reading| reading.fields.len() <= MAX_KEPT_FIELDS) {
                    self.known.insert(key, reading.clone());
                }
                reading
            }));
        }
        readings
    }
}

fn read(
    plan: &FieldPlan,
    skeleton: Skeleton<'_>,
    bytes: &[ByteSet],
    budget: &Arc<QueryBudget>,
) -> Option<Arc<Reading>> {
    let line = MarkedLine::new(skeleton, bytes)?;
    let mut reading = Reading::default();
    let mut signature = Xxh3::new();
    let mut found = Vec::new();
    for parser in &plan.parsers {
        budget.check().ok()?;
        // On other lines, `json` sets an error.
        signature
            .update(&[u8::from(parser.kind == ParserKind::Json && skeleton.kind() != SkeletonKind::Json)]);
        for (name, value) in line.labels(parser, plan, &mut reading.hazards, budget)? {
            if memmem::find(name.as_bytes(), MARKER).is_some() {
                return None;
            } else if let Some(label) = plan.position(&name) {
                found.push(label);
                signature.update(&[2]);
                signature.update(&label.to_le_bytes());
                add_fields(&line, label, &value, &mut reading.fields, &mut signature)?;
            }
        }
    }
    // An example has one value in each slot, and it must be known which field gives the sample.
    let slots: Vec<usize> = reading.fields.iter().map(|field| field.slot).collect();
    let is_repeated = |all: &[usize], one: usize| all.iter().filter(|other| **other == one).count() > 1;
    for field in &mut reading.fields {
        field.is_exact |= plan.labels[field.label].is_shown
            || is_repeated(&slots, field.slot)
            || is_repeated(&found, field.label);
    }
    reading.signature = signature.digest128() ^ if plan.depends_on_all_names { skeleton.key() } else { 0 };
    Some(Arc::new(reading))
}

/// Splits the value of a label into literal text and fields.
fn add_fields(
    line: &MarkedLine<'_>,
    label: usize,
    value: &[u8],
    fields: &mut Vec<Field>,
    signature: &mut Xxh3,
) -> Option<()> {
    let mut rest = value;
    loop {
        let start = memmem::find(rest, MARKER);
        let literal = &rest[..start.unwrap_or(rest.len())];
        signature.update(&literal.len().to_le_bytes());
        signature.update(literal);
        let Some(start) = start else { return Some(()) };
        if fields.len() == MAX_COLUMNS {
            return None;
        }
        let is_first = rest.len() == value.len() && start == 0;
        let (number, behind) =
            rest[start + MARKER.len()..].split_at(memchr::memchr(b'Z', &rest[start + MARKER.len()..])?);
        let slot =
            str::from_utf8(number).ok()?.parse().ok().filter(|slot| *slot < line.skeleton.columns().len())?;
        rest = &behind[1..];
        // Escapes count only in quotes.
        signature.update(&[3, u8::from(line.skeleton.piece(slot).ends_with(b"\""))]);
        fields.push(Field { slot, label, is_exact: !is_first || !rest.is_empty() });
    }
}

impl<'a> MarkedLine<'a> {
    /// `None` if the literal text could be taken for a marker, also after its escapes are resolved.
    fn new(skeleton: Skeleton<'a>, bytes: &'a [ByteSet]) -> Option<Self> {
        let mut text = Vec::new();
        let mut starts = Vec::new();
        for (number, piece) in skeleton.pieces().enumerate() {
            if let Some(slot) = number.checked_sub(1) {
                text.extend_from_slice(MARKER);
                text.extend_from_slice(format!("{slot}Z").as_bytes());
            }
            starts.push(text.len());
            text.extend_from_slice(piece);
        }
        memmem::find(skeleton.text(), &MARKER[1..]).is_none().then_some(Self {
            skeleton,
            text,
            starts,
            bytes,
        })
    }

    fn labels(
        &self,
        parser: &FieldParser,
        plan: &FieldPlan,
        hazards: &mut Vec<u8>,
        budget: &Arc<QueryBudget>,
    ) -> Option<ExtractedLabels> {
        let kind = self.skeleton.kind();
        let literal = self.skeleton.text();
        match (&parser.kind, kind) {
            (ParserKind::Json | ParserKind::JsonPaths, SkeletonKind::Json)
            | (ParserKind::PlainLogfmt | ParserKind::Logfmt, SkeletonKind::Logfmt) => {
                parser.labels(&self.text, budget)
            }
            (ParserKind::Json, _) if literal.is_empty() => {
                hazards.push(b'{');
                Some(Vec::new())
            }
            (ParserKind::Json, _) => (!self.text.trim_ascii_start().starts_with(b"{")).then(Vec::new),
            (ParserKind::PlainLogfmt, _) if !literal.contains(&b'=') => {
                hazards.push(b'=');
                Some(Vec::new())
            }
            (ParserKind::PlainLogfmt, SkeletonKind::Text) if self.has_plain_slots() => {
                parser.labels(&self.text, budget)
            }
            (ParserKind::Pattern(parts), SkeletonKind::Text) if !literal.is_empty() => {
                self.captures(parts, plan)
            }
            _ => None,
        }
    }

    /// Whether no slot can end a key or a value of logfmt. Blanks do no harm in the words before the first pair.
    fn has_plain_slots(&self) -> bool {
        let first_pair = memchr::memchr2(b'=', b'"', &self.text).unwrap_or(0);
        let prefix = memchr::memrchr(b' ', &self.text[..first_pair]).unwrap_or(0);
        let is_plain = |(slot, column): (usize, u32)| {
            let bytes = &self.bytes[column as usize];
            let blanks = 0..=b' ';
            let has_blank = self.starts[slot + 1] > prefix && blanks.into_iter().any(|byte| bytes.has(byte));
            !has_blank && !b"=\"\\".iter().any(|byte| bytes.has(*byte))
        };
        !self.text.contains(&b'\\') && self.skeleton.columns().enumerate().all(is_plain)
    }

    /// Does what the `pattern` stage does, up to the last needed capture. `None` if a literal could match in a slot.
    fn captures(&self, parts: &[PatternPart], plan: &FieldPlan) -> Option<ExtractedLabels> {
        let is_needed =
            |part: &PatternPart| matches!(part, PatternPart::Capture(name) if plan.position(name).is_some());
        let mut labels = Vec::new();
        let mut from = SkeletonOffset::default();
        let mut parts = parts;
        if let [PatternPart::Literal(literal), behind @ ..] = parts {
            let first = self.skeleton.piece(0);
            if !first.starts_with(literal) {
                return (!literal.starts_with(first)).then_some(labels);
            }
            from.byte = literal.len();
            parts = behind;
        }
        while parts.iter().any(is_needed) {
            let literal =
                if let Some(PatternPart::Literal(literal)) = parts.get(1) { &literal[..] } else { &[] };
            let found = if literal.is_empty() {
                Occurrence::Nowhere
            } else {
                self.skeleton.find(&Finder::new(literal), from, self.bytes)
            };
            let end = match found {
                Occurrence::At(end) => Some(end),
                Occurrence::Nowhere => None,
                Occurrence::Unknown => return None,
            };
            if let PatternPart::Capture(name) = &parts[0] {
                labels.push((name.clone(), self.text[self.range(from, end)].to_vec()));
            }
            let Some(end) = end else { break };
            from = SkeletonOffset { byte: end.byte + literal.len(), ..end };
            parts = &parts[2..];
        }
        Some(labels)
    }

    fn range(&self, from: SkeletonOffset, to: Option<SkeletonOffset>) -> Range<usize> {
        let offset = |at: SkeletonOffset| self.starts[at.piece] + at.byte;
        offset(from)..to.map_or(self.text.len(), offset)
    }
}
