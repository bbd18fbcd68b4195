//! Finds the identity behind the credential of a request, and its current grants.

use std::net::IpAddr;
use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use http::HeaderMap;
use http::header::AUTHORIZATION;
use http::request::Parts;
use larch_api::Denial;
use larch_runtime::{CertificateNames, Env};
use larch_types::{TenantId, Timestamp};

use crate::file::{AccessFile, CurrentFile};
use crate::key::{CredentialId, KEY_PREFIX, KnownKey};
use crate::login::{KeyLogins, Login};
use crate::oidc::Provider;
use crate::password::{PasswordAttempt, PasswordChecker};
use crate::principal::{CallerIdentity, KeyLogin, Person, Principal};
use crate::stored::{Stored, StoredCredentials};

/// The forwarder of another process sets it.
const FORWARDED: &str = "x-larch-forwarded";

const SEQ_KEY: &str = "x-seq-apikey";

/// Above the longest token.
const MAX_CREDENTIAL_BYTES: usize = 20 << 10;

pub(crate) struct Authenticator {
    pub(crate) env: Env,
    pub(crate) file: CurrentFile,
    pub(crate) stored: Arc<StoredCredentials>,
    pub(crate) passwords: PasswordChecker,
    pub(crate) provider: Option<Arc<Provider>>,
    pub(crate) login: Option<Arc<Login>>,
    pub(crate) key_logins: KeyLogins,
    pub(crate) audit_tenant: Option<TenantId>,
}

impl Authenticator {
    /// Verifies the first credential that a request has: the header `Authorization` or that of Seq, a cookie, or a certificate.
    pub(crate) async fn identify(
        &self,
        head: &Parts,
        address: Option<IpAddr>,
    ) -> Result<CallerIdentity, Denial> {
        if let Some(header) = head.headers.get(AUTHORIZATION) {
            if header.len() > MAX_CREDENTIAL_BYTES {
                return Err(Denial::unauthenticated("the header Authorization is too long"));
            }
            let (scheme, value) = header.to_str().unwrap_or_default().split_once(' ').unwrap_or_default();
            return match scheme.to_ascii_lowercase().as_str() {
                "bearer" => self.identify_bearer(value.trim()).await,
                "basic" => self.identify_basic(value.trim(), address).await,
                "apikey" => self.identify_key(&key_of_elasticsearch(value.trim())).await,
                _ => Err(Denial::unauthenticated(
                    "the header Authorization must have a Bearer or Basic credential, or an ApiKey",
                )),
            };
        }
        // Some of Seq's clients send the header even if they have no key.
        if let Some(key) = head.headers.get(SEQ_KEY).filter(|key| !key.is_empty() && *key != "null") {
            return self.identify_key(key.to_str().unwrap_or_default()).await;
        }
        if let Some(identity) = self.read_cookie(&head.headers) {
            return Ok(identity);
        }
        // A forwarded request has the certificate of a process, not that of its caller.
        if let Some(names) = head.extensions.get::<CertificateNames>()
            && !head.headers.contains_key(FORWARDED)
        {
            let file = self.file.load();
            if let Some(name) = names.0.iter().find(|name| file.certificates.contains_key(*name)) {
                return Ok(CallerIdentity::Certificate(name.clone()));
            }
            return Err(Denial::unauthenticated(
                "no name of the client certificate is in the access file, and the request has no other credential",
            ));
        }
        Err(Denial::unauthenticated(
            "no credential: send a key as a bearer token or as the password of Basic authentication",
        ))
    }

    /// The identity in the cookie of either kind of login. The caller checks expiry and revocation.
    pub(crate) fn read_cookie(&self, headers: &HeaderMap) -> Option<CallerIdentity> {
        match self.login.as_ref().and_then(|login| login.read_cookie(headers)) {
            Some(person) => Some(CallerIdentity::Person(Arc::new(person))),
            None => {
                self.key_logins.read_cookie(headers).map(|login| CallerIdentity::Browser(Arc::new(login)))
            }
        }
    }

    async fn identify_bearer(&self, token: &str) -> Result<CallerIdentity, Denial> {
        match &self.provider {
            Some(provider) if !token.starts_with(KEY_PREFIX) => {
                Ok(CallerIdentity::Person(provider.verify(token).await?))
            }
            _ => self.identify_key(token).await,
        }
    }

    async fn identify_basic(&self, encoded: &str, address: Option<IpAddr>) -> Result<CallerIdentity, Denial> {
        let text =
            BASE64.decode(encoded).ok().and_then(|bytes| String::from_utf8(bytes).ok()).unwrap_or_default();
        let (name, password) = text.split_once(':').unwrap_or_default();
        if CredentialId::of_key(password).is_some() {
            return self.identify_key(password).await;
        }
        let file = self.file.load_full();
        let user = file.users.get(name);
        // An unknown name takes as long as a known one.
        if let Some(checked) = user.or(file.users.values().next())
            && self
                .passwords
                .matches(&checked.password, &PasswordAttempt { address, name, password }, user.is_some())
                .await?
        {
            return Ok(CallerIdentity::User(name.to_owned()));
        }
        Err(Denial::unauthenticated("the password is neither a key nor that of this user"))
    }

