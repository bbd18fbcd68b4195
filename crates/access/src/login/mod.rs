//! The login of browsers: OpenID Connect's authorization code flow with PKCE.
//!
//! ```text
//! GET /login           sets a cookie with state, nonce and verifier, and redirects to the provider
//! GET /login/callback  exchanges the code for an ID token, and sets a cookie with the person
//! POST /logout         revokes the id in that cookie
//! ```
//!
//! The cookies hold all state, so each step may reach another process. URLs come from `public_url`, never from `Host`.

mod cookie;
mod flow;
mod landing;

pub(crate) use flow::Login;
