//! The page at `/`: an introduction with links to the other pages.

use axum::Router;
use axum::response::Response;
use axum::routing::get;
use http::header::{ACCEPT, COOKIE};
use http::{HeaderMap, StatusCode};
use larch_runtime::{ServerSettings, plain};

use super::html::{as_html, html};

const ABOUT: &str = "Larch is a log database that speaks the APIs of Grafana Loki.";
const ADVICE: &str =
    "It has no user interface: add this address to Grafana, as a data source of the type Loki.";
const DOCUMENTATION: &str = concat!(env!("CARGO_PKG_REPOSITORY"), "/blob/main/docs/api.md");

const PAGES: [(&str, &str); 4] = [
    ("/ready", "whether it is ready for requests"),
    ("/services", "its modules and their states"),
    ("/config", "the current configuration"),
    ("/ring", "its ingesters"),
];
/// Served only with `server.register_instrumentation`.
const METRICS: (&str, &str) = ("/metrics", "metrics for Prometheus");
/// The end of the name of the cookie that access control sets at a login.
const LOGIN_COOKIE: &str = "larch-login=";

/// Browsers get HTML, other clients plain text.
pub fn home_page(settings: &ServerSettings) -> Router {
    let prefix = settings.http_path_prefix.trim_end_matches('/');
    let metrics = settings.register_instrumentation.then_some(METRICS);
    let mut text = format!("{ABOUT}\n{ADVICE}\n\n");
    let mut links = String::new();
    for (path, content) in PAGES.into_iter().chain(metrics) {
        text.push_str(&format!("{prefix}{path:<10} {content}\n"));
        links.push_str(&format!("<li><a href=\"{prefix}{path}\">{prefix}{path}</a>: {content}</li>\n"));
    }
    text.push_str(&format!("\nAll endpoints: {DOCUMENTATION}\n"));
    let page = format!(
        "<p>{ABOUT}<br>\n{ADVICE}</p>\n<ul>\n{links}</ul>\n<p><a href=\"{DOCUMENTATION}\">All endpoints</a></p>"
    );
    let logout =
        format!("\n<form method=\"post\" action=\"{prefix}/logout\"><button>Log out</button></form>");
    let show = async move |headers: HeaderMap| -> Response {
        let accept = headers.get(ACCEPT).and_then(|accept| accept.to_str().ok()).unwrap_or_default();
        if !accept.contains("text/html") {
            return plain(StatusCode::OK, text.clone());
        }
        let mut cookies = headers.get_all(COOKIE).iter().filter_map(|cookies| cookies.to_str().ok());
        let logout = if cookies.any(|cookies| cookies.contains(LOGIN_COOKIE)) { &logout } else { "" };
        html(as_html("Larch", &format!("{page}{logout}")))
    };
    Router::new().route("/", get(show))
}

#[cfg(test)]
mod tests {
    use axum::body::Body;
    use http::Request;
    use http_body_util::BodyExt;
    use tower::ServiceExt;

    use super::*;

    async fn ask(accept: &str) -> (String, String) {
        let settings = ServerSettings { http_path_prefix: "/logs/".to_owned(), ..ServerSettings::default() };
        let request = Request::builder().uri("/").header(ACCEPT, accept).body(Body::empty()).unwrap();
        let response = home_page(&settings).oneshot(request).await.unwrap();
        let content_type = response.headers()["content-type"].to_str().unwrap().to_owned();
        let body = response.into_body().collect().await.unwrap().to_bytes();
        (content_type, String::from_utf8(body.to_vec()).unwrap())
    }

    #[tokio::test]
    async fn browsers_get_links_and_terminals_text() {
        let (content_type, page) = ask("text/html,application/xhtml+xml,*/*;q=0.8").await;
        assert_eq!(content_type, "text/html; charset=utf-8");
        assert!(page.contains("<a href=\"/logs/ready\">/logs/ready</a>"), "{page}");
        let (content_type, text) = ask("*/*").await;
        assert_eq!(content_type, "text/plain; charset=utf-8");
        assert!(text.starts_with("Larch is a log database") && !text.contains('<'), "{text}");
        assert!(text.contains("/logs/ready "), "{text}");
    }
}
