//! An OpenID Connect provider in the test process.

use std::collections::BTreeMap;
use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use larch_testkit::jwt::{SigningKey, changed};
use larch_tests::fake_server::{Request, response, serve};
use parking_lot::Mutex;
use ring::digest::{SHA256, digest};

use super::*;

pub(super) const KEY: SigningKey = SigningKey(1);

/// It has characters that the client must encode.
const CLIENT_SECRET: &str = "a secret:+";
const ENCODED_CLIENT: &str = "browser:a+secret%3A%2B";

const PEOPLE: &str = "
groups:
  - {name: admin, grants: [{roles: [admin]}]}
  - {name: developers, grants: [{tenants: [$claim], roles: [read, write]}]}
";

#[derive(Clone)]
pub(super) struct Issuer {
    pub(super) url: String,
    pub(super) books: Arc<Mutex<Books>>,
}

#[derive(Default)]
pub(super) struct Books {
    pub(super) keys: Vec<SigningKey>,
    /// Connections are closed without an answer.
    pub(super) is_down: bool,
    /// The answer of the endpoint for user info. Null refuses it.
    pub(super) user_info: Value,
    /// The access token of logins. By default it is no JWT.
    pub(super) access_token: Option<String>,
    /// The paths of all requests.
    pub(super) requests: Vec<String>,
    /// For each unused code, the parameters of its login and its ID token.
    codes: BTreeMap<String, (BTreeMap<String, String>, String)>,
}

impl Issuer {
    pub(super) fn start() -> Self {
        let books = Arc::new(Mutex::new(Books { keys: vec![KEY], ..Books::default() }));
        let shared = Arc::clone(&books);
        let address = serve(move |request, client| {
            let url = format!("http://{}", client.local_addr().expect("an address"));
            let answer = Self { url, books: Arc::clone(&shared) }.answer(request);
            answer.map(|(status, body)| response(status, &body.to_string())).unwrap_or_default()
        });
        Self { url: format!("http://{address}"), books }
    }

    /// Starts a server that trusts this issuer. `oidc` continues that block, and `prefix` comes before all paths.
    pub(super) fn guard(&self, oidc: &str, prefix: &str) -> Guarded {
        let folder = tempfile::tempdir().expect("a folder");
        std::fs::write(folder.path().join("access.yaml"), access_file(&Self::people()))
            .expect("write the file");
        let settings = format!(
            "common: {{path_prefix: ./data, replication_factor: 1}}
ingester: {{wal: {{disk_full_threshold: 0}}}}
server: {{http_path_prefix: '{prefix}'}}
access:
  file: access.yaml
  oidc: {{issuer: '{}', audience: larch, groups_claim: realm.roles, tenant_claim: tenant, {oidc}}}",
            self.url
        );
        let larch = ServerProcess::start(with_config(binary("larch"), folder.path(), &settings));
        larch.get_until(&format!("{prefix}/ready"), |answer| answer.status == 200);
        Guarded { larch, folder }
    }

    /// The end of the access file.
    pub(super) fn people() -> String {
        format!("oidc_client_secret: '{CLIENT_SECRET}'{PEOPLE}")
    }

    /// Valid claims of a developer of the tenant `shop`, with changes.
    pub(super) fn claims(&self, changes: &Value) -> Value {
        let now = now().millis() / 1000;
        let claims = json!({
            "iss": self.url, "aud": "larch", "sub": "ann", "email": "ann@example.com", "iat": now, "exp": now + 600,
            "realm": {"roles": ["developers"]}, "tenant": "shop",
        });
        changed(claims, changes)
    }

    pub(super) fn token(&self, changes: &Value) -> String {
        KEY.sign(&self.claims(changes))
    }

    /// Acts as if a person had logged in at `url`. Returns the URL to which the browser is sent back.
    pub(super) fn authorize(&self, url: &str, changes: &Value) -> String {
        let asked = form(url.strip_prefix(&format!("{}/authorize?", self.url)).expect("the login page"));
        for (name, value) in
            [("response_type", "code"), ("code_challenge_method", "S256"), ("client_id", "browser")]
        {
            assert_eq!(asked[name], value);
        }
        let token =
            KEY.sign(&changed(self.claims(&json!({"aud": "browser", "nonce": asked["nonce"]})), changes));
        let code = format!("code-{}", asked["code_challenge"]);
        let back = format!("{}?code={code}&state={}", asked["redirect_uri"], asked["state"]);
        self.books.lock().codes.insert(code, (asked, token));
        back
    }

    fn answer(&self, request: &Request) -> Option<(u16, Value)> {
        let path = request.target.as_str();
        let authorization = request.header("authorization");
        let mut books = self.books.lock();
        books.requests.push(path.to_owned());
        let url = |path: &str| format!("{}/{path}", self.url);
        let client = format!("Basic {}", STANDARD.encode(ENCODED_CLIENT));
        Some(match path {
            _ if books.is_down => return None,
            "/.well-known/openid-configuration" => {
                let document = json!({
                    "issuer": self.url, "jwks_uri": url("keys"), "authorization_endpoint": url("authorize"),
                    "token_endpoint": url("token"), "userinfo_endpoint": url("me"),
                });
                (200, document)
            }
            "/keys" => (200, json!({"keys": books.keys.iter().map(|key| key.jwk()).collect::<Vec<_>>()})),
            "/token" if authorization == Some(&client) => {
                books.redeem(&form(&String::from_utf8_lossy(&request.body)))
            }
            "/me" if authorization == Some("Bearer opaque") && !books.user_info.is_null() => {
                (200, books.user_info.clone())
            }
            _ => (401, json!({"error": "invalid_client"})),
        })
    }
}

impl Books {
    fn redeem(&mut self, sent: &BTreeMap<String, String>) -> (u16, Value) {
        let challenge = URL_SAFE_NO_PAD.encode(digest(&SHA256, sent["code_verifier"].as_bytes()));
        match self.codes.remove(&sent["code"]) {
            Some((asked, token))
                if asked["code_challenge"] == challenge && asked["redirect_uri"] == sent["redirect_uri"] =>
            {
                let access_token = self.access_token.as_deref().unwrap_or("opaque");
                (200, json!({"id_token": token, "access_token": access_token}))
            }
            _ => (400, json!({"error": "invalid_grant"})),
        }
    }
}

pub(super) fn form(text: &str) -> BTreeMap<String, String> {
    url::form_urlencoded::parse(text.as_bytes()).into_owned().collect()
}
