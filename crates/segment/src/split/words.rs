//! Splits texts into templates at their words.
//!
//! Texts with the same frame form a group. Tokens that are equal in the whole group become literal text. If the other words
//! occur in few combinations, each combination becomes a template. Otherwise these words are slots, like numbers and ids:
//!
//! ```text
//! cart saved in 5 ms, order paid in 7 ms     cart saved in ▯ ms, order paid in ▯ ms
//! ann paid bo, cy owes di, …                 ▯ ▯ ▯
//! ```

use foldhash::HashMap;
use xxhash_rust::xxh3::xxh3_64_with_seed;

use crate::split::template::{ColumnKey, SkeletonKind, Split, Value};
use crate::split::tokens::{self, ID, Token, WORD};

/// Smaller groups stay whole: their template would cost more than it saves.
const MIN_GROUP: usize = 4;

/// In smaller groups, a number may be constant by chance. They also stay whole if they have more than `FEW_TOKENS`.
const LARGE_GROUP: usize = 16;
const FEW_TOKENS: usize = 48;

/// A group may have one template for this many texts, up to `MAX_PHRASES`.
const TEXTS_PER_PHRASE: usize = 16;
const MAX_PHRASES: usize = 256;

/// Slots of different templates share a column if they are the same token and have this much equal text before them.
const CONTEXT: usize = 8;

/// The code of a text that stays whole, until that template exists.
const WHOLE: u32 = u32::MAX;

struct Group {
    frame: Vec<u8>,
    members: Vec<GroupMember>,
}

#[derive(Clone, Copy)]
struct GroupMember {
    /// Index in the values.
    value: u32,
    /// Index of its first token.
    tokens: u32,
}

struct Splitter<'s, 'a> {
    values: &'s [Value<'a>],
    tokens: Vec<Token>,
    split: &'s mut Split<'a>,
    /// By template of this splitter: the token of each slot.
    slot_tokens: Vec<Vec<usize>>,
}

/// Splits the values at these ascending indexes. Returns how many of their bytes are literal text, numbers or hexadecimal ids.
pub(super) fn split<'a>(values: &[Value<'a>], indexes: &[u32], split: &mut Split<'a>) -> usize {
    let first_template = split.templates.len();
    let mut splitter = Splitter { values, tokens: Vec::new(), split, slot_tokens: Vec::new() };
    let (groups, members) = splitter.find_groups(indexes);
    let explained = groups.iter().map(|group| splitter.add_templates(group)).sum();
    let Splitter { tokens, split, slot_tokens, .. } = splitter;
    let mut whole = None;
    for member in members {
        let value = values[member.value as usize];
        let code = split.codes[member.value as usize];
        if code == WHOLE {
            split.codes[member.value as usize] = *whole.get_or_insert_with(|| split.add_whole());
            let column = split.columns.len() - 1;
            split.columns[column].values.push(value);
            continue;
        }
        let slots = split.templates[code as usize].slots.iter();
        for (slot, token) in slots.zip(&slot_tokens[code as usize - first_template]) {
            let text = tokens[member.tokens as usize + token].of(value.text);
            split.columns[slot.column as usize].values.push(Value { text, ..value });
        }
    }
    explained
}

