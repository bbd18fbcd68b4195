//! The HTTP API for keys.

use std::sync::Arc;

use axum::extract::{DefaultBodyLimit, Path, State};
use axum::response::Response;
use axum::routing::{delete, get};
use axum::{Extension, Router};
use bytes::Bytes;
use futures_util::{StreamExt, stream};
use http::StatusCode;
use http::header::{CACHE_CONTROL, HeaderValue};
use larch_api::Denial;
use larch_runtime::{json, plain};
use larch_types::{ByteSize, ErrorKind, with_causes};
use serde::Deserialize;
use serde_json::{Value, json};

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

/// The body of a request for a new key.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct NewKey {
    name: String,
    grants: Vec<GrantText>,
    expires: Option<String>,
    daily_scanned_bytes: Option<ByteSize>,
}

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
    Router::new()
        .route("/larch/api/v1/keys", get(list).post(create))
        .route("/larch/api/v1/keys/{id}", delete(revoke))
        // A record is longer than its request.
        .layer(DefaultBodyLimit::max(MAX_RECORD_BYTES / 2))
        .with_state(keeper)
}

/// The same paths while access control is off.
pub(crate) fn routes_without_access() -> Router {
    let explain = async || plain(StatusCode::NOT_FOUND, ACCESS_IS_OFF);
    Router::new()
        .route("/larch/api/v1/keys", get(explain).post(explain))
        .route("/larch/api/v1/keys/{id}", delete(explain))
}

async fn create(keeper: &Gatekeeper, caller: &Principal, body: &[u8]) -> Result<Response, Denial> {
    let invalid = |reason: String| Denial::new(ErrorKind::Invalid, format!("invalid key: {reason}"));
    let NewKey { name, grants, expires, daily_scanned_bytes } =
        serde_json::from_slice(body).map_err(|error| invalid(error.to_string()))?;
    let written: Value = serde_json::from_slice(body).unwrap_or_default();
    if written["grants"].as_array().into_iter().flatten().any(|grant| grant["selectors"] == json!([])) {
        return Err(invalid(EMPTY_SELECTORS.to_owned()));
    }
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

    let mut answer = describe(&key.record, "store", false);
    let note = Note(format!("created key {}", key.id));
    answer["key"] = text.into();
    let mut response = json(StatusCode::CREATED, &answer);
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
    Ok(json(StatusCode::OK, &json!({"keys": keys})))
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
fn describe(record: &KeyRecord, source: &str, is_revoked: bool) -> Value {
    json!({
        "id": record.id,
        "name": record.name,
        "source": source,
        "grants": record.grants,
        "creator": record.creator,
        "created": record.created,
        "expires": record.expires,
        "daily_scanned_bytes": record.daily_scanned_bytes.map(ByteSize::as_u64),
        "revoked": is_revoked,
    })
}

fn failed(task: &str, error: &StoredError) -> Denial {
    Denial::unavailable(format!("cannot {task}: {}", with_causes(error)))
}
