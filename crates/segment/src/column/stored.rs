//! A column as its head describes it. Values are decoded on demand, for all rows or for a few.

use std::borrow::Cow;
use std::sync::OnceLock;

use crate::column::blobs::{HeadReader, Pages};
use crate::column::byte_set::ByteSet;
use crate::column::dictionary::{Codes, FEW_ENTRIES};
use crate::column::hex::HexIds;
use crate::column::number::Numbers;
use crate::column::rebuild::{find_indexes, join};
use crate::column::templates::{Skeleton, Templates};
use crate::column::text::TextColumn;
use crate::compress::Decoder;
use crate::error::{Corrupt, ReadError};
use crate::notation::{Notation, Number};
use crate::texts::{Texts, Values};

/// Codec bytes. They are stored in files, so a number is never reused for another codec.
pub(super) const TEXT: u8 = 0;
pub(super) const DICTIONARY: u8 = 1;
pub(super) const NUMBERS: u8 = 2;
pub(super) const HEX_IDS: u8 = 3;
pub(super) const TEMPLATES: u8 = 4;

/// The deepest tree is skeletons, dictionary, templates, dictionary, and a leaf.
const MAX_DEPTH: usize = 5;

/// Limits for all columns of a tree, so that a forged head cannot take gigabytes. A chunk of 4 MiB has about 400,000 values.
const MAX_VALUES: usize = 16 << 20;
const MAX_NODES: usize = 1 << 16;

/// If fewer than one value in this many is picked, a dictionary decodes only the entries that they use.
const FEW_PICKS: usize = 4;

/// A table of this many numbers fits into the first-level cache.
const RECENT_NUMBERS: usize = 1024;

#[derive(Debug)]
pub(crate) struct StoredColumn {
    pub(super) count: usize,
    pub(super) codec: Codec,
    /// Whether numbers in it are predicted from the times of their rows.
    pub(crate) needs_times: bool,
    bytes: OnceLock<ByteSet>,
}

#[derive(Debug)]
pub(super) enum Codec {
    Text(TextColumn),
    Dictionary(Codes, Box<StoredColumn>),
    Numbers(Numbers),
    HexIds(HexIds),
    Templates(Templates, Vec<StoredColumn>),
}

/// The values to decode.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Picks<'a> {
    /// Ascending. `None` means all.
    pub(crate) indexes: Option<&'a [u32]>,
    /// The time of the row of each picked value, if the column needs them.
    pub(crate) times: &'a [i64],
}

/// The part of the limits that is left.
#[derive(Debug)]
pub(super) struct Allowance {
    values: usize,
    nodes: usize,
}

impl Allowance {
    pub(super) const FULL: Self = Self { values: MAX_VALUES, nodes: MAX_NODES };
}

/// A column, and the pages that have its blobs.
#[derive(Debug, Clone, Copy)]
pub(crate) struct OpenColumn<'c> {
    pub(crate) column: &'c StoredColumn,
    pub(crate) pages: &'c Pages,
}

pub(super) fn in_pages<'c>(columns: &'c [StoredColumn], pages: &'c Pages) -> Vec<OpenColumn<'c>> {
    columns.iter().map(|column| OpenColumn { column, pages }).collect()
}

impl StoredColumn {
    /// Reads the head of a column with `count` values.
    pub(crate) fn open(pages: &Pages, count: usize) -> Result<Self, Corrupt> {
        let mut head = HeadReader::new(pages);
        let mut left = Allowance::FULL;
        let column = Self::read(&mut head, count, MAX_DEPTH, &mut left)?;
        head.cursor.finish()?;
        Ok(column)
    }

    /// Reads the head of a group, whose columns are below the skeletons and have these numbers of values.
    pub(super) fn open_all(
        pages: &Pages,
        counts: &[usize],
        left: &mut Allowance,
    ) -> Result<Vec<Self>, Corrupt> {
        let mut head = HeadReader::new(pages);
        let mut columns = Vec::with_capacity(counts.len());
        for count in counts {
            columns.push(Self::read(&mut head, *count, MAX_DEPTH - 1, left)?);
        }
        head.cursor.finish()?;
        Ok(columns)
    }

