//! Reads the structured metadata and levels of rows, as far as a query needs them.

use larch_logql::LabelNeed;
use larch_segment::{Chunk, Decoder, MetadataColumns, OptionalTexts, ReadError};

/// Which columns besides the line a range reads from a chunk.
#[derive(Debug, Clone, Copy)]
pub(crate) struct MetadataUse<'p> {
    pub(crate) names: MetadataNames<'p>,
    pub(crate) level: bool,
}

#[derive(Debug, Clone, Copy)]
pub(crate) enum MetadataNames<'p> {
    None,
    /// Those that can change these labels.
    For(&'p LabelNeed),
    All,
}

/// Whether metadata with this name can change the labels.
pub(crate) fn is_needed(labels: &LabelNeed, name: &str) -> bool {
    let LabelNeed::Only(names) = labels else { return true };
    // Whether error details are shown depends on whether the row has any metadata. The last
    // test is for `a_extracted_extracted`: the names then have `a_extracted`, but not `a`.
    is_error_label(name)
        || names.contains("__error_details__")
        || names.contains(name)
        || names.iter().any(|needed| needed.strip_suffix("_extracted") == Some(name))
}

/// Clients can push metadata with these names, and it acts like an error of the pipeline.
pub(crate) fn is_error_label(name: &str) -> bool {
    matches!(name, "__error__" | "__error_details__")
}

impl MetadataUse<'_> {
    pub(crate) const ALL: Self = Self { names: MetadataNames::All, level: true };

    pub(crate) const fn is_all(self) -> bool {
        matches!(self.names, MetadataNames::All) && self.level
    }

    /// Decodes these columns, at least for the ascending `rows`.
    pub(crate) fn decode<'c>(
        self,
        chunk: &'c Chunk,
        rows: Option<&[u32]>,
        decoder: &mut Decoder,
    ) -> Result<ChunkMetadata<'c>, ReadError> {
        let columns = match self.names {
            MetadataNames::None => None,
            MetadataNames::For(labels) => {
                Some(chunk.metadata(|name| is_needed(labels, name), rows, decoder)?)
            }
            MetadataNames::All => Some(chunk.metadata(|_| true, rows, decoder)?),
        };
        Ok(ChunkMetadata { columns, levels: if self.level { Some(chunk.levels(decoder)?) } else { None } })
    }
}

/// The used metadata and levels of all rows of a chunk.
pub(crate) struct ChunkMetadata<'c> {
    pub(crate) columns: Option<MetadataColumns<'c>>,
    pub(crate) levels: Option<&'c OptionalTexts>,
}

impl ChunkMetadata<'_> {
    /// The columns in the order in which a row gets them, with the level last. `None` if the columns do not tell that order
    /// where it matters: if the stream has `a`, then the later one of `a` and `a_extracted` wins.
    pub(crate) fn named_columns(&self) -> Option<Vec<(&str, &OptionalTexts)>> {
        let mut named = Vec::new();
        if let Some(columns) = &self.columns {
            let has_stem =
                |name: &str| columns.names().any(|stem| name.strip_suffix("_extracted") == Some(stem));
            named.extend(columns.columns().filter(|_| !columns.names().any(has_stem))?);
        }
        named.extend(self.levels.map(|levels| ("detected_level", levels)));
        Some(named)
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
    pub(crate) fn of(ChunkMetadata { columns, levels }: &'c ChunkMetadata<'c>, rows: &[u32]) -> Self {
        let mut read = Self::default();
        if let Some(columns) = columns.as_ref().filter(|columns| columns.names().next().is_some()) {
            for row in rows {
                read.starts.push(read.pairs.len() as u32);
                columns.add_pairs(*row as usize, &mut read.pairs);
            }
            read.starts.push(read.pairs.len() as u32);
        }
        if let Some(levels) = levels {
            read.levels.extend(rows.iter().map(|row| levels.get(*row as usize)));
        }
        read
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
