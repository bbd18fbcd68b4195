//! Decodes the structured metadata of a chunk.

use std::borrow::Cow;
use std::sync::OnceLock;

use super::{Chunk, FEW_ROWS, Source};
use crate::batch::{Batch, has_metadata, read_extras};
use crate::column::stored::Picks;
use crate::compress::Decoder;
use crate::error::{ReadError, Section};
use crate::format::Column;
use crate::once::once;
use crate::page::optional::{NONE, OptionalTexts};
use crate::page::shapes::{self, Place, Shapes, ShapesBuilder};
use crate::page::values::ValuesPage;
use crate::reader::metadata::{MetadataColumns, Rest};
use crate::split::Value;

impl Chunk {
    /// Metadata names of all rows, without derived levels.
    pub fn metadata_names(&self, decoder: &mut Decoder) -> Result<&[Box<str>], ReadError> {
        Ok(&self.shapes(decoder)?.names)
    }

    /// The columns that [`Chunk::metadata`] may need for these names.
    pub fn metadata_columns(
        &self,
        is_wanted: impl Fn(&str) -> bool,
        decoder: &mut Decoder,
    ) -> Result<Vec<Column>, ReadError> {
        let shapes = self.shapes(decoder)?;
        let wanted = (0..).zip(&shapes.columns).filter(|(_, name)| is_wanted(&shapes.names[**name as usize]));
        let rest = shapes.has_rest.then_some(Column::MetadataRest);
        Ok(wanted.map(|(number, _)| Column::Metadata(number)).chain(rest).collect())
    }

