//! Serves the web interface at `/ui/`, from files inside the binary.
//!
//! `cargo xtask ui` builds the sources in `ui/` into `assets/`, as files that are compressed with gzip. Only the package
//! `larch` uses this crate, so a new bundle compiles nothing else.
//!
//! This crate never starts Node.js and never answers with data of the server: its routes need no credential.

use std::io::Read;
use std::sync::{Arc, OnceLock};

use axum::Router;
use axum::body::{Body, Bytes};
use axum::extract::{Path, RawQuery, State};
use axum::http::header::{
    ACCEPT_ENCODING, CACHE_CONTROL, CONTENT_ENCODING, CONTENT_SECURITY_POLICY, CONTENT_TYPE, ETAG,
    IF_NONE_MATCH, LOCATION, REFERRER_POLICY, VARY, X_CONTENT_TYPE_OPTIONS,
};
use axum::http::{HeaderMap, HeaderName, StatusCode};
use axum::response::{IntoResponse, Response};
use flate2::read::GzDecoder;
use larch_routes::login::{UI, UI_FILE, UI_WITHOUT_SLASH};
use larch_runtime::Handlers;

/// The name and the compressed content of each file.
const ASSETS: &[(&str, &[u8])] = include!(concat!(env!("OUT_DIR"), "/assets.rs"));

/// Log lines are hostile, so no text may become code, and no request may leave this server. `'self'` includes its
/// websockets.
const POLICY: &str = "default-src 'self'; object-src 'none'; base-uri 'none'; form-action 'self'; \
                      frame-ancestors 'none'; require-trusted-types-for 'script'";

const HEADERS: [(HeaderName, &str); 5] = [
    (CONTENT_SECURITY_POLICY, POLICY),
    (X_CONTENT_TYPE_OPTIONS, "nosniff"),
    // URLs hold queries.
    (REFERRER_POLICY, "same-origin"),
    // Files keep their names in new versions, so browsers must ask each time.
    (CACHE_CONTROL, "no-cache"),
    (VARY, "Accept-Encoding"),
];

/// Browsers name a few encodings and one tag. With HTTP/2, 300 bytes can decode to a million entries.
const MAX_ENTRIES: usize = 16;

/// The content of each file of [`ASSETS`], once a client has asked for it without gzip. All responses share it.
type Decompressed = [OnceLock<Result<Bytes, String>>; ASSETS.len()];

pub fn routes() -> Router {
    type Files = State<Arc<Decompressed>>;
    let index = async |State(files): Files, headers: HeaderMap| serve(&files, "index.html", &headers);
    let file = async |State(files): Files, Path(name): Path<String>, headers: HeaderMap| {
        serve(&files, &name, &headers)
    };
    Handlers::new(Arc::new([const { OnceLock::new() }; ASSETS.len()]))
        .add(&UI_WITHOUT_SLASH, add_slash)
        .add(&UI, index)
        .add(&UI_FILE, file)
        .into_router()
}

/// The page names its files relative to `/ui/`. The target is relative too, so that it keeps any path prefix.
async fn add_slash(RawQuery(query): RawQuery) -> Response {
    let target = query.map_or_else(|| "ui/".to_owned(), |query| format!("ui/?{query}"));
    (StatusCode::FOUND, [(LOCATION, target)]).into_response()
}

fn serve(files: &Decompressed, name: &str, request: &HeaderMap) -> Response {
    let Some(index) = ASSETS.iter().position(|(known, _)| *known == name) else {
        return (StatusCode::NOT_FOUND, HEADERS, "the web interface has no such file\n").into_response();
    };
    let (_, compressed) = ASSETS[index];
    let tag = entity_tag(compressed);
    // The tag is weak, because both encodings have it.
    let headers = (HEADERS, [(ETAG, format!("W/{tag}"))]);
    if entries(request, IF_NONE_MATCH).any(|known| known.trim_start_matches("W/") == tag) {
        return (StatusCode::NOT_MODIFIED, headers).into_response();
    }
    let content_type = [(CONTENT_TYPE, content_type(name))];
    if accepts_gzip(request) {
        return (headers, content_type, [(CONTENT_ENCODING, "gzip")], Body::from(compressed)).into_response();
    }
    match files[index].get_or_init(|| decompress(compressed)) {
        Ok(content) => (headers, content_type, Body::from(content.clone())).into_response(),
        Err(error) => {
            (StatusCode::INTERNAL_SERVER_ERROR, format!("this binary has a damaged {name}: {error}\n"))
                .into_response()
        }
    }
}

