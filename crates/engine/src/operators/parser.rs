//! Runs a parser: on the skeletons where they tell what it finds, and otherwise on the values.

use larch_logql::PatternPart;
use larch_logql::stage::{Category, LabelState, PartialRow, for_each_logfmt_pair};
use larch_segment::{
    ByteSet, Fields, KeyPresence, Occurrence, Skeleton, SkeletonKind, SkeletonOffset, Substring,
};
use memchr::memmem::Finder;

use crate::operators::frame::{Frame, Layout, Left, Part};
use crate::operators::marked::{MarkedLine, Markers, Reading, ReadingKey, Readings};
use crate::operators::source::{Halt, SourceId, Sources};
use crate::plan::parser::{Parser, ParserKind};
use crate::plan::stages::StagePlan;
use crate::scan::row_lists::{keep_rows, subtract};

/// Each source takes a pass over all rows when it is read. With more, parsing lines is cheaper.
const MAX_SOURCES: usize = 256;

/// Reads the skeletons of one chunk for one parser.
struct SkeletonReader<'a> {
    operator: usize,
    parser: &'a Parser,
    plan: &'a StagePlan,
    fields: Fields<'a>,
    /// See [`Fields::text_bytes`]. Empty until a skeleton of text needs them.
    bytes: Vec<ByteSet>,
    readings: &'a mut Readings,
    work: PartialRow,
    /// By label: whether a line may have a pair of logfmt for it. Only for [`ParserKind::PlainLogfmt`].
    keys: Vec<KeyPresence>,
    /// By label: whether the lines of some layout must be searched for its key.
    is_searched: Vec<bool>,
}

impl Frame<'_> {
    /// `operator` is the place of the parser in the plan.
    pub(super) fn parse(
        &mut self,
        operator: usize,
        parser: &Parser,
        readings: &mut Readings,
    ) -> Result<(), Halt> {
        let plan = self.input.plan;
        for layout in &mut self.layouts {
            let is_done = plan.stops_early && layout.states.iter().all(|state| state.is_made);
            layout.left = if is_done { Left::Nothing } else { Left::Parse(layout.line) };
        }
        let reads_stored = self.layouts.iter().any(|layout| layout.left == Left::Parse(SourceId::LINE));
        let chunk = self.input.chunk;
        let fields = if reads_stored && parser.kind != ParserKind::Other {
            chunk.fields(self.decoder())?
        } else {
            None
        };
        let mut searched = Vec::new();
        if let Some(fields) = fields {
            let mut reader = SkeletonReader {
                operator,
                parser,
                plan,
                fields,
                bytes: Vec::new(),
                readings,
                work: PartialRow::new(&plan.labels, self.input.now, self.input.budget),
                keys: plan.labels.iter().map(|name| fields.find_key(last_word(name))).collect(),
                is_searched: vec![false; plan.labels.len()],
            };
            let skeletons = fields.skeletons().len();
            self.split(fields.of_rows(), skeletons, |sources, layout, skeleton| {
                reader.read(layout, skeleton, sources)
            })?;
            // One request for all of them, and not one for each.
            let sources = self.layouts.iter().flat_map(|layout| &layout.values);
            fields.require(sources.flat_map(|source| self.sources.columns(*source)))?;
            searched.extend(
                plan.labels.iter().zip(reader.is_searched).filter(|(_, is)| *is).map(|(name, _)| name),
            );
        }
        let unread = self.find_unread(&searched)?;
        if let Some(undecided) = &mut self.undecided {
            self.rows = subtract(std::mem::take(&mut self.rows), &unread);
            undecided.extend(unread);
        } else if !unread.is_empty() {
            self.run_on(&parser.stage, &[Part::ParserInput], false, &unread)?;
        }
        self.layouts.iter_mut().for_each(|layout| layout.left = Left::Nothing);
        Ok(())
    }

    /// Sets the errors that skeletons have shown, and returns the rows whose values the parser must read.
    fn find_unread(&mut self, searched: &[&String]) -> Result<Vec<u32>, Halt> {
        let left: Vec<Left> = self.layouts.iter().map(|layout| layout.left).collect();
        if left.iter().all(|left| *left == Left::Nothing) {
            return Ok(Vec::new());
        }
        let mut has_key = vec![false; self.layout_of.len()];
        for name in searched {
            let key = Substring::new(format!("{}=", last_word(name)).as_bytes());
            let chunk = self.input.chunk;
            chunk.rows_with(&key, self.decoder())?.into_iter().for_each(|row| has_key[row as usize] = true);
        }
        Ok(keep_rows(self.rows.clone(), |row| match left[self.layout_of[row] as usize] {
            Left::Nothing => false,
            Left::SetError(error) => {
                self.set_error(row as u32, error);
                false
            }
            Left::Search => has_key[row],
            Left::Parse(_) => true,
        }))
    }
}

