//! The connection to an OTLP collector.

use http::Uri;
use hyper_util::rt::TokioIo;
use larch_http::{ClientTls, HttpClient, HttpOptions, InvalidUrl, TlsError, Url};
use tonic::metadata::MetadataMap;
use tonic::transport::{Channel, Endpoint};
use tonic::{Extensions, Request};

#[derive(Debug, thiserror::Error)]
pub enum InvalidEndpoint {
    #[error("tracing.otlp_endpoint")]
    Url(#[from] InvalidUrl),
    #[error("tracing.otlp_ca_file")]
    Tls(#[from] TlsError),
}

pub(crate) struct CollectorAddress {
    url: Url,
    client: HttpClient,
}

impl CollectorAddress {
    /// Reads the certificates, but does not connect.
    pub(super) fn new(endpoint: &str, ca_path: &str) -> Result<Self, InvalidEndpoint> {
        let url = endpoint.parse()?;
        let options =
            HttpOptions::default().with_tls_for(&url, ClientTls { ca_path, ..ClientTls::default() })?;
        Ok(Self { url, client: HttpClient::new(&options) })
    }

    /// The channel connects for its first call, and again after a failure.
    pub(super) fn channel(&self) -> Channel {
        let url = self.url.clone();
        let client = self.client.clone();
        let connect = tower::service_fn(move |_: Uri| {
            let url = url.clone();
            let client = client.clone();
            async move { client.connect_for_http2(&url).await.map(TokioIo::new) }
        });
        // Requests name the origin. If the endpoint named it too, tonic would add TLS of its own.
        let endpoint = Endpoint::from_static("http://collector").origin(self.url.uri.clone());
        endpoint.connect_with_connector_lazy(connect)
    }

    /// Adds the credentials of the URL.
    pub(super) fn request<T>(&self, message: T) -> Request<T> {
        let mut headers = http::HeaderMap::new();
        if let Some(authorization) = &self.url.authorization {
            headers.insert(http::header::AUTHORIZATION, authorization.clone());
        }
        Request::from_parts(MetadataMap::from_headers(headers), Extensions::new(), message)
    }
}

#[cfg(test)]
mod tests {
    use larch_types::with_causes;

    use super::*;

    #[test]
    fn errors_name_the_setting_but_no_password() {
        for (endpoint, start) in [
            ("collector:4317", "tracing.otlp_endpoint: expected a URL"),
            ("ftp://ann:hush@collector", "tracing.otlp_endpoint: expected a URL"),
            ("https://ann:hush@collector", "tracing.otlp_ca_file: read /missing.pem"),
        ] {
            let text = with_causes(&CollectorAddress::new(endpoint, "/missing.pem").err().unwrap());
            assert!(text.starts_with(start) && !text.contains("hush"), "{text}");
        }
    }

    #[test]
    fn calls_carry_the_credentials_of_the_url() {
        let request = CollectorAddress::new("http://ann:secret@[::1]:4317/", "").unwrap().request(());
        assert_eq!(request.metadata().get("authorization").unwrap(), "Basic YW5uOnNlY3JldA==");
    }
}
