//! Lists the versions that a bucket keeps of an object. `object_store` reads a version, but cannot list them.

use http_body_util::{BodyExt, Limited};
use object_store::aws::{AwsAuthorizer, AwsCredentialProvider};
use object_store::azure::{AzureAuthorizer, AzureCredentialProvider};
use object_store::client::{HttpClient, HttpConnector, HttpRequest, HttpRequestBody};
use object_store::gcp::GcpCredentialProvider;
use object_store::{ClientOptions, Error};
use url::Url;

use crate::http::{Connections, ErrorResponse, element};

/// Larch writes an object once, so it has few versions. One page is enough.
const MAX_VERSIONS: &str = "100";

/// The description of a version takes one or two kilobytes.
const MAX_LISTING_BYTES: usize = 1 << 20;

/// Client for the listing of versions.
pub(crate) struct VersionLister {
    client: HttpClient,
    /// Lists the objects of the bucket.
    url: Url,
    protocol: Protocol,
}

/// The protocol of a store, with its credentials.
pub(crate) enum Protocol {
    S3 { credentials: AwsCredentialProvider, region: String },
    Gcs { credentials: GcpCredentialProvider },
    Azure { credentials: AzureCredentialProvider, account: String },
}

impl VersionLister {
    pub(crate) fn new(connections: &Connections, url: Url, protocol: Protocol) -> Result<Self, Error> {
        let client = connections.connect(&ClientOptions::new().with_allow_http(url.scheme() == "http"))?;
        Ok(Self { client, url, protocol })
    }

    /// Ids of the versions of the object with this full name, newest first.
    pub(crate) async fn list(&self, name: &str) -> Result<Vec<String>, Error> {
        let response = self.client.execute(self.request(name).await?).await.map_err(failed)?;
        let status = response.status();
        let body = Limited::new(response.into_body(), MAX_LISTING_BYTES).collect().await;
        let body = body.map_err(failed)?.to_bytes();
        if !status.is_success() {
            return Err(failed(ErrorResponse::parse(status.as_u16(), &body)));
        }
        let body = String::from_utf8_lossy(&body);
        Ok(match self.protocol {
            Protocol::S3 { .. } => versions_in_xml(&body, "<Version>", "Key", name),
            // These two list the oldest version first.
            Protocol::Gcs { .. } => generations_in_json(&body, name)?.into_iter().rev().collect(),
            Protocol::Azure { .. } => {
                versions_in_xml(&body, "<Blob>", "Name", name).into_iter().rev().collect()
            }
        })
    }

    async fn request(&self, name: &str) -> Result<HttpRequest, Error> {
        let get = |parameters: &[(&str, &str)]| {
            let mut url = self.url.clone();
            url.query_pairs_mut().extend_pairs(parameters).append_pair("prefix", name);
            http::Request::get(url.as_str()).body(HttpRequestBody::empty()).map_err(failed)
        };
        match &self.protocol {
            Protocol::S3 { credentials, region } => {
                let credential = credentials.get_credential().await?;
                let mut request = get(&[("versions", ""), ("max-keys", MAX_VERSIONS)])?;
                AwsAuthorizer::new(&credential, "s3", region).try_authorize(&mut request, None)?;
                Ok(request)
            }
            Protocol::Gcs { credentials } => {
                let token = format!("Bearer {}", credentials.get_credential().await?.bearer);
                let mut request = get(&[("versions", "true"), ("maxResults", MAX_VERSIONS)])?;
                request.headers_mut().insert(
                    http::header::AUTHORIZATION,
                    http::HeaderValue::from_str(&token).map_err(failed)?,
                );
                Ok(request)
            }
            Protocol::Azure { credentials, account } => {
                let credential = credentials.get_credential().await?;
                let mut request = get(&[
                    ("restype", "container"),
                    ("comp", "list"),
                    ("include", "versions"),
                    ("maxresults", MAX_VERSIONS),
                ])?;
                AzureAuthorizer::new(&credential, account).try_authorize(&mut request)?;
                Ok(request)
            }
        }
    }
}

/// Reads `<Version><Key>name</Key><VersionId>1</VersionId></Version>`. The listing also has objects with longer names.
/// Names contain no characters that XML escapes.
fn versions_in_xml(body: &str, start_tag: &str, name_element: &str, name: &str) -> Vec<String> {
    let end_tag = start_tag.replace('<', "</");
    let mut versions = Vec::new();
    for rest in body.split(start_tag).skip(1) {
        let Some((item, _)) = rest.split_once(&end_tag) else { continue };
        let version = element(item, "VersionId");
        if element(item, name_element) == name && !version.is_empty() {
            versions.push(version);
        }
    }
    versions
}

/// Reads `{"items": [{"name": "name", "generation": "1"}]}`.
fn generations_in_json(body: &str, name: &str) -> Result<Vec<String>, Error> {
    let listing: serde_json::Value = serde_json::from_str(body).map_err(failed)?;
    let items = listing["items"].as_array().into_iter().flatten().filter(|item| item["name"] == name);
    Ok(items.filter_map(|item| item["generation"].as_str().map(str::to_owned)).collect())
}

fn failed(source: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> Error {
    Error::Generic { store: "versions", source: source.into() }
}
