//! The provider as this process knows it: its current keys, and the tokens that they have verified.
//!
//! One task fetches the keys, every five minutes and on demand. Requests only wait for it, so a caller that hangs up
//! cannot cancel a fetch.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use larch_api::Denial;
use larch_runtime::{Env, Scope, StartError};
use larch_types::{Monotonic, Timestamp};
use parking_lot::Mutex;
use ring::digest::{SHA256, digest};
use tokio::sync::{Notify, watch};
use tokio::time::timeout;
use tracing::{info, warn};
use url::Url;

use super::absent::AbsentClaims;
use super::claims::{self, Claims, LEEWAY_SECONDS};
use super::jws::{PublicKey, Token};
use super::remote::{CodeExchange, Discovery, Remote, RemoteError};
use super::settings::OidcSettings;
use crate::principal::Person;

/// A key that the provider has removed works for this long at most.
const REFRESH_EVERY: Duration = Duration::from_mins(5);
/// Anybody can send a token with an unknown key, so such tokens cause one fetch per this time.
const DEMAND_EVERY: Duration = Duration::from_mins(1);
/// The pause after a failed fetch doubles from the first to the second.
const RETRY_PAUSES: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(30));
/// Time for which requests wait for a fetch. Collectors wait for ten seconds.
const MAX_WAIT: Duration = Duration::from_secs(4);
/// Total length of the tokens whose claims are cached: about 16,000 usual ones.
const MAX_CACHED_BYTES: usize = 16 << 20;

pub(crate) struct Provider {
    settings: OidcSettings,
    env: Env,
    remote: Remote,
    known: watch::Sender<Knowledge>,
    /// The last fetch that a request has asked for.
    demand: Mutex<Option<Demand>>,
    wake: Notify,
    absent_in_tokens: AbsentClaims,
    absent_in_logins: AbsentClaims,
}

#[derive(Clone, Default)]
struct Knowledge {
    /// Fetches that have ended, well or not.
    fetches: u64,
    /// The start of the last fetch. `None` if it failed.
    current_at: Option<Timestamp>,
    discovery: Option<Arc<Discovery>>,
    keys: Arc<KeySet>,
}

/// The cache is replaced together with the keys, so a removed key takes its tokens with it.
#[derive(Default)]
struct KeySet {
    keys: Vec<PublicKey>,
    verified: Mutex<VerifiedTokens>,
}

#[derive(Default)]
struct VerifiedTokens {
    by_hash: BTreeMap<Vec<u8>, Arc<Person>>,
    bytes: usize,
}

#[derive(Clone, Copy)]
struct Demand {
    time: Monotonic,
    /// The value of `Knowledge::fetches` at that time.
    fetches: u64,
}

impl Provider {
    /// `None` without an issuer. It does not contact the provider.
    pub(crate) fn new(settings: &OidcSettings, env: &Env) -> Result<Option<Self>, StartError> {
        if settings.issuer.is_empty() {
            return Ok(None);
        }
        Ok(Some(Self::with_remote(settings, env, Remote::new(settings)?)))
    }

    fn with_remote(settings: &OidcSettings, env: &Env, remote: Remote) -> Self {
        Self {
            settings: settings.clone(),
            env: env.clone(),
            remote,
            known: watch::Sender::new(Knowledge::default()),
            demand: Mutex::new(None),
            wake: Notify::new(),
            absent_in_tokens: AbsentClaims::new("a token"),
            absent_in_logins: AbsentClaims::new("a login"),
        }
    }

    pub(crate) fn start(self: &Arc<Self>, scope: &Scope) {
        let provider = Arc::clone(self);
        let stop = scope.clone();
        scope.spawn("fetch the keys of the OIDC provider", async move {
            stop.until_cancelled(provider.keep_current()).await;
        });
    }

    /// Verifies a bearer token.
    pub(crate) async fn verify(&self, text: &str) -> Result<Arc<Person>, Denial> {
        let hash = digest(&SHA256, text.as_bytes());
        let cached = self.known.borrow().keys.verified.lock().by_hash.get(hash.as_ref()).cloned();
        if let Some(person) =
            cached.filter(|person| self.env.clock.now() < Timestamp::from_secs(person.expires))
        {
            return Ok(person);
        }
        if self.settings.audience.is_empty() {
            return Err(Denial::unauthenticated(
                "the token is no key, and other tokens need access.oidc.audience",
            ));
        }
        let (claims, keys) = Box::pin(self.verify_for(text, &self.settings.audience)).await?;
        let person = Arc::new(claims::person(&claims, &self.settings).map_err(Denial::unauthenticated)?);
        self.absent_in_tokens.report(&claims, &self.settings, self.env.clock.monotonic());

        let mut verified = keys.verified.lock();
        // This also drops the expired tokens. Each of the others costs one more verification.
        if verified.bytes > MAX_CACHED_BYTES {
            *verified = VerifiedTokens::default();
        }
        verified.bytes += text.len();
        verified.by_hash.insert(hash.as_ref().to_vec(), Arc::clone(&person));
        Ok(person)
    }