    /// An unknown id and a wrong secret get the same answer.
    async fn identify_key(&self, text: &str) -> Result<CallerIdentity, Denial> {
        let Some(id) = CredentialId::of_key(text) else {
            return Err(Denial::unauthenticated(
                "the token is no key: keys look like larch_<16 digits>_<64 digits>",
            ));
        };
        if !self.file.load().keys.contains_key(&id) {
            self.stored.load(Stored::Key(id)).await?;
        }
        let key = self.file.load().keys.get(&id).cloned().or_else(|| self.stored.key(id));
        if key.is_some_and(|key| key.matches(text)) {
            Ok(CallerIdentity::Key(id))
        } else {
            Err(invalid_key())
        }
    }

    /// Like [`Self::resolve`], but first asks the store if this process knows too little.
    pub(crate) async fn load(&self, identity: CallerIdentity, is_push: bool) -> Result<Principal, Denial> {
        let file = self.file.load_full();
        if let CallerIdentity::Browser(login) = &identity
            && let Some(key) = stored_as(&login.holder, &file)
        {
            self.stored.load(key).await?;
        }
        if let Some(stored) = stored_as(&identity, &file) {
            self.stored.load(stored).await?;
        }
        self.resolve(identity, is_push)
    }

    /// The current grants of an identity. Fails if it is no longer valid.
    pub(crate) fn resolve(&self, identity: CallerIdentity, is_push: bool) -> Result<Principal, Denial> {
        let file = self.file.load();
        if is_denied(&identity, &file) {
            return Err(Denial::unauthenticated("the access file denies this credential"));
        }
        let removed = || Denial::unauthenticated("the credential is no longer in the access file");
        let (name, grants, hash) = match &identity {
            CallerIdentity::Key(id) => {
                let key =
                    file.keys.get(id).cloned().or_else(|| self.stored.key(*id)).ok_or_else(invalid_key)?;
                return self.check(principal_of_key(&key), &file, is_push);
            }
            CallerIdentity::Person(person) => {
                return self.check(self.principal_of_person(person, &file), &file, is_push);
            }
            CallerIdentity::Browser(login) => {
                return self.check(self.principal_of_browser(login, is_push)?, &file, is_push);
            }
            CallerIdentity::User(name) => {
                let user = file.users.get(name).ok_or_else(removed)?;
                (name, &user.grants, Some(Arc::clone(&user.password.text)))
            }
            CallerIdentity::Certificate(name) => {
                (name, file.certificates.get(name).ok_or_else(removed)?, None)
            }
        };
        let name = name.clone();
        let grants = Arc::clone(grants);
        Ok(Principal { identity, name, hash, expires: None, grants, daily_scanned_bytes: None })
    }

    fn principal_of_person(&self, person: &Arc<Person>, file: &AccessFile) -> Principal {
        Principal {
            identity: CallerIdentity::Person(Arc::clone(person)),
            name: person.name.clone(),
            hash: None,
            expires: Some(Timestamp::from_secs(person.expires)),
            grants: file.grants_of(person, self.audit_tenant.as_ref()),
            daily_scanned_bytes: None,
        }
    }

    fn principal_of_browser(&self, login: &Arc<KeyLogin>, is_push: bool) -> Result<Principal, Denial> {
        let holder = self.resolve(login.holder.clone(), is_push)?;
        let end = Timestamp::from_secs(login.expires);
        if holder.fingerprint() != login.fingerprint || end <= self.env.clock.now() {
            return Err(Denial::unauthenticated("the login has ended; log in again"));
        }
        let expires = Some(holder.expires.map_or(end, |expiry| expiry.min(end)));
        Ok(Principal { identity: CallerIdentity::Browser(Arc::clone(login)), expires, ..holder })
    }

    /// Checks expiry and revocation.
    fn check(&self, principal: Principal, file: &AccessFile, is_push: bool) -> Result<Principal, Denial> {
        if let Some(expiry) = principal.expires.filter(|expiry| *expiry <= self.env.clock.now()) {
            return Err(Denial::unauthenticated(format!(
                "the {} expired at {expiry}",
                principal.identity.kind()
            )));
        }
        if let Some(stored) = stored_as(&principal.identity, file) {
            self.stored.verify(stored, is_push)?;
        }
        Ok(principal)
    }
}

/// Clients of Elasticsearch send a key as it is given, or `id:key` in base 64. The id does not count.
fn key_of_elasticsearch(value: &str) -> String {
    let decoded = BASE64.decode(value).ok().and_then(|bytes| String::from_utf8(bytes).ok());
    decoded.as_deref().and_then(|pair| pair.rsplit(':').next()).unwrap_or(value).to_owned()
}

fn principal_of_key(key: &KnownKey) -> Principal {
    let record = &key.record;
    Principal {
        identity: CallerIdentity::Key(key.id),
        name: if record.name.is_empty() { &record.id } else { &record.name }.clone(),
        hash: Some(record.sha256.as_str().into()),
        expires: key.expires,
        grants: Arc::clone(&key.grants),
        daily_scanned_bytes: record.daily_scanned_bytes,
    }
}

/// `None` if the store has no say about this identity.
fn stored_as(identity: &CallerIdentity, file: &AccessFile) -> Option<Stored> {
    match identity {
        CallerIdentity::Key(id) if !file.keys.contains_key(id) => Some(Stored::Key(*id)),
        _ => identity.login().map(|(id, _)| Stored::Login(id)),
    }
}

fn is_denied(identity: &CallerIdentity, file: &AccessFile) -> bool {
    if file.denied.is_empty() {
        return false;
    }
    let is_login_denied = identity.login().is_some_and(|(id, _)| file.denied.contains(&id.to_string()));
    is_login_denied || file.denied.contains(&identity.id())
}

fn invalid_key() -> Denial {
    Denial::unauthenticated("the key is not valid")
}