fn decompress(compressed: &[u8]) -> Result<Bytes, String> {
    let mut content = Vec::new();
    GzDecoder::new(compressed).read_to_end(&mut content).map_err(|error| error.to_string())?;
    Ok(content.into())
}

/// A gzip file ends with the checksum and the length of its content.
fn entity_tag(compressed: &[u8]) -> String {
    format!("\"{:016x}\"", u64::from_le_bytes(compressed.last_chunk().copied().unwrap_or_default()))
}

fn content_type(name: &str) -> &'static str {
    match name.rsplit('.').next() {
        Some("html") => "text/html; charset=utf-8",
        Some("js") => "text/javascript; charset=utf-8",
        Some("css") => "text/css; charset=utf-8",
        Some("svg") => "image/svg+xml",
        _ => "text/plain; charset=utf-8",
    }
}

fn accepts_gzip(request: &HeaderMap) -> bool {
    entries(request, ACCEPT_ENCODING).any(|entry| {
        let (coding, weight) = entry.split_once(';').unwrap_or((entry, "q=1"));
        let is_refused = weight.trim().strip_prefix("q=").is_some_and(|weight| weight.parse() == Ok(0.0));
        coding.trim().eq_ignore_ascii_case("gzip") && !is_refused
    })
}

/// The first parts of a header between its commas.
fn entries(request: &HeaderMap, name: HeaderName) -> impl Iterator<Item = &str> {
    let values = request.get_all(name).into_iter().take(MAX_ENTRIES).filter_map(|value| value.to_str().ok());
    values.flat_map(|value| value.split(',')).take(MAX_ENTRIES).map(str::trim)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn serve(name: &str, request: &HeaderMap) -> Response {
        super::serve(&[const { OnceLock::new() }; ASSETS.len()], name, request)
    }

    fn request(name: HeaderName, value: &str) -> HeaderMap {
        HeaderMap::from_iter([(name, value.parse().unwrap())])
    }

    #[test]
    fn every_file_can_be_decompressed_and_has_its_type() {
        assert!(ASSETS.iter().any(|(name, _)| *name == "index.html"));
        for (name, _) in ASSETS {
            let response = serve(name, &HeaderMap::new());
            assert_eq!(response.status(), StatusCode::OK, "{name}");
            let is_text = response.headers()[CONTENT_TYPE] == "text/plain; charset=utf-8";
            assert_eq!(is_text, name.ends_with(".txt"), "{name}");
        }
    }

    #[test]
    fn only_clients_that_accept_gzip_get_it() {
        for (accepted, is_compressed) in [
            ("gzip, deflate, br", true),
            ("br;q=1.0, GZIP ; q=0.5", true),
            ("gzip;q=0", false),
            ("identity", false),
        ] {
            let response = serve("index.html", &request(ACCEPT_ENCODING, accepted));
            assert_eq!(response.headers().contains_key(CONTENT_ENCODING), is_compressed, "{accepted}");
        }
    }

    #[test]
    fn an_unchanged_file_is_not_sent_again() {
        let first = serve("index.html", &HeaderMap::new());
        let tag = first.headers()[ETAG].to_str().unwrap();
        for (known, status) in [(tag, 304), (&format!("\"a\", {}", &tag[2..]), 304), ("W/\"a\"", 200)] {
            let response = serve("index.html", &request(IF_NONE_MATCH, known));
            assert_eq!(response.status(), status, "{known}");
            assert_eq!(response.headers()[CONTENT_SECURITY_POLICY], POLICY);
        }
    }

    #[test]
    fn only_the_first_entries_of_a_header_are_read() {
        let commas = request(ACCEPT_ENCODING, &",".repeat(3900));
        assert_eq!(entries(&commas, ACCEPT_ENCODING).count(), MAX_ENTRIES);
    }
}
