//! OpenID Connect: verifies the tokens of one provider.
//!
//! ```text
//! token --jws--> header and claims --claims--> Person
//!                       |
//!                   signature <-- keys <--remote-- the provider's discovery document
//! ```

mod absent;
mod claims;
mod jws;
mod provider;
mod remote;
mod settings;

pub(crate) use provider::Provider;
pub use provider::fuzz_token;
pub(crate) use remote::{CodeExchange, RemoteError};
pub(crate) use settings::OidcSettings;
