//! Identities, which credentials prove, and principals, which have grants.

use std::sync::Arc;

use larch_types::{ByteSize, Timestamp};
use serde::{Deserialize, Serialize};

use crate::grant::Grant;
use crate::key::CredentialId;

/// The result of verifying a credential. It has no grants, so it may be cached, forwarded and kept in a cookie.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) enum Identity {
    Key(CredentialId),
    /// A user of the access file, by name.
    User(String),
    /// A DNS or URI name of a verified client certificate.
    Certificate(String),
    Person(Arc<Person>),
}

/// The verified claims of a token.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct Person {
    pub(crate) issuer: String,
    pub(crate) subject: String,
    /// An e-mail address or user name, only for display: people can often change theirs.
    pub(crate) name: String,
    pub(crate) groups: Vec<String>,
    /// The values of the tenant claim.
    pub(crate) tenants: Vec<String>,
    /// Unix time in seconds, including any leeway.
    pub(crate) expires: i64,
    /// The id of a browser's login. `None` for a bearer token.
    pub(crate) login: Option<CredentialId>,
}

/// An identity with its current grants.
#[derive(Debug, Clone)]
pub(crate) struct Principal {
    pub(crate) identity: Identity,
    pub(crate) name: String,
    /// The hash of its key or password. Tails end when that is replaced.
    pub(crate) hash: Option<Arc<str>>,
    pub(crate) expires: Option<Timestamp>,
    pub(crate) grants: Arc<[Grant]>,
    pub(crate) daily_scanned_bytes: Option<ByteSize>,
}

impl Identity {
    /// The type of credential, for `whoami` and the audit log.
    pub(crate) fn kind(&self) -> &'static str {
        match self {
            Self::Key(_) => "key",
            Self::User(_) => "password",
            Self::Certificate(_) => "certificate",
            Self::Person(person) if person.login.is_some() => "login",
            Self::Person(_) => "token",
        }
    }

    /// The text that names the identity in `denied` of the access file.
    pub(crate) fn id(&self) -> String {
        match self {
            Self::Key(id) => id.to_string(),
            Self::User(name) | Self::Certificate(name) => name.clone(),
            Self::Person(person) => person.subject.clone(),
        }
    }
}
