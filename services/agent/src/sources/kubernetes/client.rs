//! Lets `kube` use the HTTP client of Larch.
//!
//! `kube` still supplies tokens and certificates, because a kubeconfig can get them from a program, and Kubernetes renews
//! those of a pod.

use std::sync::Arc;

use http::Request;
use kube::client::{Body, ConfigExt};
use kube::config::Kubeconfig;
use kube::{Client, Config};
use larch_http::{HttpClient, HttpOptions, Proxies};
use tower::{BoxError, ServiceBuilder};

/// The client does not retry: a watch repeats its requests itself, and reports why they fail.
pub(super) fn create(config: &Config, proxy_url: &str) -> Result<Client, BoxError> {
    let is_secure = config.cluster_url.scheme_str() == Some("https");
    let http = HttpClient::new(&HttpOptions {
        tls: is_secure.then(|| config.rustls_client_config()).transpose()?.map(Arc::new),
        server_name: config.tls_server_name.clone().unwrap_or_default(),
        proxies: Proxies::from_setting(proxy_url)?,
        ..HttpOptions::default()
    });
    let service = ServiceBuilder::new()
        .layer(config.base_uri_layer())
        .option_layer(config.auth_layer()?)
        .layer(config.extra_headers_layer()?)
        .service_fn(move |request: Request<Body>| {
            let http = http.clone();
            async move { http.stream(request).await.map_err(BoxError::from) }
        });
    Ok(Client::new(service, &config.default_namespace))
}

/// The `proxy-url` of the current cluster, or empty. That of [`Config`] may come from `HTTPS_PROXY`, despite `NO_PROXY`.
pub(super) fn proxy_url(file: Option<Kubeconfig>) -> String {
    let find = |file: Kubeconfig| {
        let current = file.current_context?;
        let context = file.contexts.into_iter().find(|context| context.name == current)?.context?;
        file.clusters.into_iter().find(|cluster| cluster.name == context.cluster)?.cluster?.proxy_url
    };
    file.and_then(find).unwrap_or_default()
}
