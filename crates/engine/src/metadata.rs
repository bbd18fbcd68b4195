//! Reads the structured metadata and levels of rows, as far as a query needs them.

use larch_segment::{Chunk, Decoder, MetadataColumns, OptionalTexts, ReadError};

use crate::range::{RangePlan, is_error_label};

/// Which columns besides the line a range reads from a chunk.
#[derive(Debug, Clone, Copy)]
pub(crate) struct MetadataUse<'p> {
    pub(crate) names: MetadataNames<'p>,
    pub(crate) level: bool,
}

#[derive(Debug, Clone, Copy)]
pub(crate) enum MetadataNames<'p> {
    None,
    NeededBy(&'p RangePlan),
    All,
}

impl<'p> MetadataUse<'p> {
    pub(crate) const ALL: Self = Self { names: MetadataNames::All, level: true };

    pub(crate) fn new(plan: &'p RangePlan, chunk: &Chunk, decoder: &mut Decoder) -> Result<Self, ReadError> {
        let names = if plan.volume.is_some() { &[] } else { chunk.metadata_names(decoder)? };
        if names.iter().any(|name| is_error_label(name)) {
            return Ok(Self::ALL);
        }
        let needs_any = names.iter().any(|name| plan.needs_metadata(name));
        let names = if needs_any { MetadataNames::NeededBy(plan) } else { MetadataNames::None };
        Ok(Self { names, level: plan.needs_metadata("detected_level") })
    }

    pub(crate) const fn has_metadata(self) -> bool {
        !matches!(self.names, MetadataNames::None)
    }

    pub(crate) const fn is_none(self) -> bool {
        !self.has_metadata() && !self.level
    }

    pub(crate) const fn is_all(self) -> bool {
        matches!(self.names, MetadataNames::All) && self.level
    }

    /// Decodes these columns.
    pub(crate) fn decode<'c>(
        self,
        chunk: &'c Chunk,
        decoder: &mut Decoder,
    ) -> Result<ChunkMetadata<'c>, ReadError> {
        let columns = match self.names {
            MetadataNames::None => None,
            MetadataNames::NeededBy(plan) => Some(chunk.metadata(|name| plan.needs_metadata(name), decoder)?),
            MetadataNames::All => Some(chunk.metadata(|_| true, decoder)?),
        };
        Ok(ChunkMetadata { columns, levels: if self.level { Some(chunk.levels(decoder)?) } else { None } })
    }
}

/// The used metadata and levels of all rows of a chunk.
pub(crate) struct ChunkMetadata<'c> {
    pub(crate) columns: Option<MetadataColumns<'c>>,
    pub(crate) levels: Option<&'c OptionalTexts>,
}

impl<'c> ChunkMetadata<'c> {
    /// Replaces `pairs` by the metadata of the row, and returns its level.
    pub(crate) fn read(&self, row: usize, pairs: &mut Vec<(&'c str, &'c str)>) -> Option<&'c str> {
        pairs.clear();
        if let Some(columns) = &self.columns {
            columns.add_pairs(row, pairs);
        }
        self.levels?.get(row)
    }
}

/// The metadata and levels of a list of rows. Methods take an index into that list.
#[derive(Debug, Default)]
pub(crate) struct RowsMetadata<'c> {
    pairs: Vec<(&'c str, &'c str)>,
    /// Where the pairs of each row start in `pairs`, and the end. Empty if no row has metadata.
    starts: Vec<u32>,
    levels: Vec<Option<&'c str>>,
}

impl<'c> RowsMetadata<'c> {
    pub(crate) fn read(
        chunk: &'c Chunk,
        rows: &[u32],
        uses: MetadataUse<'_>,
        decoder: &mut Decoder,
    ) -> Result<Self, ReadError> {
        let (mut read, ChunkMetadata { columns, levels }) = (Self::default(), uses.decode(chunk, decoder)?);
        if let Some(columns) = columns.filter(|columns| columns.names().next().is_some()) {
            for row in rows {
                read.starts.push(read.pairs.len() as u32);
                columns.add_pairs(*row as usize, &mut read.pairs);
            }
            read.starts.push(read.pairs.len() as u32);
        }
        if let Some(levels) = levels {
            read.levels.extend(rows.iter().map(|row| levels.get(*row as usize)));
        }
        Ok(read)
    }

    pub(crate) fn pairs(&self, index: usize) -> &[(&'c str, &'c str)] {
        match (self.starts.get(index), self.starts.get(index + 1)) {
            (Some(start), Some(end)) => &self.pairs[*start as usize..*end as usize],
            _ => &[],
        }
    }

    pub(crate) fn level(&self, index: usize) -> Option<&'c str> {
        self.levels.get(index).copied().flatten()
    }
}
