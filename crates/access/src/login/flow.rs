//! The handlers of the login at a provider.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::Router;
use axum::extract::State;
use axum::response::Response;
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64;
use http::header::{AUTHORIZATION, CACHE_CONTROL, LOCATION, REFERRER_POLICY};
use http::request::Parts;
use http::{HeaderMap, HeaderValue, Method, StatusCode};
use larch_routes::login::{BEGIN_LOGIN, FINISH_LOGIN};
use larch_runtime::{Env, Handlers, StartError, plain};
use larch_types::{Timestamp, quoted};
use ring::digest::{SHA256, digest};
use serde::{Deserialize, Serialize};
use subtle::ConstantTimeEq;
use tokio::sync::Semaphore;
use tracing::{info, warn};
use url::form_urlencoded;

use super::cookie::{Cookie, LOGIN_COOKIE, LOGIN_SECONDS, with_cookies};
use super::landing::{landing_path, onward_page};
use crate::file::CurrentFile;
use crate::key::{CredentialId, random_hex};
use crate::oidc::{CodeExchange, OidcSettings, Provider, RemoteError};
use crate::principal::Person;

/// Time for a password and a second factor.
const ATTEMPT_SECONDS: i64 = 600;
/// Longer than the way from the callback to the landing page.
const JUST_RETURNED_SECONDS: i64 = 10;
/// Strangers can make up codes, and each one is a request to the provider.
const PARALLEL_EXCHANGES: usize = 16;

pub(crate) struct Login {
    env: Env,
    provider: Arc<Provider>,
    file: CurrentFile,
    client_id: String,
    scope: String,
    /// Without a slash at its end.
    public_url: String,
    person: Cookie,
    attempt: Cookie,
    /// Marks a browser that has just logged in. If it is refused nevertheless, another login would only loop.
    just_returned: Cookie,
    exchanges: Semaphore,
}

/// A login that has begun.
#[derive(Serialize, Deserialize)]
struct LoginAttempt {
    /// Ties the callback to this browser.
    state: String,
    /// Ties the ID token to this attempt.
    nonce: String,
    /// Makes a stolen code worthless.
    verifier: String,
    next: String,
    /// Whether the person or a page of Larch began it, rather than a link on another site.
    is_own: bool,
    /// Unix time in seconds.
    expires: i64,
}

/// The reason why a login failed. It is never 401, because browsers would ask for a password.
struct Setback(StatusCode, String);

impl Login {
    /// `None` without a client id.
    pub(crate) fn new(
        settings: &OidcSettings,
        env: &Env,
        provider: &Arc<Provider>,
        file: &CurrentFile,
    ) -> Result<Option<Self>, StartError> {
        if settings.client_id.is_empty() {
            return Ok(None);
        }
        let url = url::Url::parse(&settings.public_url)
            .map_err(|error| StartError::new(format!("access.oidc.public_url: {error}")))?;
        let cookie = |name, seconds| Cookie::new(name, seconds, url.scheme() == "https", &settings.issuer);
        Ok(Some(Self {
            env: env.clone(),
            provider: Arc::clone(provider),
            file: Arc::clone(file),
            client_id: settings.client_id.clone(),
            scope: settings.scopes.join(" "),
            public_url: settings.public_url.trim_end_matches('/').to_owned(),
            person: cookie(LOGIN_COOKIE, LOGIN_SECONDS),
            attempt: cookie("larch-attempt", ATTEMPT_SECONDS),
            just_returned: cookie("larch-returned", JUST_RETURNED_SECONDS),
            exchanges: Semaphore::new(PARALLEL_EXCHANGES),
        }))
    }

    pub(crate) fn routes(self: &Arc<Self>) -> Router {
        type Shared = State<Arc<Login>>;
        let begin = async |State(login): Shared, head: Parts| login.answer(login.begin(&head).await);
        let finish = async |State(login): Shared, head: Parts| login.answer(login.finish(&head).await);
        Handlers::new(Arc::clone(self)).add(&BEGIN_LOGIN, begin).add(&FINISH_LOGIN, finish).into_router()
    }

    /// The same paths while the login is off.
    pub(crate) fn routes_when_off() -> Router {
        let text = "the login of browsers is off: set access.oidc.client_id and access.oidc.public_url\n";
        let explain = async move || plain(StatusCode::NOT_FOUND, text);
        Handlers::new(()).add(&BEGIN_LOGIN, explain).add(&FINISH_LOGIN, explain).into_router()
    }

    /// The person in the cookie. The caller checks expiry and revocation.
    pub(crate) fn read_cookie(&self, headers: &HeaderMap) -> Option<Person> {
        self.person.open(headers, &self.file.load().secrets)
    }

    /// Sends a person who opens a page without a valid credential to the login. Scripts and programs get `None`.
    pub(crate) fn redirect_browser(&self, head: &Parts) -> Option<Response> {
        let headers = &head.headers;
        let opens_page = head.method == Method::GET
            && headers.get("sec-fetch-mode")? == "navigate"
            && headers.get("sec-fetch-dest")? == "document";
        if !opens_page || headers.contains_key(AUTHORIZATION) || self.just_returned.find(headers).is_some() {
            return None;
        }
        let next: String =
            form_urlencoded::byte_serialize(head.uri.path_and_query()?.as_str().as_bytes()).collect();
        Some(self.answer(redirect(&format!("{}/login?next={next}", self.public_url))))
    }