    fn read(
        head: &mut HeadReader<'_>,
        count: usize,
        depth: usize,
        left: &mut Allowance,
    ) -> Result<Self, Corrupt> {
        if depth == 0 || left.nodes == 0 || count > left.values {
            return Err(head.cursor.corrupt("columns are too deep or too large"));
        }
        left.values -= count;
        left.nodes -= 1;
        let codec = match head.cursor.u8()? {
            TEXT => Codec::Text(TextColumn::read(head)?),
            DICTIONARY => {
                let entries = head.cursor.at_most(count)?;
                let entries = Self::read(head, entries, depth - 1, left)?;
                Codec::Dictionary(Codes::read(head)?, Box::new(entries))
            }
            NUMBERS => Codec::Numbers(Numbers::read(head)?),
            HEX_IDS => Codec::HexIds(HexIds::read(head)?),
            TEMPLATES => {
                let templates = Templates::read(head, count)?;
                let mut columns = Vec::with_capacity(templates.counts.len());
                for count in &templates.counts {
                    columns.push(Self::read(head, *count, depth - 1, left)?);
                }
                Codec::Templates(templates, columns)
            }
            _ => return Err(head.cursor.corrupt("unknown codec")),
        };
        let needs_times = match &codec {
            Codec::Numbers(numbers) => numbers.needs_times(),
            Codec::Templates(_, columns) => columns.iter().any(|column| column.needs_times),
            Codec::Text(_) | Codec::Dictionary(..) | Codec::HexIds(_) => false,
        };
        Ok(Self { count, codec, needs_times, bytes: OnceLock::new() })
    }

    /// Numbers and ids must be printed for a search, and a small dictionary is tested as fast as it is searched.
    pub(crate) fn is_worth_searching(&self) -> bool {
        match &self.codec {
            Codec::Text(_) | Codec::Templates(..) => true,
            Codec::Dictionary(_, entries) => entries.count > FEW_ENTRIES && entries.is_worth_searching(),
            Codec::Numbers(_) | Codec::HexIds(_) => false,
        }
    }

    pub(crate) const fn is_decimal(&self) -> bool {
        matches!(&self.codec, Codec::Numbers(Numbers { notation: Notation::Decimal, .. }))
    }

    /// Has all bytes of the values, and possibly more.
    pub(crate) fn bytes(&self, pages: &Pages) -> ByteSet {
        *self.bytes.get_or_init(|| match &self.codec {
            Codec::Text(text) => text.bytes(pages),
            Codec::Dictionary(_, entries) => entries.bytes(pages),
            Codec::Numbers(numbers) => numbers.bytes(),
            Codec::HexIds(ids) => ids.bytes(pages),
            Codec::Templates(templates, columns) => {
                let literals = templates.iter(&pages.head).map(|template| ByteSet::of(template.text()));
                literals
                    .chain(columns.iter().map(|column| column.bytes(pages)))
                    .fold(ByteSet::default(), ByteSet::union)
            }
        })
    }

    /// Panics if a picked value does not exist.
    pub(crate) fn values<'c>(
        &'c self,
        picks: Picks<'_>,
        pages: &Pages,
        decoder: &mut Decoder,
    ) -> Result<Values<'c>, ReadError> {
        let picks = Picks { indexes: picks.indexes.filter(|indexes| indexes.len() < self.count), ..picks };
        let count = picks.indexes.map_or(self.count, <[u32]>::len);
        let indexes = (0..count).map(|at| picks.indexes.map_or(at, |indexes| indexes[at] as usize));
        Ok(match &self.codec {
            Codec::Text(text) => Values {
                entries: Cow::Borrowed(text.texts(self.count, pages, decoder)?),
                codes: picks.indexes.map(|indexes| Cow::Owned(indexes.to_vec())),
            },
            Codec::Dictionary(codes, entries) => {
                let codes = codes.decode(self.count, entries.count, pages, decoder)?;
                entries.entries_at(pick_codes(codes, picks), pages, decoder)?
            }
            Codec::Numbers(numbers) => {
                let number_at = numbers.decode(self.count, pages, decoder)?;
                let mut texts = Texts::with_capacity(count, 8 * count + 64);
                for (at, index) in indexes.enumerate() {
                    let time = picks.times.get(at).copied().unwrap_or(0);
                    numbers.notation.print(number_at(index, time), &mut texts.bytes);
                    texts.end();
                    pages.check_size(texts.bytes.len())?;
                }
                Values::distinct(texts)
            }
            Codec::HexIds(ids) => Values::distinct(ids.texts(indexes, self.count, pages, decoder)?),
            Codec::Templates(templates, columns) => {
                Values::distinct(rebuild(templates, &in_pages(columns, pages), picks, pages, decoder)?)
            }
        })
    }

    /// Like [`StoredColumn::values`]. Most equal numbers share an entry, so that the caller tests or groups them only once.
    pub(crate) fn shared_values<'c>(
        &'c self,
        picks: Picks<'_>,
        pages: &Pages,
        decoder: &mut Decoder,
    ) -> Result<Values<'c>, ReadError> {
        let Codec::Numbers(numbers) = &self.codec else { return self.values(picks, pages, decoder) };
        let number_at = numbers.decode(self.count, pages, decoder)?;
        let count = picks.indexes.map_or(self.count, <[u32]>::len);
        let mut texts = Texts::with_capacity(0, 0);
        let mut codes = Vec::with_capacity(count);
        let mut recent: Vec<Option<(Number, u32)>> =
            vec![None; count.next_power_of_two().min(RECENT_NUMBERS)];
        for at in 0..count {
            let index = picks.indexes.map_or(at, |indexes| indexes[at] as usize);
            let number = number_at(index, picks.times.get(at).copied().unwrap_or(0));
            let place =
                (number.digits.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 32) as usize & (recent.len() - 1);
            let known = recent[place].filter(|(known, _)| *known == number);
            codes.push(known.map_or(texts.len() as u32, |(_, code)| code));
            if known.is_none() {
                recent[place] = Some((number, texts.len() as u32));
                numbers.notation.print(number, &mut texts.bytes);
                texts.end();
                pages.check_size(texts.bytes.len())?;
            }
        }
        Ok(Values { entries: Cow::Owned(texts), codes: Some(Cow::Owned(codes)) })
    }

    /// The values as floats, if the column holds decimals that convert exactly without their text.
    pub(crate) fn floats(
        &self,
        picks: Picks<'_>,
        pages: &Pages,
        decoder: &mut Decoder,
    ) -> Result<Option<Vec<f64>>, ReadError> {
        let Codec::Numbers(numbers @ Numbers { notation: Notation::Decimal, .. }) = &self.codec else {
            return Ok(None);
        };
        let number_at = numbers.decode(self.count, pages, decoder)?;
        let count = picks.indexes.map_or(self.count, <[u32]>::len);
        let mut floats = Vec::with_capacity(count);
        for at in 0..count {
            let index = picks.indexes.map_or(at, |indexes| indexes[at] as usize);
            let Some(float) = number_at(index, picks.times.get(at).copied().unwrap_or(0)).to_float() else {
                return Ok(None);
            };
            floats.push(float);
        }
        Ok(Some(floats))
    }

    /// Looks up codes in this column, which holds the entries of a dictionary.
    fn entries_at<'c>(
        &'c self,
        mut codes: Cow<'c, [u32]>,
        pages: &Pages,
        decoder: &mut Decoder,
    ) -> Result<Values<'c>, ReadError> {
        let mut used = None;
        if codes.len() * FEW_PICKS < self.count {
            let used = used.insert(codes.to_vec());
            used.sort_unstable();
            used.dedup();
            codes.to_mut().iter_mut().for_each(|code| *code = used.partition_point(|one| one < code) as u32);
        }
        let entries = self.values(Picks { indexes: used.as_deref(), times: &[] }, pages, decoder)?;
        if let Some(inner) = entries.codes {
            codes.to_mut().iter_mut().for_each(|code| *code = inner[*code as usize]);
        }
        Ok(Values { entries: entries.entries, codes: Some(codes) })
    }
}

