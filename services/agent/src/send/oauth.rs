//! Access tokens from an OAuth 2.0 server, for client credentials (RFC 6749, section 4.4).

use std::time::Duration;

use bytes::Bytes;
use http::Request;
use http::header::{AUTHORIZATION, CONTENT_TYPE};
use larch_client::percent_encode;
use larch_http::{HttpClient, Url, basic_auth};
use larch_runtime::Env;
use larch_types::Monotonic;
use parking_lot::Mutex;
use serde_json::Value;

use super::settings::OAuth;
use crate::connection::{http_client, read_secret};

/// Tokens have a few kilobytes.
const MAX_RESPONSE_BYTES: usize = 1 << 20;

/// Also applies to tokens without a lifetime.
const MAX_LIFETIME_SECONDS: u64 = 3600;

pub(super) struct Tokens {
    settings: OAuth,
    url: Url,
    client: HttpClient,
    env: Env,
    /// The token, and when it is renewed.
    current: Mutex<Option<(String, Monotonic)>>,
}

impl Tokens {
    pub(super) fn new(settings: &OAuth, env: &Env) -> Result<Self, String> {
        let url = settings.token_url.parse::<Url>().map_err(|error| error.to_string())?;
        let client = http_client(&url, &settings.tls_config, &settings.proxy_url)?;
        Ok(Self { settings: settings.clone(), url, client, env: env.clone(), current: Mutex::default() })
    }

    pub(super) async fn get(&self, timeout: Duration) -> Result<String, String> {
        let now = self.env.clock.monotonic();
        if let Some((token, _)) = self.current.lock().as_ref().filter(|(_, renewal)| now < *renewal) {
            return Ok(token.clone());
        }
        let failed = |reason: String| format!("no access token from {}: {reason}", self.url.authority());
        let response = self.client.send(self.request()?, timeout, MAX_RESPONSE_BYTES).await;
        let response = response.map_err(|error| failed(error.with_causes()))?;
        let answer: Value = serde_json::from_slice(response.body()).unwrap_or_default();
        let Some(token) = answer["access_token"].as_str() else {
            let error = answer["error"].as_str().unwrap_or("the answer has none");
            return Err(failed(format!("{}: {error}: check the block oauth2", response.status())));
        };
        let seconds = answer["expires_in"].as_u64().unwrap_or(u64::MAX).min(MAX_LIFETIME_SECONDS);
        *self.current.lock() = Some((token.to_owned(), now.plus(Duration::from_secs(seconds) * 3 / 4)));
        Ok(token.to_owned())
    }

    /// Called when a server has refused the token.
    pub(super) fn forget(&self) {
        *self.current.lock() = None;
    }

    fn request(&self) -> Result<Request<Bytes>, String> {
        let settings = &self.settings;
        let mut form = "grant_type=client_credentials".to_owned();
        if !settings.scopes.is_empty() {
            form += &format!("&scope={}", percent_encode(&settings.scopes.join(" ")));
        }
        for (name, value) in &settings.endpoint_params {
            form += &format!("&{}={}", percent_encode(name), percent_encode(value.reveal()));
        }
        let secret = read_secret(&settings.client_secret, &settings.client_secret_file)?;
        let login = basic_auth(percent_encode(&settings.client_id), percent_encode(&secret));
        Request::post(self.url.uri.clone())
            .header(CONTENT_TYPE, "application/x-www-form-urlencoded")
            .header(AUTHORIZATION, login)
            .body(form.into())
            .map_err(|error| error.to_string())
    }
}
