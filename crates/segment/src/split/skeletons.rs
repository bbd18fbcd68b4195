//! Splits the lines of JSON and logfmt into skeletons, with a column for each field.

use foldhash::HashMap;

use crate::split::fields::FieldScanner;
use crate::split::template::{ColumnKey, SkeletonKind, Split, Value};

/// Marks a slot while a skeleton is looked up. Keys have no control characters.
const SLOT: u8 = 0;

/// Beyond this many skeletons, a chunk may have one for every fourth row. With more, the keys are data.
const FREE_SKELETONS: usize = 64;

/// Also returns the rows that are left. `None` if the lines have too many skeletons.
pub(super) fn split<'a>(lines: &[Value<'a>]) -> Option<(Split<'a>, Vec<u32>)> {
    let mut split = Split::new(lines.len());
    let mut others = Vec::new();
    let mut scanner = FieldScanner::default();
    let mut marked = Vec::new();
    let mut codes: HashMap<Vec<u8>, u32> = HashMap::default();
    for (row, line) in lines.iter().enumerate() {
        let Some(kind) = scanner.scan(line.text).filter(|_| split.reserve(scanner.values.len())) else {
            others.push(row as u32);
            continue;
        };
        let mut done = 0;
        marked.clear();
        for value in &scanner.values {
            marked.extend_from_slice(&line.text[done..value.start]);
            marked.push(SLOT);
            done = value.end;
        }
        marked.extend_from_slice(&line.text[done..]);
        let known = codes.get(&marked).copied();
        let Some(code) = known.or_else(|| add_skeleton(kind, line.text, &mut split)) else {
            others.push(row as u32);
            continue;
        };
        if known.is_none() {
            codes.insert(marked.clone(), code);
            if codes.len() > FREE_SKELETONS + lines.len() / 4 {
                return None;
            }
        }
        split.codes[row] = code;
        for (slot, value) in split.templates[code as usize].slots.iter().zip(&scanner.values) {
            split.columns[slot.column as usize]
                .values
                .push(Value { text: &line.text[value.clone()], ..*line });
        }
    }
    Some((split, others))
}

fn add_skeleton(kind: SkeletonKind, line: &[u8], split: &mut Split<'_>) -> Option<u32> {
    let mut scanner = FieldScanner { values: Vec::new(), paths: Some(Vec::new()) };
    scanner.scan(line)?;
    let mut text = Vec::new();
    let mut slots = Vec::new();
    let mut done = 0;
    let mut repeats: HashMap<(u8, u64), u64> = HashMap::default();
    for (value, path) in scanner.values.iter().zip(scanner.paths?) {
        text.extend_from_slice(&line[done..value.start]);
        done = value.end;
        let class = text.last().copied().filter(|byte| matches!(byte, b'"' | b'[')).unwrap_or(0);
        let earlier = repeats.entry((class, path)).and_modify(|count| *count += 1).or_default();
        slots.push((text.len() as u32, ColumnKey { class, context: path.wrapping_add(*earlier) }));
    }
    text.extend_from_slice(&line[done..]);
    split.add_template(kind, text, &slots)
}
