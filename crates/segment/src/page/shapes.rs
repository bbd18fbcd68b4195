//! Metadata names of each row. Rows with the same names in the same order have the same *shape*, and a chunk
//! has few shapes.
//!
//! Values are stored apart, in one page per metadata column:
//!
//! ```text
//! row 0  trace_id=a1 user=7       shape 0: trace_id, user
//! row 1  trace_id=b2              shape 1: trace_id
//! row 2  trace_id=c3 user=8       shape 0
//!
//! column 0 (trace_id)  a1 b2 c3
//! column 1 (user)      7 8
//! ```
//!
//! A name that occurs twice in a shape gets two columns. Values beyond the first 256 columns share one page.
//!
//! `codec · blob(names varint · (length · text)* · shapes varint · (pairs varint · name varint*)* · shape of
//! each row, bit-packed)`.

use crate::compress::{Decoder, Encoder};
use crate::error::{Corrupt, Section};
use crate::pack::{pack, packed_len, unpack, width_of};
use crate::page::codec;
use crate::split::Value;
use crate::wire::{Cursor, put_bytes, put_varint};

/// Maximum number of metadata columns per chunk. Each takes some 15 bytes in the directory, and a chunk with
/// more names is not read column by column.
const MAX_COLUMNS: usize = 256;

/// Maximum number of metadata pairs, over all shapes and over all rows. Chunks close long before, as a pair
/// takes at least three bytes.
const MAX_PAIRS: usize = 4 << 20;

/// Location of a value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Place {
    Column(usize),
    Rest,
}

/// Metadata pair of a shape.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Pair {
    /// Index into the names.
    pub(crate) name: u32,
    pub(crate) place: Place,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Shapes {
    pub(crate) names: Vec<Box<str>>,
    pub(crate) shapes: Vec<Vec<Pair>>,
    /// The shape of each row.
    pub(crate) rows: Vec<u32>,
    /// Number of rows of each shape.
    uses: Vec<usize>,
    /// Name of each column.
    pub(crate) columns: Vec<u32>,
    pub(crate) has_rest: bool,
}

impl Shapes {
    /// Number of values that rows have at this place.
    pub(crate) fn values_at(&self, place: Place) -> usize {
        let in_shape = |shape: &Vec<Pair>| shape.iter().filter(|pair| pair.place == place).count();
        self.shapes.iter().zip(&self.uses).map(|(shape, rows)| in_shape(shape) * rows).sum()
    }

    /// For each row the index of its value within the column; `u32::MAX` if it has none. `None` if all rows have one.
    pub(crate) fn places(&self, column: usize) -> Option<Vec<u32>> {
        let place = Place::Column(column);
        let has_it: Vec<bool> =
            self.shapes.iter().map(|shape| shape.iter().any(|pair| pair.place == place)).collect();
        if !has_it.contains(&false) {
            return None;
        }
        let mut places = Vec::with_capacity(self.rows.len());
        let mut next = 0;
        for shape in &self.rows {
            if has_it[*shape as usize] {
                places.push(next);
                next += 1;
            } else {
                places.push(u32::MAX);
            }
        }
        Some(places)
    }

    /// For each row the index of its first value among those without a column.
    pub(crate) fn rest_starts(&self) -> Vec<u32> {
        let in_rest =
            |shape: &Vec<Pair>| shape.iter().filter(|pair| pair.place == Place::Rest).count() as u32;
        let counts: Vec<u32> = self.shapes.iter().map(in_rest).collect();
        let mut starts = Vec::with_capacity(self.rows.len());
        let mut next = 0;
        for shape in &self.rows {
            starts.push(next);
            next += counts[*shape as usize];
        }
        starts
    }

    pub(crate) fn of_row(&self, row: usize) -> &[Pair] {
        &self.shapes[self.rows[row] as usize]
    }

