//! Reasons for a nonzero exit code.

use std::fmt::Display;
use std::io;
use std::path::Path;

use http::StatusCode;
use larch_client::{ClientError, SetupError};
use larch_launch::ToolError;

/// Exit code after Ctrl-C, as shells report it.
pub(crate) const INTERRUPTED: u8 = 130;

#[derive(Debug, thiserror::Error)]
pub(crate) enum Failure {
    /// The command ran and found a difference or a problem. This is its report, which goes to stdout and may be empty.
    #[error("{0}")]
    Problems(String),
    /// The command failed for any other reason.
    #[error("{0}")]
    Command(String),
    /// An argument, a query or an input file is invalid.
    #[error("{0}")]
    Usage(String),
    /// The server or the network failed.
    #[error("{0}")]
    Server(String),
    /// The server refused the credentials or the tenant.
    #[error("{0}")]
    Denied(String),
    #[error("interrupted")]
    Interrupted,
    /// The reader of stdout has enough, as `head` has. This is no error.
    #[error("stdout is closed")]
    BrokenPipe,
}

impl Failure {
    /// An input file cannot be read or is invalid.
    pub(crate) fn input(path: &Path, problem: impl Display) -> Self {
        Self::Usage(format!("{}: {problem}", path.display()))
    }

    /// A file cannot be written.
    pub(crate) fn write(path: &Path, error: io::Error) -> Self {
        Self::Command(format!("cannot write {}: {error}", path.display()))
    }

    /// Changes the text, and keeps the exit code.
    pub(crate) fn reword(mut self, change: impl FnOnce(&str) -> String) -> Self {
        if let Self::Command(text) | Self::Usage(text) | Self::Server(text) | Self::Denied(text) = &mut self {
            *text = change(text);
        }
        self
    }

    pub(crate) fn exit_code(&self) -> u8 {
        match self {
            Self::BrokenPipe => 0,
            Self::Problems(_) | Self::Command(_) => 1,
            Self::Usage(_) => 2,
            Self::Server(_) => 3,
            Self::Denied(_) => 4,
            Self::Interrupted => INTERRUPTED,
        }
    }
}

impl From<ToolError> for Failure {
    fn from(error: ToolError) -> Self {
        Self::Usage(error.to_string())
    }
}

impl From<ClientError> for Failure {
    fn from(error: ClientError) -> Self {
        match &error {
            ClientError::Status { status, text } => match *status {
                StatusCode::UNAUTHORIZED if text.contains("no org id") => {
                    Self::Denied("the server needs a tenant: set --tenant or LARCH_TENANT".to_owned())
                }
                StatusCode::UNAUTHORIZED => Self::Denied(format!(
                    "{error}\nSet LARCH_TOKEN to a key or a token, or set LARCH_USERNAME and LARCH_PASSWORD. They are not sent to LOKI_ADDR, or to another server than LARCH_ADDR."
                )),
                StatusCode::FORBIDDEN if text.contains("needs the role") => Self::Denied(format!(
                    "{error}\n`larchctl whoami` shows your grants. To use another key, set LARCH_TOKEN."
                )),
                StatusCode::FORBIDDEN => Self::Denied(error.to_string()),
                _ if error.is_over_budget() => Self::Denied(error.to_string()),
                StatusCode::BAD_REQUEST if text.starts_with("no org id") => Self::Usage(
                    "the credential has several tenants: choose one with --tenant or LARCH_TENANT".to_owned(),
                ),
                StatusCode::BAD_REQUEST | StatusCode::PAYLOAD_TOO_LARGE => Self::Usage(text.clone()),
                StatusCode::NOT_FOUND if text.starts_with("404 page") => Self::Server(format!(
                    "{error}\nCheck the address, which has no path such as /loki/api/v1/push: --addr or LARCH_ADDR."
                )),
                _ => Self::Server(error.to_string()),
            },
            ClientError::Broken { cause, .. } if cause.contains("invalid HTTP version") => {
                Self::Server(format!("{error}\nIf the server uses TLS, begin its address with https://."))
            }
            ClientError::Decode(_) => Self::Server(format!(
                "{error}\nCheck that the address is that of the HTTP port: --addr or LARCH_ADDR."
            )),
            ClientError::InvalidRequest(_) => Self::Usage(error.to_string()),
            ClientError::Connect { .. } => Self::Server(format!(
                "{error}\nCheck that the server runs, and its address: --addr or LARCH_ADDR."
            )),
            _ => Self::Server(error.to_string()),
        }
    }
}

impl From<SetupError> for Failure {
    fn from(error: SetupError) -> Self {
        Self::Usage(error.to_string())
    }
}
