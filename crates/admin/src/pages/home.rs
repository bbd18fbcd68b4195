//! The page at `/`: an introduction that lists the other pages.

use axum::Router;
use axum::routing::get;
use http::{HeaderMap, StatusCode};
use larch_runtime::{ServerSettings, plain};

use super::browser::redirect_browser;

const ABOUT: &str = "Larch is a log database that speaks the APIs of Grafana Loki.";
const ADVICE: &str =
    "Open this address in a browser, or add it to Grafana as a data source of the type Loki.";
const DOCUMENTATION: &str = concat!(env!("CARGO_PKG_REPOSITORY"), "/blob/main/docs/api.md");

const PAGES: [(&str, &str); 5] = [
    ("/ui/", "the web interface"),
    ("/ready", "whether it is ready for requests"),
    ("/services", "its modules and their states"),
    ("/config", "the current configuration"),
    ("/ring", "its ingesters"),
];
/// Served only with `server.register_instrumentation`.
const METRICS: (&str, &str) = ("/metrics", "metrics for Prometheus");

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
    Router::new().route("/", get(show))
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