    /// Decodes the metadata with the wanted names, and no other. With `rows`, which must ascend, other rows may lack theirs.
    pub fn metadata(
        &self,
        is_wanted: impl Fn(&str) -> bool,
        rows: Option<&[u32]>,
        decoder: &mut Decoder,
    ) -> Result<MetadataColumns<'_>, ReadError> {
        let shapes = self.shapes(decoder)?;
        let wanted: Vec<bool> = shapes.names.iter().map(|name| is_wanted(name)).collect();
        let mut columns = vec![None; shapes.columns.len()];
        let rows = rows.filter(|rows| rows.len() * FEW_ROWS < self.rows());
        for (number, name) in shapes.columns.iter().enumerate() {
            if wanted[*name as usize] {
                let is_decoded = self.columns.get().is_some_and(|columns| columns[number].get().is_some());
                columns[number] = Some(match rows.filter(|_| !is_decoded) {
                    Some(rows) => Cow::Owned(self.decode_column(number, Some(rows), decoder)?),
                    None => Cow::Borrowed(self.column(number, decoder)?),
                });
            }
        }
        let mut pairs = shapes.shapes.iter().flatten();
        let needs_rest =
            shapes.has_rest && pairs.any(|pair| pair.place == Place::Rest && wanted[pair.name as usize]);
        let rest = if needs_rest { Some(self.rest(decoder)?) } else { None };
        Ok(MetadataColumns { shapes, wanted, columns, rest })
    }

    /// Metadata of a row as it was pushed. Panics if the row does not exist.
    pub fn row_metadata(&self, row: usize, decoder: &mut Decoder) -> Result<Vec<(&str, &str)>, ReadError> {
        let shapes = self.shapes(decoder)?;
        let mut pairs = Vec::new();
        if shapes.names.is_empty() {
            return Ok(pairs);
        }
        let mut in_rest = 0;
        for pair in shapes.of_row(row) {
            let value = match pair.place {
                Place::Column(column) => self.column(column, decoder)?.get(row).unwrap_or_default(),
                Place::Rest => {
                    in_rest += 1;
                    self.rest(decoder)?.get(row, in_rest - 1)
                }
            };
            pairs.push((&*shapes.names[pair.name as usize], value));
        }
        Ok(pairs)
    }

    /// Rows that may have this pair of metadata, ascending. Reads only the columns of that name: rows that have the name
    /// outside of a column are returned whatever their value.
    pub fn rows_with_metadata(
        &self,
        name: &str,
        value: &str,
        decoder: &mut Decoder,
    ) -> Result<Vec<u32>, ReadError> {
        let mut rows = Vec::new();
        if let Source::Memory(batch) = &self.source {
            let mut metadata = Vec::new();
            for row in (0..batch.len()).filter(|row| batch.has_extras() && has_metadata(batch.extras(*row))) {
                read_extras(batch.extras(row), &mut metadata);
                if metadata.iter().any(|pair| pair.0 == name && pair.1 == value) {
                    rows.push(row as u32);
                }
            }
            return Ok(rows);
        }
        let shapes = self.shapes(decoder)?;
        let is_named = |number: u32| *shapes.names[number as usize] == *name;
        for (number, _) in shapes.columns.iter().enumerate().filter(|(_, name)| is_named(**name)) {
            let column = self.column(number, decoder)?;
            rows.extend((0..self.rows() as u32).filter(|row| column.get(*row as usize) == Some(value)));
        }
        if shapes.has_rest {
            for row in 0..self.rows() {
                if shapes.of_row(row).iter().any(|pair| pair.place == Place::Rest && is_named(pair.name)) {
                    rows.push(row as u32);
                }
            }
        }
        rows.sort_unstable();
        rows.dedup();
        Ok(rows)
    }

    fn shapes(&self, decoder: &mut Decoder) -> Result<&Shapes, ReadError> {
        once(&self.shapes, || match &self.source {
            Source::Memory(batch) => Ok(self.shapes_of(batch)),
            Source::Pages { .. } => match self.optional_page(Column::Shapes)? {
                Some(page) => Ok(shapes::decode(page, self.rows(), decoder)?),
                None => Ok(Shapes::default()),
            },
        })
    }

    /// Decodes all metadata columns at once. If two threads do this at the same time, both get the same
    /// result.
    fn shapes_of<'b>(&self, batch: &'b Batch) -> Shapes {
        if !batch.has_extras() {
            return Shapes::default();
        }
        let mut builder = ShapesBuilder::default();
        let mut metadata = Vec::new();
        for row in 0..batch.len() {
            read_extras(batch.extras(row), &mut metadata);
            builder.push(&metadata, 0);
        }
        let (shapes, columns, rest) = builder.finish();
        let text_of = |value: &Value<'b>| str::from_utf8(value.text).ok();
        self.columns.get_or_init(|| {
            let mut decoded = Vec::with_capacity(columns.len());
            for (number, values) in columns.iter().enumerate() {
                let places = shapes.places(number).unwrap_or_else(|| (0..batch.len() as u32).collect());
                let rows = places.iter().map(|place| values.get(*place as usize).and_then(text_of));
                decoded.push(OnceLock::from(OptionalTexts::from_rows(rows)));
            }
            decoded
        });
        let texts = OptionalTexts::from_rows(rest.iter().map(text_of));
        self.rest.get_or_init(|| Rest { texts, starts: shapes.rest_starts() });
        shapes
    }

    fn column(&self, number: usize, decoder: &mut Decoder) -> Result<&OptionalTexts, ReadError> {
        let shapes = self.shapes(decoder)?;
        let columns = self.columns.get_or_init(|| shapes.columns.iter().map(|_| OnceLock::new()).collect());
        once(&columns[number], || self.decode_column(number, None, decoder))
    }

    /// With `rows`, the other rows have no value.
    fn decode_column(
        &self,
        number: usize,
        rows: Option<&[u32]>,
        decoder: &mut Decoder,
    ) -> Result<OptionalTexts, ReadError> {
        let shapes = self.shapes(decoder)?;
        let page = self.page(Column::Metadata(number as u32))?;
        let count = shapes.values_at(Place::Column(number));
        let page = ValuesPage::open(page, count, Section::Metadata, decoder)?;
        let mut places = shapes.places(number);
        let mut indexes = None;
        if let Some(rows) = rows {
            let indexes = indexes.insert(Vec::new());
            let mut picked = vec![NONE; self.rows()];
            for row in rows {
                let place = places.as_ref().map_or(*row, |places| places[*row as usize]);
                if place != NONE {
                    picked[*row as usize] = indexes.len() as u32;
                    indexes.push(place);
                }
            }
            places = Some(picked);
        }
        let mut times = Vec::new();
        if page.needs_times() {
            let has_value = |row: usize| places.as_ref().is_none_or(|places| places[row] != NONE);
            times.extend(
                self.times()?.iter().enumerate().filter(|(row, _)| has_value(*row)).map(|(_, time)| *time),
            );
        }
        let values = page.values(Picks { indexes: indexes.as_deref(), times: &times }, decoder)?;
        Ok(OptionalTexts::new(places, values, Section::Metadata)?)
    }

    fn rest(&self, decoder: &mut Decoder) -> Result<&Rest, ReadError> {
        let shapes = self.shapes(decoder)?;
        once(&self.rest, || {
            let page = self.page(Column::MetadataRest)?;
            let count = shapes.values_at(Place::Rest);
            let page = ValuesPage::open(page, count, Section::Metadata, decoder)?;
            let values = page.values(Picks { indexes: None, times: &[] }, decoder)?;
            Ok(Rest {
                texts: OptionalTexts::new(None, values, Section::Metadata)?,
                starts: shapes.rest_starts(),
            })
        })
    }
}
