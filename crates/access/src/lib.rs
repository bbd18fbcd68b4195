//! Access control: one layer in front of all routes that finds out who calls, and whether they may.
//!
//! ```text
//! request --credential--> CallerIdentity --access file, stored keys--> Principal --role of the route--> Authority
//! ```
//!
//! Handlers get the result through `larch_api::Tenancy`, and apply its label policy themselves. Without an access file,
//! the layer only keeps remote callers from changing the process.
//!
//! This crate must never answer an outage with 401, log a credential, or allow a route that its table does not list.

mod access;
mod api;
mod audit;
mod authenticate;
mod budget;
mod caller;
mod file;
mod forwarding;
mod grant;
mod guard;
mod key;
mod login;
mod oidc;
mod password;
mod principal;
mod secrets;
mod settings;
mod stored;
mod sweep;
mod tenant_list;

pub use access::Access;
pub use audit::{AuditFinding, AuditReport, AuditVerifier, OpenChain, read_audit_day};
pub use file::{
    AccessFileError, FirstFile, InvalidAccessEntry, check_access_file, first_file, fuzz_access_file,
};
pub use forwarding::vouch;
pub use grant::InvalidGrants;
pub use guard::{ForeignPage, route_of};
pub use key::{InvalidCredentialId, InvalidKeyRecord};
pub use oidc::fuzz_token;
pub use password::hash_password;
pub use settings::AccessSettings;
