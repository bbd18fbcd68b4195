//! Error kinds, and the table that maps them to HTTP and gRPC status codes.

/// Category of an error, which tells a caller how to react. Every error type has a `kind` method.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum ErrorKind {
    /// The request is wrong and fails every time. This includes exceeded query limits.
    Invalid,
    Unauthenticated,
    Forbidden,
    NotFound,
    Conflict,
    TooLarge,
    Unprocessable,
    /// A rate limit or a quota is exhausted. The same request may succeed later.
    TooMany,
    Cancelled,
    /// Stored data fails a checksum or format check.
    Corrupt,
    Internal,
    Unavailable,
    Timeout,
}

/// Names and status codes of an error kind.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct KindRow {
    pub kind: ErrorKind,
    /// Name in logs and metrics.
    pub name: &'static str,
    pub http: u16,
    /// gRPC status code.
    pub grpc: i32,
    /// Whether a retry of the same request can succeed.
    pub retryable: bool,
}

const fn row(kind: ErrorKind, name: &'static str, http: u16, grpc: i32, retryable: bool) -> KindRow {
    KindRow { kind, name, http, grpc, retryable }
}

/// Rows are in the order of the enum, so that a kind is its own index. gRPC codes are distinct, so that a
/// kind survives a gRPC call unchanged.
const TABLE: [KindRow; 13] = [
    row(ErrorKind::Invalid, "invalid", 400, 3, false),
    row(ErrorKind::Unauthenticated, "unauthenticated", 401, 16, false),
    row(ErrorKind::Forbidden, "forbidden", 403, 7, false),
    row(ErrorKind::NotFound, "not_found", 404, 5, false),
    row(ErrorKind::Conflict, "conflict", 409, 6, false),
    row(ErrorKind::TooLarge, "too_large", 413, 11, false),
    row(ErrorKind::Unprocessable, "unprocessable", 422, 9, false),
    row(ErrorKind::TooMany, "too_many", 429, 8, true),
    row(ErrorKind::Cancelled, "cancelled", 499, 1, false),
    row(ErrorKind::Corrupt, "corrupt", 500, 15, false),
    row(ErrorKind::Internal, "internal", 500, 13, false),
    row(ErrorKind::Unavailable, "unavailable", 503, 14, true),
    row(ErrorKind::Timeout, "timeout", 504, 4, true),
];

/// Joins an error and its causes: `read config: open larch.yaml: permission denied`.
pub fn with_causes(error: &dyn std::error::Error) -> String {
    let mut text = error.to_string();
    let mut cause = error.source();
    while let Some(error) = cause {
        text.push_str(&format!(": {error}"));
        cause = error.source();
    }
    text
}

impl ErrorKind {
    pub const fn row(self) -> KindRow {
        TABLE[self as usize]
    }

    pub const fn table() -> &'static [KindRow] {
        &TABLE
    }

    pub const fn name(self) -> &'static str {
        self.row().name
    }

    pub const fn http(self) -> u16 {
        self.row().http
    }

    pub const fn grpc(self) -> i32 {
        self.row().grpc
    }

    pub const fn is_retryable(self) -> bool {
        self.row().retryable
    }

    /// Converts a gRPC status code back. Larch never sends other codes; they come from a proxy or library
    /// between two processes.
    pub fn from_grpc(code: i32) -> Self {
        for row in &TABLE {
            if row.grpc == code {
                return row.kind;
            }
        }
        Self::Internal
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn kinds_survive_a_grpc_call() {
        for (index, row) in ErrorKind::table().iter().enumerate() {
            assert_eq!(row.kind as usize, index);
            assert_eq!(row.kind.row(), *row);
            assert_eq!(ErrorKind::from_grpc(row.grpc), row.kind, "gRPC codes are distinct");
        }
        assert_eq!(ErrorKind::from_grpc(2), ErrorKind::Internal);
    }
}
