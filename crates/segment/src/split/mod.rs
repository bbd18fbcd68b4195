//! Splits lines and values into templates and columns.
//!
//! A line of JSON or logfmt is split at its fields. Other lines, and the values of fields, are split at their words.

mod fields;
mod skeletons;
mod template;
mod tokens;
mod words;

pub use template::SkeletonKind;
pub(crate) use template::{MAX_COLUMNS, Slot, SlotColumn, Split, Value};

/// Splits the lines of a chunk. `on_text` receives the text of all lines, except for the values of fields.
pub(crate) fn lines<'a>(lines: &[Value<'a>], on_text: &mut dyn FnMut(&[u8])) -> Split<'a> {
    let (mut split, others) = skeletons::split(lines)
        .unwrap_or_else(|| (Split::new(lines.len()), (0..lines.len() as u32).collect()));
    // The slots of fields lie between bytes that end words.
    for template in &split.templates {
        let mut start = 0;
        for end in template.slots.iter().map(|slot| slot.at as usize).chain([template.text.len()]) {
            on_text(&template.text[std::mem::replace(&mut start, end)..end]);
        }
    }
    others.iter().for_each(|row| on_text(lines[*row as usize].text));
    words::split(lines, &others, &mut split);
    split
}

/// Splits the values of a column. `None` if plain text is likely to be smaller.
pub(crate) fn values<'a>(values: &[Value<'a>]) -> Option<Split<'a>> {
    let mut split = Split::new(values.len());
    let all = (0..values.len() as u32).collect::<Vec<_>>();
    let explained = words::split(values, &all, &mut split);
    (explained * 8 > values.iter().map(|value| value.text.len()).sum()).then_some(split)
}
