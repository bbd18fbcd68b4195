//! The login of a browser with a key or a password. Its cookie has no secret of the caller, so scripts need keep none.

use std::collections::BTreeMap;
use std::time::Duration;

use axum::response::Response;
use http::header::{AUTHORIZATION, CACHE_CONTROL, ORIGIN, REFERER};
use http::{HeaderMap, HeaderValue, StatusCode};
use larch_api::Denial;
use larch_runtime::{Env, plain};
use larch_types::{ErrorKind, Monotonic};
use parking_lot::Mutex;

use super::cookie::{Cookie, LOGIN_COOKIE, LOGIN_SECONDS, with_cookies};
use crate::audit::Note;
use crate::file::CurrentFile;
use crate::key::CredentialId;
use crate::principal::{CallerIdentity, KeyLogin, Principal};

/// Logins of one credential per [`WINDOW`], enough for a team that shares a key. Each one in use is looked up in the store.
const MAX_LOGINS: u32 = 20;
const WINDOW: Duration = Duration::from_mins(1);

pub(crate) struct KeyLogins {
    env: Env,
    file: CurrentFile,
    /// For pages with and without TLS.
    secure: Cookie,
    insecure: Cookie,
    recent: Mutex<RecentLogins>,
}

struct RecentLogins {
    since: Monotonic,
    /// By the id of a valid credential.
    counts: BTreeMap<String, u32>,
}

impl KeyLogins {
    pub(crate) fn new(env: Env, file: CurrentFile) -> Self {
        let cookie = |is_secure| Cookie::new(LOGIN_COOKIE, LOGIN_SECONDS, is_secure, "");
        let recent = Mutex::new(RecentLogins { since: env.clock.monotonic(), counts: BTreeMap::new() });
        Self { env, file, secure: cookie(true), insecure: cookie(false), recent }
    }

    /// The guard has verified the credential, with its limits on guesses.
    pub(crate) fn log_in(&self, caller: &Principal, headers: &HeaderMap) -> Result<Response, Denial> {
        let invalid = |text| Denial::new(ErrorKind::Invalid, text);
        // A cookie must not renew itself.
        if !headers.contains_key(AUTHORIZATION)
            || !matches!(caller.identity, CallerIdentity::Key(_) | CallerIdentity::User(_))
        {
            return Err(invalid("a login needs a key or a password in the header Authorization"));
        }
        // The key of a page is public, and each login costs requests to the store.
        if caller.only_writes() {
            return Err(Denial::forbidden("this credential can only write; log in with one that can read"));
        }
        self.admit(caller.identity.id())?;
        let login = KeyLogin {
            id: CredentialId::new(&self.env.random),
            holder: caller.identity.clone(),
            fingerprint: caller.fingerprint(),
            expires: self.env.clock.now().millis() / 1000 + LOGIN_SECONDS,
        };
        let cookie = if page_has_tls(headers) { &self.secure } else { &self.insecure };
        let sealed = cookie.seal(&login, &self.file.load().secrets, &self.env.random);
        let sealed = sealed.ok_or_else(|| invalid("the name of the user is too long for a cookie"))?;

        let mut response = with_cookies(plain(StatusCode::NO_CONTENT, ""), [sealed]);
        response.headers_mut().insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
        response.extensions_mut().insert(Note(format!("began login {}", login.id)));
        Ok(response)
    }

    /// The caller checks expiry and revocation.
    pub(crate) fn read_cookie(&self, headers: &HeaderMap) -> Option<KeyLogin> {
        let secrets = &self.file.load().secrets;
        let secure = self.secure.open(headers, secrets);
        // Any host of the domain can set the other cookie, to log a visitor in with its own key.
        if page_has_tls(headers) { secure } else { secure.or_else(|| self.insecure.open(headers, secrets)) }
    }

    /// The headers that remove the cookies of this request.
    pub(super) fn clear_cookies(&self, headers: &HeaderMap) -> Vec<HeaderValue> {
        let sent = [&self.secure, &self.insecure].into_iter().filter(|cookie| cookie.find(headers).is_some());
        sent.map(Cookie::clear).collect()
    }

    fn admit(&self, credential: String) -> Result<(), Denial> {
        let mut recent = self.recent.lock();
        let now = self.env.clock.monotonic();
        if now.since(recent.since) >= WINDOW {
            *recent = RecentLogins { since: now, counts: BTreeMap::new() };
        }
        let count = recent.counts.entry(credential).or_default();
        if *count >= MAX_LOGINS {
            return Err(Denial::new(
                ErrorKind::TooMany,
                "this credential has logged in too often; try again in a minute",
            ));
        }
        *count += 1;
        Ok(())
    }
}

/// A proxy may terminate TLS, so only the browser knows the scheme of its page.
fn page_has_tls(headers: &HeaderMap) -> bool {
    let page = headers.get(ORIGIN).or_else(|| headers.get(REFERER));
    page.is_some_and(|page| page.as_bytes().starts_with(b"https:"))
}