/// A key that gives this label ends with the word: parsers turn all other characters into `_`.
fn last_word(name: &str) -> &str {
    name.rsplit('_').next().unwrap_or_default()
}

impl SkeletonReader<'_> {
    /// The layout that rows with this layout and skeleton have next.
    fn read(&mut self, before: &Layout, skeleton: usize, sources: &mut Sources<'_>) -> Result<Layout, Halt> {
        let mut layout = before.clone();
        if before.left != Left::Parse(SourceId::LINE) {
            return Ok(layout);
        }
        let skeleton = self.fields.skeleton(skeleton);
        let ignores_lines =
            self.parser.kind == ParserKind::PlainLogfmt && skeleton.kind() != SkeletonKind::Logfmt;
        let keys = if ignores_lines { self.needed_keys(before) } else { Vec::new() };
        if ignores_lines && keys.is_empty() {
            layout.left = Left::Nothing;
            return Ok(layout);
        }
        if skeleton.kind() == SkeletonKind::Text && self.bytes.is_empty() {
            self.bytes = self.fields.text_bytes(sources.decoder)?;
        }
        if sources.len() < MAX_SOURCES && self.has_one_way(skeleton) {
            self.read_marked(skeleton, &mut layout, sources)?;
        } else if ignores_lines && keys.iter().all(|label| self.keys[*label] == KeyPresence::Searchable) {
            keys.into_iter().for_each(|label| self.is_searched[label] = true);
            layout.left = Left::Search;
        }
        Ok(layout)
    }

    /// The labels whose keys can be in a line, and could then change a needed label.
    fn needed_keys(&self, layout: &Layout) -> Vec<usize> {
        let is_needed = |label: &usize| {
            let state = layout.states[*label];
            let is_open =
                if state.is_taken() { self.plan.extracted(*label).is_some() } else { !state.is_made };
            self.keys[*label] != KeyPresence::Absent && is_open
        };
        (0..layout.states.len()).filter(is_needed).collect()
    }

    fn read_marked(
        &mut self,
        skeleton: Skeleton<'_>,
        layout: &mut Layout,
        sources: &mut Sources<'_>,
    ) -> Result<(), Halt> {
        let key =
            ReadingKey { operator: self.operator, skeleton: skeleton.key(), states: pack(&layout.states) };
        let read = || Reading::new(self.parser, skeleton, &layout.states, &mut self.work);
        match &*self.readings.find_or_read(key, read)? {
            Reading::Labels { states, written, error } => {
                layout.states.copy_from_slice(states);
                for (label, text) in written {
                    layout.values[*label] = sources.find_or_add(text.source(skeleton));
                }
                layout.left = error.map_or(Left::Nothing, Left::SetError);
            }
            Reading::ShortLine(text) => layout.left = Left::Parse(sources.find_or_add(text.source(skeleton))),
            Reading::Unknown => {}
        }
        Ok(())
    }

    /// Whether the parser takes the same way through all lines of the skeleton. Writers guarantee it for `json` on JSON and
    /// for `logfmt` on logfmt. For text, the bytes of the columns decide.
    fn has_one_way(&self, skeleton: Skeleton<'_>) -> bool {
        let is_whole_line = skeleton.text().is_empty();
        match (&self.parser.kind, skeleton.kind()) {
            (ParserKind::Json | ParserKind::JsonPaths | ParserKind::JsonElements(_), SkeletonKind::Json)
            | (ParserKind::PlainLogfmt | ParserKind::Logfmt, SkeletonKind::Logfmt) => true,
            // In these three cases, it fails at the first byte. A word starts with a letter or a digit.
            (ParserKind::Json, SkeletonKind::Text) if is_whole_line => {
                skeleton.columns().all(|column| !self.bytes[column as usize].has(b'{'))
            }
            (ParserKind::Json, _) => !skeleton.piece(0).trim_ascii_start().starts_with(b"{"),
            (ParserKind::JsonPaths | ParserKind::JsonElements(_), _) => {
                !is_whole_line && !matches!(skeleton.piece(0).first(), Some(b'{' | b'[' | b'"'))
            }
            (ParserKind::PlainLogfmt, SkeletonKind::Text) => self.has_plain_slots(skeleton),
            (ParserKind::Pattern(parts), SkeletonKind::Text) => {
                !is_whole_line && self.has_fixed_literals(parts, skeleton)
            }
            _ => false,
        }
    }

    /// Whether no slot can end or be a key or a value of logfmt. Blanks do no harm in the words before the first pair.
    fn has_plain_slots(&self, skeleton: Skeleton<'_>) -> bool {
        let Some(line) = MarkedLine::new(skeleton, Markers::WORDS) else { return false };
        let mut has_variable_key = false;
        for_each_logfmt_pair(&line.text, |key, value| {
            has_variable_key |= !value.is_empty() && line.has_marker(key)
        });
        // The slots up to the last blank before the first pair.
        let mut free_slots = 0;
        for (number, piece) in skeleton.pieces().enumerate() {
            let pair = memchr::memchr2(b'=', b'"', piece);
            if piece[..pair.unwrap_or(piece.len())].contains(&b' ') {
                free_slots = number;
            }
            if pair.is_some() {
                break;
            }
        }
        // Behind a key that is not UTF-8, the parser takes no notice of a quote.
        let has_quotes = memchr::memmem::find(&line.text, b"=\"").is_some();
        let is_plain = |(slot, column): (usize, u32)| {
            let bytes = &self.bytes[column as usize];
            let has_blank = slot >= free_slots && (0..=b' ').any(|byte| bytes.has(byte));
            let may_be_invalid = has_quotes && (0x80..=u8::MAX).any(|byte| bytes.has(byte));
            !has_blank && !may_be_invalid && !b"=\"\\".iter().any(|byte| bytes.has(*byte))
        };
        !has_variable_key && !line.text.contains(&b'\\') && skeleton.columns().enumerate().all(is_plain)
    }

    /// Whether the literals of the pattern, up to the last needed capture, cannot match in a slot.
    fn has_fixed_literals(&self, mut parts: &[PatternPart], skeleton: Skeleton<'_>) -> bool {
        let is_needed = |part: &PatternPart| matches!(part, PatternPart::Capture(name) if self.plan.position(name).is_some());
        let mut from = SkeletonOffset::default();
        if let [PatternPart::Literal(literal), behind @ ..] = parts {
            let first = skeleton.piece(0);
            if !first.starts_with(literal) {
                return !literal.starts_with(first);
            }
            from.byte = literal.len();
            parts = behind;
        }
        while parts.iter().any(is_needed) {
            let Some(PatternPart::Literal(literal)) = parts.get(1) else { break };
            match skeleton.find(&Finder::new(literal), from, &self.bytes) {
                Occurrence::At(start) => from = SkeletonOffset { byte: start.byte + literal.len(), ..start },
                Occurrence::Nowhere => break,
                Occurrence::Unknown => return false,
            }
            parts = &parts[2..];
        }
        true
    }
}

fn pack(states: &[LabelState]) -> u128 {
    let mut bits = 0;
    for state in states {
        let origin = match state.origin {
            None => 0,
            Some(Category::Stream) => 1,
            Some(Category::Metadata) => 2,
            Some(Category::Parsed) => 3,
        };
        bits = bits << 4 | origin << 2 | u128::from(state.is_in_stream) << 1 | u128::from(state.is_made);
    }
    bits
}