    async fn begin(&self, head: &Parts) -> Result<Response, Setback> {
        // The task that fetches the keys logs an outage.
        let mut url = self.provider.login_page().await.map_err(|_| {
            unavailable("the provider cannot be reached or offers no login; the log of Larch has the details")
        })?;
        let random = &self.env.random;
        let attempt = LoginAttempt {
            state: random_hex(random),
            nonce: random_hex(random),
            verifier: random_hex(random),
            next: landing_path(parameters(head).get("next").map_or("", String::as_str)).to_owned(),
            is_own: head
                .headers
                .get("sec-fetch-site")
                .is_some_and(|site| site == "none" || site == "same-origin"),
            expires: self.expiry_of(&self.attempt),
        };
        url.query_pairs_mut().extend_pairs([
            ("response_type", "code"),
            ("client_id", &self.client_id),
            ("redirect_uri", &self.callback_url()),
            ("scope", &self.scope),
            ("state", &attempt.state),
            ("nonce", &attempt.nonce),
            ("code_challenge", &BASE64.encode(digest(&SHA256, attempt.verifier.as_bytes()))),
            ("code_challenge_method", "S256"),
        ]);
        let cookie = self.attempt.seal(&attempt, &self.file.load().secrets, random);
        let cookie = cookie.ok_or_else(|| invalid("the parameter next is too long"))?;
        Ok(with_cookies(redirect(url.as_str())?, [cookie]))
    }

    async fn finish(&self, head: &Parts) -> Result<Response, Setback> {
        let file = self.file.load_full();
        let parameters = parameters(head);
        let parameter = |name: &str| parameters.get(name).map_or("", String::as_str);
        let attempt = self.attempt.open::<LoginAttempt>(&head.headers, &file.secrets);
        let attempt = attempt.filter(|attempt| self.env.clock.now() < Timestamp::from_secs(attempt.expires));
        let attempt = attempt.ok_or_else(|| {
            invalid("this browser has not begun a login at this address in the last ten minutes, or it refuses cookies")
        })?;
        if !bool::from(attempt.state.as_bytes().ct_eq(parameter("state").as_bytes())) {
            return Err(invalid(
                "the answer of the provider belongs to another login, perhaps in another tab",
            ));
        }
        if parameter("code").is_empty() {
            let reason: String = parameter("error").chars().take(100).collect();
            return Err(Setback(
                StatusCode::FORBIDDEN,
                format!("the provider has refused: {}", quoted(&reason)),
            ));
        }
        let mut person = {
            let _turn =
                self.exchanges.try_acquire().map_err(|_| unavailable("too many logins are under way"))?;
            let exchange = CodeExchange {
                code: parameter("code"),
                verifier: &attempt.verifier,
                nonce: &attempt.nonce,
                redirect_uri: &self.callback_url(),
                client_secret: &file.oidc_client_secret,
            };
            Box::pin(self.provider.redeem(&exchange)).await.map_err(failed_exchange)?
        };
        let id = CredentialId::new(&self.env.random);
        person.groups.retain(|group| file.groups.contains_key(group));
        person.login = Some(id);
        person.expires = self.expiry_of(&self.person);
        let cookie = self.person.seal(&person, &file.secrets, &self.env.random).ok_or_else(|| {
            Setback(
                StatusCode::FORBIDDEN,
                "you have more groups and tenants than a cookie can hold".to_owned(),
            )
        })?;
        info!(subject = person.subject, login = %id, "a person has logged in");

        // A link on another site must not gain the trust that the onward page gives.
        let landing = format!("{}{}", self.public_url, attempt.next);
        let response = if attempt.is_own { onward_page(&landing) } else { redirect(&landing)? };
        Ok(with_cookies(response, [cookie, self.attempt.clear(), self.just_returned.set("1")]))
    }

    /// The headers that remove the cookies of a login.
    pub(super) fn clear_cookies(&self) -> [HeaderValue; 2] {
        [self.person.clear(), self.just_returned.clear()]
    }

    fn answer(&self, result: Result<Response, Setback>) -> Response {
        let mut response = result.unwrap_or_else(|Setback(status, reason)| {
            plain(status, format!("cannot log in: {reason}\nTry again at {}/login\n", self.public_url))
        });
        response.headers_mut().insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
        // The URLs of these pages have codes and queries.
        response.headers_mut().insert(REFERRER_POLICY, HeaderValue::from_static("no-referrer"));
        response
    }

    fn callback_url(&self) -> String {
        format!("{}/login/callback", self.public_url)
    }

    fn expiry_of(&self, cookie: &Cookie) -> i64 {
        self.env.clock.now().millis() / 1000 + cookie.seconds
    }
}

fn parameters(head: &Parts) -> BTreeMap<String, String> {
    form_urlencoded::parse(head.uri.query().unwrap_or_default().as_bytes()).into_owned().collect()
}

fn redirect(url: &str) -> Result<Response, Setback> {
    let mut response = plain(StatusCode::SEE_OTHER, "");
    response
        .headers_mut()
        .insert(LOCATION, url.try_into().map_err(|_| invalid("the next URL is not valid"))?);
    Ok(response)
}

/// Strangers can get this far, so only the log has the details.
fn failed_exchange(error: RemoteError) -> Setback {
    if matches!(&error, RemoteError::Refused { code, .. } if code == "invalid_grant") {
        return invalid("the provider does not accept the code; it was used before, or it has expired");
    }
    warn!(%error, "a login has failed");
    let text = "the provider has sent no valid identity; the log of Larch has the details";
    Setback(StatusCode::BAD_GATEWAY, text.to_owned())
}

fn invalid(reason: &str) -> Setback {
    Setback(StatusCode::BAD_REQUEST, reason.to_owned())
}

fn unavailable(reason: &str) -> Setback {
    Setback(StatusCode::SERVICE_UNAVAILABLE, reason.to_owned())
}
