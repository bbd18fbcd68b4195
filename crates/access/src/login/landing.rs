//! The page on which a browser lands after its login.

use axum::response::Response;
use http::header::{CONTENT_TYPE, HeaderValue};
use http::{Method, StatusCode};
use larch_routes::login::UI;
use larch_routes::{Effect, Need, find};
use larch_runtime::plain;

/// The target must fit into a cookie, also if JSON escapes each character.
const MAX_TARGET_BYTES: usize = 1300;

/// The text to append to `public_url` for the parameter `next`. Anybody can write that into a link, so anything but a
/// local page that only reads leads to the home page.
pub(super) fn landing_path(next: &str) -> &str {
    let path = next.split('?').next().unwrap_or_default();
    // Nothing that a browser or the server would rewrite, so that `/a/../%66lush` cannot become `/flush`.
    let is_plain = |segment: &str| {
        !matches!(segment, "" | "." | "..")
            && segment.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-._~".contains(&byte))
    };
    let is_local = path.strip_prefix('/').is_some_and(|rest| rest.split('/').all(is_plain));
    let only_reads = find(path, &Method::GET)
        .is_none_or(|found| found.effect == Effect::Read && found.need != Need::Nothing);
    let fits = next.len() <= MAX_TARGET_BYTES && next.bytes().all(|byte| byte.is_ascii_graphic());
    if (path == UI.path || (is_local && only_reads)) && fits { next } else { "" }
}

/// A page that leads on to `url`.
///
/// After a redirect, the browser would name the provider as the source of its request, and API routes refuse requests
/// from other sites. After this page, it names Larch.
pub(super) fn onward_page(url: &str) -> Response {
    let url = url.replace('&', "&amp;").replace('"', "&quot;").replace('<', "&lt;");
    let page = format!(
        "<!DOCTYPE html>\n<meta http-equiv=\"refresh\" content=\"0; url={url}\">\n<title>Larch</title>\n\
         <p>You are logged in. <a href=\"{url}\">Continue</a></p>\n"
    );
    let mut response = plain(StatusCode::OK, page);
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static("text/html; charset=utf-8"));
    response
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_local_pages_that_read_are_targets() {
        for next in ["/ring", "/ui/?q=a", "/loki/api/v1/label/app/values?query=%7Ba%3D%22b%22%7D&since=1h"] {
            assert_eq!(landing_path(next), next);
        }
        let long = format!("/ring?{}", "a".repeat(MAX_TARGET_BYTES));
        let elsewhere =
            ["", "/", "//evil.test", "/\\evil.test", "https://evil.test", "@evil.test", ".evil.test"];
        let with_effects =
            ["/flush", "/ingester/shutdown?a", "/%66lush", "/a/../flush", "/flush#a", "/login"];
        for next in
            [&elsewhere[..], &with_effects, &["/ring?\r\nset-cookie: a", "/\t/evil.test", &long]].concat()
        {
            assert_eq!(landing_path(next), "", "{next}");
        }
    }
}
