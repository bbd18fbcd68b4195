//! Errors of SQL statements.

use larch_proto::Failure;
use larch_types::{ByteSize, ErrorKind, Span};

#[derive(Debug, Clone, PartialEq, thiserror::Error)]
pub(crate) enum SqlError {
    /// Its status is 501.
    #[error(
        "SQL needs the program larch-sql, which is neither beside this server's binary nor at sql.binary; the image and \
         the release archives have it, or run `cargo install --locked --path services/sql --features engine` for an \
         installed server, or `cargo build --release -p larch-sql --features engine` for one that `cargo run` starts"
    )]
    NotInstalled,
    #[error("cannot start larch-sql: {0}")]
    Start(String),
    #[error("larch-sql ended during the statement ({0}); try again")]
    Ended(String),
    #[error("larch-sql sent an invalid message: {0}; it must have the version of this server")]
    Protocol(&'static str),
    /// A mistake in the statement, mostly.
    #[error("{}", .0.text)]
    Failed(Failure),
    #[error(
        "the statement needs more memory than sql.max_statement_memory ({}); narrow its time range, name fewer columns, \
         or name the smaller table of a join first", .0.to_iec()
    )]
    StatementMemory(ByteSize),
    #[error(
        "all statements together need more memory than sql.max_memory ({}), and this is the largest; try again later, or \
         narrow its time range", .0.to_iec()
    )]
    AllMemory(ByteSize),
    #[error("the statement took longer than query_timeout ({}); narrow its time range", .0.to_prometheus())]
    Timeout(Span),
    #[error(
        "the statement waited for other statements until its query_timeout; sql.max_statements_per_tenant and \
         sql.max_statements limit how many run at once"
    )]
    Busy,
    #[error(
        "the statement of a rule needs a lower time bound for each table, such as `timestamp > now() - 5m`"
    )]
    NoStart,
    #[error("the rows of a single timestamp take more than 32 MB; name fewer columns, or add conditions")]
    DenseRows,
    #[error("the result would be incomplete ({0}); the format json returns it with this warning")]
    Incomplete(String),
}

impl SqlError {
    pub(crate) fn kind(&self) -> ErrorKind {
        match self {
            Self::Failed(failure) => failure.kind,
            Self::NotInstalled | Self::StatementMemory(_) | Self::NoStart | Self::DenseRows => {
                ErrorKind::Invalid
            }
            Self::AllMemory(_) | Self::Busy => ErrorKind::TooMany,
            Self::Start(_) | Self::Ended(_) | Self::Incomplete(_) => ErrorKind::Unavailable,
            Self::Protocol(_) => ErrorKind::Internal,
            Self::Timeout(_) => ErrorKind::Timeout,
        }
    }
}
