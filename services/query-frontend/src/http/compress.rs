//! Compresses responses with gzip.

use std::io::Write;
use std::sync::Arc;

use axum::body::Body;
use axum::extract::Request;
use axum::middleware::Next;
use axum::response::Response;
use bytes::Bytes;
use flate2::Compression;
use flate2::write::GzEncoder;
use futures_util::{StreamExt, stream};
use http::HeaderMap;
use http::header::{ACCEPT_ENCODING, CONTENT_ENCODING, CONTENT_LENGTH, HeaderValue, VARY};
use larch_logql::QueryBudget;

/// Smaller responses fit into one packet uncompressed.
const MIN_BYTES: u64 = 1400;
/// Bytes to compress before other tasks may run; takes about a millisecond.
const STEP_BYTES: usize = 64 << 10;
/// Memory of an encoder with its window, tables and buffers.
const ENCODER_BYTES: u64 = 384 << 10;
/// Clients name a few encodings. With HTTP/2, 300 bytes can decode to a million.
const MAX_ENCODINGS: usize = 16;

pub(super) async fn compress(request: Request, next: Next) -> Response {
    let accepts = accepts_gzip(request.headers());
    let mut response = next.run(request).await;
    response.headers_mut().insert(VARY, HeaderValue::from_static("Accept-Encoding"));
    let memory = response.extensions_mut().remove::<Arc<QueryBudget>>();
    let size = http_body::Body::size_hint(response.body()).exact();
    // A body of unknown length is a large one.
    if !accepts || size.is_some_and(|size| size < MIN_BYTES) {
        return response;
    }
    // Without room for an encoder, the client gets the response as it is.
    if memory.as_ref().is_some_and(|memory| memory.take(ENCODER_BYTES).is_err()) {
        return response;
    }
    let (mut parts, body) = response.into_parts();
    parts.headers.insert(CONTENT_ENCODING, HeaderValue::from_static("gzip"));
    parts.headers.remove(CONTENT_LENGTH);
    Response::from_parts(parts, gzipped(body, memory))
}

/// Returns true if the client accepts gzip.
fn accepts_gzip(headers: &HeaderMap) -> bool {
    let values = headers.get_all(ACCEPT_ENCODING).into_iter().take(MAX_ENCODINGS);
    let codings = values.filter_map(|value| value.to_str().ok()).flat_map(|value| value.split(','));
    codings.take(MAX_ENCODINGS).any(|coding| {
        let mut parts = coding.splitn(3, ';').map(str::trim);
        let is_gzip = parts.next().is_some_and(|name| name.eq_ignore_ascii_case("gzip"));
        let weight = parts.find_map(|part| part.strip_prefix("q="));
        is_gzip && weight.is_none_or(|weight| weight.parse::<f32>().is_ok_and(|weight| weight > 0.0))
    })
}

/// Compresses a body as a stream, so that it is never completely in memory.
fn gzipped(body: Body, memory: Option<Arc<QueryBudget>>) -> Body {
    let encoder = GzEncoder::new(Vec::new(), Compression::fast());
    let state = Some((encoder, body.into_data_stream(), Bytes::new(), memory));
    Body::from_stream(stream::unfold(state, async |state| {
        let (mut encoder, mut body, mut rest, memory) = state?;
        loop {
            if rest.is_empty() {
                match body.next().await {
                    Some(Ok(part)) => rest = part,
                    Some(Err(error)) => return Some((Err(error), None)),
                    None => return Some((encoder.finish().map(Bytes::from).map_err(axum::Error::new), None)),
                }
            }
            let step = rest.split_to(rest.len().min(STEP_BYTES));
            if let Err(error) = encoder.write_all(&step) {
                return Some((Err(axum::Error::new(error)), None));
            }
            tokio::task::yield_now().await;
            let packed = std::mem::take(encoder.get_mut());
            if !packed.is_empty() {
                return Some((Ok(Bytes::from(packed)), Some((encoder, body, rest, memory))));
            }
        }
    }))
}

#[cfg(test)]
mod tests {
    use std::io::Read;

    use http_body_util::BodyExt;

    use super::*;

    #[test]
    fn detects_clients_that_accept_gzip() {
        for (value, accepts) in [
            ("gzip", true),
            ("deflate, GZIP;q=0.5", true),
            ("gzip;q=0", false),
            ("gzip; q=0.0, br", false),
            ("br", false),
            ("", false),
        ] {
            let mut headers = HeaderMap::new();
            headers.insert(ACCEPT_ENCODING, value.parse().unwrap());
            assert_eq!(accepts_gzip(&headers), accepts, "{value}");
        }
        assert!(!accepts_gzip(&HeaderMap::new()));
    }

    #[tokio::test]
    async fn compression_round_trips() {
        for size in [0, 1, STEP_BYTES, 3 * STEP_BYTES + 7] {
            for part in [1000, STEP_BYTES, 5 * STEP_BYTES] {
                let plain: Vec<u8> = (0..size).map(|i| (i % 251) as u8).collect();
                let pieces: Vec<_> =
                    plain.chunks(part).map(|part| Ok::<_, std::io::Error>(part.to_vec())).collect();
                let packed = gzipped(Body::from_stream(stream::iter(pieces)), None);
                let packed = packed.collect().await.unwrap().to_bytes();
                let mut unpacked = Vec::new();
                flate2::read::GzDecoder::new(&packed[..]).read_to_end(&mut unpacked).unwrap();
                assert!(unpacked == plain, "{size} in parts of {part}");
            }
        }
    }

    #[tokio::test]
    async fn passes_on_errors_of_the_body() {
        let pieces = [Ok(vec![b'x'; 10]), Err(std::io::Error::other("gone"))];
        assert!(gzipped(Body::from_stream(stream::iter(pieces)), None).collect().await.is_err());
    }
}