    fn from_names(names: Vec<Box<str>>, shapes: &[Vec<u32>], rows: Vec<u32>) -> Self {
        let mut uses = vec![0; shapes.len()];
        match &mut uses[..] {
            [only] => *only = rows.len(),
            uses => rows.iter().for_each(|shape| uses[*shape as usize] += 1),
        }
        // By name: its columns, and how often the current shape had it.
        let mut columns = vec![Vec::new(); names.len()];
        let mut seen = vec![0; names.len()];
        let mut all = Self { names, shapes: Vec::new(), rows, uses, columns: Vec::new(), has_rest: false };
        for shape in shapes {
            let mut pairs = Vec::with_capacity(shape.len());
            for name in shape {
                let of_name = &mut columns[*name as usize];
                let before = &mut seen[*name as usize];
                if *before == of_name.len() && all.columns.len() < MAX_COLUMNS {
                    of_name.push(all.columns.len());
                    all.columns.push(*name);
                }
                let place = of_name.get(*before).map_or(Place::Rest, |column| Place::Column(*column));
                *before += 1;
                all.has_rest |= place == Place::Rest;
                pairs.push(Pair { name: *name, place });
            }
            shape.iter().for_each(|name| seen[*name as usize] = 0);
            all.shapes.push(pairs);
        }
        all
    }
}

/// Collects the shapes and values of all rows.
#[derive(Default)]
pub(crate) struct ShapesBuilder<'a> {
    names: foldhash::HashMap<&'a str, u32>,
    name_list: Vec<Box<str>>,
    shapes: foldhash::HashMap<Vec<u32>, u32>,
    shape_list: Vec<Vec<u32>>,
    rows: Vec<u32>,
    values: Vec<Value<'a>>,
    /// The names of the last row.
    last: Vec<&'a str>,
}

impl<'a> ShapesBuilder<'a> {
    pub(crate) fn push(&mut self, metadata: &[(&'a str, &'a str)], time: i64) {
        self.values.extend(metadata.iter().map(|(_, value)| Value { text: value.as_bytes(), time }));
        let names = metadata.iter().map(|(name, _)| *name);
        if let Some(last) = self.rows.last().filter(|_| names.clone().eq(self.last.iter().copied())) {
            self.rows.push(*last);
            return;
        }
        self.last.clear();
        self.last.extend(names);
        let mut shape = Vec::with_capacity(metadata.len());
        for (name, _) in metadata {
            let next = self.name_list.len() as u32;
            let id = *self.names.entry(name).or_insert(next);
            if id == next {
                self.name_list.push((*name).into());
            }
            shape.push(id);
        }
        let next = self.shape_list.len() as u32;
        let id = match self.shapes.get(&shape) {
            Some(id) => *id,
            None => {
                self.shape_list.push(shape.clone());
                self.shapes.insert(shape, next);
                next
            }
        };
        self.rows.push(id);
    }

    /// Returns the shapes, the values of each column, and the values without a column.
    pub(crate) fn finish(self) -> (Shapes, Vec<Vec<Value<'a>>>, Vec<Value<'a>>) {
        let shapes = Shapes::from_names(self.name_list, &self.shape_list, self.rows);
        let mut columns = vec![Vec::new(); shapes.columns.len()];
        let mut rest = Vec::new();
        let mut values = self.values.into_iter();
        for row in 0..shapes.rows.len() {
            for (pair, value) in shapes.of_row(row).iter().zip(&mut values) {
                match pair.place {
                    Place::Column(column) => columns[column].push(value),
                    // With the time 0, a prediction from it needs no times to decode.
                    Place::Rest => rest.push(Value { time: 0, ..value }),
                }
            }
        }
        (shapes, columns, rest)
    }
}

pub(crate) fn encode(shapes: &Shapes, encoder: &mut Encoder) -> Vec<u8> {
    let mut plain = Vec::new();
    put_varint(&mut plain, shapes.names.len() as u64);
    for name in &shapes.names {
        put_bytes(&mut plain, name.as_bytes());
    }
    put_varint(&mut plain, shapes.shapes.len() as u64);
    for shape in &shapes.shapes {
        put_varint(&mut plain, shape.len() as u64);
        for pair in shape {
            put_varint(&mut plain, u64::from(pair.name));
        }
    }
    pack(shapes.rows.iter().map(|shape| u64::from(*shape)), row_width(shapes.shapes.len()), &mut plain);
    let mut out = vec![codec::SHAPES];
    encoder.put_blob(&mut out, &plain);
    out
}

