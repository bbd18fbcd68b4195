//! The page at `/`: an introduction that lists the other pages. Also serves the OpenAPI document.

use axum::Router;
use http::header::CONTENT_TYPE;
use http::{HeaderMap, StatusCode};
use larch_routes::cluster::RING;
use larch_routes::login::UI;
use larch_routes::operations::{self, CONFIG, HOME, OPENAPI, READY, SERVICES};
use larch_runtime::{Handlers, ServerSettings, plain};

use super::browser::redirect_browser;

const ABOUT: &str = "Larch is a log database that speaks the APIs of Grafana Loki.";
const ADVICE: &str =
    "Open this address in a browser, or add it to Grafana as a data source of the type Loki.";
const DOCUMENTATION: &str = concat!(env!("CARGO_PKG_REPOSITORY"), "/blob/main/docs/api.md");

/// The tests of `larch-routes` generate it.
const OPENAPI_DOCUMENT: &str = include_str!("../../openapi.json");

const PAGES: [(&str, &str); 5] = [
    (UI.path, "the web interface"),
    (READY.path, "whether it is ready for requests"),
    (SERVICES.path, "its modules and their states"),
    (CONFIG.path, "the current configuration"),
    (RING.route.path, "its ingesters"),
];
/// Served only with `server.register_instrumentation`.
const METRICS: (&str, &str) = (operations::METRICS.path, "metrics for Prometheus");

/// Browsers are sent to the web interface, and other clients get plain text.
pub fn home_page(settings: &ServerSettings) -> Router {
    let prefix = settings.http_path_prefix.trim_end_matches('/');
    let metrics = settings.register_instrumentation.then_some(METRICS);
    let mut text = format!("{ABOUT}\n{ADVICE}\n\n");
    for (path, content) in PAGES.into_iter().chain(metrics) {
        text.push_str(&format!("{prefix}{path:<10} {content}\n"));
    }
    text.push_str(&format!("\nAll endpoints: {DOCUMENTATION}\n"));
    let settings = settings.clone();
    let show = async move |headers: HeaderMap| {
        redirect_browser(&settings, "", &headers).unwrap_or_else(|| plain(StatusCode::OK, text.clone()))
    };
    let describe = async || ([(CONTENT_TYPE, "application/json")], OPENAPI_DOCUMENT);
    Handlers::new(()).add(&HOME, show).add(&OPENAPI, describe).into_router()
}

#[cfg(test)]
mod tests {
    use axum::body::Body;
    use http::{Request, Response};
    use http_body_util::BodyExt;
    use tower::ServiceExt;

    use super::*;

    async fn ask(accept: &str) -> Response<Body> {
        let settings = ServerSettings { http_path_prefix: "/logs/".to_owned(), ..ServerSettings::default() };
        let request = Request::builder().uri("/").header("accept", accept).body(Body::empty()).unwrap();
        home_page(&settings).oneshot(request).await.unwrap()
    }

    #[tokio::test]
    async fn browsers_get_the_interface_and_terminals_text() {
        let browser = ask("text/html,application/xhtml+xml,*/*;q=0.8").await;
        assert_eq!(browser.status(), StatusCode::FOUND);
        assert_eq!(browser.headers()["location"], "/logs/ui/");
        let body = ask("*/*").await.into_body().collect().await.unwrap().to_bytes();
        let text = String::from_utf8_lossy(&body);
        assert!(text.starts_with("Larch is a log database") && text.contains("/logs/ready "), "{text}");
    }
}
