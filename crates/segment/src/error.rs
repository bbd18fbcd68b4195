//! Errors for segments that are damaged or cannot be read.

use std::fmt;

use larch_types::ErrorKind;

/// Part of a segment, named in errors and size reports.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Section {
    Header,
    Trailer,
    Footer,
    Directory,
    Symbols,
    StreamIds,
    Series,
    Postings,
    Histograms,
    MetadataNames,
    LineBytes,
    Filter,
    FilterPages,
    Pages,
    Lengths,
    Times,
    Streams,
    Stamps,
    Levels,
    Shapes,
    Metadata,
    Lines,
}

impl Section {
    pub const fn name(self) -> &'static str {
        match self {
            Self::Header => "header",
            Self::Trailer => "trailer",
            Self::Footer => "footer",
            Self::Directory => "directory",
            Self::Symbols => "symbols",
            Self::StreamIds => "stream ids",
            Self::Series => "series",
            Self::Postings => "postings",
            Self::Histograms => "histograms",
            Self::MetadataNames => "metadata names",
            Self::LineBytes => "line bytes",
            Self::Filter => "filter",
            Self::FilterPages => "filter pages",
            Self::Pages => "pages",
            Self::Lengths => "lengths",
            Self::Times => "times",
            Self::Streams => "streams",
            Self::Stamps => "stamps",
            Self::Levels => "levels",
            Self::Shapes => "shapes",
            Self::Metadata => "metadata",
            Self::Lines => "lines",
        }
    }
}

impl fmt::Display for Section {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// Damaged or invalid bytes. Callers add the name of the object.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("corrupt segment: {section}: {what}")]
pub struct Corrupt {
    pub section: Section,
    pub what: &'static str,
}

impl Corrupt {
    pub(crate) const fn new(section: Section, what: &'static str) -> Self {
        Self { section, what }
    }

    pub const fn kind(&self) -> ErrorKind {
        ErrorKind::Corrupt
    }
}

/// Reasons why a segment could not be opened.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum OpenError {
    #[error(transparent)]
    Corrupt(#[from] Corrupt),
    /// The caller read too little of the object's end. Reading once more from `from` to the end is enough.
    #[error("the tail starts earlier than the bytes that were read: read from byte {from}")]
    Short { from: u64 },
    #[error(
        "the segment has format version {found}, but this program reads only version {supported}: use the build of Larch \
         that wrote it"
    )]
    Version { found: u16, supported: u16 },
    #[error(
        "the segment requires section {section}, which this program does not support: use the build of Larch that wrote it"
    )]
    UnknownSection { section: u64 },
}

impl OpenError {
    /// Whether another build of Larch wrote the segment. It may be intact, so nobody must replace or remove it.
    pub const fn is_other_format(&self) -> bool {
        matches!(self, Self::Version { .. } | Self::UnknownSection { .. })
    }

    pub const fn kind(&self) -> ErrorKind {
        match self {
            Self::Corrupt(_) => ErrorKind::Corrupt,
            Self::Short { .. } => ErrorKind::Internal,
            Self::Version { .. } | Self::UnknownSection { .. } => ErrorKind::Unprocessable,
        }
    }
}

/// Reasons why a column of a chunk could not be read.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum ReadError {
    #[error(transparent)]
    Corrupt(#[from] Corrupt),
    /// The caller did not fetch the page of this column.
    #[error("page of column {0} was not fetched")]
    NotFetched(Section),
}

impl ReadError {
    pub const fn kind(&self) -> ErrorKind {
        match self {
            Self::Corrupt(_) => ErrorKind::Corrupt,
            Self::NotFetched(_) => ErrorKind::Internal,
        }
    }
}
