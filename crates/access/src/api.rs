//! The HTTP API for keys.

use std::sync::Arc;

use axum::extract::{DefaultBodyLimit, Path, State};
use axum::response::Response;
use axum::{Extension, Router};
use bytes::Bytes;
use futures_util::{StreamExt, stream};
use http::StatusCode;
use http::header::{CACHE_CONTROL, HeaderValue};
use larch_api::Denial;
use larch_routes::keys::{
    CREATE_KEY, IssuedKey, KeyList, LIST_KEYS, ListedKey, NewGrant, NewKey, REVOKE_KEY,
};
use larch_runtime::{Handlers, plain, success};
use larch_types::{ByteSize, ErrorKind, with_causes};

use crate::audit::Note;
use crate::grant::{EMPTY_SELECTORS, GrantText};
use crate::guard::{Gatekeeper, refusal};
use crate::key::{CredentialId, KeyRecord};
use crate::principal::Principal;
use crate::stored::{MAX_RECORD_BYTES, Stored, StoredError};

pub(crate) const ACCESS_IS_OFF: &str = "access control is off: write a file with `larchctl access init access.yaml`, \
                                        and start Larch with -access.file=access.yaml\n";

/// Records that a listing reads at once.
const PARALLEL_READS: usize = 32;

type Keeper = State<Arc<Gatekeeper>>;
type Caller = Extension<Arc<Principal>>;

pub(crate) fn routes(keeper: Arc<Gatekeeper>) -> Router {
    let answer = |result: Result<Response, Denial>| result.unwrap_or_else(|denial| refusal(&denial));
    let list = async move |State(keeper): Keeper| answer(list(&keeper).await);
    let create = async move |State(keeper): Keeper, Extension(caller): Caller, body: Bytes| {
        answer(create(&keeper, &caller, &body).await)
    };
    let revoke =
        async move |State(keeper): Keeper, Path(id): Path<String>| answer(revoke(&keeper, &id).await);
    Handlers::new(keeper)
        .add(&LIST_KEYS, list)
        .add(&CREATE_KEY, create)
        .add(&REVOKE_KEY, revoke)
        .into_router()
        // A record is longer than its request.
        .layer(DefaultBodyLimit::max(MAX_RECORD_BYTES / 2))
}

/// The same paths while access control is off.
pub(crate) fn routes_without_access() -> Router {
    let explain = async || plain(StatusCode::NOT_FOUND, ACCESS_IS_OFF);
    Handlers::new(())
        .add(&LIST_KEYS, explain)
        .add(&CREATE_KEY, explain)
        .add(&REVOKE_KEY, explain)
        .into_router()
}

async fn create(keeper: &Gatekeeper, caller: &Principal, body: &[u8]) -> Result<Response, Denial> {
    let invalid = |reason: String| Denial::new(ErrorKind::Invalid, format!("invalid key: {reason}"));
    let NewKey { name, grants, expires, daily_scanned_bytes } =
        serde_json::from_slice(body).map_err(|error| invalid(error.to_string()))?;
    if grants.iter().any(|grant| grant.selectors.as_ref().is_some_and(Vec::is_empty)) {
        return Err(invalid(EMPTY_SELECTORS.to_owned()));
    }
    let to_text = |NewGrant { tenants, roles, selectors }| GrantText {
        tenants,
        roles,
        selectors: selectors.unwrap_or_default(),
    };
    let grants = grants.into_iter().map(to_text).collect();
    let env = &keeper.authenticator.env;
    let (text, drawn) = KeyRecord::draw(&env.random);
    let creator = Some(caller.name.clone());
    let created = Some(env.clock.now().to_string());
    let record = KeyRecord { name, grants, expires, daily_scanned_bytes, creator, created, ..drawn };
    let key = record.compile().map_err(|error| invalid(error.to_string()))?;
    if key.expires.is_some_and(|expiry| expiry <= env.clock.now()) {
        return Err(invalid("its expiry is in the past".to_owned()));
    }
    keeper.authenticator.stored.create(&key).await.map_err(|error| failed("store the key", &error))?;

    let issued = IssuedKey { listed: describe(&key.record, "store", false), key: text };
    let note = Note(format!("created key {}", key.id));
    let mut response = success(&CREATE_KEY, &issued);
    response.headers_mut().insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    response.extensions_mut().insert(note);
    Ok(response)
}

async fn list(keeper: &Gatekeeper) -> Result<Response, Denial> {
    let file = keeper.authenticator.file.load_full();
    let stored = &keeper.authenticator.stored;
    let failed = |error: StoredError| failed("list the keys", &error);
    let ids = stored.list("keys").await.map_err(failed)?;
    let revoked = stored.list("revoked").await.map_err(failed)?;
    let is_revoked = |id: CredentialId| revoked.contains(&id) || file.denied.contains(&id.to_string());

    let mut keys = Vec::new();
    for key in file.keys.values() {
        keys.push(describe(&key.record, "file", file.denied.contains(&key.record.id)));
    }
    let mut records =
        stream::iter(ids).map(|id| async move { (id, stored.read(id).await) }).buffered(PARALLEL_READS);
    while let Some((id, record)) = records.next().await {
        let record = match record {
            Ok(Some(key)) => key.record,
            Ok(None) => continue,
            Err(StoredError::Damaged { .. }) => {
                KeyRecord { id: id.to_string(), name: "(damaged record)".to_owned(), ..KeyRecord::default() }
            }
            Err(error) => return Err(failed(error)),
        };
        keys.push(describe(&record, "store", is_revoked(id)));
    }
    Ok(success(&LIST_KEYS, &KeyList { keys }))
}

async fn revoke(keeper: &Gatekeeper, id: &str) -> Result<Response, Denial> {
    let id =
        id.parse::<CredentialId>().map_err(|error| Denial::new(ErrorKind::Invalid, error.to_string()))?;
    if keeper.authenticator.file.load().keys.contains_key(&id) {
        let text = format!("the key {id} is in the access file; remove it there");
        return Err(Denial::new(ErrorKind::Conflict, text));
    }
    let stored = &keeper.authenticator.stored;
    match stored.read(id).await {
        // This process may still know a key whose record was deleted.
        Ok(None) if stored.key(id).is_none() => {
            return Err(Denial::new(ErrorKind::NotFound, format!("there is no key {id}")));
        }
        Ok(_) | Err(StoredError::Damaged { .. }) => {}
        Err(error) => return Err(failed("read the key", &error)),
    }
    stored.revoke(Stored::Key(id)).await.map_err(|error| failed("revoke the key", &error))?;
    Ok(plain(StatusCode::NO_CONTENT, ""))
}

/// A record without its hash.
fn describe(record: &KeyRecord, source: &str, is_revoked: bool) -> ListedKey {
    ListedKey {
        id: record.id.clone(),
        name: record.name.clone(),
        source: source.to_owned(),
        grants: record.grants.clone(),
        creator: record.creator.clone(),
        created: record.created.clone(),
        expires: record.expires.clone(),
        daily_scanned_bytes: record.daily_scanned_bytes.map(ByteSize::as_u64),
        revoked: is_revoked,
    }
}

fn failed(task: &str, error: &StoredError) -> Denial {
    Denial::unavailable(format!("cannot {task}: {}", with_causes(error)))
}
