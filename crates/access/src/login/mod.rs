//! The login of browsers: with a key or password, or with OpenID Connect's authorization code flow and PKCE.
//!
//! ```text
//! POST /larch/api/v1/login  sets a cookie with the key or user of the request
//! GET /login                sets a cookie with state, nonce and verifier, and redirects to the provider
//! GET /login/callback       exchanges the code for an ID token, and sets a cookie with the person
//! POST /logout              revokes the id in the cookie of either login
//! ```
//!
//! The cookies hold all state, so each step may reach another process. URLs come from `public_url`, never from `Host`.

mod cookie;
mod flow;
mod key;
mod landing;
mod logout;

pub(crate) use flow::Login;
pub(crate) use key::KeyLogins;
pub(crate) use logout::Logout;
