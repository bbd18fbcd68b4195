//! The `Authorization` header of requests to other systems.

use http::HeaderValue;
use larch_http::basic_auth;
use larch_types::Secret;

/// How to authenticate. Files are read for every request, because other programs renew them.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) enum Credentials {
    #[default]
    None,
    Basic {
        user: String,
        password: SecretSource,
    },
    Header {
        scheme: String,
        text: SecretSource,
    },
}

#[derive(Debug, Clone, PartialEq)]
pub(crate) enum SecretSource {
    Text(Secret),
    File(String),
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum CredentialsError {
    #[error("read {path}: {source}")]
    Read { path: String, source: std::io::Error },
    #[error("the credentials cannot be sent in a header")]
    Header,
}

impl SecretSource {
    /// A file, if one is set.
    pub(crate) fn new(text: &Secret, file: &str) -> Self {
        if file.is_empty() { Self::Text(text.clone()) } else { Self::File(file.to_owned()) }
    }

    fn is_empty(&self) -> bool {
        matches!(self, Self::Text(text) if text.is_empty())
    }

    async fn read(&self) -> Result<Secret, CredentialsError> {
        match self {
            Self::Text(text) => Ok(text.clone()),
            Self::File(path) => match tokio::fs::read_to_string(path).await {
                Ok(text) => Ok(Secret::new(text.trim())),
                Err(source) => Err(CredentialsError::Read { path: path.clone(), source }),
            },
        }
    }
}

impl Credentials {
    /// A header with a scheme such as `Bearer`, or basic authentication for a user. Either may be unset.
    pub(crate) fn new(scheme: &str, text: SecretSource, user: &str, password: SecretSource) -> Self {
        if !text.is_empty() {
            return Self::Header { scheme: scheme.to_owned(), text };
        }
        if user.is_empty() { Self::None } else { Self::Basic { user: user.to_owned(), password } }
    }

    pub(crate) async fn header(&self) -> Result<Option<HeaderValue>, CredentialsError> {
        match self {
            Self::None => Ok(None),
            Self::Header { scheme, text } => secret_header(scheme, text.read().await?.reveal()).map(Some),
            Self::Basic { user, password } => Ok(Some(basic_auth(user, password.read().await?.reveal()))),
        }
    }
}

fn secret_header(scheme: &str, text: &str) -> Result<HeaderValue, CredentialsError> {
    let mut value =
        HeaderValue::from_str(&format!("{scheme} {text}")).map_err(|_| CredentialsError::Header)?;
    value.set_sensitive(true);
    Ok(value)
}
