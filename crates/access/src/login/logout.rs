//! Ends a login of either kind, in all processes.

use axum::response::Response;
use http::header::CACHE_CONTROL;
use http::{HeaderMap, HeaderValue, StatusCode};
use larch_runtime::{Env, plain};
use larch_types::{ErrorKind, with_causes};
use tracing::warn;

use super::cookie::with_cookies;
use super::flow::Login;
use super::key::KeyLogins;
use crate::key::CredentialId;
use crate::principal::CallerIdentity;
use crate::stored::{Stored, StoredCredentials};

/// The parts of a process that know about logins.
pub(crate) struct Logout<'a> {
    pub(crate) env: &'a Env,
    pub(crate) stored: &'a StoredCredentials,
    pub(crate) key_logins: &'a KeyLogins,
    pub(crate) provider_login: Option<&'a Login>,
}

impl Logout<'_> {
    /// `identity` is that of the request's cookie. Does not redirect, because a provider would log the person in again at
    /// once.
    pub(crate) async fn run(&self, identity: Option<CallerIdentity>, headers: &HeaderMap) -> Response {
        let text = match identity {
            Some(CallerIdentity::Person(_)) => "You are logged out of Larch, but not out of your provider.\n",
            _ => "You are logged out.\n",
        };
        let mut response = plain(StatusCode::OK, text);
        if let Some(id) = self.open_login(identity).await
            && let Err(error) = self.stored.revoke(Stored::Login(id)).await
        {
            warn!(error = %with_causes(&error), login = %id, "cannot revoke a login");
            let text = "This browser is logged out. Copies of its cookie stay valid until they expire, because the \
                        object store does not answer.\n";
            response = plain(StatusCode::SERVICE_UNAVAILABLE, text);
        }
        response.headers_mut().insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
        let mut cookies = self.key_logins.clear_cookies(headers);
        cookies.extend(self.provider_login.into_iter().flat_map(Login::clear_cookies));
        cookies.dedup();
        with_cookies(response, cookies)
    }

    /// `None` if the login has ended already. An old cookie must not cause writes at will.
    async fn open_login(&self, identity: Option<CallerIdentity>) -> Option<CredentialId> {
        let (id, _) = identity?.login().filter(|(_, expiry)| *expiry > self.env.clock.now())?;
        let login = Stored::Login(id);
        let state = self.stored.load(login).await.and_then(|()| self.stored.verify(login, false));
        (!state.is_err_and(|denial| denial.kind == ErrorKind::Unauthenticated)).then_some(id)
    }
}
