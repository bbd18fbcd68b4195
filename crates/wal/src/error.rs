//! Errors of the log.

use std::fmt;
use std::io;
use std::sync::Arc;

use larch_types::ErrorKind;

use crate::dir::LockError;
use crate::frame::MAX_RECORD_BYTES;

/// The record was rejected. It may still appear after a restart.
#[derive(Debug, Clone, thiserror::Error)]
pub enum AppendError {
    #[error("a record of {bytes} bytes exceeds the write-ahead log's limit of {MAX_RECORD_BYTES} bytes")]
    TooLarge { bytes: usize },
    #[error("the disk of the write-ahead log is too slow: {bytes} bytes in {records} records are waiting")]
    Busy { bytes: u64, records: usize },
    #[error("{0}")]
    Full(FullReason),
    #[error("the write-ahead log is closed")]
    Closed,
    #[error(
        "the write-ahead log was deleted or moved while the process is running, so a crash would lose new rows: restart \
         the process; it uploads the rows in its memory first"
    )]
    Deleted,
    #[error("{step} the write-ahead log")]
    Failed { step: Step, source: Arc<io::Error> },
}

impl AppendError {
    pub fn kind(&self) -> ErrorKind {
        match self {
            Self::TooLarge { .. } => ErrorKind::TooLarge,
            Self::Full(_) => ErrorKind::TooMany,
            Self::Failed { source, .. } if is_full(source) => ErrorKind::TooMany,
            Self::Busy { .. } | Self::Closed | Self::Deleted | Self::Failed { .. } => ErrorKind::Unavailable,
        }
    }
}

pub(crate) fn is_full(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded)
}

/// Why only reserved records are accepted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FullReason {
    Budget { used: u64, limit: u64 },
    Disk { used_percent: u64, limit_percent: u64 },
}

impl fmt::Display for FullReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Budget { used, limit } => write!(
                f,
                "the write-ahead log is full ({used} of {limit} bytes): retry after some rows are uploaded"
            ),
            Self::Disk { used_percent, limit_percent } => write!(
                f,
                "the disk of the write-ahead log is {used_percent} % full, and the limit is {limit_percent} %: retry \
                 after space is freed"
            ),
        }
    }
}

/// The disk operation that failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Step {
    Begin,
    Write,
    Sync,
    Remove,
}

impl Step {
    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Begin => "begin",
            Self::Write => "write",
            Self::Sync => "sync",
            Self::Remove => "remove",
        }
    }
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Begin => "create a file of",
            Self::Write => "write to",
            Self::Sync => "sync",
            Self::Remove => "remove a file of",
        })
    }
}

/// The log cannot be opened.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    #[error("lock the directory of the write-ahead log")]
    Lock(#[source] LockError),
    #[error("{action} of the write-ahead log")]
    Io { action: &'static str, source: io::Error },
    #[error("read {file} of the write-ahead log")]
    Read { file: String, source: io::Error },
    #[error(
        "{file} has version {version} of the log format, but this program reads only version {supported}: use the \
         build of Larch that wrote it"
    )]
    Version { file: String, version: u16, supported: u16 },
    #[error("the file node contains no node id: restore it, or delete it to start as a new node")]
    Node,
    #[error("record numbers are used up after {file}")]
    NumbersUsedUp { file: String },
}

/// Replay stopped before the end of the log.
#[derive(Debug, thiserror::Error)]
pub enum ReplayError<E> {
    #[error("read {file} of the write-ahead log")]
    Read { file: String, source: io::Error },
    #[error("apply a record of the write-ahead log")]
    Visit(#[source] E),
}