    /// The provider's page on which people log in.
    pub(crate) async fn login_page(&self) -> Result<Url, RemoteError> {
        self.discovery().await?.login_page()
    }

    /// Exchanges the code of a login for the person who has logged in.
    pub(crate) async fn redeem(&self, exchange: &CodeExchange<'_>) -> Result<Person, RemoteError> {
        let OidcSettings { client_id, groups_claim, tenant_claim, .. } = &self.settings;
        let invalid = |reason: &str| RemoteError::Unusable(format!("invalid ID token: {reason}"));
        let discovery = self.discovery().await?;
        let tokens = self.remote.redeem(&discovery, client_id, exchange).await?;
        let (mut claims, _) =
            self.verify_for(&tokens.id_token, client_id).await.map_err(|denial| invalid(&denial.text))?;
        if claims::text(&claims, "nonce") != Some(exchange.nonce) {
            return Err(invalid("its nonce belongs to another login"));
        }
        if claims::text(&claims, "azp").is_some_and(|party| party != client_id) {
            return Err(invalid("it was issued to another client"));
        }
        // Many providers keep ID tokens small, and tell the groups only on request.
        if (claims::lacks(&claims, groups_claim) || claims::lacks(&claims, tenant_claim))
            && let Some(mut more) = self.remote.user_info(&discovery, &tokens).await?
        {
            if more.get("sub") != claims.get("sub") {
                return Err(invalid("the user info is about another subject"));
            }
            more.extend(claims);
            claims = more;
        }
        if let Some(access_token) = &tokens.access_token {
            self.add_from_access_token(&mut claims, access_token);
        }
        let person = claims::person(&claims, &self.settings).map_err(|reason| invalid(&reason))?;
        self.absent_in_logins.report(&claims, &self.settings, self.env.clock.monotonic());
        Ok(person)
    }

    /// Adds the groups and tenants that a login still lacks. Keycloak has roles only in the access token.
    ///
    /// Its audience does not matter, because it came from the provider itself, for this login. Many providers send tokens that
    /// only they can read; these add nothing.
    fn add_from_access_token(&self, claims: &mut Claims, text: &str) {
        let Ok(token) = parse_allowed(text, &self.settings) else { return };
        let keys = Arc::clone(&self.known.borrow().keys);
        let is_same = |name: &str| token.claims.get(name) == claims.get(name);
        if !is_same("iss") || !is_same("sub") || !token.is_signed_by(&keys.keys) {
            return;
        }
        for path in [&self.settings.groups_claim, &self.settings.tenant_claim] {
            if claims::lacks(claims, path)
                && let Some(value) = claims::find(&token.claims, path)
            {
                claims.insert(path.clone(), value.clone());
            }
        }
    }

    /// Returns the claims of a valid token, and the keys that have verified it.
    async fn verify_for(&self, text: &str, audience: &str) -> Result<(Claims, Arc<KeySet>), Denial> {
        let now = self.env.clock.now();
        // These checks need no keys, so tokens for others cause no fetch.
        let token = parse_for(text, &self.settings, audience, now).map_err(Denial::unauthenticated)?;
        let keys = Arc::clone(&self.known.borrow().keys);
        if token.is_signed_by(&keys.keys) {
            return Ok((token.claims, keys));
        }
        let known = self.demand_fetch().await;
        if !Arc::ptr_eq(&keys, &known.keys) && token.is_signed_by(&known.keys.keys) {
            return Ok((token.claims, known.keys));
        }
        if token.names_one_of(&known.keys.keys) {
            return Err(Denial::unauthenticated("the signature of the token is not valid"));
        }
        // Only keys that were fetched after the token was issued prove that its key is wrong. The leeway also covers
        // caches in front of the provider. A forger who lies about the time gains a 503.
        let issued = claims::seconds(&token.claims, "iat").ok().flatten();
        let published = issued.map_or(now, |issued| Timestamp::from_secs(issued + LEEWAY_SECONDS));
        Err(match known.current_at {
            Some(time) if time >= published => {
                Denial::unauthenticated("no key of the provider has signed the token")
            }
            Some(_) => Denial::unavailable("the key of the token is not known yet; try again in a minute"),
            None => {
                Denial::unavailable("cannot check the token, because the provider sends no keys; try again")
            }
        })
    }