const fn row_width(shapes: usize) -> u32 {
    width_of(shapes.saturating_sub(1) as u64)
}

pub(crate) fn decode(page: &[u8], rows: usize, decoder: &mut Decoder) -> Result<Shapes, Corrupt> {
    let mut cursor = Cursor::new(page, Section::Shapes);
    if cursor.u8()? != codec::SHAPES {
        return Err(cursor.corrupt("unknown codec"));
    }
    let plain = decoder.blob(&mut cursor)?;
    let mut cursor = Cursor::new(&plain, Section::Shapes);
    let count = cursor.at_most(MAX_PAIRS)?;
    let mut names: Vec<Box<str>> = Vec::new();
    for _ in 0..count {
        names.push(cursor.text()?.into());
    }
    // Every shape belongs to at least one row.
    let count = cursor.at_most(rows)?;
    let mut shapes = Vec::with_capacity(count);
    let mut pairs_left = MAX_PAIRS;
    for _ in 0..count {
        let pairs = cursor.at_most(pairs_left)?;
        pairs_left -= pairs;
        let mut shape = Vec::new();
        for _ in 0..pairs {
            match cursor.u32()? {
                name if (name as usize) < names.len() => shape.push(name),
                _ => return Err(cursor.corrupt("name out of range")),
            }
        }
        shapes.push(shape);
    }
    let width = row_width(shapes.len());
    let packed = cursor.take(packed_len(rows, width))?;
    let mut row_shapes = Vec::new();
    cursor.finish()?;
    if width > 0 {
        unpack(packed, width, rows, |shape| row_shapes.push(shape as u32));
    }
    row_shapes.resize(rows, 0);
    if rows > 0 && row_shapes.iter().fold(0, |last, shape| last.max(*shape)) as usize >= shapes.len() {
        return Err(cursor.corrupt("shape out of range"));
    }
    let all = Shapes::from_names(names, &shapes, row_shapes);
    if shapes.iter().zip(&all.uses).map(|(shape, rows)| shape.len() * rows).sum::<usize>() > MAX_PAIRS {
        return Err(cursor.corrupt("too many metadata pairs"));
    }
    Ok(all)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shapes_round_trip() {
        let wide: Vec<(String, String)> = (0..300).map(|i| (format!("n{i}"), format!("v{i}"))).collect();
        let wide: Vec<(&str, &str)> = wide.iter().map(|(n, v)| (n.as_str(), v.as_str())).collect();
        let rows: [&[(&str, &str)]; 5] =
            [&[("a", "1"), ("b", "2")], &[], &[("a", "3"), ("a", "4")], &wide, &[]];
        let mut builder = ShapesBuilder::default();
        for row in rows {
            builder.push(row, 0);
        }
        let (shapes, columns, rest) = builder.finish();
        assert_eq!(columns.len(), MAX_COLUMNS);
        let texts = |column: usize| columns[column].iter().map(|value| value.text).collect::<Vec<_>>();
        assert_eq!(texts(0), [b"1", b"3"], "first a");
        assert_eq!(texts(2), [b"4"], "second a");
        assert_eq!(rest.len(), 300 - (MAX_COLUMNS - 3));
        assert_eq!(shapes.values_at(Place::Rest), rest.len());
        let page = encode(&shapes, &mut Encoder::new(1));
        assert_eq!(decode(&page, 5, &mut Decoder::new()).unwrap(), shapes);
        assert!(decode(&page, 50, &mut Decoder::new()).is_err());
    }

    /// A page of a few bytes that claims very many pairs for each of many rows.
    #[test]
    fn too_many_pairs_are_refused() {
        let pairs = 1000;
        let mut plain = vec![1, 1, b'a', 1];
        put_varint(&mut plain, pairs);
        plain.extend((0..pairs).map(|_| 0));
        let mut page = vec![codec::SHAPES];
        Encoder::new(1).put_blob(&mut page, &plain);
        assert!(decode(&page, MAX_PAIRS / pairs as usize, &mut Decoder::new()).is_ok());
        assert!(decode(&page, MAX_PAIRS / pairs as usize + 1, &mut Decoder::new()).is_err());
    }
}