impl<'a> Splitter<'_, 'a> {
    /// Also returns all texts, in order.
    fn find_groups(&mut self, indexes: &[u32]) -> (Vec<Group>, Vec<GroupMember>) {
        let mut groups = Vec::<Group>::new();
        let mut members = Vec::with_capacity(indexes.len());
        let mut numbers = HashMap::<Vec<u8>, usize>::default();
        let mut frame = Vec::new();
        for index in indexes {
            let member = GroupMember { value: *index, tokens: self.tokens.len() as u32 };
            members.push(member);
            self.split.codes[*index as usize] = WHOLE;
            if !tokens::cut(self.values[*index as usize].text, &mut frame, &mut self.tokens) {
                self.tokens.truncate(member.tokens as usize);
            } else if let Some(number) = numbers.get(&frame) {
                groups[*number].members.push(member);
            } else {
                numbers.insert(frame.clone(), groups.len());
                groups.push(Group { frame: frame.clone(), members: vec![member] });
            }
        }
        (groups, members)
    }

    /// Sets the codes of the members, and returns their explained bytes.
    fn add_templates(&mut self, group: &Group) -> usize {
        let classes: Vec<u8> = group.frame.iter().copied().filter(u8::is_ascii_alphabetic).collect();
        let first = group.members[0];
        let count = group.members.len();
        if count < MIN_GROUP || (count < LARGE_GROUP && classes.len() > FEW_TOKENS) {
            return 0;
        }
        let mut is_slot: Vec<bool> =
            classes.iter().map(|class| *class != WORD && count < LARGE_GROUP).collect();
        let mut constant: Vec<(usize, &[u8])> =
            (0..classes.len()).filter(|at| !is_slot[*at]).map(|at| (at, self.token(first, at))).collect();
        for member in &group.members {
            constant.retain(|(at, text)| {
                is_slot[*at] = self.token(*member, *at) != *text;
                !is_slot[*at]
            });
        }
        let words: Vec<usize> =
            (0..classes.len()).filter(|at| is_slot[*at] && classes[*at] == WORD).collect();
        let phrases = self.find_phrases(group, &words);
        if phrases.is_some() {
            words.iter().for_each(|at| is_slot[*at] = false);
        }
        let slots: Vec<usize> = (0..classes.len()).filter(|at| is_slot[*at]).collect();
        if !self.split.reserve(slots.len() * count) {
            return 0;
        }
        let mut codes = Vec::new();
        for (place, member) in group.members.iter().enumerate() {
            let phrase = phrases.as_ref().map_or(0, |phrases| phrases[place]);
            if phrase == codes.len() {
                codes.push(self.add_template(&group.frame, *member, &slots).unwrap_or(WHOLE));
            }
            self.split.codes[member.value as usize] = codes[phrase];
        }
        let opaque = slots.iter().filter(|at| matches!(classes[**at], WORD | ID));
        count
            * (self.values[first.value as usize].text.len()
                - opaque.map(|at| self.token(first, *at).len()).sum::<usize>())
    }

    /// Numbers the combinations of these words in the order of their first use. `None` if slots are better.
    fn find_phrases(&self, group: &Group, words: &[usize]) -> Option<Vec<usize>> {
        if words.len() < 2 {
            return None;
        }
        let max_phrases = (2 + group.members.len() / TEXTS_PER_PHRASE).min(MAX_PHRASES);
        let mut numbers = HashMap::<Vec<u8>, usize>::default();
        let mut phrase = Vec::new();
        let mut phrases = Vec::with_capacity(group.members.len());
        for member in &group.members {
            phrase.clear();
            for at in words {
                phrase.extend_from_slice(self.token(*member, *at));
                phrase.push(b' ');
            }
            let number = numbers.get(&phrase).copied().unwrap_or(numbers.len());
            if number == max_phrases {
                return None;
            } else if number == numbers.len() {
                numbers.insert(phrase.clone(), number);
            }
            phrases.push(number);
        }
        Some(phrases)
    }

    /// Makes a template from a text. `slots` are its tokens that vary.
    fn add_template(&mut self, frame: &[u8], member: GroupMember, slots: &[usize]) -> Option<u32> {
        let mut text = Vec::new();
        let mut keys = Vec::<(u32, ColumnKey)>::new();
        let mut token = 0;
        for byte in frame {
            if !byte.is_ascii_alphabetic() {
                text.push(*byte);
                continue;
            }
            if slots.get(keys.len()) == Some(&token) {
                let start =
                    keys.last().map_or(0, |(at, _)| *at as usize).max(text.len().saturating_sub(CONTEXT));
                let context = xxh3_64_with_seed(&text[start..], token as u64);
                keys.push((text.len() as u32, ColumnKey { class: *byte, context }));
            } else {
                text.extend_from_slice(self.token(member, token));
            }
            token += 1;
        }
        let code = self.split.add_template(SkeletonKind::Text, text, &keys)?;
        self.slot_tokens.push(slots.to_vec());
        Some(code)
    }

    #[inline]
    fn token(&self, member: GroupMember, number: usize) -> &'a [u8] {
        self.tokens[member.tokens as usize + number].of(self.values[member.value as usize].text)
    }
}