    async fn discovery(&self) -> Result<Arc<Discovery>, RemoteError> {
        let known = self.known.borrow().discovery.clone();
        let discovery = if known.is_some() { known } else { self.demand_fetch().await.discovery };
        discovery
            .ok_or_else(|| RemoteError::Unusable("the provider has sent no discovery document".to_owned()))
    }

    /// Asks for a fetch unless a request did so within the last minute, and waits if that fetch is under way.
    async fn demand_fetch(&self) -> Knowledge {
        let new = Demand { time: self.env.clock.monotonic(), fetches: self.known.borrow().fetches };
        let demand = match &mut *self.demand.lock() {
            // The first fetch has begun by itself.
            _ if new.fetches == 0 => new,
            Some(last) if new.time.since(last.time) < DEMAND_EVERY => *last,
            last => {
                self.wake.notify_one();
                *last.insert(new)
            }
        };
        let mut changes = self.known.subscribe();
        let patience = MAX_WAIT.saturating_sub(new.time.since(demand.time));
        drop(timeout(patience, changes.wait_for(|known| known.fetches > demand.fetches)).await);
        self.known.borrow().clone()
    }

    async fn keep_current(&self) {
        let (mut retry, longest) = RETRY_PAUSES;
        loop {
            let mut known = self.known.borrow().clone();
            let begun = self.env.clock.now();
            let outcome = Box::pin(self.fetch(&mut known)).await;
            if outcome.is_ok() && known.current_at.is_none() {
                info!(keys = known.keys.keys.len(), "fetched the keys of the OIDC provider");
            }
            known.fetches += 1;
            known.current_at = outcome.is_ok().then_some(begun);
            self.known.send_replace(known);

            let pause = if outcome.is_ok() { REFRESH_EVERY } else { retry };
            retry = if outcome.is_ok() { RETRY_PAUSES.0 } else { longest.min(retry * 2) };
            if let Err(error) = outcome {
                warn!(%error, "cannot fetch the keys of the OIDC provider; tokens with other keys than the known get 503");
            }
            drop(timeout(pause, self.wake.notified()).await);
        }
    }

    async fn fetch(&self, known: &mut Knowledge) -> Result<(), RemoteError> {
        let discovery = self.remote.discover(&self.settings.issuer).await?;
        let keys = self.remote.keys(&discovery).await?;
        known.discovery = Some(Arc::new(discovery));
        if keys != known.keys.keys {
            known.keys = Arc::new(KeySet { keys, verified: Mutex::default() });
        }
        if known.keys.keys.is_empty() {
            return Err(RemoteError::Unusable("it has no key for a supported algorithm".to_owned()));
        }
        Ok(())
    }
}

/// Parses a token, and checks everything but its signature.
fn parse_for<'a>(
    text: &'a str,
    settings: &OidcSettings,
    audience: &str,
    now: Timestamp,
) -> Result<Token<'a>, String> {
    let token = parse_allowed(text, settings)?;
    claims::check(&token.claims, &settings.issuer, audience, now)?;
    Ok(token)
}

/// Parses a token with an algorithm that the settings allow.
fn parse_allowed<'a>(text: &'a str, settings: &OidcSettings) -> Result<Token<'a>, String> {
    let token = Token::parse(text)?;
    let algorithm = token.algorithm.name;
    if !settings.algorithms.iter().any(|name| name == algorithm) {
        return Err(format!("the token is signed with {algorithm}, which is not in access.oidc.algorithms"));
    }
    Ok(token)
}

/// Fuzz target for tokens and keys. The input is a token, or three lines of JSON: a header, claims and a key.
pub fn fuzz_token(bytes: &[u8]) {
    use base64::Engine;
    use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64;

    let text = String::from_utf8_lossy(bytes);
    let mut lines = text.lines();
    let mut part = || BASE64.encode(lines.next().unwrap_or_default());
    let encoded = format!("{}.{}.{}", part(), part(), BASE64.encode([1; 64]));
    let jwk = serde_json::from_str(lines.next().unwrap_or_default()).unwrap_or_default();
    let keys = Vec::from_iter(PublicKey::from_jwk(&jwk));
    let settings =
        OidcSettings { issuer: "i".to_owned(), tenant_claim: "a.b".to_owned(), ..Default::default() };
    for text in [&*text, &encoded] {
        if let Ok(token) = parse_for(text, &settings, "larch", Timestamp::from_secs(1000)) {
            std::hint::black_box(token.is_signed_by(&keys));
            drop(claims::person(&token.claims, &settings));
        }
    }
}

#[cfg(test)]
mod tests;
