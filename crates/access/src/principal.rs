//! Identities, which credentials prove, and principals, which have grants.

use std::sync::Arc;

use larch_types::{ByteSize, Timestamp};
use serde::{Deserialize, Serialize};

use crate::grant::{AccessRole, Grant};
use crate::key::{CredentialId, sha256_hex};

/// The result of verifying a credential. It has no grants, so it may be cached, forwarded and kept in a cookie.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) enum CallerIdentity {
    Key(CredentialId),
    /// A user of the access file, by name.
    User(String),
    /// A DNS or URI name of a verified client certificate.
    Certificate(String),
    Person(Arc<Person>),
    Browser(Arc<KeyLogin>),
}

/// The login of a browser with a key or a password.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct KeyLogin {
    pub(crate) id: CredentialId,
    /// The key or the user.
    pub(crate) holder: CallerIdentity,
    /// The holder's [`Principal::fingerprint`] at the login.
    pub(crate) fingerprint: String,
    /// Unix time in seconds.
    pub(crate) expires: i64,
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
    pub(crate) identity: CallerIdentity,
    pub(crate) name: String,
    /// The hash of its key or password. Tails end when that is replaced.
    pub(crate) hash: Option<Arc<str>>,
    pub(crate) expires: Option<Timestamp>,
    pub(crate) grants: Arc<[Grant]>,
    pub(crate) daily_scanned_bytes: Option<ByteSize>,
}

impl Principal {
    /// Whether it has no other role than `write`, like the public key of a page.
    pub(crate) fn only_writes(&self) -> bool {
        self.grants.iter().flat_map(|grant| &grant.text.roles).all(|role| *role == AccessRole::Write)
    }

    pub(crate) fn is_admin(&self) -> bool {
        self.grants.iter().any(|grant| grant.has_role(AccessRole::Admin))
    }

    /// Changes when the key or password is replaced. Unlike the hash of a password, it may be forwarded.
    pub(crate) fn fingerprint(&self) -> String {
        sha256_hex(self.hash.as_deref().unwrap_or_default())
    }
}

impl CallerIdentity {
    /// The identity whose grants and budget apply.
    pub(crate) fn holder(&self) -> &Self {
        if let Self::Browser(login) = self { &login.holder } else { self }
    }

    /// The id and the expiry of a login, if the identity came from a cookie.
    pub(crate) fn login(&self) -> Option<(CredentialId, Timestamp)> {
        match self {
            Self::Person(person) => Some((person.login?, Timestamp::from_secs(person.expires))),
            Self::Browser(login) => Some((login.id, Timestamp::from_secs(login.expires))),
            Self::Key(_) | Self::User(_) | Self::Certificate(_) => None,
        }
    }

    /// The type of credential, for `whoami` and the audit log.
    pub(crate) fn kind(&self) -> &'static str {
        match self {
            Self::Key(_) => "key",
            Self::User(_) => "password",
            Self::Certificate(_) => "certificate",
            Self::Person(person) if person.login.is_some() => "login",
            Self::Person(_) => "token",
            Self::Browser(login) => login.holder.kind(),
        }
    }

    /// The text that names the identity in `denied` of the access file.
    pub(crate) fn id(&self) -> String {
        match self {
            Self::Key(id) => id.to_string(),
            Self::User(name) | Self::Certificate(name) => name.clone(),
            Self::Person(person) => person.subject.clone(),
            Self::Browser(login) => login.holder.id(),
        }
    }
}