fn pick_codes<'c>(codes: &'c [u32], picks: Picks<'_>) -> Cow<'c, [u32]> {
    picks
        .indexes
        .map_or(Cow::Borrowed(codes), |indexes| indexes.iter().map(|at| codes[*at as usize]).collect())
}

pub(super) fn rebuild(
    templates: &Templates,
    columns: &[OpenColumn<'_>],
    picks: Picks<'_>,
    pages: &Pages,
    decoder: &mut Decoder,
) -> Result<Texts, ReadError> {
    let all_codes = templates.codes(pages, decoder)?;
    let codes = pick_codes(all_codes, picks);
    let indexes = picks.indexes.map(|indexes| find_indexes(templates, &pages.head, all_codes, indexes));
    let mut times = vec![Vec::new(); columns.len()];
    if columns.iter().any(|open| open.column.needs_times) {
        let timed = |template: Skeleton<'_>| {
            template.columns().filter(|at| columns[*at as usize].column.needs_times).collect()
        };
        let timed: Vec<Vec<u32>> = templates.iter(&pages.head).map(timed).collect();
        for (code, time) in codes.iter().zip(picks.times) {
            timed[*code as usize].iter().for_each(|column| times[*column as usize].push(*time));
        }
    }
    let mut values = Vec::with_capacity(columns.len());
    let mut bytes = 0;
    for (number, open) in columns.iter().enumerate() {
        let indexes = indexes.as_ref().map(|indexes| indexes[number].as_slice());
        if indexes.is_some_and(<[u32]>::is_empty) {
            values.push(None);
            continue;
        }
        let decoded = open.column.values(Picks { indexes, times: &times[number] }, open.pages, decoder)?;
        bytes += decoded.entries.bytes.len();
        pages.check_size(bytes)?;
        values.push(Some(decoded));
    }
    Ok(join(templates, pages, &codes, &values, decoder)?)
}

/// The times of those values whose template uses the column. Empty if the column needs none.
pub(crate) fn times_below(
    templates: &Templates,
    column: &StoredColumn,
    number: u32,
    codes: &[u32],
    times: &[i64],
) -> Vec<i64> {
    if !column.needs_times {
        return Vec::new();
    }
    let users = templates.users(number);
    codes.iter().zip(times).filter(|(code, _)| users[**code as usize]).map(|(_, time)| *time).collect()
}
